package main

// Host is a machine. Its agent sends heartbeats and starts takeovers. It has at most one process of
// each service.
type Host struct {
	w  *World
	id int

	clockRate float64 // local ms per true ms
	stolen    int64   // local ms that the clock has missed; see Rules.clockStops

	endsAtDeadline bool // it runs 0.3.0, whose leases do not lapse
	short          bool // it takes short leases

	up          bool
	boot        int
	frozenUntil int64
	noMount     int64            // the mount is lost until then
	noPing      [hostCount]int64 // by host: it does not answer pings until then
	lag         [hostCount]int64 // by host: the delay of its heartbeats

	heartbeats []heartbeat
	processes  [maxServices]*Process
}

type heartbeat struct {
	at   int64
	boot int
}

func newHost(w *World, id int) *Host {
	h := &Host{w: w, id: id, boot: 1, up: true, clockRate: 1 + w.rules.clockDrift*(2*w.rand.Float64()-1)}
	if w.chance(0.5) { // the extremes find most errors
		h.clockRate = 1 + w.rules.clockDrift*float64(1-2*w.random(2))
	}
	h.endsAtDeadline = w.chance(0.2)
	h.short = w.rules.shortLeases && !h.endsAtDeadline && w.chance(0.9)
	w.after(w.random(500), func() { h.agent(1) })
	return h
}

// clock returns the local time. Only differences on the same host have a meaning.
func (h *Host) clock() int64 { return int64(float64(h.w.now)*h.clockRate) - h.stolen }

// trueTime converts a local duration.
func (h *Host) trueTime(local int64) int64 { return int64(float64(local)/h.clockRate) + 1 }

func (h *Host) mountAway() bool { return h.w.now < h.noMount }

// lastHeartbeat returns the newest heartbeat of another host that h can see. It is a hint, not a
// proof.
func (h *Host) lastHeartbeat(other int) (heartbeat, bool) {
	t := h.w.now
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
	if h.short && other.short { // the network tells sooner
		return 6 * N / 5
	}
	return 4 * N
}

// agent runs every N/2 until the next boot of the host.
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

func (h *Host) sendHeartbeat() {
	n := len(h.heartbeats)
	if n > 0 && h.w.now-h.heartbeats[n-1].at < 2*N && h.heartbeats[n-1].boot == h.boot {
		return
	}
	if n > 64 {
		h.heartbeats = append(h.heartbeats[:0], h.heartbeats[n-20:]...)
	}
	h.heartbeats = append(h.heartbeats, heartbeat{h.w.now, h.boot})
}

// considerTakeover starts a process that claims the service when its owner seems gone.
func (h *Host) considerTakeover(s *Service) {
	w := h.w
	last := s.lastClaim()
	wanted, silentSince := h.ownerSeemsGone(s, last)
	if !wanted && w.mayFail(faultHeartbeats) && w.chance(0.003) { // a false suspicion
		wanted = true
		silentSince -= 4*N
	}
	if !wanted || w.chance(0.5) { // another host may be faster
		return
	}
	p := &Process{w: w, host: h, service: s, generation: last + 1, alive: true, silentSince: silentSince, boot: h.boot}
	h.processes[s.id] = p
	p.claim()
}

// ownerSeemsGone checks the owner of the last claim. silentSince is the local time of its last sign
// of life.
func (h *Host) ownerSeemsGone(s *Service, last int64) (gone bool, silentSince int64) {
	now := h.clock()
	if last == 0 {
		return true, now
	}
	c := s.claims[last]
	switch {
	case !s.readable(c, h):
		return h.w.now-c.at > 5*N, now
	case c.host == h.id, s.releases[last] == c, s.exits[last] == c:
		return true, now
	case h.suspects(c.host):
		if seen, ok := h.lastHeartbeat(c.host); ok {
			return true, now - int64(float64(h.w.now-seen.at)*h.clockRate)
		}
		return true, now
	}
	return s.rebooted(h, last), now
}
