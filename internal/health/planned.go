package health

import (
	"slices"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/text/parse"
)

// How long planned work may take before it is a problem.
const (
	// HandoverLimit is the time that a server may take to stop, that its successor may take to
	// start, and that a gateway may take to start. Gateways hold the requests for a server
	// meanwhile.
	HandoverLimit = 30 * time.Second
	// RestartLimit is how long a host may stay down after its agent has stopped cleanly. It is
	// enough for a reboot.
	RestartLimit = 5 * time.Minute
)

var hostRestarts = Row[*Host]{
	Info: Info{ID: "host-restarts", State: Noted, Blame: Out,
		Meaning: "A host stops cleanly, has done so in the last 5 minutes, or has just been added."},
	Find: func(f *Facts) []*Host { return where(f.Hosts, f.isRestarting) },
	Report: func(f *Facts, h *Host) Finding {
		finding := Finding{Hosts: []cluster.HostID{h.ID}}
		name := f.Name(h.ID)
		switch {
		case h.Agent == Stopping:
			finding.What = "the agent of host " + name + " is stopping"
		case h.LastHeartbeat.IsZero():
			finding.What = "the agent of host " + name + " has not started yet"
		default:
			finding.What = "host " + name + " has stopped cleanly at " + localTime(h.LastHeartbeat) +
				", and other hosts run its servers"
			finding.Advice = "this becomes a problem after " + parse.FormatDuration(RestartLimit) +
				". If the host needs longer, run " + f.maintenanceCommand(h.ID, "--for", "2h")
		}
		return finding
	},
}

var serversMove = Row[[]*Service]{
	Info: Info{ID: "servers-move", State: Noted,
		Meaning: "Servers are handed over to another host, for less than 30 s so far."},
	Find: func(f *Facts) [][]*Service { return allOf(where(f.servers(), f.isMoving)) },
	Report: func(_ *Facts, servers []*Service) Finding {
		return Finding{What: servicesAre(servers, "server") + " moving to another host, and requests wait for a moment"}
	},
}

var gatewayStarts = Row[[]*Service]{
	Info: Info{ID: "gateway-starts", State: Noted,
		Meaning: "A gateway starts, because its agent has just started or the gateway is new."},
	Find: func(f *Facts) [][]*Service { return allOf(where(f.gateways(), f.isStarting)) },
	Report: func(f *Facts, gateways []*Service) Finding {
		return Finding{What: servicesAre(gateways, "gateway") + " starting" + f.onHosts(" on ", gateways),
			Hosts: hostsOf(gateways)}
	},
}

// isRecent reports whether t is less than limit before or after the present. t may come from the
// clock of another host. If that clock is far ahead, t does not count as recent, so that planned
// work becomes a problem at once rather than too late.
func (f *Facts) isRecent(t time.Time, limit time.Duration) bool {
	return !t.IsZero() && f.Now.Sub(t).Abs() < limit
}

// hasSuccessor reports whether any host could take over servers: its agent runs, and most other
// hosts can reach it.
func (f *Facts) hasSuccessor() bool {
	return slices.ContainsFunc(f.Hosts, func(h *Host) bool { return h.Agent == Running && !h.Apart })
}

// isRestarting reports whether a host is down on purpose, and not for too long yet. A stopping
// agent needs no time limit here, because it kills the services that hang.
func (f *Facts) isRestarting(h *Host) bool {
	switch {
	case h.Agent == Stopping:
		return true
	case h.Agent != Stopped, !f.hasSuccessor(), f.inMaintenance(h.ID):
		return false
	case h.LastHeartbeat.IsZero():
		// The agent has never run, so the host may have just been added.
		return f.isRecent(f.Configured, HandoverLimit)
	}
	return f.isRecent(h.LastHeartbeat, RestartLimit)
}

// isMoving reports whether a server is in a handover that has not taken too long yet.
func (f *Facts) isMoving(s *Service) bool {
	isDown := s.Condition == Mute || s.Condition == Absent
	if !isDown || s.Crashed {
		return false
	}
	return f.isRecent(s.Released, HandoverLimit) && f.hasSuccessor()
}

// isStarting reports whether a gateway is making its first start, and has not taken too long yet.
func (f *Facts) isStarting(g *Service) bool {
	if g.Condition != Absent || g.Crashed {
		return false
	}
	h := f.Host(g.Host)
	if h == nil || h.Agent != Running || f.isOut(h.ID) {
		return false
	}
	// A start is expected if the host's agent has just started, or if the cluster's configuration
	// has just changed (f.Configured).
	return h.hasJustStarted() || f.isRecent(f.Configured, HandoverLimit)
}

// hasJustStarted reports whether the host's agent is known to have run for less than HandoverLimit.
func (h *Host) hasJustStarted() bool {
	a := h.AgentFacts()
	return a != nil && a.Uptime > 0 && a.Uptime < HandoverLimit
}
