package daemon

import (
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"ostor/fsbackend"
)

// TestThreads has twice as many threads while most of them wait for reads.
func TestThreads(t *testing.T) { // not parallel: it changes the runtime
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	runtime.SetDefaultGOMAXPROCS() // go test -cpu and GOMAXPROCS may have set another number
	n := runtime.GOMAXPROCS(0)
	mount := new(fsbackend.Counters)
	th := threads{mount: mount}
	for i, step := range []struct {
		waiting float64 // reads at the same time
		want    int
	}{
		{0, n},
		{float64(n) * 0.9, n}, // these may be busy copying bytes
		{float64(n) * 3, 2 * n},
		{float64(n), 2 * n},
		{float64(n) * 0.1, n},
		{float64(n) * 100, 2 * n},
	} {
		mount.ReadNanos.Add(int64(step.waiting * float64(time.Second)))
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

// TestMemoryLimit: the limit of the heap follows the machine, unless it is set.
func TestMemoryLimit(t *testing.T) { // not parallel: it changes the environment
	if got := (&Config{Memory: 300}).memoryLimit(); got != 300<<20 {
		t.Errorf("--memory 300 gives %d bytes", got)
	}
	all, err := memlimit.FromSystem()
	if err != nil {
		t.Fatal(err)
	}
	if got := (&Config{}).memoryLimit(); got < leastMemory || got > max(leastMemory, int64(all/4)) {
		t.Errorf("the default is %d of %d bytes", got, all)
	}
	before := debug.SetMemoryLimit(700 << 20) // as the runtime does for GOMEMLIMIT
	defer debug.SetMemoryLimit(before)
	t.Setenv("GOMEMLIMIT", "700MiB")
	if got := (&Config{Memory: 300}).memoryLimit(); got != 700<<20 {
		t.Errorf("GOMEMLIMIT=700MiB gives %d bytes", got)
	}
}

// TestDefaultMemory: without a setting, buffers and caches stay small on a large machine.
func TestDefaultMemory(t *testing.T) { // not parallel: it changes the environment
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(64 << 30))
	t.Setenv("GOMEMLIMIT", "64GiB")
	if c := (&Config{}); c.readCacheBytes() != 256<<20 || c.spoolBytes() != 160<<20 {
		t.Errorf("%d bytes for the read cache, and %d for uploads", c.readCacheBytes(), c.spoolBytes())
	}
	if c := (&Config{Memory: 16 << 10}); c.readCacheBytes() != 4<<30 || c.spoolBytes() != 0 {
		t.Errorf("--memory 16G: %d bytes for the read cache, and %d for uploads", c.readCacheBytes(), c.spoolBytes())
	}
}

func TestTrimmer(t *testing.T) {
	t.Parallel()
	now, used := time.Now(), time.Duration(0)
	trim := trimmer{kept: 20 << 20}
	for _, step := range []struct {
		what           string
		after, working time.Duration
		heap           uint64
		want           bool
	}{
		{"the start", idleLook, idleLook, 60 << 20, true},
		{"a load", idleLook, idleLook / 2, 200 << 20, false},
		{"its end", idleLook, 0, 200 << 20, true},
		{"rest", idleLook, 0, 21 << 20, false},
		{"a load that needs no more", idleLook, idleLook / 2, 21 << 20, false},
		{"its end", idleLook, 0, 21 << 20, true},
		{"a service has started", time.Second, time.Second, 60 << 20, true},
	} {
		now, used = now.Add(step.after), used+step.working
		if got := trim.isDue(now, used, step.heap); got != step.want {
			t.Errorf("%s: trims: %t", step.what, got)
		}
	}
}
