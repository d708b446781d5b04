package faults

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"ostor/integration/internal/promise"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/workload"
)

// Trial is one run of a fault at a site. It is the argument of [Row.Cause] and [Row.Repair].
type Trial struct {
	*Site
	victim *rig.Host      // the host that the fault hits
	third  *rig.Host      // the host that is neither the victim nor the observer, if there are three
	advice promise.Advice // what ostor status has advised for the fault
	undo   func()         // reverts the fault; some causes set it for their repair to call

	formerOwners []int // the process ids of the servers that the victim loses
}

// Try causes the fault of a row, checks how ostor reports and survives it, repairs it, and checks
// that all is well again. The package comment lists the steps.
func (s *Site) Try(row Row) {
	s.t.Helper()
	s.Load.MayFail = row.MayFail
	s.Load.NoTransfers = row.NoTransfers
	if row.Prepare != nil {
		row.Prepare(s)
	}
	if row.Balanced {
		s.AwaitBalance()
	}

	// Start with the busiest host as the victim. With EachHost, the observer of each round is the
	// victim of the next.
	victim := s.Busiest()
	rounds := 1
	if row.EachHost {
		rounds = len(s.Hosts)
	}
	for range rounds {
		s.observer = s.nextGateway(victim)
		trial := &Trial{Site: s, victim: victim, third: s.After(s.observer)}
		trial.run(row)
		victim = s.observer
	}

	// All must be well again, and the data and the bucket's counters must be right.
	if s.watch != nil {
		s.watch.Well(row.Status.Alert)
	}
	s.Load.Verify()
	s.Gateways()[0].CheckUsage(workload.Bucket)
	// A row can name a second fault, which needs the state that this row has left behind.
	if row.Then != nil {
		next := *row.Then
		next.Name = row.Name
		s.Try(next)
	}
}

// nextGateway returns the first host after h that has a gateway, and thus a console.
func (s *Site) nextGateway(h *rig.Host) *rig.Host {
	next := s.After(h)
	for next.Gateway == "" {
		next = s.After(next)
	}
	return next
}

// run causes and repairs the fault of a row once. Clients send requests meanwhile, unless the row
// is Idle.
func (x *Trial) run(row Row) {
	x.t.Logf("%s: %s; the victim is %s", row.Name, row.Fault, x.victim.Name)
	if row.Effect == HostLost {
		x.loseHost(row)
		return
	}
	if row.Idle {
		x.cause(row)
		x.repair(row)
		return
	}
	// doomed is the host at whose gateway requests may fail, or nil if none may fail.
	var doomed *rig.Host
	if row.Effect == GatewayLost {
		doomed = x.victim
	}
	x.Load.Under(row.Name+": "+row.Fault, doomed, func() {
		x.cause(row)
		x.repair(row)
	})
}

// loseHost runs a row in which other hosts take over the victim's servers. It runs the load twice,
// during the fault and during the repair. In between it verifies all data while the victim is still
// down.
func (x *Trial) loseHost(row Row) {
	// Cause the fault, and wait for the takeover. The variable "others" is the extra client whose
	// requests do not depend on the victim, if the row has one.
	var others *bystander
	report := x.Load.Under(row.Name+": "+row.Fault, x.victim, func() {
		if row.Bystander {
			others = x.startBystander(row)
			defer others.stop()
			// Wrap the cause, so that the extra client learns when the fault has happened.
			row.Cause = others.after(row.Cause)
		}
		x.formerOwners = x.victim.ServerPids()
		if len(x.formerOwners) == 0 {
			x.t.Errorf("%s has no servers to lose", x.victim.Name)
		}
		x.cause(row)
		x.AwaitTakeover(x.victim)
	})
	if others != nil {
		x.Load.Add(others.report)
	}

	// Some request must have waited for the victim's leases to expire. Otherwise the takeover came
	// too early.
	if report.Longest < x.leastTakeover() && !x.options.Slow {
		x.t.Errorf("the longest wait is %v, want at least %v: nobody has waited for the former owners",
			report.Longest, x.leastTakeover())
	}
	// Verify all data through all gateways but the victim's.
	x.Load.Verify(x.victim)

	x.Load.NoTransfers = true
	x.Load.Under(row.Name+": the repair", x.victim, func() { x.repair(row) })
}

// cause causes the fault. If the row has a Status, it then waits until ostor reports the fault, and
// keeps the advice for the repair.
func (x *Trial) cause(row Row) {
	begin := time.Now()
	if row.Planned && x.watch != nil {
		// Poll the status from here until this function returns.
		defer x.pollStatus()()
	}
	row.Cause(x)
	if x.watch != nil && row.Status.State != "" {
		x.advice = x.watch.Notice(row.statusFor(x.victim.Name))
		x.t.Logf("%s: reported after %.0f s: %s", row.Name, time.Since(begin).Seconds(), x.advice.Text)
	}
}

// repair runs the row's repair, if it has one, and waits until the victim serves again.
func (x *Trial) repair(row Row) {
	if row.Repair != nil {
		row.Repair(x)
	}
	x.awaitReturn()
}

// advised fails the test unless the advice of ostor status contains the given words. On slow hosts,
// where nobody reads the status, it does nothing.
func (x *Trial) advised(words string) {
	x.t.Helper()
	if x.watch != nil {
		x.advice.Says(words)
	}
}

// runAdvisedSystemctl runs the systemctl command of the advice on the victim.
func (x *Trial) runAdvisedSystemctl() { x.victim.Run(x.advice.Command("systemctl")) }

// checkNotWell runs ostor status once, right after the loss of a host. Even this first status must
// not say that all is well, or that all hosts work.
func (x *Trial) checkNotWell() {
	x.t.Helper()
	out, code := x.status()
	// The status has a line for the hosts, such as "3 of 3 work", right above the line for the name
	// servers.
	allHostsWork := strings.Contains(out, fmt.Sprintf("%d of %[1]d work\nname", len(x.Hosts)))
	if code == 0 || allHostsWork {
		x.t.Errorf("right after the fault, ostor status misses no host, and has the exit code %d:\n%s", code, out)
	}
}

// forgetVictim takes the victim out of the cluster, and out of the targets of Prometheus.
func (x *Trial) forgetVictim() {
	x.Hosts = slices.DeleteFunc(x.Hosts, func(h *rig.Host) bool { return h == x.victim })
	delete(x.watch.Targets, x.victim.Name)
}
