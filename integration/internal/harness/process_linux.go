package harness

import (
	"os/exec"
	"syscall"
)

// EndWithParent makes the kernel send a signal to a command when this program dies.
func EndWithParent(cmd *exec.Cmd, sig syscall.Signal) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: sig}
}
