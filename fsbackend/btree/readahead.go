package btree

import (
	"iter"
	"sync"

	"ostor/internal/base/invariant"
)

// readAhead reads the leaves that an Apply will change, many at a time, before Apply needs them. On
// a mount whose reads take milliseconds, reading them one by one would take minutes.
//
// It runs one goroutine that walks the changes, and one for each leaf that is being read. stop
// waits for all of them to exit.
type readAhead struct {
	leaves chan *leafRead // the reads of leaves that have been started, in key order
	quit   chan struct{}
	work   sync.WaitGroup
}

// leafRead is a leaf that is being read.
type leafRead struct {
	ref  ref
	done chan struct{} // closed when page and err are valid
	page *page
	err  error
}

// leavesAhead limits the number of leaves that are being read, or have been read and wait for
// Apply.
const leavesAhead = 128

// newReadAhead begins to read the leaves of root that have changes. The walk over changes runs in
// another goroutine until stop.
func newReadAhead(g *pager, root Root, changes iter.Seq[Change]) *readAhead {
	r := &readAhead{leaves: make(chan *leafRead, leavesAhead), quit: make(chan struct{})}
	r.work.Go(func() {
		defer close(r.leaves)
		r.walk(g, root, changes)
	})
	return r
}

// walk finds the leaf of each change, and starts one read for each of these leaves.
func (r *readAhead) walk(g *pager, root Root, changes iter.Seq[Change]) {
	cursor := (&Snapshot{g: g, root: root}).Cursor()
	var last ref // the leaf of the previous change
	for c := range changes {
		leaf, err := cursor.leaf(c.Key)
		if err != nil {
			return // Apply meets the same error when it reads the branch.
		}
		if leaf == last {
			continue
		}
		last = leaf
		// Queue the leaf before reading it. A full queue keeps the walk from getting too far ahead.
		l := &leafRead{ref: leaf, done: make(chan struct{})}
		select {
		case r.leaves <- l:
		case <-r.quit:
			return
		}
		r.work.Go(func() {
			const level, keepInCache = 0, false
			l.page, l.err = g.get(leaf, kindLeaf, level, keepInCache)
			close(l.done)
		})
	}
}

// next returns the next leaf with changes, which must be the leaf want. ok is false if the walk has
// stopped because of an error. The caller must then read the leaf itself.
func (r *readAhead) next(want ref) (p *page, ok bool, err error) {
	l := <-r.leaves
	if l == nil { // The channel is closed.
		return nil, false, nil
	}
	invariant.Assert(l.ref == want, "btree: leaf %v was read ahead, Apply needs %v", l.ref.id, want.id)
	<-l.done
	return l.page, true, l.err
}

// stop tells the goroutines to exit, and waits for them.
func (r *readAhead) stop() {
	close(r.quit)
	r.work.Wait()
}

// warmBranches reads child i of p into the cache, unless it is there. The children of p must be
// branches of the given level. If the previous cache miss was a nearby child of p, warmBranches
// also reads the following children, concurrently.
func (c *Cursor) warmBranches(p *page, i, level int) {
	g := c.s.g
	if g.cached(p.child(i), level) != nil {
		return
	}
	// The number of pages to read ahead doubles with each cache miss. It starts again at 1 when the
	// cursor has jumped to a distant child or to another branch.
	if c.warmed != p.id || i > c.warmedTo+mostAhead/4 {
		c.aheadCount = 0
	}
	c.aheadCount = min(max(2*c.aheadCount, 1), mostAhead)
	c.warmed = p.id
	c.warmedTo = min(i+c.aheadCount, p.n)
	const keepInCache = true
	parallel(c.warmedTo-i, func(k int) {
		// Ignore errors. Cursor.load reads the page again, and reports the error.
		_, _ = g.get(p.child(i+k), kindBranch, uint8(level), keepInCache)
	})
}

// leaf returns the leaf whose range contains key. It reads only branches. The cursor must not be
// used for anything else.
func (c *Cursor) leaf(key []byte) (ref, error) {
	top := c.s.root.Height - 1
	if top == 0 { // The root is the only leaf.
		return c.s.root.page(), nil
	}

	// Descend from the root, or in later calls (c.begun) from the lowest branch of the current path
	// that covers key. For each level, c.path has a page p and an index i in that page. The
	// children of a branch at level 1 are leaves.
	level := top
	if c.begun {
		level = c.levelCovering(key)
	} else if !c.load(top, c.s.root.page(), key) {
		return ref{}, c.err
	}
	c.begun = true
	for ; ; level-- {
		at := &c.path[level]
		at.i = at.p.route(key)
		if level == 1 {
			return at.p.child(at.i), nil
		}
		// Read the next branch into the cache, and perhaps some of its neighbours.
		c.warmBranches(at.p, at.i, level-1)
		if !c.load(level-1, at.p.child(at.i), key) {
			return ref{}, c.err
		}
	}
}
