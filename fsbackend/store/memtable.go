package store

import (
	"bytes"
	"sync"

	"github.com/tidwall/btree"
)

// entry is the newest state of a key in a memtable. An entry is never modified once it is in a
// memtable.
type entry struct {
	key      []byte
	value    []byte
	deleted  bool
	volatile bool
}

// entryOverhead is the memory that an entry takes besides its key and value: the struct, its share
// of a tree node, and the allocator's slack.
const entryOverhead = 128

// bytes returns about how much memory the entry takes in a memtable.
func (e *entry) bytes() int64 { return int64(len(e.key)) + int64(len(e.value)) + entryOverhead }

type memTree = btree.BTreeG[*entry]

// memtable holds the changes of consecutive log records. It changes only while Store.writer and
// Store.mu are held.
type memtable struct {
	epoch uint64 // counts the memtables since Open, from 1
	tree  *memTree
	bytes int64  // sum of entry.bytes over all entries
	last  uint64 // LSN of the newest record in the memtable; 0 while it is empty

	deletions bool // a key was deleted in this memtable, even if it was set again later
}

// memDegree is the degree of a memtable's B-tree.
const memDegree = 16

func newMemtable(epoch uint64) *memtable {
	before := func(a, b *entry) bool { return bytes.Compare(a.key, b.key) < 0 }
	tree := btree.NewBTreeGOptions(before, btree.Options{Degree: memDegree, NoLocks: true})
	return &memtable{epoch: epoch, tree: tree}
}

// set makes e the state of its key.
func (m *memtable) set(e *entry) {
	old, replaced := m.tree.Set(e)
	m.deletions = m.deletions || e.deleted
	m.bytes += e.bytes()
	if replaced {
		m.bytes -= old.bytes()
	}
}

// setNear is like set, but faster for keys that mostly come in order. near remembers where in the
// tree the previous key went.
func (m *memtable) setNear(e *entry, near *btree.PathHint) {
	old, replaced := m.tree.SetHint(e, near)
	m.deletions = m.deletions || e.deleted
	m.bytes += e.bytes()
	if replaced {
		m.bytes -= old.bytes()
	}
}

// probes is a pool of entries that serve as search keys. A lookup needs such an entry, because the
// memtable's tree compares pointers to entries.
var probes = sync.Pool{New: func() any { return new(entry) }}

// lookup returns the entry of key probe.key in t, or nil. t may be nil.
func lookup(t *memTree, probe *entry) *entry {
	if t == nil {
		return nil
	}
	e, _ := t.Get(probe)
	return e
}

// memIter walks a memtable, which must not change meanwhile.
type memIter struct {
	iter  btree.IterG[*entry]
	probe entry
}

func newMemIter(t *memTree) *memIter {
	m := new(memIter)
	const mutable = false
	m.iter.Init(t, mutable)
	return m
}

// seek moves to the first entry at or after key.
func (m *memIter) seek(key []byte) bool {
	m.probe.key = key
	return m.iter.Seek(&m.probe)
}
