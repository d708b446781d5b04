package store

import (
	"sync/atomic"

	"ostor/fsbackend/btree"
)

// treeRef is a snapshot of the tree that several states share.
type treeRef struct {
	snap  *btree.Snapshot
	refs  atomic.Int64   // counts the references; the store has one while this is its current tree
	steps *atomic.Uint64 // the store's counter for Stats.Steps
	ahead bool           // the tree may have changes that are newer than the LSN of its root (pieces.go)
}

// newTreeRef returns a snapshot of the tree's newest root with one reference, which belongs to the
// caller.
func (s *Store) newTreeRef() *treeRef {
	r := &treeRef{snap: s.tree.Snapshot(), steps: &s.counters.steps}
	r.ahead = r.snap.Root().LSN < s.ckpt.ahead
	r.refs.Store(1)
	return r
}

// release drops one reference. The last one releases the snapshot of the tree.
func (r *treeRef) release() {
	if r.refs.Add(-1) == 0 {
		r.snap.Release()
	}
}

// state is what readers see: the result of all records up to lsn. It is immutable.
type state struct {
	lsn    uint64
	epoch  uint64   // number of the memtable from which the field active was copied
	active *memTree // nil if the active memtable is empty
	frozen *memTree // nil if no memtable is frozen
	tree   *treeRef
}

// Snapshot is a durable state of the store. It keeps memory and pages in use until Close. It is
// safe for concurrent use, except for Close.
type Snapshot struct {
	state
	traced *btree.Snapshot // a view of the tree that records its reads in a trace; nil if the request is not traced
	closed bool
}

// files returns the snapshot's view of the tree on disk, without the memtables. If the request is
// traced, the view records its reads in the trace.
func (sn *Snapshot) files() *btree.Snapshot {
	if sn.traced != nil {
		return sn.traced
	}
	return sn.tree.snap
}

// LSN returns the number of the newest log record that the snapshot contains.
func (sn *Snapshot) LSN() uint64 { return sn.lsn }

// Get returns the value of a key. The value must not be modified. It stays valid after Close.
func (sn *Snapshot) Get(key []byte) (value []byte, ok bool, err error) {
	if sn.tree == nil {
		return nil, false, errClosed
	}
	return get(key, sn.active, sn.frozen, sn.files())
}

// Iter walks the keys in [lo, hi). A nil hi is no limit.
func (sn *Snapshot) Iter(lo, hi []byte) *Iter {
	if sn.tree == nil {
		return &Iter{err: errClosed, done: true, current: -1}
	}
	// The argument nil stands for the changes of a transaction, which a snapshot does not have.
	return newIter(lo, hi, nil, sn.active, sn.frozen, sn.files(), sn.tree.steps)
}

// Close releases the snapshot. A second call does nothing.
func (sn *Snapshot) Close() {
	if !sn.closed && sn.tree != nil {
		sn.closed = true
		sn.tree.release()
	}
}

// get looks for a key in the memtables and the tree, newest first.
func get(key []byte, active, frozen *memTree, tree *btree.Snapshot) (value []byte, ok bool, err error) {
	if active != nil || frozen != nil {
		probe := probes.Get().(*entry)
		probe.key = key
		e := lookup(active, probe)
		if e == nil {
			e = lookup(frozen, probe)
		}
		probe.key = nil
		probes.Put(probe)
		if e != nil {
			return e.value, !e.deleted, nil
		}
	}
	return tree.Get(key)
}
