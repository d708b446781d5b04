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
// starting service has replayed its log. The runtime would keep that memory for minutes.
func trimJob(started chan struct{}) worker.Job {
	var t trimmer
	return worker.Job{Name: "memory-trim", First: idleInterval, Wake: started,
		Run: func(context.Context) (time.Duration, error) {
			if t.isDue(time.Now(), processorTime(), heapBytes()) {
				runtime.GC() // a sync.Pool only drops its content at the second collection
				debug.FreeOSMemory()
				t.kept = heapBytes()
				// Measure the processor time again, so that the trim itself does not count as load.
				t.used = processorTime()
			}
			return idleInterval, nil
		}}
}

// trimmer decides when to trim the heap.
type trimmer struct {
	checkedAt time.Time     // when isDue was last called
	used      time.Duration // the processor time that the process had used at checkedAt
	kept      uint64        // the size of the heap after the last trim, in bytes
	loaded    bool          // the process was busy in the interval before checkedAt
}

// isDue reports whether to trim the heap now. used is the processor time of the process so far, and
// heap is the current size of its heap.
func (t *trimmer) isDue(now time.Time, used time.Duration, heap uint64) bool {
	elapsed := now.Sub(t.checkedAt)
	worked := used - t.used
	// The start of a service wakes the trimming job before its interval is over.
	afterStart := elapsed < idleInterval || t.checkedAt.IsZero()
	// The heap counts as grown if it has gained more than 8 MiB and more than an eighth since the
	// last trim.
	grown := heap > t.kept+max(8<<20, t.kept/8)
	wasLoaded := t.loaded

	t.checkedAt = now
	t.used = used
	t.loaded = worked >= elapsed/20 // at least 5% of one processor

	if afterStart {
		return grown
	}
	if t.loaded {
		return false
	}
	// Trim at the end of a load even if the heap has not grown. The last trim may have run as the
	// load began, and then t.kept includes the load's buffers.
	return grown || wasLoaded
}

func processorTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // cannot fail with these arguments
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// heapBytes returns how much memory the runtime has taken from the system and not given back.
func heapBytes() uint64 {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64() - s[1].Value.Uint64()
}
