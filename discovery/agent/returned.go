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

// maxKeepDoublings limits the time for which a service stays: 40N << 10 is 28 hours if N is 2.5 s.
const maxKeepDoublings = 10

// returned is a service that this host took because another living host could not run it.
type returned struct {
	bound cluster.HostID // the host to which it was bound then; 0 = none
	times int            // how often it returned
	until time.Duration  // this host keeps it until then
}

// noteTaken is called when this host takes a free service. It records whether the service returned.
func (p *placement) noteTaken(now time.Duration, id cluster.ServiceID) {
	bound := p.binding(id)
	if !slices.ContainsFunc(p.living(), func(h cluster.HostID) bool {
		return h != p.self && (p.hosts[h].beat.Condition(id) == discovery.Failed || h == bound && p.isFit(h))
	}) {
		return
	}
	r, found := p.returned[id]
	longest := p.units(givenUpFor << maxKeepDoublings)
	switch {
	case found && r.bound == bound && now < r.until: // decided again, because the service has not started yet
		return
	case !found || r.bound != bound || now-r.until >= longest:
		r = returned{bound: bound}
	}
	r.until = now + doubled(p.units(givenUpFor), r.times, maxKeepDoublings)
	r.times++
	p.returned[id] = r
}

// keeps reports whether a service has returned to this host and should stay for now.
func (p *placement) keeps(now time.Duration, id cluster.ServiceID) bool {
	r, found := p.returned[id]
	if found && r.bound != p.binding(id) {
		delete(p.returned, id)
		return false
	}
	return found && now < r.until
}
