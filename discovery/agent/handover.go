package agent

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/health/survey"
	"ostor/internal/observe/logkey"
)

// Requests wait from the stop of a service until its successor serves. Heartbeats and polls would
// need up to N to show that the service is free. So the agent that has stopped the service calls
// the successor's agent and offers the service, and that agent starts it at once.
//
// An offer is a hint. When it is lost or refused, or the other agent does not know the call, the
// service is free like any other that was released.

const (
	offerShare = 4 // the timeout of an offer is N/offerShare
	maxOffers  = 3 // a service is offered to at most this many hosts, one after the other
)

// stoppingTrouble is the Heartbeat.Trouble of an agent that is stopping its processes. It makes
// agents of all releases choose other hosts for free services. Heartbeat.Leaving cannot serve for
// this, because the other agents would take over the services that are still stopping.
const stoppingTrouble = survey.StoppingTrouble

// offer records to which host this host has offered a service, and when.
type offer struct {
	to cluster.HostID
	at time.Duration
}

// Accept starts a service that another host has released. Agents of other hosts call it over RPC.
// It does not wait for the start. It returns fault.Unavailable when this host takes no services
// now, and fault.Precondition when the service is not released.
func (a *Agent) Accept(ctx context.Context, id cluster.ServiceID) error {
	s, err := lease.ReadStatus(a.opts.FS, discovery.ServiceDir(id), lease.Status{})
	if err != nil {
		return err
	}
	// If the read took too long, the caller may have offered the service to another host.
	if err := ctx.Err(); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if !s.Released {
		return fault.New(fault.Precondition, "agent: service %s is not released", id)
	}
	if !a.canAcceptLocked(id) {
		return fault.New(fault.Unavailable, "agent: this host cannot start service %s now", id)
	}
	a.accepted[id] = serviceState{
		id: id, generation: cluster.Generation(s.Generation), host: cluster.HostID(s.Host), released: true}
	a.actSoon()
	return nil
}

// canAcceptLocked reports whether this host is in a state to start an offered service.
func (a *Agent) canAcceptLocked(id cluster.ServiceID) bool {
	_, known := a.serviceLocked(id)
	// Refuse a service that no poll has found yet, or that has failed on this host.
	if !known || a.conditionOfLocked(id) == discovery.Failed {
		return false
	}
	// Refuse while the agent stops, its dry runs fail, or the host has lost its network.
	if a.leaving || a.trials.cause != "" || a.placement.own.cutOff {
		return false
	}
	// Accept only if this host's own heartbeats reach the mount.
	return a.placement.hosts[a.opts.Host].alive(a.now(), suspectAfter*a.opts.Unit)
}

// offerService offers a service that has stopped cleanly to the host that should run it next.
// promised is the host that is to get the service in a trade, or 0.
//
// If that host refuses, and this host gives up all its services, the next best host gets the offer.
// Otherwise there is no second offer, because a service that ends up on the wrong host would be
// handed over again and again.
func (a *Agent) offerService(id cluster.ServiceID, promised cluster.HostID) {
	var refused []cluster.HostID
	for a.opts.Offer != nil && len(refused) < maxOffers {
		a.mu.Lock()
		to, found := a.placement.successor(a.now(), id, a.services, a.conditionOfLocked, promised, refused)
		anyHostWillDo := a.leaving || !a.placement.isWanted(a.opts.Host)
		a.mu.Unlock()
		if !found {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), a.opts.Unit/offerShare)
		err := a.opts.Offer(ctx, to, id)
		cancel()
		// fault.Precondition means that some host has claimed the service already.
		if err == nil || errors.Is(err, fault.Precondition) {
			return
		}
		a.log.Debug("another host did not accept a service", logkey.Service, id.String(),
			logkey.Host, to.Host.String(), logkey.Error, err)
		if !anyHostWillDo {
			return
		}
		refused = append(refused, to.Host)
	}
}

// successor chooses the host for a service that this host has released, by the rule for free
// services, and returns the last heartbeat of that host. Services that were offered recently count
// towards the load of their receivers, although no heartbeat shows them yet.
func (p *placement) successor(now time.Duration, id cluster.ServiceID, services []serviceState,
	conditionOf func(cluster.ServiceID) discovery.Condition, promised cluster.HostID, refused []cluster.HostID,
) (_ discovery.Heartbeat, found bool) {
	delete(p.offers, id)

	// The candidates are the other usable hosts that can be called, and that have neither refused
	// the service nor failed to run it.
	others := slices.DeleteFunc(p.living(), func(h cluster.HostID) bool { return h == p.self })
	hosts := slices.DeleteFunc(p.fittest(others), func(h cluster.HostID) bool {
		b := &p.hosts[h].beat
		return slices.Contains(refused, h) || len(b.Addresses) == 0 || b.Condition(id) == discovery.Failed
	})
	if len(hosts) == 0 || p.own.cutOff {
		return discovery.Heartbeat{}, false
	}

	// Count the services of each host, including those that are on their way to it.
	counts := p.countServices(services, conditionOf)
	recent := p.commonUnits(suspectAfter)
	for _, s := range services {
		if o, offered := p.offers[s.id]; offered && now-o.at < recent && p.hostOf(s, conditionOf) == 0 {
			counts.add(o.to, s.id.Type(), 1)
		}
	}

	// Prefer the host to which the service is bound, or else the host to which a trade has promised
	// it.
	to := cmp.Or(p.boundTo(id), promised)
	if !slices.Contains(hosts, to) {
		movesForBalance := p.isFit(p.self)
		to = counts.best(id, hosts, movesForBalance)
	}
	p.offers[id] = offer{to, now}
	return p.hosts[to].beat, true
}

// awaitsSuccessor reports whether a service that this host has offered does not serve on another
// host yet. The next handover waits until it serves, but for at most 8N. Otherwise a request could
// wait for two services in a row, and a name server and its partner could be down at once.
func (p *placement) awaitsSuccessor(now time.Duration) bool {
	for id, o := range p.offers {
		if now-o.at >= p.commonUnits(nextAfter) {
			delete(p.offers, id)
			continue
		}
		servesElsewhere := slices.ContainsFunc(p.living(), func(h cluster.HostID) bool {
			return h != p.self && p.hosts[h].beat.Condition(id) == discovery.Active
		})
		if !servesElsewhere {
			return true
		}
	}
	return false
}

// An agent can stop and start again between two polls of the other agents. Its host has no services
// then, but must wait for its share like any host that returns. isOutdated notices such a restart
// before the first heartbeat of the new agent, and hasRestarted notices it afterwards.

// isOutdated reports whether the last heartbeat of some living host is out of date, because it
// lists a server that is also active on another host.
func (p *placement) isOutdated(conditionOf func(cluster.ServiceID) discovery.Condition) bool {
	seen := map[cluster.ServiceID]bool{}
	for id, s := range p.hosts {
		if id == p.self || !s.live {
			continue
		}
		for _, server := range activeServers(&s.beat) {
			if seen[server] || conditionOf(server) == discovery.Active {
				return true
			}
			seen[server] = true
		}
	}
	return false
}

// hasRestarted reports whether the agent of a host seems to have restarted between two heartbeats:
// the first one has active servers, and the second one lists none of them.
func hasRestarted(before, after *discovery.Heartbeat) bool {
	had := activeServers(before)
	return len(had) > 0 && !slices.ContainsFunc(had, after.Lists)
}

// activeServers returns the name servers and object servers that are active in a heartbeat.
func activeServers(b *discovery.Heartbeat) (ids []cluster.ServiceID) {
	for _, r := range b.Running {
		if r.Condition == discovery.Active && r.Service.Type() != cluster.TypeGateway {
			ids = append(ids, r.Service)
		}
	}
	return ids
}
