package goruntime

import (
	"os"
	"runtime/debug"
	"runtime/metrics"
)

// The bounds of GOGC, which is how much garbage the heap may hold, in percent of the live heap.
const maxGCPercent, minGCPercent = 200, 50

// garbageShare lowers GOGC while the live heap is large. A large store fills all caches and
// memtables, and the highest GOGC would triple their memory. Unlike a memory limit, a lower GOGC
// never makes the collector run all the time.
type garbageShare struct {
	// goal is the target size of the heap in bytes. It is 0 if the operator has chosen how much
	// memory to use.
	goal    int64
	used    int64 // the recent peak of the live heap, which rises and falls with the memtables
	percent int   // the current GOGC
}

// newGarbageShare aims at a heap of four times the caches, and at least 256 MiB. If the operator
// has set a memory limit or GOGC, the result has no goal and changes nothing.
func newGarbageShare(o Options) *garbageShare {
	g := &garbageShare{percent: maxGCPercent}
	if o.Memory == 0 && os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		g.goal = max(256<<20, 4*o.Caches)
	}
	return g
}

// tune measures the live heap, and sets GOGC to match it.
func (g *garbageShare) tune() {
	if g.goal == 0 {
		return
	}
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	if percent := g.next(int64(live[0].Value.Uint64())); percent != g.percent {
		g.percent = percent
		debug.SetGCPercent(percent)
	}
}

// next takes the current size of the live heap, and returns the GOGC that keeps the whole heap at
// its goal. The result moves in steps of ten, because each change of GOGC stops all goroutines.
func (g *garbageShare) next(live int64) int {
	// Follow a growing heap at once, and a shrinking one by 1/64 with each call.
	decayedPeak := g.used - g.used/64
	g.used = max(live, decayedPeak, 1)

	// Garbage may take the space between the live heap and the goal. Express that space in tenths
	// of the live heap.
	tenths := 10 * (g.goal - g.used) / g.used
	return int(min(max(tenths*10, minGCPercent), maxGCPercent))
}
