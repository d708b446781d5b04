package main

// Address is a cell of a file.
type Address struct {
	file int // the index in Service.files, or -1 for no file
	cell int
}

var nowhere = Address{-1, 0}

// Record is the content of a cell: a block, a page, a root or a log record. It never changes.
type Record struct {
	torn   bool // the cell has garbage, because a write was interrupted
	writer *Process

	key     int
	version int64 // the number of the write in the history
	block   Address

	lsn       int64 // the log sequence number; only a log record has one
	operation int
	old       Address // where a moved block was before
	root      *Root
	manifest  *Manifest
}

// The operations of log records.
const (
	opPut = iota
	opDelete
	opMove
)

// Root is a state of the tree. Each key has a page of its own.
type Root struct {
	number, lsn int64
	pages       [keyCount]reference
}

// reference says where a page is. It also points to the expected content, which stands in for a
// checksum. The zero value refers to no page.
type reference struct {
	address Address
	content *Record
}

// Cell is the smallest part of a file that is written as a whole.
type Cell struct {
	current  *Record // the content that has landed
	durable  *Record // the content after a power cut
	previous *Record // the content that a stale cache shows
	lost     *Record // the content that a power cut has lost; the writer's next fsync restores it
	since    int64   // the time when current landed
	dirty    bool    // current is not durable yet
}

// File is a file on the mount.
type File struct {
	id         int
	kind       string // log, tree, pool or manifest
	generation int64
	cells      []Cell
	dirty      []int // the indexes of the cells that are not durable yet
	lost       []int // the indexes of the cells whose content a power cut has lost
	unlinked   bool

	touched [hostCount]int64      // when each host last used the file; 0 if it has not since it booted
	kept    [hostCount][]keptCell // what each host has of the file in its page cache

	// Only logs use these fields.
	// highWater is the LSN up to which the log is durable, as the owner has announced in the name
	// of a file. It is 0 if the owner has announced nothing.
	highWater int64
	synced    int64 // the highest LSN that was synced; only the counters use it
}

// write lets a write of the process p land: it stores the record r in a cell. A direct write
// bypasses the cache of the host. A torn write may leave the old content, the new content or
// garbage.
func (f *File) write(p *Process, cell int, r *Record, torn, direct bool) {
	w := p.w
	c := &f.cells[cell]
	if torn {
		if w.chance(0.5) {
			return
		}
		if w.chance(0.3) {
			r = &Record{torn: true, writer: r.writer}
		}
	}
	c.previous = c.current
	c.current = r
	c.since = w.now
	c.lost = nil
	if !c.dirty {
		c.dirty = true
		f.dirty = append(f.dirty, cell)
	}
	f.touched[p.host.id] = w.now
	f.keepWritten(p, cell, r, direct)
}

// sync is an fsync that p has issued at the given time. It makes everything durable that had landed
// by then. It also repeats the writes of p that a power cut has lost, as NFS does. So data is
// durable once fsync returns.
func (f *File) sync(p *Process, issued int64) {
	// Restore the writes of p that a power cut has lost. Keep those of other living processes for
	// their own fsync.
	lost := f.lost[:0]
	for _, i := range f.lost {
		c := &f.cells[i]
		switch {
		case c.lost == nil: // a later write has replaced the lost one
		case c.lost.writer == p:
			c.current = c.lost
			c.durable = c.lost
			c.lost = nil
		case c.lost.writer.alive:
			lost = append(lost, i)
		}
	}
	f.lost = lost

	// Make the cells durable whose content had landed when the fsync was issued.
	dirty := f.dirty[:0]
	for _, i := range f.dirty {
		if c := &f.cells[i]; c.since <= issued {
			c.durable = c.current
			c.dirty = false
		} else {
			dirty = append(dirty, i)
		}
	}
	f.dirty = dirty
}

// powerCut is a power cut of the storage. It loses a random part of the contents and file names
// that have landed, but are not durable.
func (w *World) powerCut() {
	w.count[countPowerCuts]++
	w.logf("storage power cut: any subset of what landed unsynced is lost")
	for _, s := range w.services {
		for _, f := range s.files {
			f.powerCut(w)
		}

		// Each claim and each manifest whose name is not durable vanishes with a chance of one
		// half.
		for g := int64(1); g <= s.newest; g++ {
			if c := s.claims[g]; c != nil && !c.durable && w.chance(0.5) {
				w.logf("svc%d claim %d vanishes", s.id, g)
				delete(s.claims, g)
				s.lostClaims[g] = c
			}
			if m := s.manifests[g]; m != nil && !s.durable[g] && w.chance(0.5) {
				delete(s.manifests, g)
			}
		}

		// The file name that announces how far a log is durable is not synced, so it can vanish
		// too.
		for _, f := range s.files {
			if !w.rules.syncHighWater && w.chance(0.5) {
				f.highWater = 0
			}
		}
	}
}

// powerCut decides the fate of each cell that is not durable. With a chance of one half its content
// survives, and otherwise the cell falls back to its durable content.
func (f *File) powerCut(w *World) {
	for _, i := range f.dirty {
		c := &f.cells[i]
		c.dirty = false
		if !w.chance(0.5) {
			c.durable = c.current
			continue
		}
		if c.current != nil {
			c.lost = c.current
			f.lost = append(f.lost, i)
		}
		c.current = c.durable
	}
	f.dirty = f.dirty[:0]
}
