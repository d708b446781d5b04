package btree

import (
	"ostor/internal/base/invariant"
	"ostor/internal/observe/trace"
)

// Snapshot is one root of the tree. It can be read until Release. It is safe for concurrent use,
// but its cursors are not.
type Snapshot struct {
	t    *Tree // nil for a view or an internal snapshot, which pins nothing
	g    *pager
	root Root

	missing *Missing  // set by InMemory; if it is nil, reads may wait for files
	reads   *trace.IO // set by Traced; if it is nil, reads of files are not counted
}

// Snapshot returns the current root and pins its pages until Release.
func (t *Tree) Snapshot() *Snapshot {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pins[t.root.TxID]++
	return &Snapshot{t: t, g: t.pager, root: t.root}
}

// Traced returns a view of the snapshot that records its reads from files in the given trace.IO.
// The view must not be released, and is valid as long as the snapshot.
func (s *Snapshot) Traced(reads *trace.IO) *Snapshot {
	return &Snapshot{g: s.g, root: s.root, reads: reads}
}

// Release lets the pages of the snapshot be reused. The snapshot and its cursors must not be used
// afterwards. Values that they returned stay valid.
func (s *Snapshot) Release() {
	if s.t == nil {
		// A view or an internal snapshot pins nothing.
		return
	}
	t := s.t
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.pins[s.root.TxID]
	invariant.Assert(n > 0, "release of a snapshot of transaction %d that is not held", s.root.TxID)
	if n == 1 {
		delete(t.pins, s.root.TxID)
	} else {
		t.pins[s.root.TxID] = n - 1
	}
}

// oldestPin returns the transaction of the oldest root that is in use: a snapshot's root, or the
// current one.
func (t *Tree) oldestPin() TxID {
	t.mu.Lock()
	defer t.mu.Unlock()
	oldest := t.root.TxID
	for tx := range t.pins {
		oldest = min(oldest, tx)
	}
	return oldest
}

// Root returns the snapshot's root.
func (s *Snapshot) Root() Root { return s.root }

// Get returns the value of key. The value stays valid after Release, and must not be modified. Get
// returns a fault.Corruption when a page on the way is damaged.
func (s *Snapshot) Get(key []byte) (value []byte, ok bool, err error) {
	if s.root.Page == 0 { // The tree is empty.
		return nil, false, nil
	}

	// Descend through the branches to the leaf, which is at level 0.
	r := s.root.page()
	for level := s.root.Height - 1; level > 0; level-- {
		p, err := s.page(r, level, key)
		if err != nil {
			return nil, false, err
		}
		r = p.child(p.route(key))
	}
	p, err := s.page(r, 0, key)
	if err != nil {
		return nil, false, err
	}
	i, found := p.seek(key)
	if !found {
		return nil, false, nil
	}
	v, big := p.value(i)
	if big.size == 0 { // The value is in the leaf itself, and not in overflow pages.
		return v, true, nil
	}
	v, err = s.overflow(big)
	return v, err == nil, err
}

// page returns the leaf or branch that r points to. key is the key that the caller seeks. An
// in-memory view uses it to request the pages below a missing page too.
func (s *Snapshot) page(r ref, level int, key []byte) (*page, error) {
	if s.missing != nil {
		return s.missing.get(r, level, key)
	}
	if s.reads != nil {
		// The view is traced. Count and time the read, unless the cache has the page.
		if p := s.g.cached(r, level); p != nil {
			return p, nil
		}
		defer s.reads.Add(s.reads.Now(), PageBytes)
	}
	const keepInCache = true
	return s.g.get(r, kindAt(level), uint8(level), keepInCache)
}

// overflow returns a long value, which is stored in overflow pages.
func (s *Snapshot) overflow(o overflow) ([]byte, error) {
	if s.missing != nil {
		return s.missing.overflow(o)
	}
	// Count and time the read if the view is traced. A nil s.reads does nothing.
	defer s.reads.Add(s.reads.Now(), o.size)
	return s.g.overflow(o)
}
