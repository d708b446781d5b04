package agent

import (
	"time"

	"ostor/discovery"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
)

// Hosts can have different lease profiles, for example while an operator changes the profile on one
// host after the other. These rules keep them from taking services from each other:
//
//  1. An agent measures the silence of another host with the larger of the two units.
//
//     Why: the other host's unit says how often that host publishes heartbeats. This host's unit
//     says how often this agent polls for them.
//
//  2. The unit of a host is the largest one that it has published, or written into a claim that it
//     has not released. If there is none, the host may have the slowest profile.
//
//     Why claims: agents up to 0.5.0 do not publish their unit.
//
//  3. While a host lives that does not publish its unit, this agent publishes heartbeats as often
//     as the quickest profile demands.
//
//     Why: that host measures the silence of this one with its own unit. Its claims would show that
//     unit too late, because its first claim can already be a takeover.
//
//  4. The turns in which hosts may take a free service are measured in the largest unit of all
//     living hosts.
//
//     Why: all agents must agree whose turn it is, and a slow host needs longer to act.

// hostProfile is what this agent knows about another host's unit of time, N.
type hostProfile struct {
	published time.Duration // the N that the host has published; 0 = none
	claimed   time.Duration // the largest N in the host's unreleased claims; 0 = none
	// The field "withheld" is true if the host's sign of life does not say which N the host uses.
	withheld bool
}

// known returns the largest unit of time that the host has published or written into a claim, or 0.
func (h hostProfile) known() time.Duration { return max(h.published, h.claimed) }

// unitsOf returns n times the unit in which this agent measures the silence of a host. That is the
// larger N of the two hosts, or the N of the slowest profile if the other host does not tell its
// own (rules 1 and 2 above).
func (p *placement) unitsOf(s *hostState, n int) time.Duration {
	unit := max(p.unit, s.profile.known())
	if s.profile.withheld && s.profile.claimed == 0 {
		unit = lease.Profile{N: p.unit}.Slowest().N
	}
	return time.Duration(n) * unit
}

// commonUnits returns n times the largest known unit of the living hosts (rule 4 above).
func (p *placement) commonUnits(n int) time.Duration {
	unit := p.unit
	for _, s := range p.hosts {
		if s.live {
			unit = max(unit, s.profile.known())
		}
	}
	return time.Duration(n) * unit
}

// pace returns the unit for the intervals between this host's heartbeats. It is shorter than N
// while a host lives that does not publish its own unit (rule 3 above).
func (p *placement) pace() time.Duration {
	pace := p.unit
	for _, s := range p.hosts {
		if !s.live || !s.profile.withheld {
			continue
		}
		pace = min(pace, lease.Fast.N)
		if s.profile.claimed != 0 {
			pace = min(pace, s.profile.claimed)
		}
	}
	return pace
}

// noteClaims learns each other host's unit of time, N, from its unreleased claims.
func (p *placement) noteClaims(services []serviceState) {
	for _, h := range p.hosts {
		h.profile.claimed = 0
	}
	for _, s := range services {
		if h := p.hosts[s.host]; h != nil && s.host != p.self && !s.released {
			h.profile.claimed = max(h.profile.claimed, s.unit)
		}
	}
}

// hearUnit learns another host's unit of time, N, from its sign of life. If the sign is missing,
// the last known unit stays.
func (a *Agent) hearUnit(h cluster.HostID, sign discovery.SignOfLife) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s := a.placement.hosts[h]; s != nil && sign.Seq != 0 {
		s.profile.published = sign.Unit
		s.profile.withheld = sign.Unit == 0
	}
}

// unitOf returns the unit in which this agent measures the silence of a host.
func (a *Agent) unitOf(h cluster.HostID) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s := a.placement.hosts[h]; s != nil {
		return a.placement.unitsOf(s, 1)
	}
	return a.opts.Unit
}

// pace returns the unit of time for the pause after the next heartbeat. It remembers the result, so
// that the main loop can cut the pause short when the unit shrinks.
func (a *Agent) pace() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.lastPace = a.placement.pace()
	return a.lastPace
}
