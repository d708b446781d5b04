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

// writePart applies the part [off, end) of the write o to v. A write of zeros has no data: it
// clears the range, and keeps its space allocated.
func (o fileOp) writePart(v *view, off, end int64) {
	if o.data == nil {
		v.punch(off, end)
		v.reserve(off, end-off)
		return
	}
	v.write(o.data[off-o.off:end-o.off], off)
}

// apply makes the whole change to v.
func (o fileOp) apply(v *view) {
	switch o.kind {
	case opWrite:
		o.writePart(v, o.off, o.end)
	case opTruncate:
		v.truncate(o.end)
	case opAllocate:
		v.reserve(o.off, o.end-o.off)
	case opPunch:
		// The hole ends with the last page of the file, at the latest.
		v.punch(o.off, min(o.end, (v.size+pageBytes-1)/pageBytes*pageBytes))
	}
}

// applySome applies a random part of the change: nothing, everything, or random sectors of a write.
func (o fileOp) applySome(v *view, r *rand.Rand) {
	// A random number from 0 to 2 decides whether the change is lost, applied whole, or torn.
	const lost, whole = 0, 1
	switch fate := r.IntN(3); {
	case fate == lost:
	case fate == whole || o.kind != opWrite:
		o.apply(v)
	default:
		// Tear the write: each of its sectors reaches the disk or not, at random.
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

// foldOldest makes the oldest unsynced changes of a file durable, while they are too many or take
// too much memory. The caller holds n.mu.
func (n *node) foldOldest() {
	const maxChanges = 1 << 16
	i := 0
	for n.bytes > maxSinceBytes || len(n.since)-i > maxChanges {
		n.since[i].apply(n.durable)
		n.bytes -= n.since[i].written()
		i++
	}
	n.since = slices.Delete(n.since, 0, i)
}

// nameChange makes a name in a directory refer to the node in the field "to", or removes the name
// if that field is nil.
type nameChange struct {
	dir  *node
	name string
	to   *node
}

// nameOp is one operation on names. It has one change, or two for a rename.
type nameOp []nameChange

// change applies one operation on names, which is not durable until SyncDir. The caller holds f.mu.
func (f *FS) change(changes ...nameChange) {
	for _, c := range changes {
		set(c.dir.names, c)
	}
	f.pending = append(f.pending, changes)
}

// set applies the change c to the names of a directory.
func set(names map[string]*node, c nameChange) {
	if c.to == nil {
		delete(names, c.name)
	} else {
		names[c.name] = c.to
	}
}

// makeNamesDurable makes the unsynced changes of names in a directory durable. The parameter
// "which" selects the names whose changes become durable, and nil selects all. The caller holds
// f.mu.
func (f *FS) makeNamesDurable(dir *node, which func(string) bool) {
	rest := f.pending[:0]
	for _, op := range f.pending {
		// Move the selected changes from the pending operation to the durable names.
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

	// Decide which of the unsynced operations on names survive.
	const stream = 0x6f73746f72 // an arbitrary second half of the seed
	c := crash{keep: keep, rnd: rand.New(rand.NewPCG(keep.seed, stream)), names: make(map[*node]map[string]*node),
		done: make(map[*node]*node)}
	for _, op := range f.pending {
		if c.keepsNameOp() {
			for _, ch := range op {
				set(c.namesOf(ch.dir), ch)
			}
		}
	}

	// Copy everything that the surviving names lead to.
	clone := New()
	clone.root = c.clone(f.root)
	clone.used.Store(c.pages)
	return clone
}

// crash is the state of one CrashClone.
type crash struct {
	keep  Keep
	rnd   *rand.Rand
	names map[*node]map[string]*node // the surviving names of directories with pending changes
	done  map[*node]*node            // the clone of each node so far; a file has two names if half of a rename survives
	pages int64                      // pages that the cloned files use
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
	// If the node was cloned before, this is a second name of it. Return the same clone.
	if g := c.done[n]; g != nil {
		g.links++
		return g
	}
	if !n.isDir() {
		g := c.cloneFile(n)
		c.done[n] = g
		return g
	}

	// A directory has its durable names, with the unsynced changes that survive.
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

// cloneFile returns a file with the durable content of n, and with those unsynced changes that
// survive the crash.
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
