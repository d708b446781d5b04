package harness

import (
	"os/exec"
	"syscall"
)

// EndWithParent makes the kernel send a signal to a command when this program dies, and returns the
// command. The signal also comes when the thread that has started the command ends. So a program
// must not use it if one of its goroutines ends while it is locked to a thread.
func EndWithParent(cmd *exec.Cmd, sig syscall.Signal) *exec.Cmd {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: sig}
	return cmd
}
