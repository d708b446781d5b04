package faults

import (
	"strings"
	"syscall"

	"ostor/internal/testkit/must"
)

// allowFencing turns fencing on, and restarts one host after the other.
func (s *Site) allowFencing() {
	variables, err := s.storage().AllowFencing()
	must.Succeed(s.t, err)
	for _, h := range s.Hosts {
		h.Plain.Env = append(h.Plain.Env, variables...)
		h.Set("fence", "true")
		h.StopAgent()
		h.StartAgent()
		s.AwaitServing()
	}
	s.watch.Well()
}

// returnAfterFence wakes a host that was fenced although it was alive. ostor status must advise a
// new mount, both on that host and on the others. Once the host has the new mount, ostor must serve
// there again without further help.
func (x *Trial) returnAfterFence() {
	const advice = "umount -l"
	// Wait until the observer's status names the fence and gives the advice. tr joins the wrapped
	// lines of the output.
	x.observer.Await("{ ostor status || true; } | tr -s '\\n ' ' ' | grep 'have fenced it.*" + advice + "'")

	// Wake the victim's mount and its processes. Hosts count from 1, and mounts from 0.
	must.Succeed(x.t, x.storage().Thaw(x.victim.Number-1))
	x.victim.Signal(syscall.SIGCONT)
	x.Poll.Until(x.t, "the advice on the fenced host", func() bool {
		// ostor status fails whenever it reports a problem, so its exit code is ignored.
		printed, _ := x.victim.Try("ostor status 2>&1")
		return strings.Contains(strings.Join(strings.Fields(printed), " "), advice)
	})
	x.victim.MendMount()
}
