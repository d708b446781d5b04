package btree

import (
	"bytes"
	"time"
)

// Cursor walks the entries of a snapshot in ascending order of keys. It starts before the first
// entry. It is not safe for concurrent use. It need not be closed.
type Cursor struct {
	s         *Snapshot
	path      [maxLevels]step // path[l] is the cursor's position at level l, up to the root's level.
	atEntry   bool            // The cursor is at an entry, and path is valid.
	begun     bool            // A seek has loaded pages into path.
	key       []byte
	prefixLen int // the length of the prefix that all keys in the current leaf share
	value     []byte
	err       error

	ahead      []*page // leaves that were read ahead, in the order of their keys
	slow       bool    // The last read of a leaf from a file took longer than slowRead.
	aheadCount int     // number of pages in the last read-ahead; the next one doubles it

	// warmed is the last branch whose children warmBranches has read into the cache. warmedTo is
	// the index of the first child that warmBranches has not read.
	warmed   PageID
	warmedTo int
}

// step is a cursor's position at one level of the tree.
type step struct {
	p *page
	i int // the index of an entry in the page p
}

// Cursor returns a new cursor.
func (s *Snapshot) Cursor() *Cursor { return &Cursor{s: s} }

// First moves to the first entry. It returns false when there is none, and after an error.
func (c *Cursor) First() bool { return c.Seek(nil) }

// Seek moves to the first entry at or after key, forwards or backwards. It returns false when there
// is none, and after an error. When key is near the current entry, the search starts there and not
// at the root.
func (c *Cursor) Seek(key []byte) bool {
	// A root without a page is that of an empty tree.
	if c.err != nil || c.s.root.Page == 0 {
		return false
	}

	// Descend to the leaf. The first seek begins at the root, and later ones at the lowest page of
	// the current path that covers key. For each level, c.path has a page p and an index i in that
	// page.
	level := c.s.root.Height - 1
	if c.begun {
		level = c.levelCovering(key)
	} else if !c.load(level, c.s.root.page(), key) {
		return false
	}
	for ; level > 0; level-- {
		at := &c.path[level]
		at.i = at.p.route(key)
		if !c.load(level-1, at.p.child(at.i), key) {
			return false
		}
	}
	leaf := &c.path[0]
	leaf.i, _ = leaf.p.seek(key)
	c.begun = true
	if leaf.i == leaf.p.n {
		// All keys of this leaf sort before key.
		return c.nextLeaf()
	}
	return c.enterEntry()
}

// levelCovering returns the lowest level at which the cursor's current page is certain to cover
// key. If there is none, it returns the root's level.
func (c *Cursor) levelCovering(key []byte) int {
	// The current leaf covers key if it has the key, or has entries on both sides of it.
	if p := c.path[0].p; p != nil {
		i, found := p.seek(key)
		isBetweenEntries := i > 0 && i < p.n
		if found || isBetweenEntries {
			return 0
		}
	}
	top := c.s.root.Height - 1
	for l := 1; l < top; l++ {
		if p := c.path[l].p; p != nil {
			// p.route also returns the first or the last child for keys outside the branch's range.
			// So only a child in between proves that the branch covers key.
			if i := p.route(key); i > 0 && i < p.n-1 {
				return l
			}
		}
	}
	return top
}

// load makes the page r the cursor's page at a level, positioned at its first entry. It returns
// false after an error. key is the key that the cursor seeks, or nil if it wants the page's first
// entry.
func (c *Cursor) load(level int, r ref, key []byte) bool {
	if at := &c.path[level]; at.p != nil && at.p.id == r.id && at.p.crc == r.crc {
		// The path has this page already.
		at.i = 0
		return true
	}
	p, err := c.page(r, level, key)
	if err != nil {
		return c.fail(err)
	}
	c.path[level] = step{p: p}
	if level == 0 {
		// All keys of a leaf begin with its common prefix, so copy that only once.
		c.key = append(c.key[:0], p.prefix()...)
		c.prefixLen = p.prefixLen
	}
	return true
}

// page returns a page, from the leaves that were read ahead or else from the snapshot. When it
// reads a leaf from a file, it notes in c.slow whether the read was slow.
func (c *Cursor) page(r ref, level int, key []byte) (*page, error) {
	// Look among the leaves that were read ahead. Discard those that the cursor has passed.
	for len(c.ahead) > 0 && level == 0 {
		p := c.ahead[0]
		c.ahead = c.ahead[1:]
		if p != nil && p.id == r.id && p.crc == r.crc {
			return p, nil
		}
	}
	// Branches are not timed. Neither are the pages of a snapshot that may only use memory (its
	// field "missing" is set), because it reads no files.
	if level > 0 || c.s.missing != nil {
		return c.s.page(r, level, key)
	}
	if p := c.s.g.cached(r, 0); p != nil { // 0 is the level of the leaves.
		return p, nil
	}
	begun := time.Now()
	p, err := c.s.page(r, level, key)
	c.slow = time.Since(begun) > slowRead
	return p, err
}

const (
	// A read counts as slow if it takes longer than this. Reads from a local disk or from the page
	// cache do not.
	slowRead  = 500 * time.Microsecond
	mostAhead = readsAtOnce // the largest number of pages that a cursor reads at a time
)

// readAhead reads child i of p and its next siblings concurrently. Otherwise a scan on a slow mount
// would wait for each leaf in turn. The number of leaves doubles with each call, so that a short
// scan reads few leaves in vain.
func (c *Cursor) readAhead(p *page, i int) {
	// Do nothing if leaves from the last read-ahead are left, or if the child is cached. The level
	// of leaves is 0.
	if len(c.ahead) > 0 || c.s.g.cached(p.child(i), 0) != nil {
		return
	}
	c.aheadCount = min(max(2*c.aheadCount, 2), mostAhead)
	c.ahead = make([]*page, min(c.aheadCount, p.n-i))
	parallel(len(c.ahead), func(k int) {
		// Ignore errors. Cursor.page reads a missing leaf again, and reports the error.
		c.ahead[k], _ = c.s.page(p.child(i+k), 0, nil)
	})
}

// fail stops the cursor with an error. It returns false, for the caller to return.
func (c *Cursor) fail(err error) bool {
	c.err = err
	c.atEntry = false
	c.begun = false
	return false
}

// Next moves to the next entry. It returns false at the end, and after an error.
func (c *Cursor) Next() bool {
	if !c.begun {
		return c.First()
	}
	if !c.atEntry {
		return false
	}
	leaf := &c.path[0]
	leaf.i++
	if leaf.i < leaf.p.n {
		return c.enterEntry()
	}
	return c.nextLeaf()
}

// nextLeaf moves to the first entry of the next leaf.
func (c *Cursor) nextLeaf() bool {
	c.atEntry = false

	// Climb to the lowest branch that has a further child. For each level, c.path has a page p, and
	// the index i of the current one of its n entries.
	level := 1
	for ; level < c.s.root.Height; level++ {
		if at := &c.path[level]; at.i+1 < at.p.n {
			at.i++
			break
		}
	}
	if level >= c.s.root.Height {
		return false
	}

	// Descend to the first leaf below that child.
	for ; level > 0; level-- {
		at := &c.path[level]
		// Read the following leaves ahead if the last read of a leaf was slow. c.s.missing is set
		// if the snapshot may only use pages in memory, and records the pages that it lacks.
		if level == 1 && c.slow && c.s.missing == nil {
			c.readAhead(at.p, at.i)
		}
		if !c.load(level-1, at.p.child(at.i), nil) {
			// If the snapshot may only use memory and lacks the page, request the following pages
			// too.
			if c.s.missing != nil {
				c.s.missing.readAhead(at.p, at.i, level-1)
			}
			return false
		}
	}
	return c.enterEntry()
}

// enterEntry makes the entry at path[0] the current one, and builds its key. It always returns
// true.
func (c *Cursor) enterEntry() bool {
	leaf := &c.path[0]
	// c.key begins with the leaf's common prefix already.
	c.key = append(c.key[:c.prefixLen], leaf.p.leafSuffix(leaf.i)...)
	c.atEntry = true
	c.value = nil
	return true
}

// Key returns the key of the current entry, or nil when there is none. It is valid until the cursor
// moves.
func (c *Cursor) Key() []byte {
	if !c.atEntry {
		return nil
	}
	return c.key
}

// Value returns the value of the current entry. The value stays valid and must not be modified.
// Value reads long values from the file. It returns nil when there is no current entry, and after
// an error, which Err returns.
func (c *Cursor) Value() []byte {
	if !c.atEntry {
		return nil
	}
	leaf := &c.path[0]
	v, big := leaf.p.value(leaf.i)
	if big.size == 0 { // The value is in the leaf itself.
		return v
	}
	// Read the overflow pages only once for each entry.
	if c.value == nil {
		v, err := c.s.overflow(big)
		if err != nil {
			c.fail(err)
			return nil
		}
		c.value = v
	}
	return c.value
}

// Err returns the error that stopped the cursor, or nil.
func (c *Cursor) Err() error { return c.err }

// ValidFor reports whether the current entry's key begins with prefix.
func (c *Cursor) ValidFor(prefix []byte) bool { return c.atEntry && bytes.HasPrefix(c.key, prefix) }
