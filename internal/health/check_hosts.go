package health

import (
	"fmt"
	"time"

	"ostor/internal/cluster"
)

// wrongClock is the difference between two clocks that counts as a problem. It is a third of the 15
// minutes that signatures tolerate.
const wrongClock = 5 * time.Minute

var hostStopped = Row[*Host]{
	Info: Info{ID: "host-stopped", State: Degraded, MayBeDown: true, Blame: Out, Fleeting: true,
		Meaning: "The agent of a host was stopped more than 5 minutes ago, or no other host runs."},
	Find: hostsThat(func(h *Host) bool { return h.Agent == Stopped && h.isCounted() }),
	Report: func(f *Facts, h *Host) Finding {
		return h.finding("the agent of host "+f.Name(h.ID)+" does not run",
			"on that host, run systemctl start ostor-agentd. "+f.adviceToForget(h))
	},
}

var hostSilent = Row[*Host]{
	Info: Info{ID: "host-silent", State: Degraded, MayBeDown: true, Blame: Out,
		Meaning: "A host has sent no heartbeat for 20 s, and has not stopped cleanly."},
	Find: hostsThat(func(h *Host) bool { return h.Agent == Silent }),
	Report: func(f *Facts, h *Host) Finding {
		name := f.Name(h.ID)
		what := "host " + name + " sends no heartbeats: its last sign of life was at " + localTime(h.LastHeartbeat)
		if h.Fenced {
			return h.finding(what+". The other hosts have fenced it",
				"check that the host runs. If it has not rebooted, "+afterFence+". "+f.adviceToForget(h))
		}
		return h.finding(what,
			"check that the host runs and mounts the storage. If it does, "+f.Env.Restart(name)+". "+
				f.adviceToForget(h))
	},
}

// afterFence is the advice for bringing back a host whose client is on the blocklist of Ceph.
const afterFence = "unmount the storage on that host with umount -l, and mount it again. ostor then returns by itself"

var hostUnable = Row[*Host]{
	Info: Info{ID: "host-unable", State: Degraded, MayBeDown: true, Blame: Out,
		Meaning: "A host sends heartbeats, but can't start services."},
	Find: hostsThat(func(h *Host) bool { return h.Trouble != "" }),
	Report: func(f *Facts, h *Host) Finding {
		return h.finding("host "+f.Name(h.ID)+" can't start services: "+h.Trouble,
			"remove the cause of this error on that host. Other hosts run its services meanwhile")
	},
}

var hostNoAnswer = Row[*Host]{
	Info: Info{ID: "host-no-answer", State: Unknown, MayBeDown: true, Blame: Out, Fleeting: true,
		Meaning: "A host has a recent heartbeat, but was asked twice and did not answer."},
	Find: func(f *Facts) []*Host {
		return where(f.Hosts, func(h *Host) bool { return h.NoAnswer != nil && !f.livesBehindBrokenLink(h) })
	},
	Report: func(f *Facts, h *Host) Finding {
		name := f.Name(h.ID)
		return h.finding(fmt.Sprintf("host %s does not answer: %v", name, h.NoAnswer),
			"run this command again in 30 s. If the host is down, other hosts have taken over by then. If it runs, "+
				"check the network, and give this command the same tls-cert, tls-key and tls-ca as the agents. If "+
				"ostor hangs there, "+f.Env.Restart(name))
	},
}

var clockWrong = Row[*Host]{
	Info: Info{ID: "clock-wrong", State: Degraded, Blame: Impaired,
		Meaning: "The clocks of two hosts differ by 5 minutes or more."},
	Find: hostsThat(func(h *Host) bool { return h.Skew >= wrongClock }),
	Report: func(f *Facts, h *Host) Finding {
		name := f.Name(h.ID)
		return h.finding(
			fmt.Sprintf("the clock of host %s differs from this host's by %.0f minutes", name, h.Skew.Minutes()),
			"correct the clock that is wrong, and run NTP on all hosts. A gateway refuses a client whose clock "+
				"differs from its own by 15 minutes")
	},
}

// hostsThat returns a function for Row.Find that finds the hosts for which holds returns true.
func hostsThat(holds func(*Host) bool) func(*Facts) []*Host {
	return func(f *Facts) []*Host { return where(f.Hosts, holds) }
}

// finding returns a finding about the host.
func (h *Host) finding(what, advice string) Finding {
	return Finding{What: what, Advice: advice, Hosts: []cluster.HostID{h.ID}}
}

// adviceToForget returns the advice on how to remove a host that will not return, so that the
// status stops reporting it.
func (f *Facts) adviceToForget(h *Host) string {
	const gone = "If the host is gone for good, run "
	if h.ConfiguredAddress != "" {
		return gone + f.Env.Command("ostor cluster remove", f.Name(h.ID))
	}
	// Name the host by its id, because several hosts can have the same name.
	command := f.Env.OnStore("ostor cluster remove", h.ID.String())
	if f.Env.Supervisor == Kubernetes {
		return "If you have scaled down, run in another pod: " + command
	}
	return gone + command
}
