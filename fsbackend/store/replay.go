package store

import (
	"github.com/tidwall/btree"

	"ostor/fsbackend/redolog"
	"ostor/internal/fault"
)

// Recovery spends most of its time on inserting records into the memtable, and most of that on
// memory allocation and access. So bytes and entries are allocated in slabs, each search in the
// memtable starts where the previous key with the same first byte was inserted, and one goroutine
// reads and decodes while another inserts.
const (
	// replayBytes is the size of a slab of keys and values. It is small, because each entry keeps
	// its whole slab in memory.
	replayBytes = 64 << 10
	replayOps   = 512 // how many entries go to the inserting goroutine at a time
	replayQueue = 16  // how many slices of entries can wait for the inserting goroutine
)

// replayer applies log records to a memtable. Nothing else may use the memtable until wait has
// returned.
type replayer struct {
	s    *Store
	m    *memtable
	room []byte        // unused part of the slab of keys and values
	ops  []entry       // the slice of entries that is being filled
	last uint64        // LSN of the last record that was added
	full chan []entry  // takes filled slices of entries to the inserting goroutine
	done chan struct{} // closed when the inserting goroutine has ended

	follow func(lsn uint64, key []byte) // the function that Options.Replay has returned, or nil
}

func newReplayer(s *Store, m *memtable) *replayer {
	r := &replayer{s: s, m: m, full: make(chan []entry, replayQueue), done: make(chan struct{})}
	go r.insert()
	return r
}

// add copies and decodes a record, and queues its entries for the memtable.
func (r *replayer) add(rec *redolog.Record) (err error) {
	// The payload is valid only during this call, so copy it to the slab of keys and values.
	n := len(rec.Payload)
	if n > len(r.room) {
		r.room = make([]byte, max(n, replayBytes))
	}
	b := r.room[:n:n]
	r.room = r.room[n:]
	copy(b, rec.Payload)

	// Decode the entries, which point into that copy.
	if r.ops == nil {
		r.ops = make([]entry, 0, replayOps)
	}
	first := len(r.ops)
	r.ops, err = appendOps(r.ops, b)
	if err != nil {
		return fault.Wrap(fault.Corrupt, err, "record of LSN %d", rec.LSN)
	}
	for i := range r.ops[first:] {
		e := &r.ops[first+i]
		e.volatile = r.s.volatile(e.key)
		if r.follow != nil {
			r.follow(rec.LSN, e.key)
		}
	}
	r.last = rec.LSN
	// Send the slab to the inserting goroutine when it is nearly full, so that the entries of the
	// next record seldom make it grow.
	if len(r.ops) > replayOps-8 {
		r.full <- r.ops
		r.ops = nil
	}
	return nil
}

// insert is the goroutine that puts the queued entries into the memtable. The method wait ends it.
func (r *replayer) insert() {
	defer close(r.done)
	// The first byte of a key says which kind of key it is. For each kind, a hint remembers where
	// in the tree the last such key went, which speeds up the next search.
	var hints [256]btree.PathHint
	for ops := range r.full {
		for i := range ops {
			r.m.setNear(&ops[i], &hints[ops[i].key[0]])
		}
	}
}

// wait returns when the memtable contains all records. The replayer cannot be used afterwards.
func (r *replayer) wait() {
	if len(r.ops) > 0 {
		r.full <- r.ops
	}
	close(r.full)
	<-r.done
	if r.last > 0 {
		r.m.last = r.last
	}
}
