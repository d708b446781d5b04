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
// Deletions come first, even those that are newer than the frozen memtable, because they make the
// room for the rest. Invariants:
//
//  1. Only the last root has the LSN of the checkpoint. The others keep the old LSN, so that a
//     recovery applies all records again. That does no harm: a record sets or deletes whole values.
//  2. A piece has only changes that are durable and that readers see in a memtable. So readers see
//     no difference when the tree is ahead of its LSN. Only Snapshot.Diff reads the tree without
//     the memtables.

// These are limits for the number of changes in a piece of a checkpoint. The number is halved when
// the file system refuses a piece, and doubled after a success. A piece of deletions can shrink to
// one change. A piece of new values shrinks only to smallestOfNew, so that new values leave some
// pages to later deletions.
const (
	largestPiece  = 4096
	smallestOfNew = 128
)

// errAhead says that the tree has only some pieces of a checkpoint, so that it matches no LSN.
var errAhead = fault.New(fault.NoSpace, "store: the file system is full: the last checkpoint is not complete")

// applyInPieces merges the changes of m into the tree in several small steps, for a full file
// system. If it returns fault.NoSpace, the next call continues where it stopped.
func (s *Store) applyInPieces(ctx context.Context, m *memtable) error {
	// Take the active memtable as readers see it, which has only durable changes.
	sn := s.Snapshot()
	newer := sn.active
	lsn := sn.lsn
	sn.Close() // an open snapshot would retain the pages that the pieces free
	s.ckpt.ahead = lsn

	// Apply the deletions of both memtables first.
	deleted := func(e *entry) bool { return e.deleted }
	const smallestOfDeletions = 1
	for _, t := range [...]*memTree{m.tree, newer} {
		if err := s.applySome(ctx, t, deleted, smallestOfDeletions); err != nil {
			return err
		}
	}

	// Apply the new values of m, except for those that the newer memtable has deleted again.
	stays := func(e *entry) bool {
		later := lookup(newer, e)
		deletedLater := later != nil && later.deleted
		return !e.deleted && !deletedLater
	}
	if err := s.applySome(ctx, m.tree, stays, smallestOfNew); err != nil {
		return err
	}

	// Write a last root without changes, which gets the LSN of the checkpoint.
	return s.tree.Apply(ctx, m.last, slices.Values([]btree.Change(nil)))
}

// applySome merges the wanted entries of the memtable t into the tree, piece by piece. t may be
// nil. It gives up when the file system refuses a piece that has no more than smallest changes.
func (s *Store) applySome(ctx context.Context, t *memTree, wanted func(*entry) bool, smallest int) error {
	if t == nil {
		return nil
	}
	// The next piece begins at the key "from", and has at most "size" changes.
	var from []byte
	for size := largestPiece; ; {
		piece, err := s.nextPiece(t, from, size, wanted)
		if err != nil || len(piece) == 0 {
			return err
		}
		// A piece keeps the old LSN of the root, so that a recovery applies all records again.
		err = s.tree.Apply(ctx, s.tree.Root().LSN, slices.Values(piece))
		if errors.Is(err, fault.NoSpace) {
			s.dropRefusedPages(ctx)
		}
		// Double the size of the pieces after a success, and halve it after a refusal.
		switch {
		case err == nil:
			s.useNewestRoot()
			from = piece[len(piece)-1].Key
			size = min(2*size, largestPiece)
		case errors.Is(err, fault.NoSpace) && len(piece) > smallest:
			size = max(len(piece)/2, smallest)
		default:
			return err
		}
	}
}

// dropRefusedPages frees the pages that Tree.Apply wrote before it ran out of space. Only a file
// system that copies on write needs this: the next try cannot reuse the space of these pages there,
// and the log needs free space too.
func (s *Store) dropRefusedPages(ctx context.Context) {
	if s.ckpt.reserveFile.copyOnWrite {
		s.tree.Shrink(ctx)
	}
}

// nextPiece returns up to size changes that the tree does not have yet. It takes them from the
// wanted entries of t, beginning at the key from.
func (s *Store) nextPiece(t *memTree, from []byte, size int, wanted func(*entry) bool) (
	piece []btree.Change, err error) {
	tree := s.tree.Snapshot()
	defer tree.Release()
	t.Ascend(&entry{key: from}, func(e *entry) bool {
		if e.volatile || !wanted(e) {
			return true
		}
		value, found, getErr := tree.Get(e.key)
		needsDelete := e.deleted && found
		needsPut := !e.deleted && (!found || !bytes.Equal(value, e.value))
		if needsDelete || needsPut {
			piece = append(piece, btree.Change{Key: e.key, Value: e.value, Delete: e.deleted})
		}
		err = getErr
		return err == nil && len(piece) < size
	})
	return piece, err
}

// useNewestRoot switches readers and writers to the newest root of the tree, so that the pages of
// the old root become free. Unlike useNewTree, it keeps the memtables.
func (s *Store) useNewestRoot() {
	ref := s.newTreeRef()
	s.mu.Lock()
	old := s.live
	s.live = ref
	// Publish the state that readers see once more. publishLocked combines it with the new tree.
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

// tryFreeze begins a checkpoint if none is running and there is something to write. It reports
// whether it has got the writer lock. While an update holds that lock, it does nothing, because the
// checkpointer must not wait for the lock.
func (s *Store) tryFreeze() bool {
	select {
	case s.writer <- struct{}{}:
		defer func() { <-s.writer }()
	default:
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	// The field s.active.last is 0 while the active memtable is empty.
	if s.frozen == nil && s.active.last != 0 && !s.closed {
		s.freezeLocked()
	}
	return true
}
