package memfs

import (
	"errors"
	"math/rand/v2"
	"slices"
)

// Keep says which changes survive a crash although they were not synced.
type Keep struct {
	mode keepMode
	seed uint64
}

type keepMode uint8

const (
	keepNothing keepMode = iota
	keepEverything
	keepSome
)

// With Nothing, no unsynced change survives a crash. With Everything, all of them do.
var (
	Nothing    = Keep{mode: keepNothing}
	Everything = Keep{mode: keepEverything}
)

// Some returns a Keep that selects random changes. Writes can be torn at 512 bytes. The same seed
// and the same history give the same result.
func Some(seed uint64) Keep { return Keep{mode: keepSome, seed: seed} }

// maxSinceBytes limits the memory for the unsynced changes of a file. Above it, the oldest changes
// count as durable. That is realistic, because a real crash may keep these changes too.
const maxSinceBytes = 64 << 20

type opKind uint8

const (
	opWrite opKind = iota
	opTruncate
	opAllocate
	opPunch
)

// fileOp is a change of a file's content.
type fileOp struct {
	kind     opKind
	off, end int64 // the range [off, end). For opTruncate, end is the new size

	// data has the bytes of an opWrite, or is nil if they are all zero. It must never change,
	// because views use it as their pages.
	data []byte
}

// written returns the size of a write, and 0 for other changes.
func (o fileOp) written() int64 {
	if o.kind != opWrite {
		return 0
	}
	return o.end - o.off
}

// writePart applies the part [off, end) of a write.
func (o fileOp) writePart(v *view, off, end int64) {
	if o.data == nil {
		v.punch(off, end)
		v.reserve(off, end-off)
		return
	}
	v.write(o.data[off-o.off:end-o.off], off)
}

func (o fileOp) apply(v *view) {
	switch o.kind {
	case opWrite:
		o.writePart(v, o.off, o.end)
	case opTruncate:
		v.truncate(o.end)
	case opAllocate:
		v.reserve(o.off, o.end-o.off)
	case opPunch:
		v.punch(o.off, min(o.end, (v.size+pageBytes-1)/pageBytes*pageBytes))
	}
}

// applySome applies a random part of the change: nothing, everything, or random sectors of a write.
func (o fileOp) applySome(v *view, r *rand.Rand) {
	const lost, whole = 0, 1 // the third fate is to be torn
	switch fate := r.IntN(3); {
	case fate == lost:
	case fate == whole || o.kind != opWrite:
		o.apply(v)
	default:
		size := v.size
		for off := o.off; off < o.end; {
			to := min(o.end, (off/sector+1)*sector)
			if r.IntN(2) == 0 {
				o.writePart(v, off, to)
			}
			off = to
		}
		if o.end > size && r.IntN(2) == 0 { // the disk stored the new size, but not the data
			v.size = max(v.size, o.end)
		}
	}
}

// foldOldest makes the oldest changes durable if there are too many. The caller holds n.mu.
func (n *node) foldOldest() {
	i := 0
	for n.bytes > maxSinceBytes || len(n.since)-i > 1<<16 {
		n.since[i].apply(n.durable)
		n.bytes -= n.since[i].written()
		i++
	}
	n.since = slices.Delete(n.since, 0, i)
}

// nameChange makes a name in a directory refer to the node to, or removes the name if to is nil.
type nameChange struct {
	dir  *node
	name string
	to   *node
}

// nameOp is one operation on names. It has one change, or two for a rename.
type nameOp []nameChange

// change applies changes of names. They are pending until SyncDir. The caller holds f.mu.
func (f *FS) change(c ...nameChange) {
	for _, c := range c {
		set(c.dir.names, c)
	}
	f.pending = append(f.pending, c)
}

func set(names map[string]*node, c nameChange) {
	if c.to == nil {
		delete(names, c.name)
	} else {
		names[c.name] = c.to
	}
}

// makeNamesDurable makes the pending changes of a directory durable. The filter which, unless it is
// nil, selects the names whose changes become durable. The caller holds f.mu.
func (f *FS) makeNamesDurable(dir *node, which func(string) bool) {
	rest := f.pending[:0]
	for _, op := range f.pending {
		op = slices.DeleteFunc(op, func(c nameChange) bool {
			if c.dir != dir {
				return false
			}
			if which != nil && !which(c.name) {
				return false
			}
			set(dir.kept, c)
			return true
		})
		if len(op) > 0 {
			rest = append(rest, op)
		}
	}
	clear(f.pending[len(rest):])
	f.pending = rest
}

// CrashClone returns what a machine would find if it lost power now. It is a new, independent file
// system without locks, hooks and limits, in which everything is durable. f does not change.
func (f *FS) CrashClone(keep Keep) *FS {
	f.gate.Lock()
	defer f.gate.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()

	c := crash{keep: keep, rnd: rand.New(rand.NewPCG(keep.seed, 0x6f73746f72)), names: make(map[*node]map[string]*node),
		done: make(map[*node]*node)}
	for _, op := range f.pending {
		if c.keepsNameOp() {
			for _, ch := range op {
				set(c.namesOf(ch.dir), ch)
			}
		}
	}
	g := New()
	g.root = c.clone(f.root)
	g.used.Store(c.pages)
	return g
}

// crash is the state of one CrashClone.
type crash struct {
	keep  Keep
	rnd   *rand.Rand
	names map[*node]map[string]*node // the surviving names of directories with pending changes
	done  map[*node]*node            // the clone of each node so far; a file has two names if half of a rename survives
	pages int64
}

// keepsNameOp decides whether an unsynced operation on names survives the crash.
func (c *crash) keepsNameOp() bool {
	if c.keep.mode == keepSome {
		return c.rnd.IntN(2) == 0
	}
	return c.keep.mode == keepEverything
}

// namesOf returns the surviving names of a directory. The caller may change them.
func (c *crash) namesOf(dir *node) map[string]*node {
	m := c.names[dir]
	if m == nil {
		m = make(map[string]*node, len(dir.kept))
		for name, n := range dir.kept {
			m[name] = n
		}
		c.names[dir] = m
	}
	return m
}

// clone returns what survives of a file or directory.
func (c *crash) clone(n *node) *node {
	if g := c.done[n]; g != nil {
		g.links++
		return g
	}
	if !n.isDir() {
		g := c.cloneFile(n)
		c.done[n] = g
		return g
	}
	g := newDir()
	c.done[n] = g
	names := n.kept
	if m := c.names[n]; m != nil {
		names = m
	}
	sorted := make([]string, 0, len(names))
	for name := range names {
		sorted = append(sorted, name)
	}
	slices.Sort(sorted) // so that the same seed gives the same result
	for _, name := range sorted {
		child := c.clone(names[name])
		g.names[name] = child
		g.kept[name] = child
	}
	return g
}

func (c *crash) cloneFile(n *node) *node {
	n.mu.Lock()
	defer n.mu.Unlock()
	v := n.durable.snapshot()
	for _, op := range n.since {
		switch c.keep.mode {
		case keepEverything:
			op.apply(v)
		case keepSome:
			op.applySome(v, c.rnd)
		}
	}
	c.pages += v.pages
	return &node{now: v, durable: v.snapshot(), links: 1}
}

// Flip inverts the bits of mask in one byte of a file, like a damaged disk. The change is durable.
// Flip returns the error of Open, and io.EOF if off is after the end of the file.
func (f *FS) Flip(name string, off int64, mask byte) error {
	h, err := f.Open(name)
	if err != nil {
		return err
	}
	var b [1]byte
	_, err = h.ReadAt(b[:], off)
	if err == nil {
		b[0] ^= mask
		_, err = h.WriteAt(b[:], off)
	}
	if err == nil {
		err = h.Sync()
	}
	return errors.Join(err, h.Close())
}
