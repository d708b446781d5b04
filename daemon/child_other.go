//go:build !linux

package daemon

import (
	"os/exec"
	"syscall"
)

// childAttributes returns process attributes that give a child its own process group. Only Linux
// can signal a child when its agent dies. On other systems the child keeps running, and the next
// agent finds that the service still has an owner.
func childAttributes(syscall.Signal) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true}
}

func startChild(cmd *exec.Cmd) error { return cmd.Start() }
