//go:build !linux

package harness

import (
	"os/exec"
	"syscall"
)

// EndWithParent only returns the command: Linux alone signals a process when its parent dies.
func EndWithParent(cmd *exec.Cmd, _ syscall.Signal) *exec.Cmd { return cmd }
