package main

// This file has the life of an owner. It claims a generation, waits until no older owner can reply,
// renews its lease, and releases it.

// claim creates the claim file, writes its content and syncs it. Only one process can create the
// file.
func (p *Process) claim() {
	s := p.service
	w := p.w
	var c *Claim
	// The first I/O creates the file. c stays nil if the file exists already.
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
		if w.mayFail(faultSlow) && w.chance(0.2) {
			// Delay the fsync, so that other faults can hit a claim that is not durable yet.
			slow = w.random(4 * N)
		}
		// Write the content of the claim, sync it, and then begin to wait for the older owners.
		p.io(func(torn bool) { c.readable = !torn }, func() {
			p.after(slow, func() { p.io(func(bool) { p.syncClaim() }, p.beginWait) })
		})
	})
}

// cutOffOwner sometimes disconnects the old owner from the mount when a new claim lands. That is
// the worst moment, because the old owner then can't see the claim.
func (w *World) cutOffOwner(s *Service) {
	if owner := s.owner; w.mayFail(faultMount) && owner != nil && owner.alive && w.chance(0.25) {
		w.after(w.random(N/2), func() {
			h := owner.host
			// The owner's host gets the mount back after 2N to 20N.
			h.noMount = w.now + 2*N + w.random(18*N)
			w.logf("host%d loses the mount until %.3fs", h.id, float64(h.noMount)/1000)
		})
	}
}

// syncClaim makes the claim durable. It restores a claim that a power cut has lost, unless another
// process has claimed the same generation since.
func (p *Process) syncClaim() {
	s := p.service
	c := p.claimed
	if s.claims[p.generation] == nil && s.lostClaims[p.generation] == c {
		s.claims[p.generation] = c
	}
	// The claim stays lost if another process has the claim of this generation.
	c.durable = s.claims[p.generation] == c
}

// beginWait starts the wait for the older owners, after the claim was synced. The process exits if
// a power cut has lost its claim.
func (p *Process) beginWait() {
	if !p.claimed.durable {
		p.exit("claim lost")
		return
	}
	p.waitSince = p.host.clock()
	if !p.w.rules.waitFromClaim {
		// This mutant counts the wait from when the old owner fell silent, which is too early.
		p.waitSince = p.silentSince
	}
	p.w.logf("%s: claim durable (host%d boot %d)", p.name(), p.host.id, p.boot)
	p.await()
}

// await starts the recovery once no older generation can reply. That takes either a proof that the
// older owners have ended, or a wait until their leases have expired.
func (p *Process) await() {
	if p.generation == 1 || !p.w.rules.wait {
		const proof = "none" // there is no older owner, or the mutant does not wait
		p.recover(proof)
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

// proofOfDeath returns how it is proven that the owners of all older generations have ended:
// "release" if all of them have stopped cleanly, and otherwise "exit" or "boot". It returns "" if
// there is no proof for one of them.
func (p *Process) proofOfDeath() string {
	s := p.service

	// A proof is needed for each generation back to the one that has written the newest manifest.
	// One mutant asks only for the proof of the last generation.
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
		// A release or a recorded exit counts only if it belongs to the claim that the generation
		// has on the mount. Otherwise a reboot of the owner's host can be the proof.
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
		// Keep "release" as the result only if no generation needs another proof.
		if weakest == "" || proof != "release" {
			weakest = proof
		}
	}
	return weakest
}

// renew starts a renewal of the lease, unless one is running. If the renewal finds no newer claim,
// it sets the deadlines, counted from the renewal's start, and schedules the next renewal after 2N.
// The argument "then" is a callback that the process's first renewal calls after its success. It is
// nil for all later renewals.
func (p *Process) renew(then func()) {
	if p.renewing {
		return
	}
	p.renewing = true
	begin := p.host.clock()
	// A renewal comes after a pause if the lease has lapsed, or if the host has slept. One mutant
	// does not notice a sleep that leaves the lease valid.
	hasSlept := p.slept && p.w.rules.noticeShortSleeps
	afterPause := p.lapsed() || hasSlept
	p.slept = false
	// The first renewal needs no check of the claim. Neither does release 0.3.0, whose owners exit
	// at the deadline of their lease.
	if then == nil && afterPause && !p.host.endsAtDeadline {
		// The directory may have been replaced during the pause, so check the claim before the
		// listing.
		p.confirmClaim(func() { p.list(begin, nil) })
		return
	}
	p.list(begin, then)
}

// list is the main step of a renewal that started at the time begin. It lists the claims, and exits
// if there is a newer one. Otherwise it extends the lease. The argument "then" is a callback for
// the process's first renewal, and is nil for all later ones.
func (p *Process) list(begin int64, then func()) {
	w := p.w
	// Now and then, the process is slow to act on the listing.
	slow := int64(0)
	if w.mayFail(faultSlow) && w.chance(0.05) {
		slow = w.random(4 * N)
	}

	// One mutant ignores the listing after a lapse. The first renewal always heeds it.
	heedsListing := func() bool { return w.rules.listAfterLapse || p.valid() }
	isFirst := then != nil

	// The listing shows every claim that existed when it began. It may also show newer ones.
	superseded := false
	if heedsListing() || isFirst {
		superseded = p.seesHigherClaim()
	}
	// "ask" sends the listing to the storage. Its first callback runs when the listing reaches the
	// storage, and its second when the reply has returned to the process.
	ask := p.ioByName
	if p.listsFromCache() {
		// This mutant takes the cached listing of an evicted host, and does not ask the storage.
		superseded = false
		ask = func(_ func(bool), returned func()) { returned() }
	}
	ask(func(bool) {
		// A claim that was made while the listing ran shows in it half of the time.
		if w.chance(0.5) && heedsListing() {
			superseded = superseded || p.seesHigherClaim()
		}
	}, func() {
		p.after(slow, func() {
			if superseded {
				p.exit("newer claim seen")
				return
			}
			// A host with release 0.3.0 ends an owner whose lease has passed its deadline.
			if !isFirst && !p.valid() && p.host.endsAtDeadline {
				p.exit("deadline passed")
				return
			}

			// Extend the lease: p.deadline is the time after which the process must not reply, and
			// p.lapseAt is the time at which the lease lapses. One mutant counts both from the end
			// of the renewal instead of its start.
			if !w.rules.deadlineFromBegin {
				begin = p.host.clock()
			}
			p.deadline = max(p.deadline, begin+p.replyTime())
			p.lapseAt = max(p.lapseAt, begin+8*N)
			p.renewing = false

			// Schedule the next renewal for 2N after the start of this one, but at least 50 ms from
			// now. Then resume the steps that have waited for a renewal.
			p.after(max(begin+2*N-p.host.clock(), 50), func() {
				if p.lapseAt == begin+8*N { // otherwise a later renewal has set its own timer
					p.renew(nil)
				}
			})
			p.unblock()
			if isFirst {
				then()
			}
		})
	})
}

// watchDeadline lets an idle process notice that its deadline has passed. It checks rarely, because
// safety does not depend on it: each step checks the deadline itself.
func (p *Process) watchDeadline() {
	p.whenValid(func() { p.after(4*N, p.watchDeadline) })
}

// stop ends the owner cleanly. It accepts no new work, and waits for all I/O. It then announces how
// far its log is durable, and writes the release.
func (p *Process) stop() {
	if p.stopping || !p.serving {
		return
	}
	p.stopping = true
	var release func()
	// release calls itself every 50 ms until no work is left.
	release = func() {
		// p.blocked has the steps that wait for a renewal, and p.unblocked counts those that were
		// woken but have not run yet. One mutant does not wait for any work.
		hasWork := p.inFlight > 0 || len(p.queue) > 0 || len(p.blocked) > 0 || p.unblocked > 0
		if hasWork && p.w.rules.drainBeforeRelease {
			p.after(50, release)
			return
		}
		p.serving = false
		// Announce the durable end of the log, wait for a valid lease, and then write the release.
		// The process exits when that write has returned.
		p.publishHighWater(func() {
			p.whenValid(func() {
				p.io(func(bool) { p.service.releases[p.generation] = p.claimed }, func() { p.exit("clean stop") })
			})
		})
	}
	p.after(1, release)
}
