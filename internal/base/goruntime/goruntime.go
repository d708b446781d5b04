// Package goruntime adjusts the Go runtime of a server to its load: the memory limit, the share of
// garbage, and the number of threads. It returns free memory to the system when a load has ended.
// The environment variables GOGC, GOMEMLIMIT and GOMAXPROCS win when they are set.
package goruntime

import (
	"context"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"ostor/internal/base/frames"
	"ostor/internal/base/worker"
)

// Options describe the process that [Tune] adjusts.
type Options struct {
	Memory    int64         // the memory limit in bytes that the operator has chosen, or 0
	Caches    int64         // the bytes that the caches and memtables of a server may have
	ReadNanos *atomic.Int64 // how long all threads together have waited for reads
	Started   chan struct{} // receives a value after the start of a service, which leaves garbage behind
}

// Tune starts two background jobs in group, which run until stop is called. One adjusts the memory
// limit, GOGC and the number of threads. The other returns free memory to the system.
func Tune(group *worker.Group, o Options) (stop func()) {
	limit := MemoryLimit(o.Memory)
	tuneHeap(limit)
	threadTuner := threads{readNanos: o.ReadNanos}
	garbage := newGarbageShare(o)
	begun := time.Now()
	var frameBytes int64
	stopJob := group.Start(context.Background(), worker.Job{Name: "thread-tuning", First: idleInterval,
		Run: func(context.Context) (time.Duration, error) {
			// Frames count against the limit but are not part of the heap, so the heap gets less.
			if n := frames.Bytes(); n != frameBytes && os.Getenv("GOMEMLIMIT") == "" {
				frameBytes = n
				debug.SetMemoryLimit(max(limit-frameBytes, limit/4))
			}
			garbage.tune()
			busy := os.Getenv("GOMAXPROCS") == "" && threadTuner.tune(time.Since(begun))
			begun = time.Now()
			if busy {
				return busyInterval, nil
			}
			return idleInterval, nil
		}})
	stopTrims := group.Start(context.Background(), trimJob(o.Started))
	return func() {
		stopTrims()
		stopJob()
		threadTuner.normal()
	}
}

// tuneHeap sets the soft memory limit and a high GOGC, unless the environment sets them. A server
// allocates little per request, so the heap may hold some tens of MiB of garbage, and that saves
// CPU (docs/design/storage.md).
func tuneHeap(limit int64) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(limit)
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(maxGCPercent)
	}
}

// MemoryLimit returns the soft limit of the heap. That is GOMEMLIMIT if it is set, or else the
// parameter "chosen" if it is positive, or else a quarter of the memory of the machine or of the
// process's control group.
func MemoryLimit(chosen int64) int64 {
	// A negative argument only reads the limit. It is MaxInt64 for GOMEMLIMIT=off.
	if n := debug.SetMemoryLimit(-1); os.Getenv("GOMEMLIMIT") != "" && n != math.MaxInt64 {
		return n
	}
	if chosen > 0 {
		return chosen
	}
	all := uint64(math.MaxInt64)
	for _, limit := range []memlimit.Provider{memlimit.FromSystem, memlimit.FromCgroup} {
		if n, err := limit(); err == nil {
			all = min(all, n)
		}
	}
	return max(LeastMemory, int64(all/4))
}

// LeastMemory is the lowest limit that [MemoryLimit] chooses by itself.
const LeastMemory = 200 << 20

// How often a process checks the time that it spends on reads. An idle process checks less often,
// because even a timer costs it some CPU.
const (
	busyInterval = time.Second
	idleInterval = 5 * time.Second // used after an interval with hardly any reads
)

// threads adapts the number of threads that run Go code to the mount.
//
// Normally that number is the number of processors. A thread that waits for the mount keeps its
// processor until the runtime notices the wait, which takes 20 µs to 10 ms. So on a mount whose
// reads take milliseconds, processors are idle although there is work. Twice as many threads help:
// with reads of 5 ms there were 1.4 times as many PUTs. On a fast mount they would cost some
// percent more CPU.
type threads struct {
	readNanos *atomic.Int64
	read      int64 // the value of readNanos at the last call of the method "tune"
	doubled   bool  // the number of threads is doubled
}

// tune doubles or restores the number of threads, according to the time spent on reads since its
// last call, which was elapsed ago. It returns false if there were hardly any reads. Even an idle
// service reads a few small files.
func (t *threads) tune(elapsed time.Duration) (busy bool) {
	total := t.readNanos.Load()
	reading := float64(total-t.read) / float64(elapsed) // the average number of threads that were reading
	t.read = total
	n := runtime.GOMAXPROCS(0)
	switch {
	case !t.doubled && reading >= float64(n):
		// As many reads run as there are threads. They cannot all be copying bytes, so they are
		// waiting for the mount.
		runtime.GOMAXPROCS(2 * n)
		t.doubled = true
	case t.doubled && reading < float64(n)/4:
		t.normal() // fewer than a quarter of the threads are reading
	}
	return reading > 0.1
}

// normal restores the default number of threads.
func (t *threads) normal() {
	if t.doubled {
		runtime.SetDefaultGOMAXPROCS()
		t.doubled = false
	}
}
