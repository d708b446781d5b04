package daemon

import (
	"context"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"ostor/fsbackend"
	"ostor/internal/base/frames"
	"ostor/internal/base/worker"
)

// TuneRuntime adjusts the Go runtime of a process that does nothing else than to serve ostor. It
// does so until stop is called. Environment variables of the runtime (GOGC, GOMEMLIMIT, GOMAXPROCS)
// win when they are set.
func (e *Env) TuneRuntime() (stop func()) {
	e.Config.tuneHeap()
	limit, cached := e.Config.memoryLimit(), int64(0)
	t, begun := threads{mount: e.Mount}, time.Now()
	garbage := e.Config.newGarbageShare()
	stopJob := e.processJobs().Start(context.Background(), worker.Job{Name: "thread-tuning", First: idleLook,
		Run: func(context.Context) (time.Duration, error) {
			// Frames count against the limit, but are not part of the heap.
			if n := frames.Bytes(); n != cached && os.Getenv("GOMEMLIMIT") == "" {
				cached = n
				debug.SetMemoryLimit(max(limit-cached, limit/4))
			}
			garbage.tune()
			busy := os.Getenv("GOMAXPROCS") == "" && t.tune(time.Since(begun))
			if begun = time.Now(); busy {
				return busyLook, nil
			}
			return idleLook, nil
		}})
	stopTrims := e.processJobs().Start(context.Background(), e.trimJob())
	return func() {
		stopTrims()
		stopJob()
		t.normal()
	}
}

// tuneHeap sets the garbage collector: the heap stays below the soft limit of the settings, and
// collections are rare while it is small (docs/design/storage.md). A server allocates little per
// request, so the heap may hold some tens of MiB of garbage, and that saves CPU.
func (c *Config) tuneHeap() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(c.memoryLimit())
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(mostGarbage)
	}
}

// memoryLimit returns the soft limit of the heap: GOMEMLIMIT, the setting memory, or a quarter of
// what the machine or the control group of the process has.
func (c *Config) memoryLimit() int64 {
	if n := debug.SetMemoryLimit(-1); os.Getenv("GOMEMLIMIT") != "" && n != math.MaxInt64 {
		return n
	}
	if c.Memory > 0 {
		return c.Memory << 20
	}
	all := uint64(math.MaxInt64)
	for _, limit := range []memlimit.Provider{memlimit.FromSystem, memlimit.FromCgroup} {
		if n, err := limit(); err == nil {
			all = min(all, n)
		}
	}
	return max(leastMemory, int64(all/4))
}

const leastMemory = 200 << 20

// readCacheBytes returns how much memory may keep large objects that were read. The default is
// small, because each of the many processes of a host has a cache.
func (c *Config) readCacheBytes() int64 {
	if c.Memory == 0 {
		return min(max(c.memoryLimit()/8, leastMemory/4), 256<<20)
	}
	return c.Memory << 20 / 4
}

// spoolBytes returns how much memory a gateway has for the copies of uploads, or 0 for its own
// default. The default is enough for the AWS CLI's parts, twice.
func (c *Config) spoolBytes() int64 {
	if c.Memory == 0 {
		return min(c.memoryLimit()/8, 160<<20)
	}
	return 0
}

// bufferBytes returns the memory of an object server for reads and writes that are under way. A
// network has longer waits to cover than a disk, but ceph-fuse covers them with its own cache.
func (e *Env) bufferBytes() int64 {
	if (fsbackend.OnLocalDisk(e.FS) || fsbackend.OnCephFUSE(e.FS)) && e.Config.Memory == 0 {
		return 48 << 20
	}
	return min(max(e.Config.memoryLimit()/32, 48<<20), 128<<20)
}

// How often a process looks at its reads. Even a timer costs an idle process something.
const (
	busyLook = time.Second
	idleLook = 5 * time.Second // after a time with hardly any reads
)

// threads adapts the number of threads that run Go code to the mount.
//
// Normally it is the number of processors. A thread that waits for the mount counts until the
// runtime notices that it waits. This takes 20 µs to 10 ms. So on a mount whose reads take
// milliseconds, processors are idle although there is work. Twice as many threads help: with reads
// of 5 ms there were 1.4 times as many PUTs. On a fast mount they would cost some percent more CPU.
type threads struct {
	mount *fsbackend.Counters
	read  int64 // Counters.ReadNanos at the last call of tune
	more  bool  // there are twice as many threads
}

// tune looks at the reads since its last call, which was elapsed ago. It returns false when there
// were hardly any: an idle service reads a few small files.
func (t *threads) tune(elapsed time.Duration) (busy bool) {
	total := t.mount.ReadNanos.Load()
	reading := float64(total-t.read) / float64(elapsed) // threads that were reading, on average
	t.read = total
	n := runtime.GOMAXPROCS(0)
	switch {
	case !t.more && reading >= float64(n): // more than could copy bytes all the time
		runtime.GOMAXPROCS(2 * n)
		t.more = true
	case t.more && reading < float64(n)/4:
		t.normal()
	}
	return reading > 0.1
}

func (t *threads) normal() {
	if t.more {
		runtime.SetDefaultGOMAXPROCS()
		t.more = false
	}
}
