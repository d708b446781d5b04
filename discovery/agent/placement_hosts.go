package agent

import (
	"slices"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
)

// This file has what placement knows about hosts: which of them live, and which may run services.

// hostState is the state of a host as this host knows it.
type hostState struct {
	beat   discovery.Heartbeat // the newest heartbeat
	heard  time.Duration       // when the newest heartbeat arrived
	back   time.Duration       // when the host last returned from a silence of 4N or more
	live   bool                // the host counted as living at the last decision
	unable bool                // the host lives, but cannot start services
	asked  bool                // the host has answered a ping at least once

	profile hostProfile
	grace   grace
	answers bool // the host's agent has answered the last test of reachability (network.go)

	silent       bool // the host does not answer the calls that detect lost hosts (lost.go)
	lost         lostHost
	fenceSettled bool // the lost host has been fenced, or needs no fence

	reach    discovery.Unreachable // the host's report of the hosts that it cannot reach
	cutOff   bool                  // the host gives up its services, because it has no network (network.go)
	cutOffAt time.Duration         // when the field cutOff last changed
	// isStranger is true if the host has never reached the main host (see mainHost), or the main
	// host has never reached it. The host then gets no further services.
	isStranger bool
}

// hear stores a heartbeat of any host, unless a newer heartbeat of that host is known.
func (p *placement) hear(now time.Duration, b discovery.Heartbeat) {
	s := p.hosts[b.Host]
	if s == nil {
		s = &hostState{}
		p.hosts[b.Host] = s
	}
	if b.Seq <= s.beat.Seq {
		return
	}
	// The heartbeat may end a long silence. If it is this host's own, the mount may have stalled
	// for all hosts, so the others get more time.
	if now-s.heard >= p.unitsOf(s, suspectAfter) {
		s.back = now
		if b.Host == p.self {
			p.resume(now)
		}
	}
	// A restart counts as a change of the hosts, which delays the balancing of services.
	if hasRestarted(&s.beat, &b) {
		p.unchangedSince = now
	}
	s.beat = b
	s.heard = now
}

// due returns when the next heartbeat of a host should have arrived: 2N after the last one, plus
// N/2 for the poll that finds it.
func (p *placement) due(s *hostState) time.Duration { return s.heard + p.unitsOf(s, 2) + p.unit/2 }

// lastOf returns the newest known heartbeat of a host. late reports that the next one is due.
func (p *placement) lastOf(now time.Duration, h cluster.HostID) (b discovery.Heartbeat, late bool) {
	s := p.hosts[h]
	if s == nil {
		return b, true
	}
	return s.beat, now > p.due(s)
}

// hostsToPing returns the last heartbeats of the hosts whose next heartbeat is late, and of the
// hosts that have never answered a ping. Pings to a silent host end 4N after the deadline at which
// it becomes a suspect.
func (p *placement) hostsToPing(now time.Duration) (list []discovery.Heartbeat) {
	for id, s := range p.hosts {
		// Skip this host, hosts that leave or have no address, and hosts that do not even answer
		// the calls that detect lost hosts (s.silent).
		if id == p.self || s.beat.Leaving || len(s.beat.Addresses) == 0 || s.silent {
			continue
		}
		// A host needs a ping if it has never answered one (s.asked is false), or if its next
		// heartbeat is late.
		needsPing := !s.asked || now > p.due(s)
		lastPingAt := p.deadline(s) + p.unitsOf(s, suspectAfter)
		if needsPing && now < lastPingAt {
			list = append(list, s.beat)
		}
	}
	return list
}

// alive reports whether the host's last heartbeat is younger than limit, and does not say that the
// host is leaving.
func (s *hostState) alive(now, limit time.Duration) bool {
	return s != nil && !s.beat.Leaving && now-s.heard < limit
}

// isLiving reports whether a host counts as living. Its silence counts only
//   - up to the last poll, because this agent could not have seen a later heartbeat, and
//   - up to the last heartbeat of this host, because that shows that the mount accepts heartbeats.
func (p *placement) isLiving(id cluster.HostID, polledAt time.Duration) bool {
	s := p.hosts[id]
	own := p.hosts[p.self]
	switch {
	// The host has a recent heartbeat, and is not known to be lost on the network.
	case s.alive(polledAt, p.unitsOf(s, suspectAfter)) && !s.isLost():
		return true
	case s.beat.Leaving || id == p.self:
		return false
	case own == nil || min(polledAt, own.heard) < p.deadline(s):
		// This host has not both polled and published a heartbeat since the other host's deadline.
		// So this host may be at fault for the silence, and keeps its last decision, s.live.
		return s.live
	}
	return false
}

// runsElsewhere reports whether h is another host that lives and lists a service in its heartbeat.
// It begins to report false shortly before h is suspected. So the poll has read the claims of the
// service by then, and the takeover needs no further poll.
func (p *placement) runsElsewhere(polledAt time.Duration, h cluster.HostID, id cluster.ServiceID) bool {
	s := p.hosts[h]
	if s == nil || h == p.self || !p.isLiving(h, polledAt) || !s.beat.Lists(id) {
		return false
	}
	// While this host's own heartbeats fail, it suspects nobody, even after the deadline.
	ownHeartbeatsFail := p.failed || !p.hosts[p.self].alive(polledAt, p.units(suspectAfter))
	return polledAt < p.deadline(s) || ownHeartbeatsFail
}

// updateHosts updates which hosts live and which of them can start services. It returns the newly
// suspected hosts, and the heartbeats of the hosts that became able or unable to start services.
func (p *placement) updateHosts(polledAt time.Duration) (suspected []cluster.HostID, changed []discovery.Heartbeat) {
	for id, s := range p.hosts {
		live := p.isLiving(id, polledAt)
		// A host is unable to start services if it lives and its heartbeat reports trouble. Any
		// change of a host restarts the wait before services are balanced (p.unchangedSince).
		if unable := live && s.beat.Trouble != ""; unable != s.unable {
			s.unable = unable
			p.unchangedSince = polledAt
			if live && id != p.self {
				changed = append(changed, s.beat)
			}
		}
		if live == s.live {
			continue
		}
		s.live = live
		p.unchangedSince = polledAt
		if !live && !s.beat.Leaving && id != p.self {
			p.suspicions++
			suspected = append(suspected, id)
		}
	}
	slices.Sort(suspected)
	return suspected, changed
}

// living returns the hosts that counted as living at the last update, ascending.
func (p *placement) living() (hosts []cluster.HostID) {
	for id, s := range p.hosts {
		if s.live {
			hosts = append(hosts, id)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// usable returns the hosts that get services. Such a host lives, can start services, should have
// some according to the configuration, and is not cut off. On any other host a start could fail,
// and make the service unavailable for a while. If no host meets one of these conditions, that
// condition is ignored.
func (p *placement) usable() []cluster.HostID { return p.fittest(p.living()) }

// fittest narrows some living hosts down to those that should get services. It drops in turn the
// hosts that cannot start services, that the configuration does not want, that are cut off, and
// that have never had contact with the main host (see mainHost). It skips a step that would leave
// no host.
func (p *placement) fittest(hosts []cluster.HostID) []cluster.HostID {
	for _, unfit := range []func(cluster.HostID) bool{
		func(h cluster.HostID) bool { return p.hosts[h].unable },
		func(h cluster.HostID) bool { return !p.isWanted(h) },
		func(h cluster.HostID) bool { return p.hosts[h].cutOff },
		func(h cluster.HostID) bool { return p.hosts[h].isStranger },
	} {
		fit := slices.DeleteFunc(slices.Clone(hosts), unfit)
		if len(fit) > 0 {
			hosts = fit
		}
	}
	return hosts
}

// isWanted reports whether a host should have services according to the configuration.
func (p *placement) isWanted(id cluster.HostID) bool {
	return p.plan == nil || p.plan.Wants(id)
}

// isFit reports whether a host is in such a good state that a working service may be handed over to
// it.
func (p *placement) isFit(id cluster.HostID) bool {
	s := p.hosts[id]
	return s != nil && s.live && !s.unable && !s.cutOff && !s.isStranger && p.isWanted(id)
}
