package main

import (
	"fmt"
	"math"
	"sort"
)

// operation is a write, together with the times at which its value was read. Its index in
// World.history is the version that it writes, so every write has a unique value. A delete is also
// a write.
type operation struct {
	service, key int

	// firstSeen is the earliest time at which the write ended, or a read that returned its value
	// ended. If the write was neither acknowledged nor read, firstSeen has the value of the
	// constant never.
	firstSeen int64

	// lastAsked is the latest time at which the write began, or a read that returned its value
	// began.
	lastAsked int64
}

const never = math.MaxInt64

// beginHistory gives each key a first state, as if it was written long ago.
func (w *World) beginHistory() {
	// Index 0 stays unused, because version 0 stands for a key that was never written.
	w.history = make([]operation, 1, 20000)
	for s := range maxServices {
		for k := range keyCount {
			w.history = append(w.history, operation{service: s, key: k, firstSeen: -1, lastAsked: -1})
		}
	}
}

// beginWrite adds a write that begins now to the history, and returns its version.
func (w *World) beginWrite(s *Service, key int) (version int64) {
	w.history = append(w.history, operation{service: s.id, key: key, firstSeen: never, lastAsked: w.now})
	return int64(len(w.history) - 1)
}

// endRead records that a read, which began at the time begin, has just returned a version. Version
// 0 means that the key was never written.
func (w *World) endRead(s *Service, key int, version, begin int64) {
	if version == 0 {
		// Use the entry that beginHistory has made for the key's first state.
		version = int64(1 + s.id*keyCount + key)
	}
	o := &w.history[version]
	if o.service != s.id || o.key != key {
		w.violation("read of svc%d key %d returned another key's object", s.id, key)
		return
	}
	o.firstSeen = min(o.firstSeen, w.now)
	o.lastAsked = max(o.lastAsked, begin)
}

// A zone is the time in which a version must have been the current one, or could have been.
type zone struct{ from, to, version int64 }

// checkHistory checks that each key behaves like one register (Gibbons and Korach, 1997). If one
// operation on a version ended before another one began, the version was current during the time
// between them: a forward zone. Other versions have a backward zone, and were current at some
// moment in it. The history is linearizable if no two forward zones overlap and no forward zone
// contains a backward zone.
func (w *World) checkHistory() {
	forward := map[int][]zone{}
	backward := map[int][]zone{}
	for i, o := range w.history {
		// Skip the unused first entry, and the writes that nobody has seen.
		if i == 0 || o.firstSeen == never {
			continue
		}
		register := o.service*keyCount + o.key
		if o.firstSeen < o.lastAsked {
			forward[register] = append(forward[register], zone{o.firstSeen, o.lastAsked, int64(i)})
		} else {
			backward[register] = append(backward[register], zone{o.lastAsked, o.firstSeen, int64(i)})
		}
	}
	for register := range maxServices * keyCount {
		w.checkRegister(register, forward[register], backward[register])
	}
}

// checkRegister reports each conflict between the zones of one key as a violation. A forward zone
// is a period throughout which a version was current. A backward zone is a period in which a
// version was current at some moment. register is the number of the key among those of all
// services.
func (w *World) checkRegister(register int, forward, backward []zone) {
	conflict := func(a, b zone) {
		// A wrong answer to a client counts as a silent violation.
		w.silent = true
		w.violations = append(w.violations, fmt.Sprintf(
			"svc%d key %d not linearizable: ver %d seen in [%.3fs, %.3fs], but ver %d lies at [%.3fs, %.3fs]",
			register/keyCount, register%keyCount, a.version, float64(a.from)/1000, float64(a.to)/1000,
			b.version, float64(b.from)/1000, float64(b.to)/1000))
	}

	// No two forward zones may overlap.
	sort.Slice(forward, func(i, j int) bool { return forward[i].from < forward[j].from })
	for i := 1; i < len(forward); i++ {
		if forward[i].from < forward[i-1].to {
			conflict(forward[i-1], forward[i])
			// Keep the zone that ends later, for the comparison with the next zone.
			if forward[i-1].to > forward[i].to {
				forward[i] = forward[i-1]
			}
		}
	}

	// No backward zone may lie inside a forward zone. Only the last forward zone that starts before
	// it can contain it.
	for _, b := range backward {
		after := sort.Search(len(forward), func(i int) bool { return forward[i].from >= b.from })
		if after > 0 && b.to < forward[after-1].to {
			conflict(forward[after-1], b)
		}
	}
}
