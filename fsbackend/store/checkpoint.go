package store

import (
	"context"
	"errors"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"ostor/fsbackend/btree"
	"ostor/internal/base/invariant"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Checkpoints: steps 7 to 10 of a write (see the package comment). Invariants:
//
//  1. Only a frozen memtable whose records are all durable is swept or written to the tree.
//  2. A log record is discarded only when a durable root contains it and the owner's right to write
//     was checked after that.
//  3. At most one memtable is frozen. While the active memtable is full, too, writers wait.
//  4. When a checkpoint meets a full file system or a damaged page of the tree, the store's state
//     does not change, and the checkpoint is tried again. Its records stay in the log and in
//     memory. Reads go on, and so do writes until log and memory are full.

// checkpointer is the state of the checkpoint goroutine.
type checkpointer struct {
	kick   chan struct{}      // wakes the checkpoint goroutine; capacity 1
	stop   context.Context    // ends when the store is closed or fails
	cancel context.CancelFunc // cancels the context in the field "stop"
	wg     sync.WaitGroup     // waits for checkpointLoop and highWaterLoop

	// These fields are used by the checkpoint goroutine only.
	tidy    tidier
	cleaned bool // the files of older generations have been removed

	// A checkpoint that is made in pieces can put changes into the tree that are newer than the LSN
	// of the tree's root (pieces.go). ahead is the highest LSN that such a change can have.
	ahead uint64

	// shrunk is the transaction id of the root for which checkpointOrReserve last called
	// Tree.Shrink. It keeps the same root from being shrunk twice.
	shrunk uint64

	// postponed lists the older generations whose empty directories stay until Close removes them
	// (postponeRemoval).
	postponed []uint64

	reserveFile reserveFile
	reserveLock chan struct{} // the lock for changes of the reserve's file; capacity 1
	logRefused  atomic.Bool   // the file system has refused a write of the log since Open

	// These two fields are used only by the goroutine that writes the log, in nextLogStep.
	logStep   int64  // bytes of the reserve to free when the file system refuses a write of the log
	logStepAt uint64 // durable LSN when the file system last refused a write of the log

	// All fields from here on are guarded by Store.mu.

	// stuck is the error of the last checkpoint if that checkpoint must be tried again:
	// fault.NoSpace or fault.Corrupt. Otherwise it is nil.
	stuck error

	reserve      bool           // the reserve exists at its full size (reserve.go)
	reserveBytes int64          // current size of the reserve's file, even if a part of it has been freed
	restored     time.Time      // time of the last use of the reserve, or of the last try to create it
	pause        time.Duration  // wait before the next try to create the reserve
	pauses       worker.Backoff // computes the growing waits between tries to create the reserve
	done         uint64         // epoch of the last memtable that the tree contains
	started      time.Time      // when the frozen memtable was frozen; zero while no memtable is frozen
	extra        int64          // bytes by which the active memtable may exceed its size: see planNext
}

// A checkpoint that met a full file system is tried again after firstRetry. The pause doubles each
// time, up to lastRetry.
const (
	firstRetry = 200 * time.Millisecond
	lastRetry  = 5 * time.Second
)

// damagedDelay is the wait before a checkpoint that met a damaged page is tried again. It is long,
// because damage seldom goes away.
const damagedDelay = 30 * time.Second

// maybeFreezeLocked starts a checkpoint, by freezing the active memtable, if that memtable is full
// or the log has reached half of its limit. It does nothing while a checkpoint runs. s.writer and
// s.mu are held.
func (s *Store) maybeFreezeLocked() {
	if activeIsEmpty := s.active.last == 0; s.frozen != nil || activeIsEmpty {
		return
	}
	if s.active.bytes >= s.opts.MemtableBytes+s.ckpt.extra || s.logBytesLocked() > s.opts.LogBytes/2 {
		s.freezeLocked()
	}
}

// freezeLocked is step 7 of a write (doc.go): it hands the active memtable to the checkpointer.
// s.writer and s.mu are held, nothing is frozen, and the active memtable is not empty.
func (s *Store) freezeLocked() {
	invariant.Assert(s.frozen == nil && s.active.last != 0, "store: freeze an empty memtable, or a second one")
	s.frozen = s.active
	s.active = newMemtable(s.frozen.epoch + 1)
	s.ckpt.started = time.Now()
	s.ckpt.wake()
}

// wake makes the checkpoint goroutine check whether there is work.
func (c *checkpointer) wake() {
	pause.Wake(c.kick)
}

// checkpointLoop is the checkpoint goroutine. In each round it makes a checkpoint if a memtable is
// frozen, and then does a step of tidying up. It ends when the store is closed or fails.
func (s *Store) checkpointLoop() {
	defer s.ckpt.wg.Done()
	s.ckpt.tidy.sampledAt = time.Now()
	timer := time.NewTimer(tidyEvery)
	defer timer.Stop()
	retry := worker.Backoff{First: firstRetry, Max: lastRetry}
	for {
		select {
		case <-s.ckpt.stop.Done():
			return
		case <-s.ckpt.kick:
		case <-timer.C:
		}

		// Make the checkpoint, and let those who wait for it see the result.
		err := s.checkpointOrReserve(s.ckpt.stop)
		s.mu.Lock()
		hasReserve := s.ckpt.reserve
		wait := s.ckpt.pause
		s.ckpt.stuck = nil
		// Record an error after which the checkpoint is tried again. stuckKind returns fault.Other
		// for nil, and for an error that fails the store.
		if stuckKind(err) != fault.Other {
			s.ckpt.stuck = err
		}
		s.signalLocked()
		s.mu.Unlock()
		if err == nil {
			retry.Reset()
		}

		// Tidy up. If the reserve is missing, skip that, and sleep until the next try to create the
		// reserve is due.
		if err == nil && hasReserve {
			wait, err = s.tidy(s.ckpt.stop)
		}

		if err == nil {
			timer.Reset(wait)
			continue
		}

		// After an error, either try again later or fail the store.
		stopping := s.ckpt.stop.Err() != nil
		harmless := errors.Is(err, context.Canceled) || stuckKind(err) != fault.Other
		switch {
		case stopping && harmless:
			return // Close cancelled the checkpoint: the store has not failed
		case stuckKind(err) == fault.NoSpace:
			s.log.Warn("the file system is full: the checkpoint will be tried again", logkey.Error, err)
			timer.Reset(retry.Next())
		case stuckKind(err) == fault.Corrupt:
			s.log.Error("a page of the tree is damaged: the checkpoint will be tried again; the log grows until then",
				logkey.Error, err)
			timer.Reset(damagedDelay)
		default:
			s.fail(err)
			return
		}
	}
}

// stuckKind returns fault.NoSpace or fault.Corrupt for an error after which a checkpoint is tried
// again. It returns fault.Other for nil, and for an error that fails the store.
func stuckKind(err error) fault.Kind {
	if k := openKind(err); k == fault.NoSpace || k == fault.Corrupt {
		return k
	}
	return fault.Other
}

// checkpointOrReserve makes a checkpoint if a memtable is frozen. If the file system is full, it
// frees space of the reserve for that. Unless the checkpoint fails, it then tries to create the
// reserve again if that is missing.
func (s *Store) checkpointOrReserve(ctx context.Context) error {
	// Do not retry a checkpoint that would only take the space which the log needs to record
	// deletions.
	if err := s.yieldToLog(); err != nil {
		return err
	}
	before := s.counters.checkpoints.Load()
	err := s.checkpointFrozen(ctx)
	if stuckKind(err) == fault.NoSpace {
		err = s.checkpointWithReserve(ctx, err)
	}
	if err != nil {
		return err
	}
	// After each checkpoint, restore a reserve that has become shorter without the store's
	// knowledge.
	if madeCheckpoint := s.counters.checkpoints.Load() > before; madeCheckpoint {
		if err := s.checkReserve(); err != nil {
			return err
		}
	}

	// Create a missing reserve again, if the pause since the last try has passed.
	s.mu.Lock()
	due := !s.ckpt.reserve && time.Since(s.ckpt.restored) >= s.ckpt.pause
	s.mu.Unlock()
	if !due || s.redo.Full() != nil {
		return nil //nolint:nilerr // a full log is no error of the checkpoint
	}
	// Create the reserve again. If that works, s.Room returns nil, and there is nothing more to do.
	if err := s.restoreReserve(); err != nil || s.Room() == nil {
		return err
	}

	// The file system is still full. Make room: give the free pages of the tree back, once for each
	// root, and start a checkpoint if the memtable has deletions.
	if tx := uint64(s.tree.Root().TxID); tx != s.ckpt.shrunk {
		s.ckpt.shrunk = tx
		s.tree.Shrink(ctx)
	}
	s.freezeDeletions()
	return nil
}

// checkpointWithReserve frees space of the reserve, and repeats a checkpoint that a full file
// system has refused. It frees the reserve in growing steps, because other writers on the file
// system may take the space that the checkpoint does not need.
//
// The log creates no segment meanwhile. On a full file system the log tries again and again to
// create one, and could take all the space that was freed. Then no checkpoint could ever make room.
func (s *Store) checkpointWithReserve(ctx context.Context, refusal error) error {
	resume := s.redo.PauseGrowth()
	defer resume()
	// Free four times as much in each round, but leave the log's share of the reserve.
	for bytes := int64(stubBytes); ; bytes *= 4 {
		used, err := s.useReserve(bytes, s.ckpt.reserveFile.forLog)
		if err != nil {
			return err
		}
		if !used {
			return refusal
		}
		err = s.checkpointFrozen(ctx)
		if stuckKind(err) != fault.NoSpace {
			return err
		}
		refusal = err
	}
}

// checkpointFrozen writes the frozen memtable to the tree, if there is one. These are steps 8 to 10
// of a write (doc.go).
func (s *Store) checkpointFrozen(ctx context.Context) error {
	s.mu.Lock()
	m := s.frozen
	s.mu.Unlock()
	if m == nil {
		return nil
	}
	start := time.Now()

	// Step 8: store the volatile entries elsewhere. The records of the memtable must be durable
	// first.
	if err := s.redo.Wait(ctx, m.last); err != nil {
		return err
	}
	invariant.Assert(m.last <= s.redo.Durable(), "store: checkpoint up to record %d, durable is %d", m.last,
		s.redo.Durable())
	if s.opts.BeforeCheckpoint != nil {
		s.opts.BeforeCheckpoint(Position{s.home, m.last})
	}
	if s.opts.Sweep != nil {
		if err := s.opts.Sweep(ctx, m.last, m.liveVolatile()); err != nil {
			return fault.Wrap(fault.KindOf(err), err, "store: sweep up to LSN %d", m.last)
		}
	}

	// Step 9: merge the other entries into the tree.
	pagesBefore := s.tree.Stats().PagesWritten
	if err := s.applyToTree(ctx, m); err != nil {
		return fault.Wrap(fault.KindOf(err), err, "store: write the tree up to LSN %d", m.last)
	}

	// Step 10: recycle the log that the new tree replaces, and then use the tree. In the other
	// order, an update that waits for room could see a full log while no checkpoint runs, and would
	// fail.
	if err := s.check(); err != nil {
		return err
	}
	invariant.Assert(s.tree.Root().LSN >= m.last, "store: recycle the log up to record %d, the root is at %d", m.last,
		s.tree.Root().LSN)
	if err := s.redo.Recycle(m.last); err != nil {
		return err
	}
	pagesWritten := s.tree.Stats().PagesWritten - pagesBefore
	s.planNext(m, pagesWritten*btree.PageBytes)
	s.useNewTree(m)
	if err := s.removeOldGenerations(m.last); err != nil {
		return err
	}
	s.counters.checkpoints.Add(1)
	s.counters.checkpointNanos.Add(uint64(time.Since(start)))
	s.log.Debug("checkpoint", logkey.LSN, m.last, logkey.Count, m.tree.Len(), logkey.Duration, time.Since(start))
	return nil
}

// A checkpoint is scattered if it writes more than scatteredFrom times the bytes of its memtable.
const scatteredFrom = 4

// planNext decides how large the next memtable may become, after the checkpoint of m has written
// the given number of bytes to the tree. If the changes were scattered over many pages, the next
// memtable may grow to twice the usual size, so that more changes share a page. It grows less if
// its checkpoint would take so long that writers are slowed down (paceLocked).
func (s *Store) planNext(m *memtable, written int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ckpt.extra = 0
	size := s.opts.MemtableBytes
	scattered := written > scatteredFrom*m.bytes
	if m.bytes < size/2 || !scattered {
		return
	}
	// Writers are slowed down once they have filled half a memtable during a checkpoint. The active
	// memtable holds what they wrote during this checkpoint. The variable "factor" says how many
	// times as long the next checkpoint may take before writers are slowed down.
	factor := float64(m.bytes) / float64(2*s.active.bytes+1)
	growth := min(max(factor-1, 0), 1)
	s.ckpt.extra = int64(float64(size) * growth)
}

// applyToTree merges the changes of m into the tree, which is step 9 of a write (doc.go). It works
// in pieces (pieces.go) when the file system has no room for all changes at once, and the reserve
// has no more space for checkpoints.
func (s *Store) applyToTree(ctx context.Context, m *memtable) error {
	if s.ckpt.ahead >= m.last { // an earlier try has begun to apply these changes in pieces
		return s.applyInPieces(ctx, m)
	}
	err := s.tree.Apply(ctx, m.last, m.treeChanges())
	if stuckKind(err) != fault.NoSpace {
		return err
	}
	s.dropRefusedPages(ctx)

	// While the reserve has space for checkpoints, return the error, so that the caller frees that
	// space and tries again.
	s.mu.Lock()
	hasReserve := s.ckpt.reserveBytes > s.ckpt.reserveFile.forLog
	s.mu.Unlock()
	if hasReserve {
		return err
	}
	return s.applyInPieces(ctx, m)
}

// useNewTree drops the frozen memtable m, and switches readers and writers to the new tree, which
// contains the changes of m. It does not take the writer lock, because the Update that holds the
// lock may be waiting for the room that this checkpoint makes. The Tx of that Update keeps the old
// state.
func (s *Store) useNewTree(m *memtable) {
	ref := s.newTreeRef()
	s.mu.Lock()
	old := s.live
	s.live = ref
	s.frozen = nil
	s.stalledSince = time.Time{}
	s.ckpt.done = m.epoch
	s.ckpt.started = time.Time{}

	// Publish the same state to readers again, but with the new tree in place of the memtable m.
	s.pub.Lock()
	st := s.published
	s.pub.Unlock()
	// If the active memtable that readers see is a copy of m, drop that copy too. It ends at the
	// last record of m, which the tree contains.
	if st.epoch <= m.epoch {
		st.active = nil
		st.epoch = m.epoch + 1
	}
	st.frozen = nil
	s.publishLocked(st)
	s.signalLocked()
	s.mu.Unlock()
	old.release()
}

// liveVolatile yields the volatile entries that are not deleted, in key order.
func (m *memtable) liveVolatile() iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		m.tree.Scan(func(e *entry) bool {
			if !e.volatile || e.deleted {
				return true
			}
			return yield(e.key, e.value)
		})
	}
}

// treeChanges yields the entries that are not volatile, in key order.
func (m *memtable) treeChanges() iter.Seq[btree.Change] {
	return func(yield func(btree.Change) bool) {
		m.tree.Scan(func(e *entry) bool {
			if e.volatile {
				return true
			}
			return yield(btree.Change{Key: e.key, Value: e.value, Delete: e.deleted})
		})
	}
}

// logBytesLocked returns the bytes of log that a recovery would read: the store's own, and the
// sealed segments of older generations. s.mu is held.
func (s *Store) logBytesLocked() int64 {
	n := s.redo.UsedBytesLocked()
	for i := range s.sealed {
		n += s.sealed[i].End
	}
	return n
}

// Checkpoint writes everything that was updated before the call to the tree. It returns
// fault.NoSpace when a full file system prevents that, and fault.Corrupt when a damaged page does.
// The store then tries again by itself.
func (s *Store) Checkpoint(ctx context.Context) error {
	target, err := s.freeze(ctx)
	if err != nil {
		return err
	}
	return s.waitCheckpoint(ctx, target)
}

// freeze freezes the active memtable. It returns the epoch whose checkpoint contains everything
// that was updated before the call. If another memtable is still frozen, freeze first waits for the
// checkpoint of that memtable.
func (s *Store) freeze(ctx context.Context) (epoch uint64, err error) {
	for {
		s.writer <- struct{}{} // takes the writer lock
		s.mu.Lock()
		var mustWaitFor uint64 // epoch of a frozen memtable whose checkpoint must end first; 0 if none
		activeIsEmpty := s.active.last == 0
		switch {
		case activeIsEmpty && s.frozen == nil:
			// The tree has everything already: s.ckpt.done is the epoch of the last checkpoint.
			epoch = s.ckpt.done
		case activeIsEmpty:
			epoch = s.frozen.epoch
			s.ckpt.wake()
		case s.frozen == nil:
			s.freezeLocked()
			epoch = s.frozen.epoch
		default:
			mustWaitFor = s.frozen.epoch
			s.ckpt.wake()
		}
		s.mu.Unlock()
		<-s.writer
		if mustWaitFor == 0 {
			return epoch, nil
		}
		if err := s.waitCheckpoint(ctx, mustWaitFor); err != nil {
			return 0, err
		}
	}
}

// waitCheckpoint waits until the tree contains the memtable of an epoch, or a checkpoint failed.
func (s *Store) waitCheckpoint(ctx context.Context, epoch uint64) error {
	for {
		s.mu.Lock()
		// s.ckpt.done is the epoch of the last memtable that the tree contains. s.ckpt.stuck is the
		// error of a checkpoint that must be tried again.
		done := s.ckpt.done >= epoch
		stuck := s.ckpt.stuck
		changed := s.changed
		s.mu.Unlock()
		switch {
		case done:
			return nil
		case s.Err() != nil:
			return s.Err()
		case stuck != nil:
			return stuck
		}
		select {
		case <-changed:
		case <-s.ckpt.stop.Done():
			if err := s.Err(); err != nil {
				return err
			}
			return errClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
