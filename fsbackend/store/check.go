package store

import (
	"bytes"
	"context"
	"fmt"

	"ostor/fsbackend/redolog"
	"ostor/internal/fault"
)

// Check verifies every invariant of the store: the tree with all its pages, that all layers are
// ordered and within their limits, that the tree has no volatile key, and the log's counts. Other
// calls may run at the same time. Check returns fault.Corrupt for damage on disk and fault.Internal
// for a broken invariant in memory.
func (s *Store) Check(ctx context.Context) error {
	if err := s.Err(); err != nil {
		return err
	}
	sn := s.Snapshot()
	defer sn.Close()
	// Only a snapshot of a closed store has no tree.
	if sn.tree == nil {
		return errClosed
	}
	if err := s.tree.Check(ctx, s.opts.CheckWorkers); err != nil {
		return fmt.Errorf("store: check: %w", err)
	}
	if err := s.checkSnapshot(ctx, sn); err != nil {
		return err
	}
	return s.checkMemory()
}

// checkSnapshot verifies that the keys of a snapshot are valid and in order: in each memtable, in
// the tree, and as an iterator shows them.
func (s *Store) checkSnapshot(ctx context.Context, sn *Snapshot) error {
	bad := func(format string, args ...any) error {
		return fault.New(fault.Internal, "store: check: "+format, args...)
	}

	// Check the entries of the memtables.
	for _, t := range [...]*memTree{sn.active, sn.frozen} {
		if t == nil {
			continue
		}
		var prev *entry
		var err error
		t.Scan(func(e *entry) bool {
			outOfOrder := prev != nil && bytes.Compare(prev.key, e.key) >= 0
			if outOfOrder || !validKeyLength(e.key) || e.volatile != s.volatile(e.key) {
				err = bad("memtable entry %q", e.key)
			}
			prev = e
			return err == nil
		})
		if err != nil {
			return err
		}
	}

	// Check the tree and the iterator, in several ranges of keys at the same time.
	return sn.EachRange(ctx, nil, nil, s.opts.CheckWorkers, func(ctx context.Context, it *Iter) error {
		if err := s.checkTreeKeys(ctx, sn, it.lo, it.hi); err != nil {
			return err
		}
		var last []byte
		for n := 0; it.Next(); n++ {
			if n > 0 && bytes.Compare(last, it.Key()) >= 0 {
				return bad("iterator shows %q behind %q", it.Key(), last)
			}
			last = append(last[:0], it.Key()...)
		}
		return nil
	})
}

// checkTreeKeys verifies that the keys of the tree in [lo, hi) ascend and are not volatile, and
// that keys and values are within their size limits. A nil hi is no limit.
func (s *Store) checkTreeKeys(ctx context.Context, sn *Snapshot, lo, hi []byte) error {
	var last []byte
	cursor := sn.tree.snap.Cursor()
	for ok := cursor.Seek(lo); ok; ok = cursor.Next() {
		if err := ctx.Err(); err != nil {
			return err
		}
		k := cursor.Key()
		if hi != nil && bytes.Compare(k, hi) >= 0 {
			return nil
		}
		outOfOrder := last != nil && bytes.Compare(last, k) >= 0
		if outOfOrder || !validKeyLength(k) || len(cursor.Value()) > MaxValueBytes || s.volatile(k) {
			return fault.New(fault.Internal, "store: check: tree has key %q with %d bytes of value behind %q",
				k, len(cursor.Value()), last)
		}
		last = append(last[:0], k...)
	}
	if err := cursor.Err(); err != nil {
		return fmt.Errorf("store: check: %w", err)
	}
	return nil
}

func validKeyLength(key []byte) bool { return len(key) > 0 && len(key) <= MaxKeyBytes }

// checkMemory verifies that the byte count of each memtable matches its entries, and that the LSNs
// of the memtables, the readers and the tree fit the LSNs of the log.
func (s *Store) checkMemory() error {
	s.writer <- struct{}{} // takes the writer lock
	defer func() { <-s.writer }()
	s.mu.Lock()
	defer s.mu.Unlock()
	bad := func(format string, args ...any) error {
		return fault.New(fault.Internal, "store: check: "+format, args...)
	}
	for _, m := range [...]*memtable{s.active, s.frozen} {
		if m == nil {
			continue
		}
		var n int64
		m.tree.Scan(func(e *entry) bool {
			n += e.bytes()
			return true
		})
		if n != m.bytes {
			return bad("memtable has %d bytes, its count says %d", n, m.bytes)
		}
		hasEntries := m.tree.Len() > 0
		hasRecords := m.last > 0
		if m.last > s.redo.LastLocked() || hasEntries != hasRecords {
			return bad("memtable with %d entries ends at LSN %d, the log at %d", m.tree.Len(), m.last,
				s.redo.LastLocked())
		}
	}

	// Readers must see exactly the durable records, and the tree must contain no record that is not
	// durable.
	s.pub.Lock()
	lsn := s.published.lsn
	s.pub.Unlock()
	if lsn != s.redo.Durable() {
		return bad("readers see LSN %d, durable is %d", lsn, s.redo.Durable())
	}
	if root := s.tree.Root(); root.LSN > s.redo.Durable() {
		return bad("root is at LSN %d, durable is %d", root.LSN, s.redo.Durable())
	}
	return nil
}

// DumpBatch calls fn for each change in the payload of a log record. It is for inspection. value is
// nil for a deleted key. It returns fault.Corrupt for a payload that is not a batch.
func DumpBatch(r *redolog.Record, fn func(key, value []byte, deleted bool)) error {
	ops, err := decodeBatch(r.Payload)
	if err != nil {
		return fault.Wrap(fault.Corrupt, err, "record of LSN %d", r.LSN)
	}
	for i := range ops {
		fn(ops[i].key, ops[i].value, ops[i].deleted)
	}
	return nil
}
