package daemon

import (
	"runtime/debug"
	"testing"
)

// TestDefaultMemory checks that the read cache and the memory for uploads stay small on a large
// machine, unless the setting memory is given. It is not parallel, because it changes the
// environment.
func TestDefaultMemory(t *testing.T) {
	formerLimit := debug.SetMemoryLimit(64 << 30)
	defer debug.SetMemoryLimit(formerLimit)
	t.Setenv("GOMEMLIMIT", "64GiB")
	if c := (&Config{}); c.readCacheBytes() != 256<<20 || c.spoolBytes() != 160<<20 {
		t.Errorf("%d bytes for the read cache, and %d for uploads", c.readCacheBytes(), c.spoolBytes())
	}
	// The setting memory is in MiB, and the read cache gets a quarter of it. spoolBytes returns 0,
	// which lets the gateway choose the memory for uploads.
	if c := (&Config{Memory: 16 << 10}); c.readCacheBytes() != 4<<30 || c.spoolBytes() != 0 {
		t.Errorf("--memory 16G: %d bytes for the read cache, and %d for uploads", c.readCacheBytes(), c.spoolBytes())
	}
}
