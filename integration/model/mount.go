package main

// Address is a cell of a file.
type Address struct {
	file int // index in Service.files; -1 = none
	cell int
}

var nowhere = Address{-1, 0}

// Record is the content of a cell: a block, a page, a root or a log record. It never changes.
type Record struct {
	torn   bool
	writer *Process

	key     int
	version int64 // the number of the write in the history
	block   Address

	lsn       int64 // of a log record
	operation int
	old       Address // the old place of a moved block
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

// reference says where a page is. It also has the content, in place of a checksum. The zero value
// refers to nothing.
type reference struct {
	address Address
	content *Record
}

// Cell is the smallest part of a file that is written as a whole.
type Cell struct {
	current  *Record // the content that has landed
	durable  *Record // the content after a power cut
	previous *Record // the content that a stale cache shows
	lost     *Record // lost in a power cut; the next fsync of its writer restores it
	since    int64   // the time when current landed
	dirty    bool    // current is not durable yet
}

// File is a file on the mount.
type File struct {
	id         int
	kind       string // log, tree, pool or manifest
	generation int64
	cells      []Cell
	dirty      []int // cells
	lost       []int // cells
	unlinked   bool

	touched [hostCount]int64 // last use by the running kernel of each host; 0 = never
	kept    [hostCount][]keptCell

	// Only for logs.
	highWater int64 // the highest LSN in a file name durable-<LSN>; 0 = none
	synced    int64 // the highest synced LSN; for the counters
}

// write stores a record of p in a cell, through the cache or around it. A torn write may leave the
// old content, the new one or neither.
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

// sync is an fsync that p issued at a time. It makes everything durable that had landed by then. It
// also repeats writes of p that a power cut has lost, as NFS does. So data is durable once fsync
// returns.
func (f *File) sync(p *Process, issued int64) {
	lost := f.lost[:0]
	for _, i := range f.lost {
		c := &f.cells[i]
		if c.lost != nil && c.lost.writer == p {
			c.current = c.lost
			c.durable = c.lost
			c.lost = nil
		} else if c.lost != nil && c.lost.writer.alive {
			lost = append(lost, i)
		}
	}
	f.lost = lost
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

// powerCut loses a random part of the landed data that is not durable: content and file names.
func (w *World) powerCut() {
	w.count[countPowerCuts]++
	w.logf("storage power cut: any subset of what landed unsynced is lost")
	for _, s := range w.services {
		for _, f := range s.files {
			f.powerCut(w)
		}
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
		for _, f := range s.files {
			if !w.rules.syncHighWater && w.chance(0.5) {
				f.highWater = 0
			}
		}
	}
}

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
