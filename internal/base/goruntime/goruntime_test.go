package goruntime

import (
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// TestThreads checks that the number of threads is doubled while most of them wait for reads.
func TestThreads(t *testing.T) { // not parallel: it changes the runtime
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	runtime.SetDefaultGOMAXPROCS() // go test -cpu and GOMAXPROCS may have set another number
	n := runtime.GOMAXPROCS(0)
	readNanos := new(atomic.Int64)
	th := threads{readNanos: readNanos}
	for i, step := range []struct {
		waiting float64 // the average number of concurrent reads
		want    int
	}{
		{0, n},
		// With fewer reads than threads, the readers may just be copying bytes.
		{float64(n) * 0.9, n},
		{float64(n) * 3, 2 * n},
		{float64(n), 2 * n},
		{float64(n) * 0.1, n},
		{float64(n) * 100, 2 * n},
	} {
		readNanos.Add(int64(step.waiting * float64(time.Second)))
		th.tune(time.Second)
		if got := runtime.GOMAXPROCS(0); got != step.want {
			t.Errorf("step %d: %d threads, want %d", i, got, step.want)
		}
	}
	th.normal()
	if got := runtime.GOMAXPROCS(0); got != n {
		t.Errorf("%d threads at the end, want %d", got, n)
	}
}

// TestMemoryLimit checks that the heap's limit depends on the machine's memory, unless --memory or
// GOMEMLIMIT sets it.
func TestMemoryLimit(t *testing.T) { // not parallel: it changes the environment
	if got := MemoryLimit(300 << 20); got != 300<<20 {
		t.Errorf("--memory 300 gives %d bytes", got)
	}
	all, err := memlimit.FromSystem()
	if err != nil {
		t.Fatal(err)
	}
	if got := MemoryLimit(0); got < LeastMemory || got > max(LeastMemory, int64(all/4)) {
		t.Errorf("the default is %d of %d bytes", got, all)
	}
	before := debug.SetMemoryLimit(700 << 20) // as the runtime does for GOMEMLIMIT
	defer debug.SetMemoryLimit(before)
	t.Setenv("GOMEMLIMIT", "700MiB")
	if got := MemoryLimit(300 << 20); got != 700<<20 {
		t.Errorf("GOMEMLIMIT=700MiB gives %d bytes", got)
	}
}

// TestTrimmer checks that the heap is trimmed after a service has started and at the end of a load,
// but neither during a load nor at rest.
func TestTrimmer(t *testing.T) {
	t.Parallel()
	now := time.Now()
	used := time.Duration(0)
	trim := trimmer{kept: 20 << 20}
	// In each step, the time "after" passes, during which the process uses the processor for the
	// time "working". heap is then the size of the heap in bytes, and want says whether a trim is
	// due.
	for _, step := range []struct {
		what           string
		after, working time.Duration
		heap           uint64
		want           bool
	}{
		{"the start", idleInterval, idleInterval, 60 << 20, true},
		{"a load", idleInterval, idleInterval / 2, 200 << 20, false},
		{"its end", idleInterval, 0, 200 << 20, true},
		{"rest", idleInterval, 0, 21 << 20, false},
		{"a load that needs no more", idleInterval, idleInterval / 2, 21 << 20, false},
		{"its end", idleInterval, 0, 21 << 20, true},
		{"a service has started", time.Second, time.Second, 60 << 20, true},
	} {
		now = now.Add(step.after)
		used += step.working
		if got := trim.isDue(now, used, step.heap); got != step.want {
			t.Errorf("%s: trims: %t", step.what, got)
		}
	}
}
