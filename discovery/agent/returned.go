package agent

import (
	"slices"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
)

// A host may be unable to run one service, for example because a file is damaged in its cache. It
// gives the service up after a few failures, and another host takes it. Some time later, a binding
// or the balance of the load would move the service back, and it would be unavailable again.
//
// So the host that takes such a service keeps it for 40N, and for twice as long after each further
// failure, up to about a day. This time ends early when the administrator changes the binding.

// maxKeepDoublings limits how long a host keeps a service that another host could not run. That
// time is at most 40N << 10, which is 28 hours if N is 2.5 s.
const maxKeepDoublings = 10

// returned is a service that this host took because another living host could not run it.
type returned struct {
	bound cluster.HostID // the host to which the service was bound when it came here; 0 = none
	times int            // how often this host has taken the service because another could not run it
	until time.Duration  // this host keeps the service until this time
}

// noteTaken is called when this host takes a free service. If another living host has given the
// service up, or should have taken it because of a binding, noteTaken records that this host keeps
// the service for a while.
func (p *placement) noteTaken(now time.Duration, id cluster.ServiceID) {
	bound := p.binding(id)
	couldNotRunIt := func(h cluster.HostID) bool {
		if h == p.self {
			return false
		}
		gaveUp := p.hosts[h].beat.Condition(id) == discovery.Failed
		shouldHaveTaken := h == bound && p.isFit(h)
		return gaveUp || shouldHaveTaken
	}
	if !slices.ContainsFunc(p.living(), couldNotRunIt) {
		return
	}
	r, found := p.returned[id]
	longest := p.units(givenUpFor << maxKeepDoublings)
	switch {
	case found && r.bound == bound && now < r.until:
		// The service is recorded already. The decision to take a service is repeated until the
		// service has started.
		return
	case !found || r.bound != bound || now-r.until >= longest:
		// Count anew, because the binding has changed, or there was no recent failure.
		r = returned{bound: bound}
	}
	// The time for which this host keeps the service doubles each time the service comes back.
	r.until = now + doubled(p.units(givenUpFor), r.times, maxKeepDoublings)
	r.times++
	p.returned[id] = r
}

// keeps reports whether a service should stay on this host for now, because another host could not
// run it. A change of the service's binding ends the stay.
func (p *placement) keeps(now time.Duration, id cluster.ServiceID) bool {
	r, found := p.returned[id]
	if found && r.bound != p.binding(id) {
		delete(p.returned, id)
		return false
	}
	return found && now < r.until
}
