package faults

import (
	"fmt"
	"slices"
	"syscall"
)

// killServices kills the given processes of the victim, and waits until they have exited. The
// victim's agent then starts the services again.
func (x *Trial) killServices(pids []int) {
	if len(pids) == 0 {
		x.t.Fatalf("%s has no process to kill", x.victim.Name)
	}
	x.victim.SignalPids(syscall.SIGKILL, pids...)
	x.victim.AwaitEnd(pids...)
}

// freezeService sends SIGSTOP to the first process in pids, and waits until the victim's agent has
// killed that process. As long as the process exists, ostor status must not say that all is well.
func (x *Trial) freezeService(pids []int) {
	if len(pids) == 0 {
		x.t.Fatalf("%s has no process to freeze", x.victim.Name)
	}
	x.victim.SignalPids(syscall.SIGSTOP, pids[0])
	if out, code := x.status(); code == 0 && slices.Contains(x.victim.ServicePids(), pids[0]) {
		x.t.Errorf("a process is frozen, but the status is:\n%s", out)
	}
	x.victim.AwaitEnd(pids[0])
}

// failSync makes the next sync of any redo log fail, and waits until the server of that log has
// exited.
func (x *Trial) failSync() {
	before := x.describeProcesses()
	x.Simulator().Ctl("fail --host all --ops datasync --name log-* --count 1")
	x.Poll.Until(x.t, "the end of a server", func() bool { return x.describeProcesses() != before })
	x.Simulator().Ctl("clear --host all")
}

// describeProcesses returns a text that changes when any agent or service ends.
func (x *Trial) describeProcesses() (text string) {
	for _, h := range x.Hosts {
		text += fmt.Sprintln(h.Name, h.Pids("ostor-agentd", "ostor-ns", "ostor-os", "ostor-s3gw"))
	}
	return text
}
