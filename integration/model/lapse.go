package main

// This file handles lapses. A lease has lapsed when its deadline has passed. The owner then delays
// every reply and every destructive step until a renewal shows whether it is still the owner. On a
// host that runs 0.3.0 it exits instead.

// whenValid calls step when the lease is valid: at once, or after a renewal. It never calls step if
// the process is dead, or exits first.
func (p *Process) whenValid(step func()) {
	switch {
	case !p.alive:
	case p.valid():
		p.renewOnDemand()
		step()
	case p.host.endsAtDeadline:
		p.exit("deadline passed")
	default:
		// The deadline has passed. Let the step wait, and start a renewal.
		p.blocked = append(p.blocked, step)
		p.renew(nil)
	}
}

// mayGoOn reports whether the lease is valid, or can become valid again. Only the checks for
// violations use it, because it knows more than the process does.
func (p *Process) mayGoOn() bool {
	if !p.alive {
		return false
	}
	if p.valid() {
		return true
	}
	// A lapsed lease can be renewed, unless the process exits at its deadline, its directory was
	// replaced, or a newer claim exists.
	return !p.host.endsAtDeadline && !p.detached && !p.service.claimedAbove(p.generation)
}

// checked calls step when the lease is valid, as whenValid does. rule is the field of Rules that
// demands this check. If a mutant has turned it off, checked calls step at once.
func (p *Process) checked(rule bool, step func()) {
	if rule {
		p.whenValid(step)
		return
	}
	step()
}

// unblock resumes the steps that have waited for a renewal. The process can pause again before each
// step, so each step checks the lease again.
func (p *Process) unblock() {
	steps := p.blocked
	p.blocked = nil
	if len(steps) > 0 && p.valid() {
		p.w.count[countLapses]++
		p.w.logf("%s goes on", p.name())
	}
	// Each step checks the lease again before it runs. Mutants skip this check, either always or
	// when the lease has not lapsed.
	rules := &p.w.rules
	checksAgain := rules.checkAfterLapse && (rules.checkAfterRenewal || p.lapsed())
	for _, step := range steps {
		p.unblocked++
		p.after(0, func() {
			p.unblocked--
			p.checked(checksAgain, step)
		})
	}
}

// confirmClaim is the first step of a renewal that begins after a lapse. It checks that the claim
// on the mount is still the one of this process, and exits otherwise. It makes a durable change to
// the directory, so that the listing which follows does not come from a cache. Finally it calls the
// callback "then".
func (p *Process) confirmClaim(then func()) {
	rules := &p.w.rules
	var found *Claim
	p.ioByName(func(bool) { found = p.service.claims[p.generation] }, func() {
		// Each rule below is on, except in the mutant that leaves out its step.
		switch {
		case found == nil:
			p.exit("claim is gone")
		case rules.sameNonce && found.nonce != p.claimed.nonce:
			p.exit("claim of another process")
		case rules.sameFile && found != p.claimed:
			p.exit("claim is a copy")
		case rules.changeBeforeListing:
			// The change to the directory ends the validity of a cached listing.
			p.ioByName(func(bool) { p.cachedUntil = 0 }, then)
		default:
			then()
		}
	})
}

// seesHigherClaim reports whether a listing of the claims would show a higher generation now. The
// listing may come from a cache.
func (p *Process) seesHigherClaim() bool {
	if p.w.now < p.cachedUntil {
		return p.cachedHigher
	}
	// The mutant without the rule lookUp never sees a newer claim.
	return p.w.rules.lookUp && p.service.claimedAbove(p.generation)
}

// ---- Faults

// pauseTime returns the length of a pause: shorter than a renewal, about the validity of a lease,
// about the time of a takeover, or much longer.
func (w *World) pauseTime() int64 {
	// Choose one of the ranges between these limits, and then a length in that range.
	limits := []int64{0, 2 * N, 6 * N, 9 * N, 16 * N, 70 * N}
	i := w.random(int64(len(limits) - 1))
	return min(limits[i]+w.random(limits[i+1]-limits[i]), faultsEnd-w.now) + 1
}

// pause stops a process, as SIGSTOP does. Its host keeps running, so usually nobody takes over.
// Meanwhile the storage may lose power, or an operator may think that the service is stopped, and
// replace its directory.
func (h *Host) pause() {
	w := h.w
	p := h.anyProcess()
	if p == nil {
		return
	}
	d := w.pauseTime()
	p.frozenUntil = max(p.frozenUntil, w.now+d)
	w.logf("%s pauses for %d ms", p.name(), d)
	if w.mayFail(faultPower) && w.chance(0.3) {
		w.after(w.random(d), w.powerCut)
	}
	if d > 10*N && w.mayFail(faultRestore) && w.chance(0.5) {
		// Replace the directory during the pause, but only after the lease has expired.
		w.after(9*N+w.random(d-9*N), p.replaceDirectory)
	}
}

// sleep suspends a host. The clock of the lease keeps running, but the timers of the mount's client
// do not. So a listing that the client has cached just before a long sleep still counts as fresh
// after it.
func (h *Host) sleep() {
	w := h.w
	d := w.pauseTime()
	h.frozenUntil = max(h.frozenUntil, w.now+d)
	w.logf("host%d sleeps for %d ms", h.id, d)
	for _, p := range h.processes {
		if p == nil {
			continue
		}
		// A process can notice a sleep that is longer than one unit of a short lease.
		p.slept = p.slept || d > shortUnit
		if p.serving && d > 9*shortUnit {
			// The sleep outlasts a short lease. Keep the present listing of the claims in the cache
			// until just after the host wakes.
			p.cachedHigher = p.seesHigherClaim()
			p.cachedUntil = h.frozenUntil + N/2
		}
	}
}

// stall makes the mount hang on all hosts.
func (w *World) stall() {
	d := w.pauseTime()
	w.logf("the mount stalls for %d ms", d)
	for _, h := range w.hosts {
		h.noMount = max(h.noMount, w.now+d)
	}
}

// replaceDirectory replaces the files that a paused owner has open with other files that have the
// same names and data. The new files are either a copy, or a tool has created them anew. In the
// second case the claims reach the same generation, but have another nonce.
func (p *Process) replaceDirectory() {
	s := p.service
	w := p.w
	if !p.alive || !p.serving || p.stopping || s.lastClaim() != p.generation {
		return
	}

	// Replace the claim on the mount with another file, which has the same nonce or a new one. The
	// process keeps its old files open, so its I/O has no effect on the mount any more.
	c := *p.claimed
	if w.chance(0.5) {
		c.nonce = w.rand.Int63()
	}
	s.claims[p.generation] = &c
	p.detached = true
	w.count[countReplaced]++
	w.logf("the directory of %s is replaced (a copy: %t)", p.name(), c.nonce == p.claimed.nonce)
}
