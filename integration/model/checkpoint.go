package main

// checkpointLoop starts a checkpoint every 0.7 to 3.2 s, for as long as the process lives.
func (p *Process) checkpointLoop() {
	p.after(700+p.w.random(2500), func() {
		p.checkpoint()
		p.checkpointLoop()
	})
}

// checkpoint writes the changed pages to free cells and syncs them. Then it writes a root and syncs
// it. It checks the lease before it reuses old pages and log records.
func (p *Process) checkpoint() {
	if p.checkpointing || p.stopping {
		return
	}
	root := &Root{lsn: p.durableLSN, number: 1}
	if p.root != nil {
		root.number = p.root.number + 1
		root.pages = p.root.pages
	}

	// Give each changed key a new page in a free cell of the tree file.
	tree := p.manifest.tree
	var pages []*Record  // the new pages
	var cells []int      // the cell of each new page
	var unused []Address // the replaced pages in this tree file, which are free after the checkpoint
	for k, e := range p.state {
		// Skip a key that was never written, or has not changed since the last checkpoint.
		if !e.has || !p.changed[k] {
			continue
		}
		if len(p.freePages) == 0 {
			return // cannot happen, because a tree file has more than two cells for each key
		}
		address := p.freePages[len(p.freePages)-1]
		p.freePages = p.freePages[:len(p.freePages)-1]
		if old := root.pages[k]; old.content != nil && old.address.file == tree.id {
			unused = append(unused, old.address)
		}
		page := &Record{key: k, version: e.version, block: e.block, writer: p}
		root.pages[k] = reference{address, page}
		cells = append(cells, address.cell)
		pages = append(pages, page)
		p.changed[k] = false
	}

	// Write the pages, sync, write the root, and sync again. Each step starts when the I/O of the
	// step before it has returned.
	p.checkpointing = true
	const direct = false // the writes go through the cache of the host
	sync := func(then func()) {
		issued := p.w.now
		p.io(func(bool) { tree.sync(p, issued) }, then)
	}
	writePages := func(torn bool) {
		for i, cell := range cells {
			tree.write(p, cell, pages[i], torn, direct)
		}
	}
	writeRoot := func(torn bool) {
		// The first cells of the tree file take the roots in turn.
		tree.write(p, int(root.number%rootSlots), &Record{root: root, writer: p}, torn, direct)
	}
	// Free the replaced pages and log records only while the lease is valid. One mutant skips that
	// check.
	finish := func() {
		p.checked(p.w.rules.checkBeforeReuse, func() { p.endCheckpoint(root, unused) })
	}
	p.io(writePages, func() {
		sync(func() {
			p.io(writeRoot, func() { sync(finish) })
		})
	})
}

// endCheckpoint switches to a root that is durable, and frees the pages and log records that only
// the old root needed.
func (p *Process) endCheckpoint(root *Root, unused []Address) {
	p.w.count[countCheckpoints]++
	first := !p.ownRoot
	p.checkpointing = false
	p.ownRoot = true
	p.root = root
	p.tail = root.lsn
	p.freePages = append(p.freePages, unused...)
	if first {
		// After this generation's first checkpoint, its own files have all data except the blocks
		// of objects. So the files of older generations can be removed, except for their pools.
		for _, f := range p.service.files {
			if f.generation < p.manifest.tree.generation && f.kind != "pool" && !f.unlinked {
				p.unlink(f)
			}
		}
	}
	// The log has room again, so write the records that may have waited for that.
	p.commit()
}

// unlink starts the removal of a file, and does not wait for it.
func (p *Process) unlink(f *File) {
	p.w.count[countUnlinked]++
	p.io(func(bool) { f.unlinked = true }, func() {})
}

// moveLoop keeps moving objects from the pools of older generations to the pool of this process. It
// removes the old pools that are empty.
func (p *Process) moveLoop() {
	p.after(500+p.w.random(4000), func() {
		if p.stopping {
			return
		}
		// Schedule the next round. This round does nothing unless the lease is valid.
		p.moveLoop()
		if !p.valid() {
			return
		}

		// Start to move a random part of the objects that are in old pools.
		used := map[int]bool{} // the ids of the pool files that have blocks in use
		for key, e := range p.state {
			// Skip a key that was never written, or is deleted.
			if !e.has || e.block == nowhere {
				continue
			}
			used[e.block.file] = true
			mayMove := e.block.file != p.manifest.pool.id && !p.moving[key]
			if !mayMove || !p.w.chance(0.4) {
				continue
			}
			// End the round if the pool of this process is full.
			if !p.move(key, e) {
				return
			}
		}

		// Remove the old pools in which no block belongs to an object, or is being read.
		for block := range p.pins {
			used[block.file] = true
		}
		for _, f := range p.service.files {
			isOldPool := f.kind == "pool" && f.generation < p.manifest.pool.generation
			if isOldPool && !f.unlinked && !used[f.id] {
				p.unlink(f)
			}
		}
	})
}

// move starts to copy the block of an object to the pool of this process, and then logs the
// object's new address. It returns false if that pool is full.
func (p *Process) move(key int, e entry) bool {
	to, ok := p.allocate()
	if !ok {
		return false
	}
	p.moving[key] = true
	// Pin the old block, so that it is not reused during the read. The read stores in the variable
	// ok whether the block has the expected content.
	p.pins[e.block]++
	p.io(func(bool) { ok = p.readBlock(e) }, func() {
		p.unpin(e.block)
		if !ok {
			p.damaged("move of key %d ver %d: block %v holds something else", key, e.version, e.block)
			return
		}
		p.writeBlock(to, key, e.version, func() {
			p.submit(&Record{operation: opMove, key: key, version: e.version, block: to, old: e.block}, func() {
				p.moving[key] = false
				p.w.count[countMoved]++
			})
		})
	})
	return true
}
