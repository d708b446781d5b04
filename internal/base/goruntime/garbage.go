package goruntime

import (
	"os"
	"runtime/debug"
	"runtime/metrics"
)

// How much garbage the heap may hold, in percent of what is in use. This is GOGC.
const mostGarbage, leastGarbage = 200, 50

// garbageShare lowers GOGC while much of the heap is in use. A large store fills all caches and
// memtables, and mostGarbage would triple them. Unlike a memory limit, it never makes the collector
// run all the time.
type garbageShare struct {
	goal    int64 // bytes of the whole heap; 0 = the operator has chosen how much memory to use
	used    int64 // the recent peak, because memtables fill and empty
	percent int
}

func newGarbageShare(o Options) *garbageShare {
	g := &garbageShare{percent: mostGarbage}
	if o.Memory == 0 && os.Getenv("GOGC") == "" && os.Getenv("GOMEMLIMIT") == "" {
		g.goal = max(256<<20, 4*o.Caches)
	}
	return g
}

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

// next returns the percentage in steps of ten, because each change stops all goroutines.
func (g *garbageShare) next(live int64) int {
	g.used = max(live, g.used-g.used/64, 1)
	return int(min(max(10*(g.goal-g.used)/g.used*10, leastGarbage), mostGarbage))
}
