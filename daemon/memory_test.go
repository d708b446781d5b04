package daemon

import (
	"runtime/debug"
	"testing"
)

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
