package main

import (
	"fmt"
	"slices"
)

// recovered is the state of the old owner, as the new owner has found it.
type recovered struct {
	root   *Root
	sealed []Segment
	last   int64  // the LSN of the last log record
	short  bool   // the log is shorter than its high-water mark says
	damage string // describes the damage that was found, if any
}

// recover renews the lease for the first time, and then reads the files of the old owner.
func (p *Process) recover(proof string) {
	p.proof = proof
	p.renew(func() {
		p.watchDeadline()
		p.seal()
	})
}

// seal reads the files of the last owner, makes them durable and reads them again. Writes that land
// later are ignored. Then the manifest of this generation says from which files it starts.
func (p *Process) seal() {
	var base *Manifest
	var first recovered
	readable := false
	p.io(func(bool) {
		base, readable = p.service.base(p.generation, p.host)
		if readable {
			first = p.read(base, 0)
			p.countMissing(base, first)
		}
	}, func() {
		switch {
		case !readable:
			p.refuse("manifest of an owner is unreadable")
		case first.short:
			p.readLater()
		case base == nil || !p.w.rules.syncBeforeSeal || first.damage != "":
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

// readLater reads the log again after a while, because its high-water mark says that it is longer.
// It gives up after the fourth time.
func (p *Process) readLater() {
	p.shortReads++
	if p.shortReads == 4 {
		p.refuse("log is shorter than its high-water mark")
		return
	}
	p.after((N/4)<<p.shortReads, p.seal)
}

// countMissing counts takeovers that see less of the log than was synced, and how many of them have
// a high-water mark that shows it.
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

// refuse ends a process that does not see all files of the old owner. Another host may see them.
func (p *Process) refuse(why string) {
	p.w.count[countRefusals]++
	p.exit("refuses: " + why)
}

// trustedRead returns the way in which recovery reads logs, roots and manifests. No checksum shows
// that such a cell is stale, so recovery has to trust what it reads.
func (r *Rules) trustedRead() readFunc {
	switch {
	case r.readPastCache:
		return (*File).readUncached
	case r.readDropped:
		return (*File).readDropped
	}
	return (*File).readCached
}

// reads returns all ways in which recovery reads logs and roots. The second way, an ordinary read,
// helps on mounts whose direct reads can be stale. It is safe because the direct read before it has
// emptied the cache.
func (r *Rules) reads() []readFunc {
	if r.readPastCache && r.secondView {
		return []readFunc{(*File).readUncached, (*File).readCached}
	}
	return []readFunc{r.trustedRead()}
}

// read returns the newest root of the tree in a manifest, and the valid records of its log. It
// stops after the record with the LSN limit, unless limit is 0.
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
		// A checkpoint of the old owner replaces the base of the manifest, and the sealed logs too.
		isNewer := r.root == nil || root.number > r.root.number
		reachesLog := root.lsn+1 >= from
		if isNewer && reachesLog {
			r.root = root
			r.sealed = nil
		}
	}
	if r.root != nil && r.sealed == nil {
		from = max(from, r.root.lsn+1)
	}
	tail := p.readLog(m.log, from, limit)
	m.log.touched[p.host.id] = p.w.now
	m.tree.touched[p.host.id] = p.w.now
	r.sealed = append(r.sealed, tail)
	r.last = tail.to
	r.short = p.w.rules.highWater && r.last < m.log.highWater
	return r
}

// newestRoot returns the root with the highest number. It reads each slot in all ways of
// Rules.reads, because a stale root looks just as valid as the newest.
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

// readLog returns the valid log records, starting at the LSN from. Where they end, it tries the
// next way of Rules.reads, which may show more records.
func (p *Process) readLog(log *File, from, limit int64) Segment {
	tail := Segment{log: log, from: from, to: from - 1}
	for _, read := range p.w.rules.reads() {
		var records [logRecords]*Record
		for i := range records {
			records[i] = read(log, p.host, i)
		}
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

// load reads pages and log records into memory, writes the manifest and starts to serve.
func (p *Process) load(base *Manifest, r recovered) {
	if r.damage != "" {
		p.damaged("%s", r.damage)
		return
	}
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
		p.prepare(r)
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

// inherits reports whether the process continues to write the files of the last owner.
func (p *Process) inherits(base *Manifest) bool {
	rules := &p.w.rules
	if !rules.ownFiles {
		return true
	}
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

// readPages reads the tree. It returns a description of damage, or "".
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
		p.state[k] = entry{page.content.version, page.content.block, true}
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

// hasSegment reports whether a log still has the records of a sealed segment, in at least one of
// the ways of Rules.reads.
func (p *Process) hasSegment(s Segment) bool {
	for _, read := range p.w.rules.reads() {
		differs := func(r *Record) bool { return read(s.log, p.host, int(r.lsn%logRecords)) != r }
		if !slices.ContainsFunc(s.records, differs) {
			return true
		}
	}
	return false
}

// apply applies a log record to the state. It returns the block that is no longer needed.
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
	unused = nowhere
	if e.has {
		unused = e.block
	}
	*e = entry{r.version, r.block, true}
	return unused
}

// prepare finds the free blocks and pages, and the LSN at which the log continues.
func (p *Process) prepare(r recovered) {
	p.durableLSN = r.last
	p.nextLSN = r.last + 1
	p.root = r.root
	for k := range p.changed {
		p.changed[k] = true
	}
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
	for i := rootSlots; i < rootSlots+treePages; i++ {
		if a := (Address{p.manifest.tree.id, i}); !used[a] {
			p.freePages = append(p.freePages, a)
		}
	}
}

// writeManifest creates the manifest, writes it and syncs it. Then the process serves.
func (p *Process) writeManifest() {
	s := p.service
	f := s.newFile("manifest", p.generation, 1)
	create := func(bool) { s.manifests[p.generation] = f }
	write := func(torn bool) { f.write(p, 0, &Record{manifest: p.manifest, writer: p}, torn, false) }
	sync := func(then func()) {
		issued := p.w.now
		p.io(func(bool) {
			f.sync(p, issued)
			s.manifests[p.generation] = f
			s.durable[p.generation] = true
		}, then)
	}
	if !p.w.rules.manifestFirst {
		p.io(create, func() { p.io(write, func() { sync(func() {}) }) })
		p.serve()
		return
	}
	p.io(create, func() {
		p.io(write, func() {
			sync(func() {
				p.whenValid(func() {
					s.began[p.generation] = p.manifest.log.generation == p.generation
					p.serve()
				})
			})
		})
	})
}
