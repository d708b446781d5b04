package main

// Host is a machine. Its agent sends heartbeats and starts takeovers. It has at most one process of
// each service.
type Host struct {
	w  *World
	id int

	clockRate float64 // ms on the host's clock for each ms of true time
	stolen    int64   // how many ms the host's clock has missed, in the mutant whose clock stops during a freeze

	endsAtDeadline bool // the host runs release 0.3.0, whose owners exit at the deadline of their lease
	short          bool // the host's processes use short leases

	up          bool
	boot        int // the boot number, which grows with each crash
	frozenUntil int64
	noMount     int64            // the time until which the mount is unreachable
	noPing      [hostCount]int64 // for each other host, the time until which pings to it fail
	lag         [hostCount]int64 // for each other host, how late this host sees its heartbeats

	heartbeats []heartbeat
	processes  [maxServices]*Process
}

type heartbeat struct {
	at   int64
	boot int
}

// newHost returns a host with a random clock rate and kind of lease, and schedules the start of its
// agent.
func newHost(w *World, id int) *Host {
	// The clock's rate differs from 1 by up to clockDrift, in either direction.
	h := &Host{w: w, id: id, boot: 1, up: true, clockRate: 1 + w.rules.clockDrift*(2*w.rand.Float64()-1)}
	if w.chance(0.5) {
		// Use the fastest or the slowest clock, because the extremes find most errors.
		h.clockRate = 1 + w.rules.clockDrift*float64(1-2*w.random(2))
	}
	// One host in five runs release 0.3.0, which has no short leases.
	h.endsAtDeadline = w.chance(0.2)
	h.short = w.rules.shortLeases && !h.endsAtDeadline && w.chance(0.9)
	const firstBoot = 1
	w.after(w.random(500), func() { h.agent(firstBoot) })
	return h
}

// clock returns the local time. Only differences on the same host have a meaning.
func (h *Host) clock() int64 { return int64(float64(h.w.now)*h.clockRate) - h.stolen }

// trueTime converts a duration on the host's clock to true time.
func (h *Host) trueTime(local int64) int64 { return int64(float64(local)/h.clockRate) + 1 }

// mountAway reports whether the host can't reach the mount at present.
func (h *Host) mountAway() bool { return h.w.now < h.noMount }

// lastHeartbeat returns the newest heartbeat of another host that h can see. That host may have
// sent newer ones, which h sees late.
func (h *Host) lastHeartbeat(other int) (heartbeat, bool) {
	t := h.w.now
	// Heartbeats are seen late only while faults can happen, that is, before faultsEnd.
	if h.w.now < faultsEnd {
		t -= h.lag[other]
	}
	all := h.w.hosts[other].heartbeats
	for i := len(all) - 1; i >= 0; i-- {
		if all[i].at <= t {
			return all[i], true
		}
	}
	return heartbeat{}, false
}

// suspects reports whether another host seems dead: no recent heartbeat, and no answer to a ping.
func (h *Host) suspects(other int) bool {
	o := h.w.hosts[other]
	if seen, ok := h.lastHeartbeat(other); ok && h.w.now-seen.at < h.suspectAfter(o) {
		return false
	}
	answers := o.up && h.w.now >= o.frozenUntil && h.w.now >= h.noPing[other]
	return !answers
}

// suspectAfter returns how long another host must be silent before this one suspects it.
func (h *Host) suspectAfter(other *Host) int64 {
	if h.short && other.short {
		// Hosts with short leases watch each other over the network, which is quicker than waiting
		// for missed heartbeats.
		return 6 * N / 5
	}
	return 4 * N
}

// agent runs one round of the host's agent: it sends a heartbeat, and considers taking over each
// service that does not run here. It schedules the next round after about N/2. boot is the host's
// boot number when the agent started, so the rounds end with a crash.
func (h *Host) agent(boot int) {
	w := h.w
	if h.boot != boot {
		return
	}
	if w.now < h.frozenUntil {
		w.after(h.frozenUntil-w.now, func() { h.agent(boot) })
		return
	}
	if !h.mountAway() {
		h.sendHeartbeat()
		for _, s := range w.services {
			if h.processes[s.id] == nil {
				h.considerTakeover(s)
			}
		}
	}
	w.after(h.trueTime(N/2+w.random(200)), func() { h.agent(boot) })
}

// sendHeartbeat publishes a heartbeat every 2N, and at once after a boot.
func (h *Host) sendHeartbeat() {
	n := len(h.heartbeats)
	if n > 0 && h.w.now-h.heartbeats[n-1].at < 2*N && h.heartbeats[n-1].boot == h.boot {
		return
	}
	if n > 64 {
		// Keep the list short. No host lags so far behind that it would need the older heartbeats.
		h.heartbeats = append(h.heartbeats[:0], h.heartbeats[n-20:]...)
	}
	h.heartbeats = append(h.heartbeats, heartbeat{h.w.now, h.boot})
}

// considerTakeover starts a process that claims the service when its owner seems gone.
func (h *Host) considerTakeover(s *Service) {
	w := h.w
	last := s.lastClaim()
	wanted, silentSince := h.ownerSeemsGone(s, last)
	if !wanted && w.mayFail(faultHeartbeats) && w.chance(0.003) {
		// Now and then, wrongly suspect an owner that is alive, as if it had been silent for 4N.
		wanted = true
		silentSince -= 4 * N
	}
	// Even if a takeover is due, wait in half of the rounds, so that another host can be faster.
	if !wanted || w.chance(0.5) {
		return
	}
	p := &Process{w: w, host: h, service: s, generation: last + 1, alive: true, silentSince: silentSince, boot: h.boot}
	h.processes[s.id] = p
	p.claim()
}

// ownerSeemsGone reports whether the owner of a service seems to be gone. The parameter "last" is
// the generation of the newest claim, or 0 if there is none. silentSince is the time of that
// owner's last sign of life, on this host's clock.
func (h *Host) ownerSeemsGone(s *Service, last int64) (gone bool, silentSince int64) {
	now := h.clock()
	if last == 0 {
		return true, now
	}
	c := s.claims[last]
	switch {
	case !s.readable(c, h):
		// The claim is empty. Give its process some time to write it.
		return h.w.now-c.at > 5*N, now
	case c.host == h.id, s.releases[last] == c, s.exits[last] == c:
		// The owner is gone if it has released its claim, or an agent has seen it exit. It is also
		// gone if the claim is from this host, because this host runs no process of the service.
		return true, now
	case h.suspects(c.host):
		if seen, ok := h.lastHeartbeat(c.host); ok {
			// Convert the time of the last heartbeat to this host's clock, which has its own rate.
			return true, now - int64(float64(h.w.now-seen.at)*h.clockRate)
		}
		return true, now
	}
	return s.rebooted(h, last), now
}
