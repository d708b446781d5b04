package main

import (
	"fmt"
	"slices"
)

// recovered is the state of the old owner, as the new owner has found it.
type recovered struct {
	root   *Root
	sealed []Segment // the parts of logs that must be replayed on top of root
	last   int64     // the LSN of the last log record
	short  bool      // the log ends before the LSN that its owner has announced as durable
	damage string    // describes the damage that was found, if any
}

// recover renews the lease for the first time, and then reads the files of the old owner. proof
// says why the wait for that owner has ended.
func (p *Process) recover(proof string) {
	p.proof = proof
	p.renew(func() {
		p.watchDeadline()
		p.seal()
	})
}

// seal fixes which data of the last owner counts. It reads that owner's files, makes them durable,
// and reads them again. Writes that land later are ignored. The manifest of this generation then
// records from which files it starts.
func (p *Process) seal() {
	var base *Manifest // the manifest of the last owner; nil for a new service
	var first recovered
	readable := false
	p.io(func(bool) {
		base, readable = p.service.base(p.generation, p.host)
		if readable {
			const noLimit = 0
			first = p.read(base, noLimit)
			// This call only updates statistics.
			p.countMissing(base, first)
		}
	}, func() {
		switch {
		case !readable:
			p.refuse("manifest of an owner is unreadable")
		// The log ends before the LSN that its owner has announced as durable, so read it again
		// after a pause.
		case first.short:
			p.readLater()
		case base == nil || !p.w.rules.syncBeforeSeal || first.damage != "":
			// Skip the sync in three cases: there is nothing to sync, a mutant leaves the sync out,
			// or the files are damaged, which p.load only has to report.
			p.load(base, first)
		default:
			issued := p.w.now
			syncOldFiles := func(bool) {
				base.log.sync(p, issued)
				base.tree.sync(p, issued)
			}
			p.io(syncOldFiles, func() { p.readAgain(base, first) })
		}
	})
}

// readAgain reads the old owner's files a second time, after their sync. It ignores log records
// beyond those of the first read, because they may not be durable.
func (p *Process) readAgain(base *Manifest, first recovered) {
	var again recovered
	limit := first.last
	if limit == 0 {
		limit = -1 // read no record; 0 would mean no limit
	}
	// The first function runs when the read reaches the storage. The second runs when the read has
	// returned to the process.
	p.io(func(bool) { again = p.read(base, limit) }, func() {
		switch {
		case again.short:
			p.readLater()
		case again.root != first.root: // the old owner is still writing: start again
			p.seal()
		default:
			p.load(base, again)
		}
	})
}

// readLater starts the recovery again after a pause, because the old log looked shorter than its
// owner has announced as durable. The pause doubles each time, and after the fourth short read the
// process exits.
func (p *Process) readLater() {
	p.shortReads++
	if p.shortReads == 4 {
		p.refuse("log is shorter than its high-water mark")
		return
	}
	p.after((N/4)<<p.shortReads, p.seal)
}

// countMissing updates two statistics after the first read of a takeover. One counts the takeovers
// that see less of the old log than was synced. The other counts those of them that notice it,
// because the old owner has announced more as durable.
func (p *Process) countMissing(base *Manifest, r recovered) {
	if base == nil || r.damage != "" || p.shortReads > 0 {
		return
	}
	if r.last < base.log.synced {
		p.w.count[countShortViews]++
		if r.short {
			p.w.count[countWarned]++
		}
	}
}

// refuse ends a process that can't see all data of the old owner, so that it does not serve an
// incomplete state. Another host may see that data.
func (p *Process) refuse(why string) {
	p.w.count[countRefusals]++
	p.exit("refuses: " + why)
}

// trustedRead returns the function with which recovery reads logs, roots and manifests under these
// rules. No checksum shows that such a cell is stale, so recovery has to trust what it reads.
func (r *Rules) trustedRead() readFunc {
	switch {
	case r.readPastCache:
		return (*File).readUncached
	case r.readDropped:
		return (*File).readDropped
	}
	return (*File).readCached
}

// reads returns the functions with which recovery reads logs and roots, in the order in which it
// uses them. The second one, an ordinary read, helps on mounts whose direct reads can be stale. It
// is safe because the direct read before it has emptied the cache.
func (r *Rules) reads() []readFunc {
	if r.readPastCache && r.secondView {
		return []readFunc{(*File).readUncached, (*File).readCached}
	}
	return []readFunc{r.trustedRead()}
}

// read returns the state that the owner of a manifest has left: the newest root of its tree, and
// the valid records of its log. limit is the LSN of the last record to read, or 0 for no limit.
func (p *Process) read(m *Manifest, limit int64) (r recovered) {
	if m == nil {
		return r
	}
	if m.tree.unlinked || m.log.unlinked {
		r.damage = "tree or log of the base was unlinked"
		return r
	}
	r.root = m.base
	r.sealed = append([]Segment(nil), m.sealed...)
	from := m.logStart
	root := p.newestRoot(m.tree)
	if root != nil {
		// If the old owner has made a checkpoint, start from the root of that checkpoint. It
		// includes everything from the root and the older logs that the manifest names.
		isNewer := r.root == nil || root.number > r.root.number
		reachesLog := root.lsn+1 >= from
		if isNewer && reachesLog {
			r.root = root
			r.sealed = nil
		}
	}

	// Read the old owner's log. r.sealed has the parts of older logs that must still be replayed.
	// If there are none, skip the records that the root includes.
	if r.root != nil && r.sealed == nil {
		from = max(from, r.root.lsn+1)
	}
	tail := p.readLog(m.log, from, limit)
	// Record that this host has used the files. A mount with delayed updates may show it later
	// changes late.
	m.log.touched[p.host.id] = p.w.now
	m.tree.touched[p.host.id] = p.w.now
	r.sealed = append(r.sealed, tail)
	r.last = tail.to
	// The log is short if it ends before the LSN that its owner has announced as durable.
	r.short = p.w.rules.highWater && r.last < m.log.highWater
	return r
}

// newestRoot returns the root with the highest number in a tree file, or nil. If the rules say so,
// it reads each cell that can hold a root twice: past the cache and through it. One read is not
// enough, because a stale root looks just as valid as the newest.
func (p *Process) newestRoot(tree *File) (newest *Root) {
	for i := range rootSlots {
		for _, read := range p.w.rules.reads() {
			r := read(tree, p.host, i)
			if r == nil || r.torn {
				continue
			}
			if newest == nil || r.root.number > newest.number {
				newest = r.root
			}
		}
	}
	return newest
}

// readLog returns the valid log records, starting at the LSN in the argument "from". It stops after
// the LSN in the argument "limit", unless that is 0. The rules may ask for several ways of reading,
// such as a direct read and then a cached one. Each further read may show more records, which
// readLog appends.
func (p *Process) readLog(log *File, from, limit int64) Segment {
	tail := Segment{log: log, from: from, to: from - 1}
	for _, read := range p.w.rules.reads() {
		var records [logRecords]*Record
		for i := range records {
			records[i] = read(log, p.host, i)
		}
		// The log is a ring, so it ends at the first cell that does not have the next LSN.
		for limit == 0 || tail.to < limit {
			r := records[(tail.to+1)%logRecords]
			if r == nil || r.torn || r.lsn != tail.to+1 {
				break
			}
			tail.records = append(tail.records, r)
			tail.to++
		}
	}
	return tail
}

// damaged ends a process that cannot read the data it needs. That is a violation, unless a newer
// owner may have removed the data.
func (p *Process) damaged(format string, args ...any) {
	if p.mayGoOn() && !p.service.claimedAbove(p.generation) {
		p.w.violation("%s (%s): %s", p.name(), p.proof, fmt.Sprintf(format, args...))
	}
	p.exit("damage")
}

// load reads pages and log records into memory, writes the manifest and starts to serve. base is
// the manifest of the last owner, or nil, and r is what was found in that owner's files.
func (p *Process) load(base *Manifest, r recovered) {
	if r.damage != "" {
		p.damaged("%s", r.damage)
		return
	}

	// Build the new manifest. It names either the last owner's files, or new ones. Its field "base"
	// is the tree from which the generation starts, and "sealed" has the parts of older logs that
	// must be replayed on top of that tree.
	inherits := base != nil && p.inherits(base)
	m := &Manifest{generation: p.generation, host: p.host, base: r.root, sealed: r.sealed}
	if inherits {
		p.w.count[countInherited]++
		m.base = base.base
		m.sealed = base.sealed
		m.logStart = base.logStart
		m.log = base.log
		m.tree = base.tree
		m.pool = base.pool
	} else {
		m.logStart = r.last + 1
		m.log = p.service.newFile("log", p.generation, logRecords)
		m.tree = p.service.newFile("tree", p.generation, rootSlots+treePages)
		m.pool = p.service.newFile("pool", p.generation, poolBlocks)
	}
	p.manifest = m

	// Load the tree, and replay the logs on top of it.
	damage := ""
	p.io(func(bool) {
		damage = p.readPages(r.root)
		if damage == "" {
			damage = p.replay(r.sealed)
		}
	}, func() {
		if damage != "" {
			p.damaged("%s", damage)
			return
		}
		// Find the free blocks and pages, and the LSN at which the log continues.
		p.prepare(r)

		// Set p.tail, the LSN up to which log records may be overwritten. p.ownRoot says whether
		// the tree file that this process writes has a root. As long as it has none, all records of
		// the process's log are still needed.
		if inherits {
			p.ownRoot = r.root != nil && r.root != base.base
		}
		p.tail = m.logStart - 1
		if p.ownRoot {
			p.tail = r.root.lsn
		}
		p.writeManifest()
	})
}

// inherits reports whether the process continues to write the files of the last owner. With the
// correct rules, it does so only after a clean stop on the same host.
func (p *Process) inherits(base *Manifest) bool {
	rules := &p.w.rules
	// One mutant has no files of its own, and always inherits.
	if !rules.ownFiles {
		return true
	}
	// p.proof says how the process knows that the last owner has ended. The rules below are on only
	// in mutants.
	switch p.proof {
	case "release":
		return rules.inheritOthers || base.host == p.host
	case "exit":
		return rules.inheritExit
	case "boot":
		return rules.inheritBoot
	case "timeout":
		return rules.inheritTimeout
	}
	return false
}

// readPages loads the state of each key from the pages of a tree. It returns a description of the
// damage if a page is wrong, and otherwise "".
func (p *Process) readPages(root *Root) (damage string) {
	if root == nil {
		return ""
	}
	for k, page := range root.pages {
		if page.content == nil {
			continue
		}
		f := p.service.files[page.address.file]
		if f.unlinked || !p.readVerified(f, page.address.cell, func(r *Record) bool { return r == page.content }) {
			return fmt.Sprintf("page of key %d in %s of gen %d damaged", k, f.kind, f.generation)
		}
		const hasEntry = true
		p.state[k] = entry{page.content.version, page.content.block, hasEntry}
	}
	return ""
}

// replay applies the records of sealed log segments. It returns a description of the damage if a
// log has lost such a record, and otherwise "".
func (p *Process) replay(sealed []Segment) (damage string) {
	for _, segment := range sealed {
		if segment.log.unlinked || !p.hasSegment(segment) {
			return fmt.Sprintf("sealed log of gen %d damaged between LSN %d and %d",
				segment.log.generation, segment.from, segment.to)
		}
		for _, r := range segment.records {
			p.apply(r)
		}
	}
	return ""
}

// hasSegment reports whether a log still has all records of a sealed segment. It is enough if they
// show either past the cache or through it.
func (p *Process) hasSegment(s Segment) bool {
	for _, read := range p.w.rules.reads() {
		differs := func(r *Record) bool { return read(s.log, p.host, int(r.lsn%logRecords)) != r }
		if !slices.ContainsFunc(s.records, differs) {
			return true
		}
	}
	return false
}

// apply applies a log record to the state. It returns the block that is no longer needed, or the
// address nowhere if there is none.
func (p *Process) apply(r *Record) (unused Address) {
	e := &p.state[r.key]
	p.changed[r.key] = true
	if r.operation == opMove {
		if !e.has || e.version != r.version || e.block != r.old {
			// The object has changed during the move, so the copy is not needed.
			return r.block
		}
		e.block = r.block
		return r.old
	}

	// A put or a delete replaces the entry. A delete has the address nowhere as its block.
	unused = nowhere
	if e.has {
		unused = e.block
	}
	const hasEntry = true
	*e = entry{r.version, r.block, hasEntry}
	return unused
}

// prepare gets the process ready to write after a recovery. It finds the free blocks and pages, and
// the LSN at which the log continues.
func (p *Process) prepare(r recovered) {
	p.durableLSN = r.last
	p.nextLSN = r.last + 1
	p.root = r.root
	// The first checkpoint must write all keys, so that the trees of older generations can be
	// removed.
	for k := range p.changed {
		p.changed[k] = true
	}

	// All blocks and pages in this process's files are free, unless the state or the root refers to
	// them.
	used := map[Address]bool{}
	for _, e := range p.state {
		used[e.block] = true
	}
	if r.root != nil {
		for _, page := range r.root.pages {
			used[page.address] = true
		}
	}
	for i := range poolBlocks {
		if a := (Address{p.manifest.pool.id, i}); !used[a] {
			p.freeBlocks = append(p.freeBlocks, a)
		}
	}
	// The first rootSlots cells of the tree file hold the roots, and the pages follow.
	for i := rootSlots; i < rootSlots+treePages; i++ {
		if a := (Address{p.manifest.tree.id, i}); !used[a] {
			p.freePages = append(p.freePages, a)
		}
	}
}

// writeManifest creates the manifest, writes it and syncs it. Then the process serves.
func (p *Process) writeManifest() {
	s := p.service
	const cellCount, onlyCell, direct = 1, 0, false
	f := s.newFile("manifest", p.generation, cellCount)
	create := func(bool) { s.manifests[p.generation] = f }
	write := func(torn bool) { f.write(p, onlyCell, &Record{manifest: p.manifest, writer: p}, torn, direct) }
	sync := func(then func()) {
		issued := p.w.now
		p.io(func(bool) {
			f.sync(p, issued)
			// Add the manifest's file to the directory again, in case a power cut has removed it
			// since its creation.
			s.manifests[p.generation] = f
			s.durable[p.generation] = true
		}, then)
	}
	if !p.w.rules.manifestFirst {
		// This mutant serves at once, and does not wait for the manifest.
		p.io(create, func() { p.io(write, func() { sync(func() {}) }) })
		p.serve()
		return
	}
	p.io(create, func() {
		p.io(write, func() {
			sync(func() {
				p.whenValid(func() {
					// If this generation has a log of its own, the existence of that log shows
					// later owners that the manifest was durable.
					s.began[p.generation] = p.manifest.log.generation == p.generation
					p.serve()
				})
			})
		})
	})
}
