package store

import (
	"bytes"
	"slices"
	"sort"

	"ostor/fsbackend/btree"
	"ostor/internal/fault"
)

// Tx is the state that an Update function sees, and the changes that it makes. It is valid until
// the function returns, and must be used by one goroutine.
type Tx struct {
	s      *Store
	active *memTree
	frozen *memTree // nil if no memtable is frozen
	tree   *treeRef
	// view is what reads of the tree go through. It is the field memory, or tree.snap if this run
	// of the Update function may read files.
	view *btree.Snapshot

	memory btree.Snapshot // a view of tree that reads no files
	// pages that were not cached when a read through the field "memory" needed them
	missing btree.Missing

	ops   []entry        // one change for each key, in the order in which the keys were first changed
	index map[string]int // position in ops of each key; nil while ops is shorter than indexFrom
	size  int            // bytes of the encoded operations
	frees bool           // the method Frees has marked the batch as one that frees space
	err   error          // error of the first invalid Put or Delete

	appended []func(lsn uint64) // the functions that were passed to OnAppend
}

// beginTx prepares the Tx of the next run of an Update function. s.writer is held.
func (s *Store) beginTx(r *run) *Tx {
	tx := &s.tx
	tx.s = s
	tx.active = s.active.tree
	tx.frozen = nil
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.frozen != nil {
		tx.frozen = s.frozen.tree
	}
	tx.tree = s.live
	tx.tree.refs.Add(1)
	if r.missing != nil {
		tx.missing = *r.missing
	}

	// The first runs of an Update function read only pages that are in memory, and record which
	// ones were missing. Later runs may read files.
	tx.view = tx.tree.snap
	if r.number <= memoryRuns {
		tx.memory = tx.tree.snap.InMemory(&tx.missing)
		tx.view = &tx.memory
	}
	return tx
}

// endTx releases the resources of the Tx. The next Tx reuses the slice of operations, unless it is
// large.
func (s *Store) endTx() {
	s.tx.tree.release()
	ops := s.tx.ops
	const maxReusedOps = 256
	if cap(ops) > maxReusedOps {
		ops = nil
	}
	clear(ops)
	s.tx = Tx{ops: ops[:0]}
}

// From indexFrom operations on, a Tx finds its own changes with a map. Below that it searches
// linearly.
const indexFrom = 16

// Put sets the value of a key. It keeps both slices, so the caller must not modify them afterwards.
// The whole Update fails with fault.Invalid for an empty key, and with fault.TooLarge for a key or
// value over its limit.
func (tx *Tx) Put(key, value []byte) {
	volatile := tx.s.volatile(key)
	limit := MaxValueBytes
	if volatile {
		limit = MaxVolatileBytes
	}
	if len(value) > limit && tx.err == nil {
		tx.err = fault.New(fault.TooLarge, "store: value of %d bytes, the limit is %d", len(value), limit)
	}
	if value == nil {
		value = []byte{}
	}
	tx.add(entry{key: key, value: value, volatile: volatile})
}

// Delete removes a key, which need not exist. It keeps the slice.
func (tx *Tx) Delete(key []byte) {
	tx.add(entry{key: key, deleted: true, volatile: tx.s.volatile(key)})
}

// Frees says that the batch frees space, so that it is accepted while the file system is full. A
// batch without any Put is treated like that in any case.
func (tx *Tx) Frees() { tx.frees = true }

// Changes reports whether Put or Delete was called.
func (tx *Tx) Changes() bool { return len(tx.ops) > 0 }

// OnAppend makes the store call fn if the batch of this run of the Update function is appended to
// the log. The batch is durable once Snapshot.LSN has reached lsn. fn must be fast, and must not
// call the store.
func (tx *Tx) OnAppend(fn func(lsn uint64)) { tx.appended = append(tx.appended, fn) }

// add puts a change into the batch. For an invalid key it sets tx.err, which makes the Update fail.
func (tx *Tx) add(e entry) {
	if len(e.key) == 0 && tx.err == nil {
		tx.err = fault.New(fault.Invalid, "store: empty key")
	}
	if len(e.key) > MaxKeyBytes && tx.err == nil {
		tx.err = fault.New(fault.TooLarge, "store: key of %d bytes, the limit is %d", len(e.key), MaxKeyBytes)
	}
	if i := tx.find(e.key); i >= 0 { // a later change of a key replaces the earlier one
		tx.size += opBytes(&e) - opBytes(&tx.ops[i])
		tx.ops[i] = e
		return
	}
	tx.ops = append(tx.ops, e)
	tx.size += opBytes(&e)

	// Keep the index of the keys up to date, or build it when the batch has become large enough.
	switch n := len(tx.ops); {
	case tx.index != nil:
		tx.index[string(e.key)] = n - 1
	case n == indexFrom:
		tx.index = make(map[string]int, 4*indexFrom)
		for i := range tx.ops {
			tx.index[string(tx.ops[i].key)] = i
		}
	}
}

// find returns the position of key in ops, or -1.
func (tx *Tx) find(key []byte) int {
	if tx.index != nil {
		if i, ok := tx.index[string(key)]; ok {
			return i
		}
		return -1
	}
	for i := range tx.ops {
		if bytes.Equal(tx.ops[i].key, key) {
			return i
		}
	}
	return -1
}

// Get returns the value of a key, including changes of this Tx. The value must not be modified. It
// stays valid after the Update.
func (tx *Tx) Get(key []byte) (value []byte, ok bool, err error) {
	if i := tx.find(key); i >= 0 {
		return tx.ops[i].value, !tx.ops[i].deleted, nil
	}
	return get(key, tx.active, tx.frozen, tx.view)
}

// Iter walks the keys in [lo, hi). It does not see changes that this Tx makes after the call. A nil
// hi is no limit.
func (tx *Tx) Iter(lo, hi []byte) *Iter {
	var own []entry
	if len(tx.ops) > 0 {
		own = slices.Clone(tx.ops)
		sort.Slice(own, func(i, j int) bool { return bytes.Compare(own[i].key, own[j].key) < 0 })
	}
	return newIter(lo, hi, own, tx.active, tx.frozen, tx.view, tx.tree.steps)
}

// PayloadBytes returns the length of the encoded batch, for package redolog.
func (tx *Tx) PayloadBytes() int {
	const versionBytes = 1
	return versionBytes + uvarintBytes(uint64(len(tx.ops))) + tx.size
}

// AppendPayload appends the encoded batch.
func (tx *Tx) AppendPayload(b []byte) []byte { return appendBatch(b, tx.ops) }

// freesSpace reports whether the batch is accepted while the file system is full.
func (tx *Tx) freesSpace() bool {
	if tx.frees {
		return true
	}
	for i := range tx.ops {
		if !tx.ops[i].deleted {
			return false
		}
	}
	return true
}
