package sim

import (
	"cmp"
	"math/bits"
	"slices"
	"testing"
)

// linearizable checks whether the operations on one key fit a sequential model. It walks through
// the history, and keeps all configurations that are possible so far.
//
// It is made for histories with many unanswered writes. Such a write may have happened at any later
// time, or never. porcupine must find a position for each of them, and so needs exponential time.
//
// When an operation returns, it must have happened. In a configuration where it has not, the search
// tries the running and the unanswered operations before it, in every order. A read happens as soon
// as it fits, which is always safe. Of two configurations that are otherwise equal, the search
// keeps the one that has used up fewer unanswered writes.
type linearizable struct {
	step func(state any, o *s3op) (ok bool, next any)

	// lazy makes the search use unanswered writes only where nothing else fits. That is fast, but a
	// failure is then no proof of an error.
	lazy bool

	open    [64]*s3op // the operations that were called and have not returned yet
	slots   uint64    // bit i is set if open[i] holds a running operation
	unsure  []*s3op   // the unanswered writes so far, at most 64
	configs []config
}

// config is one way in which the history so far can have happened.
type config struct {
	state any    // the state of the key in the model
	done  uint64 // bit i is set if the operation linearizable.open[i] has happened
	used  uint64 // bit i is set if the unanswered write linearizable.unsure[i] has happened
}

func hasBit(set uint64, i int) bool { return set>>i&1 != 0 }

func isSubset(a, b uint64) bool { return a&^b == 0 }

// maxConfigs limits the configurations that the search tries when one operation returns. Beyond
// this limit, the verdict is tooHard.
const maxConfigs = 20_000

type verdict uint8

const (
	fits verdict = iota
	doesNotFit
	tooHard
)

// check returns the verdict on the history of one key. Unless the history fits, it also returns the
// operation at which the search has stopped.
func (l *linearizable) check(initial any, ops []*s3op) (verdict, *s3op) {
	// Sort the calls and returns of all operations by time.
	type event struct {
		at int64
		o  *s3op
	}
	var events []event
	for _, o := range ops {
		events = append(events, event{o.call, o})
		if o.ret != noReply {
			events = append(events, event{o.ret, o})
		}
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })

	l.configs = []config{{state: initial}}
	slot := make(map[*s3op]int) // the index of each operation in l.open
	for _, e := range events {
		i, called := slot[e.o]
		switch {
		case !called && e.o.ret == noReply: // an unanswered write begins
			slot[e.o] = -1 // such a write never returns, so it needs no index
			// A configuration tracks the unanswered writes in a bit set of 64 bits.
			if len(l.unsure) == 64 {
				return tooHard, e.o
			}
			l.unsure = append(l.unsure, e.o)
		case !called: // another operation begins, and gets the first free index in l.open
			// l.slots has a bit for each index that is in use.
			i = bits.TrailingZeros64(^l.slots)
			if i == len(l.open) {
				return tooHard, e.o
			}
			l.slots |= 1 << i
			l.open[i] = e.o
			slot[e.o] = i
		default: // an operation returns, so it must have happened, and its index becomes free
			// Keep only the configurations in which the operation has happened. settle fails if
			// there are too many to try.
			if !l.settle(i) {
				return tooHard, e.o
			}
			if len(l.configs) == 0 {
				return doesNotFit, e.o
			}
			// Clear the operation's bit everywhere, and drop the configurations that are then
			// redundant.
			l.slots &^= 1 << i
			for n := range l.configs {
				l.configs[n].done &^= 1 << i
			}
			l.configs = fewest(l.configs)
		}
	}
	return fits, nil
}

// settle replaces the configurations by all their continuations in which open[i] has happened. It
// returns false if there are too many to try.
func (l *linearizable) settle(i int) (ok bool) {
	// "work" is the queue of configurations to continue, and "kept" collects those in which open[i]
	// has happened. "reached" has, for each state and set of operations done, the sets of
	// unanswered writes with which the search has got there.
	var kept, work []config
	reached := make(map[searchKey][]uint64)
	// push queues a configuration, unless an equal one was reached with fewer unanswered writes.
	push := func(c config) {
		key := searchKey{c.state, c.done}
		if !slices.ContainsFunc(reached[key], func(used uint64) bool { return isSubset(used, c.used) }) {
			reached[key] = append(reached[key], c.used)
			work = append(work, c)
		}
	}
	for _, c := range l.configs {
		push(c)
	}

	tried := 0
	for len(work) > 0 {
		// Let the running writes happen in every order, until open[i] has happened.
		var unfinished []config
		for n := 0; n < len(work); n++ {
			tried++
			if tried > maxConfigs {
				return false
			}
			// First let all running reads happen that fit the state.
			c := l.read(work[n])
			if hasBit(c.done, i) {
				kept = append(kept, c)
				continue
			}
			unfinished = append(unfinished, c)
			for j, o := range l.open {
				if !l.isPending(c, j) || o.kind.reads() {
					continue
				}
				if fits, next := l.step(c.state, o); fits {
					push(config{next, c.done | 1<<j, c.used})
				}
			}
		}
		// A lazy search tries unanswered writes only if nothing has fitted without them.
		if l.lazy && len(kept) > 0 {
			break
		}

		// For the next round, let one more unanswered write happen.
		work = nil
		for _, c := range unfinished {
			for j, o := range l.unsure {
				if hasBit(c.used, j) {
					continue
				}
				// A write that changes nothing would only be used up, so leave it out.
				if fits, next := l.step(c.state, o); fits && next != c.state {
					push(config{next, c.done, c.used | 1<<j})
				}
			}
		}
	}
	l.configs = fewest(kept)
	return true
}

// isPending reports whether open[i] is a running operation that has not yet happened in c.
func (l *linearizable) isPending(c config, i int) bool {
	return hasBit(l.slots, i) && !hasBit(c.done, i)
}

// searchKey is a config without the record of which unanswered writes have happened. Of two configs
// with the same key, the search prefers the one in which fewer of these writes have happened.
type searchKey struct {
	state any
	done  uint64
}

// read lets all running reads happen that fit the state of c.
func (l *linearizable) read(c config) config {
	for j, o := range l.open {
		if l.isPending(c, j) && o.kind.reads() {
			if ok, _ := l.step(c.state, o); ok {
				c.done |= 1 << j
			}
		}
	}
	return c
}

// fewest drops each configuration that is redundant: another one has the same searchKey, and has
// used only a subset of its unanswered writes.
func fewest(all []config) (kept []config) {
	best := make(map[searchKey][]uint64)
	for _, c := range all {
		key := searchKey{c.state, c.done}
		if slices.ContainsFunc(best[key], func(used uint64) bool { return isSubset(used, c.used) }) {
			continue
		}
		best[key] = slices.DeleteFunc(best[key], func(used uint64) bool { return isSubset(c.used, used) })
		best[key] = append(best[key], c.used)
	}
	for p, useds := range best {
		for _, u := range useds {
			kept = append(kept, config{p.state, p.done, u})
		}
	}
	return kept
}

// reads reports whether operations of this kind only read.
func (k s3kind) reads() bool { return k == s3Get || k == s3Seen || k == s3NotSeen || k == s3GetVersion }

// TestLinearizable checks the verdicts of the checker on small histories, correct and wrong.
func TestLinearizable(t *testing.T) {
	t.Parallel()
	// The operations are on one key, and call and ret are their times. id is the number of a write.
	// out is the write that a get has found (0 for none), or the content that an s3Seen has seen.
	// An operation whose ret is the value "open" never gets a reply.
	open := int64(noReply)
	for _, tc := range []struct {
		name string
		ops  []s3op
		want verdict
	}{
		{"put, get", []s3op{{kind: s3Put, id: 1, call: 1, ret: 2}, {kind: s3Get, out: 1, call: 3, ret: 4}}, fits},
		{"lost", []s3op{{kind: s3Put, id: 1, call: 1, ret: 2}, {kind: s3Get, out: 0, call: 3, ret: 4}}, doesNotFit},
		{"resurrected", []s3op{
			{kind: s3Put, id: 1, call: 1, ret: 2},
			{kind: s3Delete, id: 2, call: 3, ret: 4},
			{kind: s3Get, out: 1, call: 5, ret: 6},
		}, doesNotFit},
		{"two at a time", []s3op{
			{kind: s3Put, id: 1, call: 1, ret: 4},
			{kind: s3Put, id: 2, call: 2, ret: 3},
			{kind: s3Get, out: 1, call: 5, ret: 6},
			{kind: s3Get, out: 1, call: 7, ret: 8},
		}, fits},
		{"flapping", []s3op{
			{kind: s3Put, id: 1, call: 1, ret: 4},
			{kind: s3Put, id: 2, call: 2, ret: 3},
			{kind: s3Get, out: 1, call: 5, ret: 6},
			{kind: s3Get, out: 2, call: 7, ret: 8},
		}, doesNotFit},
		{"late without a reply", []s3op{
			{kind: s3Put, id: 1, call: 1, ret: open},
			{kind: s3Put, id: 2, call: 2, ret: 3},
			{kind: s3Get, out: 2, call: 4, ret: 5},
			{kind: s3Get, out: 1, call: 6, ret: 7},
		}, fits},
		{"and back", []s3op{
			{kind: s3Put, id: 1, call: 1, ret: open},
			{kind: s3Put, id: 2, call: 2, ret: 3},
			{kind: s3Get, out: 1, call: 4, ret: 5},
			{kind: s3Get, out: 2, call: 6, ret: 7},
		}, doesNotFit},
		{"two winners", []s3op{
			{kind: s3PutNew, id: 1, call: 1, ret: 3},
			{kind: s3PutNew, id: 2, call: 2, ret: 4},
		}, doesNotFit},
		{"one winner", []s3op{
			{kind: s3PutNew, id: 1, call: 1, ret: 3},
			{kind: s3PutNew, id: 2, call: 2, ret: 4, refused: true},
		}, fits},
		{"refused by what nobody saw", []s3op{
			{kind: s3Put, id: 1, call: 1, ret: open},
			{kind: s3PutNew, id: 2, call: 2, ret: 4, refused: true},
		}, fits},
		{"refused by nothing", []s3op{{kind: s3PutNew, id: 2, call: 2, ret: 4, refused: true}}, doesNotFit},
		{"ghost in a list", []s3op{
			{kind: s3Put, id: 1, call: 1, ret: 2},
			{kind: s3Delete, id: 2, call: 3, ret: 4},
			{kind: s3Seen, out: 7, call: 5, ret: 6},
		}, doesNotFit},
		{"copy of it", []s3op{{kind: s3Put, id: 1, call: 1, ret: 2}, {kind: s3Seen, out: 7, call: 5, ret: 6}}, fits},
	} {
		// Write 1 has the content 7, and write 2 has the content 8.
		h := &s3history{contents: map[int64]int64{1: 7, 2: 8}}
		var ops []*s3op
		for i := range tc.ops {
			ops = append(ops, &tc.ops[i])
		}
		if got, _ := (&linearizable{step: h.plain}).check(int64(0), ops); got != tc.want {
			t.Errorf("%s: got %d, want %d", tc.name, got, tc.want)
		}
	}

	// In a bucket with versions, deleting the newest version uncovers the delete marker below it.
	// The oldest version can still be read by its id.
	h := &s3history{contents: map[int64]int64{1: 7, 2: 8}}
	back := []s3op{
		{kind: s3Put, id: 1, call: 1, ret: 2},
		{kind: s3Delete, id: 3, call: 3, ret: 4},
		{kind: s3Put, id: 2, call: 5, ret: 6},
		{kind: s3DeleteVersion, arg: 2, call: 7, ret: 8},
		{kind: s3Get, out: 0, call: 9, ret: 10},
		{kind: s3GetVersion, arg: 1, out: 1, call: 11, ret: 12},
		{kind: s3GetVersion, arg: 2, out: 0, call: 13, ret: 14},
	}
	var ops []*s3op
	for i := range back {
		ops = append(ops, &back[i])
	}
	if got, o := (&linearizable{step: h.versioned}).check("", ops); got != fits {
		t.Errorf("versions: got %d at %v", got, o)
	}
}
