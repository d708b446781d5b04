package goruntime

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"syscall"
	"time"

	"ostor/internal/base/worker"
)

// trimJob gives the free memory of the heap back to the system when a load has ended, and when a
// service has read its log. The runtime would keep it for minutes.
func trimJob(started chan struct{}) worker.Job {
	var t trimmer
	return worker.Job{Name: "memory-trim", First: idleLook, Wake: started,
		Run: func(context.Context) (time.Duration, error) {
			if t.isDue(time.Now(), processorTime(), heapBytes()) {
				runtime.GC() // a sync.Pool keeps its content for one collection
				debug.FreeOSMemory()
				t.kept, t.used = heapBytes(), processorTime() // a trim is no load
			}
			return idleLook, nil
		}}
}

// trimmer decides when to trim the heap.
type trimmer struct {
	looked time.Time
	used   time.Duration // processor time until then
	kept   uint64        // by the heap after the last trim
	loaded bool          // the process was busy before the last look
}

func (t *trimmer) isDue(now time.Time, used time.Duration, heap uint64) bool {
	elapsed := now.Sub(t.looked)
	worked := used - t.used
	woken := elapsed < idleLook || t.looked.IsZero()
	grown := heap > t.kept+max(8<<20, t.kept/8)
	wasLoaded := t.loaded
	t.looked = now
	t.used = used
	t.loaded = worked >= elapsed/20
	if woken {
		return grown
	}
	return !t.loaded && (grown || wasLoaded) // a trim as the load began has kept its buffers
}

func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // fails only for other arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// heapBytes returns how much memory of the system the runtime has.
func heapBytes() uint64 {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64() - s[1].Value.Uint64()
}
