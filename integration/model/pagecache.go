package main

// mountKind says how a mount hides the writes of other hosts. It is the same for a whole run.
type mountKind int

const (
	// With showsAll, every read returns the newest content.
	showsAll mountKind = iota

	// With keepsPages, a host always returns the bytes of its first read, also to other processes.
	// It sees its own ordinary writes, but not its direct writes (O_DIRECT). Direct reads are
	// correct. ceph-fuse behaves like that.
	keepsPages

	// With lateDirect, direct reads may return old content for up to 6N. Ordinary reads are
	// correct. Some reads of JuiceFS behave like that.
	lateDirect
)

// chooseMount chooses how the mount of this run hides the writes of other hosts.
func (w *World) chooseMount() {
	switch {
	case w.faults&faultCache == 0:
		w.mount = showsAll
	case w.chance(0.2):
		w.mount = lateDirect
	default:
		w.mount = keepsPages
	}
}

// keptCell is the copy of a cell in the cache of a host.
type keptCell struct {
	record *Record
	valid  bool // the cache has the cell
	fixed  bool // a direct write of this host has made the copy stale, and the copy can't be dropped
}

// keptBy returns the cached cells of a host.
func (f *File) keptBy(h *Host) []keptCell {
	if f.kept[h.id] == nil {
		f.kept[h.id] = make([]keptCell, len(f.cells))
	}
	return f.kept[h.id]
}

// readFunc returns the content of a cell as a host sees it.
type readFunc func(f *File, h *Host, cell int) *Record

// readCached is an ordinary read, through the cache of the host.
func (f *File) readCached(h *Host, cell int) *Record {
	if h.w.mount != keepsPages {
		return f.cells[cell].current
	}
	k := &f.keptBy(h)[cell]
	if !k.valid {
		// The cell is not cached yet. Even this first read may get content that is a little out of
		// date.
		*k = keptCell{record: f.late(h, cell), valid: true}
	}
	if k.record != f.cells[cell].current {
		h.w.count[countStaleReads]++
	}
	return k.record
}

// readUncached is a direct read, which bypasses the cache of the host. It also drops the cell from
// the cache.
func (f *File) readUncached(h *Host, cell int) *Record {
	if h.w.rules.dropCache {
		f.drop(h, cell)
	}
	if h.w.mount == lateDirect {
		return f.late(h, cell)
	}
	return f.cells[cell].current
}

// readDropped drops a cell from the cache and reads it as usual. Only one mutant uses it.
func (f *File) readDropped(h *Host, cell int) *Record {
	f.drop(h, cell)
	return f.readCached(h, cell)
}

// drop removes a cell from the cache of a host. The cell stays if a direct write has made it stale,
// or by chance, as a page does that the kernel is using.
func (f *File) drop(h *Host, cell int) {
	if f.kept[h.id] == nil {
		return
	}
	if k := &f.kept[h.id][cell]; !k.fixed && !h.w.chance(h.w.rules.pagesInUse) {
		*k = keptCell{}
	}
}

// late returns the content of a cell, as a mount with delayed updates shows it. It sometimes
// returns the previous content if another host has changed the cell within the last 6N, and after
// this host last used the file.
func (f *File) late(h *Host, cell int) *Record {
	c := &f.cells[cell]
	// c.since is when the cell was changed. f.touched has the time at which each host last used the
	// file, or 0 if the host has not used it since it booted.
	changedSinceUse := f.touched[h.id] > 0 && c.since > f.touched[h.id]
	isRecent := h.w.now-c.since < 6*N
	byOtherHost := c.current != nil && c.current.writer.host != h
	mayBeStale := changedSinceUse && isRecent && byOtherHost
	if mayBeStale && h.w.mayFail(faultCache) && h.w.chance(0.5) {
		return c.previous
	}
	return c.current
}

// keepWritten updates the cache of the writer's host after a write. A direct write leaves the old
// content in the cache, where it can't be dropped any more.
func (f *File) keepWritten(p *Process, cell int, r *Record, direct bool) {
	h := p.host
	// A write that lands after its host has rebooted does not reach the new cache.
	if h.w.mount != keepsPages || h.boot != p.boot {
		return
	}
	k := &f.keptBy(h)[cell]
	switch {
	case !direct:
		k.record = r
		k.valid = true
	case k.valid:
		k.fixed = true
	}
}

// backup simulates a backup program on the host. It makes ordinary reads of the files of all
// services, which fills the host's cache.
func (h *Host) backup() {
	w := h.w
	for _, s := range w.services {
		for _, f := range s.files {
			// Skip deleted files, and a random fifth of the others.
			if f.unlinked || w.chance(0.2) {
				continue
			}
			// Read each chosen file completely, at a random moment soon.
			w.after(w.random(2*N), func() {
				if !h.up || h.mountAway() || w.now < h.frozenUntil {
					return
				}
				for i := range f.cells {
					f.readCached(h, i)
				}
				f.touched[h.id] = w.now
			})
		}
	}
}

// forget empties the cache, as a reboot does.
func (h *Host) forget() {
	for _, s := range h.w.services {
		for _, f := range s.files {
			f.touched[h.id] = 0
			f.kept[h.id] = nil
		}
	}
}
