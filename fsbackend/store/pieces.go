package store

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"ostor/fsbackend/btree"
	"ostor/internal/fault"
)

// A checkpoint copies each page that it changes, and the old pages are free only after its end. On
// a full file system it could never end, even if all its changes were deletions. So it is made in
// pieces there: each piece is a new root, and reuses the pages that the piece before it has freed.
// Deletions come first, also those that are newer than the frozen memtable, because they make the
// room for the rest. Invariants:
//
//  1. Only the last root has the LSN of the checkpoint. The others keep the old LSN, so that a
//     recovery applies all records again. That does no harm: a record sets or deletes whole values.
//  2. A piece has only changes that are durable and that readers see in a memtable. So a tree that
//     is ahead of its LSN looks the same to them. Only Snapshot.Diff reads the tree alone.

// Numbers of changes in a piece. It is halved after a refusal and doubled after a success. New
// values stop at a larger piece, so that they leave some pages to later deletions.
const (
	largestPiece  = 4096
	smallestOfNew = 128
)

var errAhead = fault.New(fault.NoSpace, "store: the file system is full: the last checkpoint is not complete")

// applyInPieces is step 9 on a full file system. After fault.NoSpace, the next call continues.
func (s *Store) applyInPieces(ctx context.Context, m *memtable) error {
	sn := s.Snapshot()
	newer := sn.active
	lsn := sn.lsn
	sn.Close() // it would keep the pages that the pieces free
	s.ckpt.ahead = lsn
	deleted := func(e *entry) bool { return e.deleted }
	for _, t := range [...]*memTree{m.tree, newer} {
		if err := s.applySome(ctx, t, deleted, 1); err != nil {
			return err
		}
	}
	stays := func(e *entry) bool {
		later := lookup(newer, e)
		return !e.deleted && (later == nil || !later.deleted)
	}
	if err := s.applySome(ctx, m.tree, stays, smallestOfNew); err != nil {
		return err
	}
	return s.tree.Apply(ctx, m.last, slices.Values([]btree.Change(nil)))
}

// applySome applies the wanted entries of a memtable, which may be nil. It gives up when the file
// system refuses a piece of the smallest size.
func (s *Store) applySome(ctx context.Context, t *memTree, wanted func(*entry) bool, smallest int) error {
	if t == nil {
		return nil
	}
	var from []byte
	for size := largestPiece; ; {
		piece, err := s.nextPiece(t, from, size, wanted)
		if err != nil || len(piece) == 0 {
			return err
		}
		err = s.tree.Apply(ctx, s.tree.Root().LSN, slices.Values(piece))
		if errors.Is(err, fault.NoSpace) {
			s.dropRefusedPages(ctx)
		}
		switch {
		case err == nil:
			s.usePiece()
			from = piece[len(piece)-1].Key
			size = min(2*size, largestPiece)
		case errors.Is(err, fault.NoSpace) && len(piece) > smallest:
			size = max(len(piece)/2, smallest)
		default:
			return err
		}
	}
}

// dropRefusedPages frees the pages that a refused Apply has written, on a file system that copies
// on write. The next try cannot reuse their space there, and the log needs some too.
func (s *Store) dropRefusedPages(ctx context.Context) {
	if s.ckpt.reserveFile.copyOnWrite {
		s.tree.Shrink(ctx)
	}
}

// nextPiece returns the first wanted entries from a key on that the tree does not have yet.
func (s *Store) nextPiece(t *memTree, from []byte, size int, wanted func(*entry) bool) (
	piece []btree.Change, err error) {
	tree := s.tree.Snapshot()
	defer tree.Release()
	t.Ascend(&entry{key: from}, func(e *entry) bool {
		if e.volatile || !wanted(e) {
			return true
		}
		value, found, getErr := tree.Get(e.key)
		if found == e.deleted || found && !bytes.Equal(value, e.value) {
			piece = append(piece, btree.Change{Key: e.key, Value: e.value, Delete: e.deleted})
		}
		err = getErr
		return err == nil && len(piece) < size
	})
	return piece, err
}

// usePiece lets readers and writers use the newest tree below the same memtables, so that the
// pages of the old tree become free.
func (s *Store) usePiece() {
	ref := s.newTreeRef()
	s.mu.Lock()
	old := s.live
	s.live = ref
	s.pub.Lock()
	st := s.published
	s.pub.Unlock()
	s.publishLocked(st)
	s.mu.Unlock()
	old.release()
}

// freezeDeletions begins a checkpoint if the active memtable has deletions, so that their space
// comes back while the reserve is missing.
func (s *Store) freezeDeletions() {
	s.mu.Lock()
	deletions := s.active.deletions
	s.mu.Unlock()
	if deletions {
		s.tryFreeze()
	}
}

// tryFreeze begins a checkpoint if there is something to write. It returns false while an update
// runs: the checkpointer must not wait for the writer lock.
func (s *Store) tryFreeze() bool {
	select {
	case s.writer <- struct{}{}:
		defer func() { <-s.writer }()
	default:
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.frozen == nil && s.active.last != 0 && !s.closed {
		s.freezeLocked()
	}
	return true
}
