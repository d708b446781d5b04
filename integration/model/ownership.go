package main

// An owner claims a generation, waits until no older owner can reply, renews its lease, and
// releases it.

// claim creates the claim file, writes its content and syncs it. Only one process can create the
// file.
func (p *Process) claim() {
	s := p.service
	w := p.w
	var c *Claim
	p.io(func(bool) {
		if s.claims[p.generation] != nil {
			return
		}
		c = &Claim{host: p.host.id, boot: p.boot, at: w.now, nonce: w.rand.Int63(), unit: p.host.unit()}
		s.claims[p.generation] = c
		s.newest = max(s.newest, p.generation)
		w.cutOffOwner(s)
	}, func() {
		if c == nil {
			p.exit("EEXIST")
			return
		}
		p.claimed = c
		slow := int64(0)
		if w.mayFail(faultSlow) && w.chance(0.2) { // anything can happen between the name and its fsync
			slow = w.random(4 * N)
		}
		p.io(func(torn bool) { c.readable = !torn }, func() {
			p.after(slow, func() { p.io(func(bool) { p.syncClaim() }, p.beginWait) })
		})
	})
}

// cutOffOwner sometimes disconnects the old owner from the mount when a new claim lands. That is
// the worst moment.
func (w *World) cutOffOwner(s *Service) {
	if owner := s.owner; w.mayFail(faultMount) && owner != nil && owner.alive && w.chance(0.25) {
		w.after(w.random(N/2), func() {
			h := owner.host
			h.noMount = w.now + 2*N + w.random(18*N)
			w.logf("host%d loses the mount until %.3fs", h.id, float64(h.noMount)/1000)
		})
	}
}

// syncClaim makes the claim durable. It restores a claim that a power cut has lost, unless the name
// was used again.
func (p *Process) syncClaim() {
	s := p.service
	c := p.claimed
	if s.claims[p.generation] == nil && s.lostClaims[p.generation] == c {
		s.claims[p.generation] = c
	}
	c.durable = s.claims[p.generation] == c
}

func (p *Process) beginWait() {
	if !p.claimed.durable {
		p.exit("claim lost")
		return
	}
	p.waitSince = p.host.clock()
	if !p.w.rules.waitFromClaim {
		p.waitSince = p.silentSince
	}
	p.w.logf("%s: claim durable (host%d boot %d)", p.name(), p.host.id, p.boot)
	p.await()
}

// await starts the recovery when no older generation can reply. It needs a proof, or enough time.
func (p *Process) await() {
	if p.generation == 1 || !p.w.rules.wait {
		p.recover("none")
		return
	}
	if p.host.mountAway() {
		p.after(N/4, p.await)
		return
	}
	if proof := p.proofOfDeath(); proof != "" {
		p.w.count[countProofs]++
		p.recover(proof)
		return
	}
	if p.host.clock()-p.waitSince > p.waitTime() {
		p.recover("timeout")
		return
	}
	p.after(N/4, p.await)
}

// proofOfDeath returns the weakest kind of proof that all older generations have ended. It returns
// "" when one of them has no proof.
func (p *Process) proofOfDeath() string {
	s := p.service
	oldest := p.generation - 1
	if p.w.rules.proofOfAll {
		oldest = 1
		if m, _ := s.base(p.generation, p.host); m != nil {
			oldest = m.generation
		}
	}
	weakest := ""
	for g := p.generation - 1; g >= oldest; g-- {
		var proof string
		switch c := s.claims[g]; {
		case c != nil && s.releases[g] == c:
			proof = "release"
		case c != nil && s.exits[g] == c:
			proof = "exit"
		case s.rebooted(p.host, g):
			proof = "boot"
		default:
			return ""
		}
		if weakest == "" || proof != "release" {
			weakest = proof
		}
	}
	return weakest
}

// renew sets the deadlines from the start of the renewal, unless there is a newer claim. It runs
// again after 2N. One renewal runs at a time. then follows the first one.
func (p *Process) renew(then func()) {
	if p.renewing {
		return
	}
	p.renewing = true
	begin := p.host.clock()
	afterPause := p.lapsed() || p.slept && p.w.rules.noticeShortSleeps
	p.slept = false
	if then == nil && afterPause && !p.host.endsAtDeadline {
		p.confirmClaim(func() { p.list(begin, nil) })
		return
	}
	p.list(begin, then)
}

// list is the listing of a renewal that started at begin.
func (p *Process) list(begin int64, then func()) {
	w := p.w
	slow := int64(0)
	if w.mayFail(faultSlow) && w.chance(0.05) {
		slow = w.random(4 * N)
	}
	// The listing shows every claim that existed when it began. It may also show newer ones.
	superseded := p.seesHigherClaim() && (w.rules.listAfterLapse || p.valid() || then != nil)
	ask := p.ioByName
	if p.listsFromCache() {
		superseded = false
		ask = func(_ func(bool), returned func()) { returned() }
	}
	ask(func(bool) {
		if w.chance(0.5) && (w.rules.listAfterLapse || p.valid()) {
			superseded = superseded || p.seesHigherClaim()
		}
	}, func() {
		p.after(slow, func() {
			if superseded {
				p.exit("newer claim seen")
				return
			}
			if then == nil && !p.valid() && p.host.endsAtDeadline {
				p.exit("deadline passed")
				return
			}
			if !w.rules.deadlineFromBegin {
				begin = p.host.clock()
			}
			p.deadline = max(p.deadline, begin+p.replyTime())
			p.lapseAt = max(p.lapseAt, begin+8*N)
			p.renewing = false
			p.after(max(begin+2*N-p.host.clock(), 50), func() {
				if p.lapseAt == begin+8*N { // otherwise a later renewal has set its own timer
					p.renew(nil)
				}
			})
			p.unblock()
			if then != nil {
				then()
			}
		})
	})
}

// watchDeadline notices that the deadline of an idle process has passed. It checks rarely, because
// safety depends on the checks before each step.
func (p *Process) watchDeadline() {
	p.whenValid(func() { p.after(4*N, p.watchDeadline) })
}

// stop ends the owner cleanly. It accepts no new work, waits for all I/O, and then writes the
// release.
func (p *Process) stop() {
	if p.stopping || !p.serving {
		return
	}
	p.stopping = true
	var release func()
	release = func() {
		if p.w.rules.drainBeforeRelease && (p.inFlight > 0 || len(p.queue) > 0 || len(p.blocked)+p.unblocked > 0) {
			p.after(50, release)
			return
		}
		p.serving = false
		p.publishHighWater(func() {
			p.whenValid(func() {
				p.io(func(bool) { p.service.releases[p.generation] = p.claimed }, func() { p.exit("clean stop") })
			})
		})
	}
	p.after(1, release)
}
