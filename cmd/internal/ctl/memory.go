package ctl

import (
	"os"
	"runtime/debug"
)

// maxCheckMemory is the soft limit of the heap of checks. Their data needs less, whatever the size
// of the volume. Without a limit there could be as much garbage again.
const maxCheckMemory = 400 << 20

func limitMemory() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(maxCheckMemory)
	}
}
