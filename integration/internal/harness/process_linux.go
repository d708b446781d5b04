package harness

import (
	"os/exec"
	"syscall"
)

// EndWithParent makes the kernel send a signal to a command when this program dies, and returns the
// command. Linux also sends the signal when the thread that has started the command exits, and Go
// ends a thread whose goroutine returns while it is locked to the thread. A program with such a
// goroutine must not use EndWithParent.
func EndWithParent(cmd *exec.Cmd, sig syscall.Signal) *exec.Cmd {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: sig}
	return cmd
}
