//go:build !linux

package harness

import (
	"os/exec"
	"syscall"
)

// EndWithParent does nothing: only Linux signals a process when its parent dies.
func EndWithParent(*exec.Cmd, syscall.Signal) {}
