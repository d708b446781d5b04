package main

// With Rules.shortLeases, most hosts take short leases, and the file system can evict a host as a
// fence does. The other hosts keep long leases, as during an upgrade.

// shortUnit is the unit of a short lease, in ms.
const shortUnit = 2 * N / 15

// unit returns the unit of time of the host's leases, in ms.
func (h *Host) unit() int64 {
	if h.short {
		return shortUnit
	}
	return N
}

// replyTime returns how long a process may reply after the start of a renewal.
func (p *Process) replyTime() int64 {
	// A lease lets its owner reply for 8 units of time. The unit is N, except on a host with short
	// leases.
	if !p.w.rules.repliesEndEarly {
		// This mutant replies for as long as a long lease allows, whatever its claim says.
		return 8 * N
	}
	return 8 * p.host.unit()
}

// lapsed reports whether the lease has not been renewed for 8N.
func (p *Process) lapsed() bool { return p.host.clock() >= p.lapseAt }

// waitTime returns how long a new owner waits if it has no proof that the old owners have ended. It
// assumes the longest lease among its own and those of the claims since the newest manifest.
func (p *Process) waitTime() int64 {
	s := p.service
	unit := p.host.unit()
	oldest := int64(1)
	// The unit of a lease is N, or less for a short lease. Only a host with a short lease needs to
	// look at the older claims. One mutant never does.
	if unit < N && p.w.rules.waitForLongest {
		if m, _ := s.base(p.generation, p.host); m != nil {
			oldest = m.generation
		}
		for g := oldest; g < p.generation; g++ {
			switch c := s.claims[g]; {
			case c == nil: // the claim was never durable, so its process has not served
			case s.readable(c, p.host):
				unit = max(unit, c.unit)
			default:
				// The claim is unreadable, so assume a long lease.
				unit = N
			}
		}
	}
	// Wait for the validity of 8 units, 5 % more for the drift of clocks, and one unit to spare.
	return 8*unit*105/100 + unit
}

// renewOnDemand renews a short lease that is in use, when half of its time is over.
func (p *Process) renewOnDemand() {
	if p.host.short && p.deadline-p.host.clock() < 4*shortUnit {
		p.renew(nil)
	}
}

// evict cuts a host off from the mount, as a fence does, and lets the other hosts go on at once.
// The evicted client of the mount does not know that, and keeps its cached listings until its
// session times out.
func (h *Host) evict() {
	w := h.w
	h.noMount = max(h.noMount, w.now+w.faultTime(40*N))
	for i, other := range w.hosts {
		other.noPing[h.id] = h.noMount
		h.noPing[i] = h.noMount
	}
	w.logf("host%d is evicted until %.3fs", h.id, float64(h.noMount)/1000)

	// The owners whose cached listing has no higher claim keep seeing that listing during the
	// eviction.
	for _, p := range h.processes {
		if p != nil && p.serving && !p.seesHigherClaim() {
			p.evictedUntil = h.noMount
		}
	}
}

// listsFromCache reports whether a renewal would take a cached listing, without an answer of the
// storage. That happens only on an evicted host, in the mutant that lacks the rule confirmSession.
func (p *Process) listsFromCache() bool {
	return p.w.now < p.evictedUntil && !p.w.rules.confirmSession
}
