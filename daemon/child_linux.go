package daemon

import "syscall"

// childAttributes returns process attributes with which a child gets the signal onDeath when its
// agent dies. With SIGTERM the child stops cleanly, and the next agent can start it again at once.
// The child also gets its own process group, so that a ^C in the terminal reaches only the agent,
// which stops its children in order.
func childAttributes(onDeath syscall.Signal) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: onDeath, Setpgid: true}
}
