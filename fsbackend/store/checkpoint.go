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
//  2. A log record is given up only when a durable root contains it and the owner's right was
//     checked after that.
//  3. At most one memtable is frozen. While the active one is full, too, writers wait.
//  4. When a checkpoint meets a full file system or a damaged page of the tree, the store's state
//     does not change, and the checkpoint is tried again. Its records stay in the log and in
//     memory. Reads go on, and so do writes until log and memory are full.

// checkpointer is the state of the checkpoint goroutine.
type checkpointer struct {
	kick   chan struct{} // wakes the goroutine; capacity 1
	stop   context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	// Used by the goroutine only.
	tidy    tidier
	cleaned bool   // the files of older generations are removed
	ahead   uint64 // the tree may have changes up to this LSN, beyond its root's LSN (pieces.go)
	shrunk  uint64 // transaction of the last root after which the tree was shrunk

	// postponed has the older generations whose empty directories Close removes.
	postponed []uint64

	reserveFile reserveFile
	reserveLock chan struct{} // holds a token while the reserve's file is changed; capacity 1
	logRefused  atomic.Bool   // the file system has refused a write of the log since Open

	// Used by the log's committer only: see nextLogStep.
	logStep   int64
	logStepAt uint64 // durable LSN when the log was last refused

	// Guarded by Store.mu.
	// Why the last checkpoint must be tried again: fault.NoSpace or fault.Corrupt; nil = it need
	// not.
	stuck        error
	reserve      bool           // the reserve exists (reserve.go)
	reserveBytes int64          // size of its file, also while it is not whole
	restored     time.Time      // when the reserve was last used, created, or tried to be created
	pause        time.Duration  // until the reserve is tried to be created again
	pauses       worker.Backoff // gives the next pause
	done         uint64         // epoch of the last memtable that the tree contains
	started      time.Time      // when the frozen memtable was frozen; zero = there is none
	extra        int64          // bytes by which the active memtable may exceed its size: see planNext
}

// A checkpoint that met a full file system is tried again after firstRetry. The pause doubles each
// time, up to lastRetry.
const (
	firstRetry = 200 * time.Millisecond
	lastRetry  = 5 * time.Second
)

// damagedDelay is the pause after a checkpoint that met damage, which seldom goes away.
const damagedDelay = 30 * time.Second

// maybeFreezeLocked freezes the active memtable when it, or the log, is large enough. writer and mu
// are held.
func (s *Store) maybeFreezeLocked() {
	if s.frozen != nil || s.active.last == 0 {
		return
	}
	if s.active.bytes >= s.opts.MemtableBytes+s.ckpt.extra || s.logBytesLocked() > s.opts.LogBytes/2 {
		s.freezeLocked()
	}
}

// freezeLocked is step 7: it hands the active memtable to the checkpointer. writer and mu are held,
// nothing is frozen, and the active memtable is not empty.
func (s *Store) freezeLocked() {
	invariant.Assert(s.frozen == nil && s.active.last != 0, "store: freeze an empty memtable, or a second one")
	s.frozen = s.active
	s.active = newMemtable(s.frozen.epoch + 1)
	s.ckpt.started = time.Now()
	s.ckpt.wake()
}

// wake makes the goroutine look for work.
func (c *checkpointer) wake() {
	pause.Wake(c.kick)
}

// checkpointLoop is the checkpoint goroutine.
func (s *Store) checkpointLoop() {
	defer s.ckpt.wg.Done()
	s.ckpt.tidy.looked = time.Now()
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
		err := s.checkpointOrReserve(s.ckpt.stop)
		s.mu.Lock()
		again := !s.ckpt.reserve
		pause := s.ckpt.pause
		s.ckpt.stuck = nil
		if stuckKind(err) != fault.Other {
			s.ckpt.stuck = err
		}
		s.signalLocked()
		s.mu.Unlock()
		if err == nil {
			retry.Reset()
		}
		if err == nil && !again {
			pause, err = s.tidy(s.ckpt.stop)
		}
		switch {
		case err == nil:
			timer.Reset(pause)
		case s.ckpt.stop.Err() != nil && (errors.Is(err, context.Canceled) || stuckKind(err) != fault.Other):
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
// again, and fault.Other for one that fails the store.
func stuckKind(err error) fault.Kind {
	if k := openKind(err); k == fault.NoSpace || k == fault.Corrupt {
		return k
	}
	return fault.Other
}

// checkpointOrReserve makes a checkpoint, with the reserve's space if the file system is full.
// After a successful checkpoint it creates the reserve again where it is missing.
func (s *Store) checkpointOrReserve(ctx context.Context) error {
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
	if s.counters.checkpoints.Load() > before {
		if err := s.checkReserve(); err != nil {
			return err
		}
	}
	s.mu.Lock()
	due := !s.ckpt.reserve && time.Since(s.ckpt.restored) >= s.ckpt.pause
	s.mu.Unlock()
	if !due || s.redo.Full() != nil {
		return nil //nolint:nilerr // a full log is no error of the checkpoint
	}
	if err := s.restoreReserve(); err != nil || s.Room() == nil {
		return err
	}
	if tx := uint64(s.tree.Root().TxID); tx != s.ckpt.shrunk {
		s.ckpt.shrunk = tx
		s.tree.Shrink(ctx)
	}
	s.freezeDeletions()
	return nil
}

// checkpointWithReserve gives the reserve's space back, and repeats a checkpoint that a full file
// system has refused. It does so in steps, because others may take what the checkpoint does not
// need.
//
// The log creates no segment meanwhile. It tries that again and again on a full file system, and
// could take all that was freed. Then no checkpoint could ever make room.
func (s *Store) checkpointWithReserve(ctx context.Context, refusal error) error {
	resume := s.redo.PauseGrowth()
	defer resume()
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

// checkpointFrozen does steps 8 to 10 for the frozen memtable, if there is one.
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
	written := s.tree.Stats().PagesWritten
	if err := s.applyToTree(ctx, m); err != nil {
		return fault.Wrap(fault.KindOf(err), err, "store: write the tree up to LSN %d", m.last)
	}

	// Step 10: give up the log that the new tree replaces, and then use the tree. In the other
	// order, an update that waits for room could see a full log while no checkpoint runs. It would
	// give up.
	if err := s.check(); err != nil {
		return err
	}
	invariant.Assert(s.tree.Root().LSN >= m.last, "store: recycle the log up to record %d, the root is at %d", m.last,
		s.tree.Root().LSN)
	if err := s.redo.Recycle(m.last); err != nil {
		return err
	}
	s.planNext(m, (s.tree.Stats().PagesWritten-written)*btree.PageBytes)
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

// planNext lets the memtable after a scattered checkpoint grow to twice its size, so that more
// changes share a page. It stays smaller if writers would be paced during its longer checkpoint.
func (s *Store) planNext(m *memtable, written int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ckpt.extra = 0
	if size := s.opts.MemtableBytes; m.bytes >= size/2 && written > scatteredFrom*m.bytes {
		// Pacing begins when half a memtable has arrived during a checkpoint.
		factor := float64(m.bytes) / float64(2*s.active.bytes+1)
		s.ckpt.extra = int64(float64(size) * min(max(factor-1, 0), 1))
	}
}

// applyToTree is step 9. It works in pieces when there is no room for all changes at once, and no
// reserve to make some.
func (s *Store) applyToTree(ctx context.Context, m *memtable) error {
	if s.ckpt.ahead >= m.last { // an earlier try has begun so
		return s.applyInPieces(ctx, m)
	}
	err := s.tree.Apply(ctx, m.last, m.treeChanges())
	if stuckKind(err) != fault.NoSpace {
		return err
	}
	s.dropRefusedPages(ctx)
	s.mu.Lock()
	hasReserve := s.ckpt.reserveBytes > s.ckpt.reserveFile.forLog
	s.mu.Unlock()
	if hasReserve {
		return err
	}
	return s.applyInPieces(ctx, m)
}

// useNewTree lets readers and writers use the tree that contains m instead of m. It does not take
// the writer lock: the Update that holds it may be waiting for the room that this checkpoint makes.
// That Update's Tx still has the old state.
func (s *Store) useNewTree(m *memtable) {
	ref := s.newTreeRef()
	s.mu.Lock()
	old := s.live
	s.live = ref
	s.frozen = nil
	s.stalledSince = time.Time{}
	s.ckpt.done = m.epoch
	s.ckpt.started = time.Time{}
	s.pub.Lock()
	st := s.published
	s.pub.Unlock()
	if st.epoch <= m.epoch { // readers have a copy of m at its last record, which the tree contains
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
		m.tree.Scan(func(e *entry) bool { return !e.volatile || e.deleted || yield(e.key, e.value) })
	}
}

// treeChanges yields the entries that are not volatile, in key order.
func (m *memtable) treeChanges() iter.Seq[btree.Change] {
	return func(yield func(btree.Change) bool) {
		m.tree.Scan(func(e *entry) bool {
			return e.volatile || yield(btree.Change{Key: e.key, Value: e.value, Delete: e.deleted})
		})
	}
}

// logBytesLocked returns the bytes of log that a recovery would read. mu is held.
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
// that was updated before the call. While another memtable is frozen, it waits for its checkpoint.
func (s *Store) freeze(ctx context.Context) (epoch uint64, err error) {
	for {
		s.writer <- struct{}{}
		s.mu.Lock()
		var before uint64
		switch {
		case s.active.last == 0 && s.frozen == nil:
			epoch = s.ckpt.done
		case s.active.last == 0:
			epoch = s.frozen.epoch
			s.ckpt.wake()
		case s.frozen == nil:
			s.freezeLocked()
			epoch = s.frozen.epoch
		default:
			before = s.frozen.epoch
			s.ckpt.wake()
		}
		s.mu.Unlock()
		<-s.writer
		if before == 0 {
			return epoch, nil
		}
		if err := s.waitCheckpoint(ctx, before); err != nil {
			return 0, err
		}
	}
}

// waitCheckpoint waits until the tree contains the memtable of an epoch, or a checkpoint failed.
func (s *Store) waitCheckpoint(ctx context.Context, epoch uint64) error {
	for {
		s.mu.Lock()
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
