package agent

import (
	"slices"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
)

// This file decides when this host hands one of its services over to another host, and which one.

// mayHandOver reports whether this host may begin a handover now. It may not while it is cut off,
// while its last handover is unfinished, soon after the storage was full, or while a silent host is
// not suspected yet.
func (p *placement) mayHandOver(now time.Duration) bool {
	if p.hosts[p.self].cutOff || p.handingOver {
		return false
	}
	if now < p.noRoomUntil {
		return false
	}
	return len(p.awaited(now)) == 0 && !p.awaitsSuccessor(now)
}

// handedOver records that a service has stopped for a handover, and whether it stopped cleanly.
// After an unclean stop the service is not released, so this host starts it again. The pause before
// the next handover doubles then, because each attempt interrupts the service.
func (p *placement) handedOver(now time.Duration, clean bool) {
	p.handingOver = false
	p.handedOverAt = now
	p.failedHandovers++
	if clean {
		p.failedHandovers = 0
	}
}

// hasRested reports whether the last handover, and the last change of the hosts, are long enough
// ago for a handover that is not urgent.
func (p *placement) hasRested(now time.Duration) bool {
	pause := doubled(p.units(handoverPause), p.failedHandovers, maxPauseDoublings)
	return now-p.handedOverAt >= pause && now-p.unchangedSince >= p.units(balanceAfter)
}

// serviceToHandOver returns a service of this host that a host with fewer services should run, 0
// for none.
//
// All agents work out the same list of handovers that balance the hosts. Each agent begins with the
// first handover from its own host. So the hosts do not hand over more services than necessary,
// although they act at the same time.
func (p *placement) serviceToHandOver(now time.Duration, services []serviceState, l loads,
	conditionOf func(cluster.ServiceID) discovery.Condition,
) cluster.ServiceID {
	givers := p.living()
	receivers := slices.DeleteFunc(slices.Clone(givers), func(h cluster.HostID) bool { return !p.isFit(h) })
	if !p.hasRested(now) || len(receivers) == 0 {
		return 0
	}

	// Count the services that can move. Of each type, this host would give away the service whose
	// rendezvous hash with this host is lowest; the map "own" collects these. The argument l has
	// the number of all services of each host, by type.
	movable := loads{}
	own := map[cluster.ServiceType]cluster.ServiceID{}
	for _, s := range services {
		h := p.hostOf(s, conditionOf)
		t := s.id.Type()
		switch {
		case h == 0, h == p.self && conditionOf(s.id) != discovery.Active:
			// The service runs nowhere, or is still starting here. Hand over no service for the
			// sake of balance until it serves.
			return 0
		case p.boundTo(s.id) == h, h == p.self && p.keeps(now, s.id):
			// The service must stay on its host, because it is bound to that host, or because
			// another host could not run it.
		case !p.isWanted(h) || p.hosts[h].cutOff:
			// Host h is not wanted by the configuration or is cut off, so it hands over all its
			// services anyway. Count this service for its likely receiver, the one with the fewest.
			l.add(h, t, -1)
			l.add(l.least(t, receivers), t, 1)
		default:
			movable.add(h, t, 1)
			if h != p.self {
				continue
			}
			if own[t] == 0 || hostRank(s.id, p.self) < hostRank(own[t], p.self) {
				own[t] = s.id
			}
		}
	}

	// Simulate the handovers in their order, up to the first one from this host.
	for {
		t, from, to := l.nextHandover(movable, givers, receivers)
		switch from {
		case 0: // No further handover helps.
			return 0
		case p.self:
			// Do not act on counts that come from an outdated heartbeat.
			if p.isOutdated(conditionOf) {
				return 0
			}
			return own[t]
		}
		for _, counts := range []loads{l, movable} {
			counts.add(from, t, -1)
			counts.add(to, t, 1)
		}
	}
}

// least returns the host with the fewest services of a type.
func (l loads) least(t cluster.ServiceType, hosts []cluster.HostID) cluster.HostID {
	return slices.MinFunc(hosts, func(a, b cluster.HostID) int { return l.compare(t, a, b) })
}

// nextHandover returns the handover that balances the hosts best. The result "from" is 0 when no
// handover helps. The receiver must have at least two services of the type fewer than the giver. A
// difference of one is enough if the receiver also has at least two services fewer in total. So no
// handover is ever undone.
func (l loads) nextHandover(movable loads, givers, receivers []cluster.HostID) (
	of cluster.ServiceType, from, to cluster.HostID,
) {
	const allTypes = 0
	most := 0 // the largest difference between a giver and a receiver so far
	for _, t := range []cluster.ServiceType{cluster.TypeName, cluster.TypeObject} {
		able := slices.DeleteFunc(slices.Clone(givers),
			func(h cluster.HostID) bool { return movable[hostType{h, t}] == 0 })
		if len(able) == 0 {
			continue
		}
		giver := slices.MaxFunc(able, func(a, b cluster.HostID) int { return l.compare(t, a, b) })
		receiver := l.least(t, receivers)
		more := l[hostType{giver, t}] - l[hostType{receiver, t}]
		moreInAll := l[hostType{giver, allTypes}] - l[hostType{receiver, allTypes}]
		helps := more > 1 || moreInAll > 1
		if more > most && helps {
			most = more
			of = t
			from = giver
			to = receiver
		}
	}
	return of, from, to
}

// misplacedService returns a service of this host that the administrator wants elsewhere, or 0 if
// there is none. If this host is drained or removed, and another host can take services, all
// services of this host are misplaced.
func (p *placement) misplacedService(now time.Duration, services []serviceState,
	conditionOf func(cluster.ServiceID) discovery.Condition,
) cluster.ServiceID {
	// Only the cluster's configuration, p.plan, can ask for such a handover. The pause between two
	// handovers doubles with each one that fails.
	pause := doubled(p.units(requestedPause), p.failedHandovers, maxPauseDoublings)
	if p.plan == nil || now-p.handedOverAt < pause {
		return 0
	}
	leave := !p.isWanted(p.self) && slices.ContainsFunc(p.living(), p.isFit)
	for _, s := range services {
		// Skip a service that does not serve here, or that stays because another host could not run
		// it.
		if conditionOf(s.id) != discovery.Active || p.keeps(now, s.id) {
			continue
		}
		bound := p.boundTo(s.id)
		isBoundElsewhere := bound != 0 && bound != p.self
		if leave || isBoundElsewhere {
			return s.id
		}
	}
	return 0
}
