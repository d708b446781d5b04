package store

import (
	"bytes"
	"slices"
	"sort"
	"sync/atomic"

	"ostor/fsbackend/btree"
)

// Iter walks keys in ascending order:
//
//	it := tx.Iter(lo, hi)
//	defer it.Close()
//	for it.Next() { use(it.Key(), it.Value()) }
//	return it.Err()
//
// It must be used by one goroutine, and not longer than its Tx or Snapshot.
type Iter struct {
	lo, hi  []byte // bounds of the walk; Seek moves lo forward
	seek    bool   // the next call of Next must first move all sources to lo
	done    bool
	sources []source // the layers that the walk merges, newest first
	current int      // index of the source that has the current key; -1 if there is no current key
	err     error
	steps   uint64 // how often the iterator has moved in any layer, for Stats.Steps
	// total points to the store's counter for Stats.Steps. Close adds the iterator's own count to
	// it, and sets the pointer to nil.
	total *atomic.Uint64
	buf   [3]source // backing array of the field sources, which saves an allocation
}

// source is the position of an iterator in one layer of the store: at a key, or at the end.
type source struct {
	kind   uint8         // fromOwn, fromMem or fromTree
	ok     bool          // the source is at a key, not at its end
	cursor *btree.Cursor // the position in the tree, for the kind fromTree
	mem    *memIter      // the position in a memtable, for the kind fromMem
	own    []entry       // the changes that the iterator's Tx has made, in key order
	pos    int           // index of the current entry in own
	e      *entry        // the current entry, unless the source is the tree
	key    []byte
}

// The values of source.kind.
const (
	fromOwn = iota
	fromMem
	fromTree
)

// newIter returns an iterator for [lo, hi) that merges the layers of a store, newest first: the
// sorted changes of a Tx (own), the two memtables, and the tree. All but the tree may be nil. Close
// adds the number of the iterator's moves to steps.
func newIter(lo, hi []byte, own []entry, active, frozen *memTree, tree *btree.Snapshot, steps *atomic.Uint64) *Iter {
	it := &Iter{lo: lo, hi: hi, seek: true, current: -1, total: steps}
	it.sources = it.buf[:0]
	if len(own) > 0 {
		it.sources = append(it.sources, source{kind: fromOwn, own: own})
	}
	for _, t := range [...]*memTree{active, frozen} {
		if t != nil && t.Len() > 0 {
			it.sources = append(it.sources, source{kind: fromMem, mem: newMemIter(t)})
		}
	}
	it.sources = append(it.sources, source{kind: fromTree, cursor: tree.Cursor()})
	return it
}

// Next moves to the next key and reports whether there is one. After the last key, and after an
// error, it always returns false.
func (it *Iter) Next() bool {
	for !it.done {
		// Move all layers to the start or to the target of Seek, or else past the current key.
		if it.seek {
			it.seek = false
			for i := range it.sources {
				it.position(&it.sources[i])
			}
		} else if it.current >= 0 {
			it.skipKey(it.current)
		}
		if it.done || !it.choose() {
			break
		}
		// Skip the key if its newest layer has deleted it. The tree has no deleted entries.
		if s := &it.sources[it.current]; s.kind == fromTree || !s.e.deleted {
			return true
		}
	}
	it.done = true
	it.current = -1
	return false
}

// choose finds the smallest key at which a layer stands, and sets it.current to the newest layer
// that has this key. It returns false when no key is left below it.hi.
func (it *Iter) choose() bool {
	// The sources are the iterator's positions in the layers, newest layer first. A source that is
	// not "ok" is at its end. Among equal keys, the first source wins.
	it.current = -1
	var least []byte
	for i := range it.sources {
		s := &it.sources[i]
		if !s.ok {
			continue
		}
		if it.current < 0 || bytes.Compare(s.key, least) < 0 {
			it.current = i
			least = s.key
		}
	}
	if it.current < 0 {
		return false
	}
	return it.hi == nil || bytes.Compare(least, it.hi) < 0
}

// skipKey advances source i, and every other source that is at the same key.
func (it *Iter) skipKey(i int) {
	key := it.sources[i].key
	// Source i moves last. If it is the tree, key is valid only until the tree's cursor moves.
	for j := len(it.sources) - 1; j >= 0; j-- {
		if s := &it.sources[j]; j != i && s.ok && bytes.Equal(s.key, key) {
			it.advance(s)
		}
	}
	it.advance(&it.sources[i])
}

// position moves a source to its first key at or after it.lo.
func (it *Iter) position(s *source) {
	it.steps++
	switch s.kind {
	case fromOwn:
		s.pos = sort.Search(len(s.own), func(i int) bool { return bytes.Compare(s.own[i].key, it.lo) >= 0 })
		s.showOwn()
	case fromMem:
		s.showMem(s.mem.seek(it.lo))
	case fromTree:
		it.showTree(s, s.cursor.Seek(it.lo))
	}
}

// advance moves a source to its next key.
func (it *Iter) advance(s *source) {
	it.steps++
	switch s.kind {
	case fromOwn:
		s.pos++
		s.showOwn()
	case fromMem:
		s.showMem(s.mem.iter.Next())
	case fromTree:
		it.showTree(s, s.cursor.Next())
	}
}

// showOwn updates the current entry and key of a source after it has moved in the changes of a Tx.
func (s *source) showOwn() {
	s.ok = s.pos < len(s.own)
	if s.ok {
		s.e = &s.own[s.pos]
		s.key = s.e.key
	}
}

// showMem updates the current entry and key of a source after it has moved in a memtable. ok is
// false at the end of the memtable.
func (s *source) showMem(ok bool) {
	s.ok = ok
	if ok {
		s.e = s.mem.iter.Item()
		s.key = s.e.key
	}
}

// showTree updates the current key of a source after it has moved in the tree. ok is false at the
// end of the tree, and after a read error, which ends the whole walk.
func (it *Iter) showTree(s *source, ok bool) {
	s.ok = ok
	if ok {
		s.key = s.cursor.Key()
	} else if err := s.cursor.Err(); err != nil {
		it.err = err
		it.done = true
	}
}

// Seek skips forward: the next call of Next moves to the first key at or after key. Seek does
// nothing when key is not after the current key. It does not keep key.
func (it *Iter) Seek(key []byte) {
	if it.done {
		return
	}
	if it.current >= 0 && bytes.Compare(key, it.sources[it.current].key) <= 0 {
		return
	}
	if it.seek && bytes.Compare(key, it.lo) <= 0 { // the pending seek already goes at least as far
		return
	}
	it.lo = slices.Clone(key)
	it.seek = true
}

// Key returns the current key, valid until Next or Seek. It must not be modified.
func (it *Iter) Key() []byte { return it.sources[it.current].key }

// Value returns the current value, valid until Next or Seek. It must not be modified.
func (it *Iter) Value() []byte {
	s := &it.sources[it.current]
	if s.kind == fromTree {
		return s.cursor.Value()
	}
	return s.e.value
}

// Err returns the error that ended the walk, or nil.
func (it *Iter) Err() error { return it.err }

// Close releases the iterator.
func (it *Iter) Close() {
	if it.total != nil {
		it.total.Add(it.steps)
	}
	it.done = true
	it.current = -1
	it.sources = nil
	it.total = nil
}
