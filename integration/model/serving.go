package main

// serve starts the work of a new owner: its clients, its checkpoints, the moves out of old pools,
// and the announcements of how far its log is durable.
func (p *Process) serve() {
	p.serving = true
	p.pins = map[Address]int{}
	p.freeLater = map[Address]bool{}
	if p.generation > 1 {
		p.w.count[countFailovers]++
	}
	if s := p.service; s.owner == nil || p.generation > s.owner.generation {
		s.owner = p
	}
	p.w.logf("%s SERVES (%s), log from LSN %d in files of gen %d", p.name(), p.proof, p.nextLSN,
		p.manifest.log.generation)
	const clients = 4
	for range clients {
		p.client()
	}
	p.checkpointLoop()
	p.moveLoop()
	p.highWaterLoop()
}

// client simulates a client: it sends one request after a random pause. Each request calls client
// again when it ends.
func (p *Process) client() {
	p.after(20+p.w.random(160), func() { p.whenValid(p.beginRequest) })
}

// beginRequest starts a random request: 45 % are puts, 13 % deletes, and 42 % gets.
func (p *Process) beginRequest() {
	if p.stopping {
		return
	}
	w := p.w
	key := int(w.random(keyCount))
	kind := w.rand.Float64()
	isWrite := kind < 0.58
	if isWrite && w.chance(0.95) {
		// Each generation mostly writes just two keys, which depend on its number. Reads are spread
		// over all keys.
		key = int((p.generation*2 + w.random(2)) % keyCount)
	}
	switch {
	case kind < 0.45:
		p.put(key)
	case isWrite:
		version := w.beginWrite(p.service, key)
		p.submit(&Record{operation: opDelete, key: key, version: version, block: nowhere}, func() {
			p.acknowledge(version)
		})
	default:
		p.get(key)
	}
}

// put writes a block, then the log record that names it.
func (p *Process) put(key int) {
	block, ok := p.allocate()
	if !ok {
		// The pool is full. Drop the request, and let the client send another one later.
		p.client()
		return
	}
	version := p.w.beginWrite(p.service, key)
	p.writeBlock(block, key, version, func() {
		p.submit(&Record{operation: opPut, key: key, version: version, block: block}, func() { p.acknowledge(version) })
	})
}

// acknowledge replies to the client of a durable write, once the lease is valid. It records the
// reply in the history, and lets the client go on.
func (p *Process) acknowledge(version int64) {
	p.checked(p.w.rules.checkBeforeReply, func() {
		o := &p.w.history[version]
		o.firstSeen = min(o.firstSeen, p.w.now)
		p.w.count[countAcknowledged]++
		// Check for tracing here, although logf does too, because acknowledgements are frequent and
		// the arguments cost time.
		if p.w.tracing {
			p.w.logf("%s acks write ver %d of key %d (deadline in %d local ms, LSN durable %d)",
				p.name(), version, o.key, p.deadline-p.host.clock(), p.durableLSN)
		}
		p.client()
	})
}

// get replies with the durable state, either from memory or after reading the block of the object.
func (p *Process) get(key int) {
	w := p.w
	begin := w.now
	e := p.state[key]
	reply := func() {
		p.checked(w.rules.checkBeforeReply, func() {
			w.endRead(p.service, key, e.version, begin)
			w.count[countReads]++
			p.client()
		})
	}
	if !e.has || e.block == nowhere || w.chance(0.5) {
		// Reply from memory. That works without the mount, until the deadline.
		p.after(w.random(5), reply)
		return
	}

	// Read the block, and keep it from being reused meanwhile.
	p.pins[e.block]++
	// If the directory was replaced, p.io skips the read, and ok stays true. That is right, because
	// the file that the process has open keeps its content.
	ok := true
	p.io(func(bool) { ok = p.readBlock(e) }, func() {
		if !ok {
			p.damaged("read of key %d ver %d: block %v holds something else", key, e.version, e.block)
			return
		}
		p.unpin(e.block)
		reply()
	})
}

// readBlock reads the block of an object. It reports false when the block has other content.
func (p *Process) readBlock(e entry) bool {
	f := p.service.files[e.block.file]
	right := func(r *Record) bool { return !r.torn && r.version == e.version }
	return !f.unlinked && p.readVerified(f, e.block.cell, right)
}

// readVerified reads a cell whose checksum is known, and reports whether it has the right content.
// The function right stands in for the checksum. readVerified reads through the cache first, and
// past the cache if that content is wrong.
func (p *Process) readVerified(f *File, cell int, right func(*Record) bool) bool {
	if r := f.readCached(p.host, cell); r != nil && right(r) {
		return true
	}
	if !p.w.rules.secondLook {
		return false
	}
	r := f.readUncached(p.host, cell)
	if r == nil || !right(r) {
		return false
	}
	p.w.count[countSecondLooks]++
	return true
}

// ---- Space

// allocate takes a free block, and returns false if there is none. It mostly takes the block that
// was freed last, so that blocks are reused soon.
func (p *Process) allocate() (Address, bool) {
	n := len(p.freeBlocks)
	if n == 0 {
		return nowhere, false
	}
	i := n - 1
	if p.w.chance(0.3) {
		i = int(p.w.random(int64(n)))
	}
	a := p.freeBlocks[i]
	p.freeBlocks = append(p.freeBlocks[:i], p.freeBlocks[i+1:]...)
	return a, true
}

// free makes a block available again, at once or after its last reader. It ignores the blocks in
// the pools of older generations, which are never written again.
func (p *Process) free(block Address) {
	if block.file != p.manifest.pool.id {
		return
	}
	if p.pins[block] > 0 {
		p.freeLater[block] = true
		return
	}
	p.w.count[countReused]++
	p.freeBlocks = append(p.freeBlocks, block)
}

// unpin ends one read of a block. After the last read it frees the block, if free was called for it
// meanwhile.
func (p *Process) unpin(block Address) {
	p.pins[block]--
	if p.pins[block] > 0 {
		return
	}
	delete(p.pins, block)
	if p.freeLater[block] {
		delete(p.freeLater, block)
		p.free(block)
	}
}

// writeBlock writes the block of an object, syncs it, and calls the callback "then".
func (p *Process) writeBlock(block Address, key int, version int64, then func()) {
	f := p.service.files[block.file]
	p.io(func(torn bool) {
		p.checkNotInUse(block)
		large := p.w.chance(0.5) // large objects are written directly, without the cache
		f.write(p, block.cell, &Record{key: key, version: version, writer: p}, torn, large)
	}, func() {
		issued := p.w.now
		p.io(func(bool) { f.sync(p, issued) }, then)
	})
}

// checkNotInUse reports a violation if a write lands on a block that the current owner uses, or may
// use again after a lapse.
func (p *Process) checkNotInUse(block Address) {
	owner := p.service.owner
	if owner == nil || !owner.mayGoOn() {
		return
	}
	for key, e := range owner.state {
		if e.has && e.block == block {
			p.w.violation("svc%d: write of gen %d (host%d) lands on block %d/%d: live object key %d ver %d of gen %d",
				p.service.id, p.generation, p.host.id, block.file, block.cell, key, e.version, owner.generation)
		}
	}
}

// ---- Log

// highWaterLoop announces every 2N how far the log is durable.
func (p *Process) highWaterLoop() {
	p.after(2*N, func() {
		p.publishHighWater(p.highWaterLoop)
	})
}

// publishHighWater publishes the LSN up to which the log is durable, as the name of a new file.
// Other hosts see new names immediately, despite their caches.
func (p *Process) publishHighWater(then func()) {
	log := p.manifest.log
	lsn := p.durableLSN
	p.io(func(bool) { log.highWater = max(log.highWater, lsn) }, then)
}

// submit adds a record to the log. It calls done when the record is durable.
func (p *Process) submit(r *Record, done func()) {
	r.writer = p
	p.queue = append(p.queue, request{r, done})
	p.commit()
}

// commit writes all waiting records at once and syncs them. Then it replies, and frees the replaced
// blocks.
func (p *Process) commit() {
	if p.committing || len(p.queue) == 0 {
		return
	}
	// The log is a ring, in which only the records up to p.tail may be overwritten.
	room := p.tail + logRecords - p.nextLSN + 1
	n := min(int64(len(p.queue)), room)
	if n <= 0 {
		return // the log is full; the next checkpoint frees space and calls commit again
	}

	// Take as many records from the queue as fit, and give them their LSNs.
	p.committing = true
	batch := append([]request(nil), p.queue[:n]...)
	p.queue = p.queue[n:]
	for _, r := range batch {
		r.record.lsn = p.nextLSN
		p.nextLSN++
	}
	log := p.manifest.log
	last := batch[n-1].record.lsn

	// Write the records, sync the log, and then finish the batch.
	const direct = false
	p.io(func(torn bool) {
		if p.service.owner != p {
			p.w.logf("late log write of gen %d lands: LSN %d..%d in log of gen %d",
				p.generation, batch[0].record.lsn, last, log.generation)
		}
		for _, r := range batch {
			log.write(p, int(r.record.lsn%logRecords), r.record, torn, direct)
		}
	}, func() {
		issued := p.w.now
		p.io(func(bool) { log.sync(p, issued) }, func() {
			p.committing = false
			p.durableLSN = last
			// The process is detached if its directory was replaced. Its sync has then not reached
			// the log on the mount.
			if !p.detached {
				log.synced = last
			}
			p.finish(batch)
		})
	})
}

// finish applies a durable batch to the state, replies to its clients, and frees the blocks that it
// has replaced. It then commits the next batch.
func (p *Process) finish(batch []request) {
	var unused []Address
	// apply returns the block that a record has replaced, or the address "nowhere".
	for _, r := range batch {
		if a := p.apply(r.record); a != nowhere {
			unused = append(unused, a)
		}
	}
	// This mutant reuses the blocks without a check of the lease.
	if !p.w.rules.checkBeforeReuse {
		p.reuseAtOnce(unused)
		unused = nil
	}
	for _, r := range batch {
		// The process may have exited during the reply to an earlier request.
		if !p.alive {
			return
		}
		r.done()
	}

	// Free the blocks only while the lease is valid, because a newer owner may still need them.
	p.checked(p.w.rules.checkBeforeReuse, func() {
		for _, a := range unused {
			p.free(a)
		}
	})
	if p.alive {
		p.commit()
	}
}

// reuseAtOnce frees blocks, and starts a write to a free block, without checking the lease. Only
// the mutant that lacks the rule checkBeforeReuse does that.
func (p *Process) reuseAtOnce(unused []Address) {
	if len(unused) == 0 {
		return
	}
	for _, a := range unused {
		p.free(a)
	}
	if block, ok := p.allocate(); ok {
		key := int(p.w.random(keyCount))
		p.writeBlock(block, key, p.w.beginWrite(p.service, key), func() { p.free(block) })
	}
}
