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
	lo, hi  []byte // lo: where to start, or to continue after Seek
	seek    bool   // the sources must move to lo first
	done    bool
	sources []source // newest layer first
	current int      // index in sources of the current key; -1 = none
	err     error
	steps   uint64
	total   *atomic.Uint64 // Close adds steps to it; nil after Close
	buf     [3]source
}

// source is one layer of the store, at a key or at its end.
type source struct {
	kind   uint8
	ok     bool // at a key
	cursor *btree.Cursor
	mem    *memIter
	own    []entry
	pos    int    // in own
	e      *entry // current entry of own or mem
	key    []byte
}

const (
	fromOwn = iota
	fromMem
	fromTree
)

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
		if it.seek {
			it.seek = false
			for i := range it.sources {
				it.position(&it.sources[i])
			}
		} else if it.current >= 0 {
			it.pass(it.current)
		}
		if it.done || !it.choose() {
			break
		}
		if s := &it.sources[it.current]; s.kind == fromTree || !s.e.deleted {
			return true
		}
	}
	it.done = true
	it.current = -1
	return false
}

// choose sets current to the newest layer that has the smallest key. It returns false when no key
// is left below hi.
func (it *Iter) choose() bool {
	it.current = -1
	var least []byte
	for i := range it.sources {
		if s := &it.sources[i]; s.ok && (it.current < 0 || bytes.Compare(s.key, least) < 0) {
			it.current = i
			least = s.key
		}
	}
	return it.current >= 0 && (it.hi == nil || bytes.Compare(least, it.hi) < 0)
}

// pass moves every layer that is at the key of source i behind it.
func (it *Iter) pass(i int) {
	key := it.sources[i].key
	// The tree's key is valid until its cursor moves, so source i moves last.
	for j := len(it.sources) - 1; j >= 0; j-- {
		if s := &it.sources[j]; j != i && s.ok && bytes.Equal(s.key, key) {
			it.advance(s)
		}
	}
	it.advance(&it.sources[i])
}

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

func (s *source) showOwn() {
	s.ok = s.pos < len(s.own)
	if s.ok {
		s.e = &s.own[s.pos]
		s.key = s.e.key
	}
}

func (s *source) showMem(ok bool) {
	s.ok = ok
	if ok {
		s.e = s.mem.iter.Item()
		s.key = s.e.key
	}
}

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
	if it.current >= 0 && bytes.Compare(key, it.sources[it.current].key) <= 0 ||
		it.seek && bytes.Compare(key, it.lo) <= 0 {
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
