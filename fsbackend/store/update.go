package store

import (
	"context"
	"slices"
	"time"

	"ostor/fsbackend/btree"
	"ostor/internal/base/invariant"
	"ostor/internal/fault"
	"ostor/internal/observe/trace"
)

// This file takes a write to the point where it is durable: steps 1 to 6 of the package comment.
// Invariants:
//
//  1. The log and the active memtable have the same records in the same order: both change under
//     Store.writer and Store.mu together.
//  2. Readers see only durable records, and never an older state than before.

// Update runs fn while no other update runs. fn sees the newest state, durable or not, and its
// changes become one atomic batch. Keep fn short; it should do no I/O of its own. Update returns
// nil once the batch is durable and the owner's right to write was checked after that.
//
// fn may run several times, and only its last run counts. So fn may set outer variables, but must
// not append or add to them. fn must return any error that it gets from tx.
//
// When fn returns an error, nothing changes, and Update returns that error once everything that fn
// could have read is durable. An fn without changes waits likewise. When ctx ends while Update
// waits for durability, Update returns its error and the outcome is unknown: the batch still
// commits.
//
// Update returns fault.Busy when changes come faster than checkpoints can write them to the tree,
// and fault.NoSpace when the file system is full: then nothing has changed. A batch that
// was appended before the file system refused it waits for room, however long that takes. Update
// returns fault.TooLarge and fault.Invalid for impossible changes, fault.Stale when ownership is
// lost, and fault.Unavailable when the store has failed or is closed.
func (s *Store) Update(ctx context.Context, fn func(tx *Tx) error) error {
	const lazy = false
	lsn, fnErr, err := s.apply(ctx, fn, lazy)
	if err != nil {
		return err
	}
	if err := s.waitDurable(ctx, lsn); err != nil {
		return err
	}
	return fnErr
}

// UpdateLazy is Update for changes that may be lost in a power cut. It does not wait until they are
// durable, and does not start a commit. They become durable with the next batch that somebody waits
// for, at the latest after Options.LazyDelay, and always before later updates. When fn returns an
// error, UpdateLazy waits as Update does.
func (s *Store) UpdateLazy(ctx context.Context, fn func(tx *Tx) error) error {
	const lazy = true
	lsn, fnErr, err := s.apply(ctx, fn, lazy)
	if err != nil {
		return err
	}
	if fnErr == nil {
		return s.usable()
	}
	if err := s.waitDurable(ctx, lsn); err != nil {
		return err
	}
	return fnErr
}

// Submit is the first half of Update, for callers that release their own locks before they wait.
// When it returns without error, fn has run and its changes have their place in the order of all
// batches. The caller must then call wait, which does the rest of Update and returns fn's error, if
// any. If Submit itself returns an error, there is nothing to wait for.
func (s *Store) Submit(fn func(tx *Tx) error) (wait func(ctx context.Context) error, err error) {
	const lazy = false
	lsn, fnErr, err := s.apply(context.Background(), fn, lazy)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		if err := s.waitDurable(ctx, lsn); err != nil {
			return err
		}
		return fnErr
	}, nil
}

// Watch makes the store call fn with every key of every later batch, before readers can see the
// batch. fn must be fast, because writers wait for it. It must not keep the key. Watch(nil) stops
// the calls.
func (s *Store) Watch(fn func(key []byte)) {
	s.writer <- struct{}{} // takes the writer lock
	defer func() { <-s.writer }()
	s.watch = fn
}

// apply does steps 1 to 3 of a write (doc.go): it runs fn and puts its batch into the log's queue
// and the memtable. lsn is the newest record that fn could have read, its own included. fnErr is
// the error of fn. With lazy, the batch starts no commit of the log.
//
// fn does not wait for the mount while it holds the writer lock. When it needs pages that are not
// in memory, apply releases the lock, reads them, and runs fn again.
func (s *Store) apply(ctx context.Context, fn func(tx *Tx) error, lazy bool) (lsn uint64, fnErr, err error) {
	if err := s.usable(); err != nil {
		return 0, nil, err
	}
	// Refuse the update while the log waits for space. Otherwise fn could read records that may
	// take long to become durable.
	if err := s.redo.Full(); err != nil {
		return 0, nil, err
	}
	var r run
	for done := false; !done && err == nil; {
		r.number++
		// Slow an update down to the speed of the checkpoints only once, and a lazy update never.
		paced := r.number == 1 && !lazy
		if err := s.waitMemtables(ctx, paced); err != nil {
			return 0, nil, err
		}
		lsn, fnErr, done, err = s.runOnce(ctx, fn, lazy, &r)
		if missedPages := r.tree != nil; missedPages {
			err = r.loadPages(ctx)
		}
	}
	return lsn, fnErr, err
}

// memoryRuns is how many times an Update function is run without reading files. Later runs read
// files under the writer lock, so that an Update ends even if the pages that it needs change all
// the time.
const memoryRuns = 16

// run is the state of an Update between two runs of its function.
type run struct {
	number  int            // number of the current run, counted from 1
	missing *btree.Missing // pages that earlier runs needed and did not find in memory; nil if there are none
	tree    *treeRef       // the tree from which loadPages must read; nil if the last run missed no page
}

// runOnce runs fn under the writer lock. Then it appends the batch to the log's queue and changes
// the memtable (steps 2 and 3 in doc.go). If it returns neither done nor an error, nothing has
// changed, and fn must run again.
func (s *Store) runOnce(ctx context.Context, fn func(tx *Tx) error, lazy bool, r *run) (
	lsn uint64, fnErr error, done bool, err error) {
	// Step 1: take the writer lock, and run fn.
	s.writer <- struct{}{}
	defer func() { <-s.writer }()
	if s.closed {
		return 0, nil, false, errClosed
	}
	tx := s.beginTx(r)
	defer s.endTx()
	fnErr = fn(tx)
	// If fn needed pages that are not in memory, discard this run. The caller loads them.
	if tx.missing.Any() {
		missing := tx.missing
		r.missing = &missing
		r.tree = tx.tree
		r.tree.refs.Add(1)
		s.counters.reruns.Add(1)
		return 0, nil, false, nil
	}
	// When invariants are checked, run every function twice, to expose functions that work only
	// once.
	if invariant.Enabled && r.number == 1 {
		return 0, nil, false, nil
	}

	// The run counts. Return early if its batch is invalid, empty or too large.
	s.counters.updates.Add(1)
	if fnErr == nil && tx.err != nil {
		return 0, nil, false, tx.err
	}
	if fnErr != nil || len(tx.ops) == 0 { // nothing changes
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.redo.LastLocked(), fnErr, true, nil
	}
	if n := tx.PayloadBytes(); n > MaxBatchBytes {
		return 0, nil, false, fault.New(fault.TooLarge, "store: batch of %d bytes, the limit is %d", n, MaxBatchBytes)
	}
	entries := slices.Clone(tx.ops)
	// s.watch, s.follow and tx.appended are the callbacks that were passed to Watch, Follow and
	// OnAppend.
	if s.watch != nil {
		for i := range entries {
			s.watch(entries[i].key)
		}
	}

	// Step 2: append the batch to the log's queue.
	s.mu.Lock()
	defer s.mu.Unlock()
	freesSpace := tx.freesSpace()
	for !s.hasRoomLocked(tx.PayloadBytes(), freesSpace) {
		if err := s.waitRoomLocked(ctx, freesSpace); err != nil {
			return 0, nil, false, err
		}
	}
	lsn, err = s.redo.Append(tx, lazy)
	if err != nil {
		if e := s.Err(); e != nil {
			return 0, nil, false, e
		}
		return 0, nil, false, err
	}
	invariant.Assert(lsn > s.active.last, "store: the LSNs of the log do not ascend")

	// Step 3: change the active memtable.
	for i := range entries {
		s.active.set(&entries[i])
		if s.follow != nil {
			s.follow(lsn, entries[i].key)
		}
	}
	for _, fn := range tx.appended {
		fn(lsn)
	}
	s.active.last = lsn
	// There was room, so the time for which writers have waited starts again.
	s.stalledSince = time.Time{}
	s.maybeFreezeLocked() // step 7 in doc.go: start a checkpoint if one is due
	return lsn, nil, true, nil
}

// loadPages reads the pages that the last run of an Update function needed. No lock is held.
func (r *run) loadPages(ctx context.Context) error {
	tree := r.tree
	r.tree = nil
	defer tree.release()
	_, span := trace.Start(ctx, readTree)
	err := r.missing.Load()
	span.End(err)
	if err != nil {
		// Let the next run of the update read the files itself, so that the update's function sees
		// the error.
		r.number = memoryRuns
	}
	return ctx.Err()
}

// groupEnds is called when the log is about to write a group of records (step 4 in doc.go). It
// saves the state at the end of the group, for groupDurable to publish. mu is held.
func (s *Store) groupEnds(last uint64) {
	st := state{lsn: last, epoch: s.active.epoch}
	if s.active.tree.Len() > 0 {
		st.active = s.active.tree.Copy()
	}
	s.writing = append(s.writing, st)
}

// groupDurable is called when the log has made the records up to last durable. It lets readers see
// them (step 5 in doc.go). mu is held.
func (s *Store) groupDurable(last uint64) {
	for len(s.writing) > 0 && s.writing[0].lsn <= last {
		st := s.writing[0]
		s.writing[0] = state{} // lets the garbage collector free the state later
		s.writing = s.writing[1:]
		// Readers need the frozen memtable too, unless st.active is itself a copy of it.
		if s.frozen != nil && st.epoch != s.frozen.epoch {
			st.frozen = s.frozen.tree
		}
		s.publishLocked(st)
	}
}

// publishLocked lets readers see st together with the current tree. s.mu is held.
func (s *Store) publishLocked(st state) {
	st.tree = s.live
	st.tree.refs.Add(1)
	s.pub.Lock()
	old := s.published
	s.published = st
	s.pub.Unlock()
	invariant.Assert(st.lsn >= old.lsn, "store: readers would see an older state than before")
	if old.tree != nil {
		old.tree.release()
	}
}

// waitDurable waits until the record lsn is durable, and then checks the owner's right to reply
// (step 6 in doc.go).
func (s *Store) waitDurable(ctx context.Context, lsn uint64) error {
	if err := s.redo.Wait(ctx, lsn); err != nil {
		if e := s.Err(); e != nil {
			return e
		}
		return err
	}
	return s.usable()
}

// waitMemtables waits while both memtables are full, before the caller queues for the writer lock.
// When paced is set, it also slows the caller down to the speed of the checkpoints.
func (s *Store) waitMemtables(ctx context.Context, paced bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.frozen != nil && s.active.bytes >= s.opts.MemtableBytes {
		if s.ckpt.stuck != nil || s.Err() != nil {
			break // no checkpoint is about to make room
		}
		if err := s.stallLocked(ctx, nil); err != nil {
			return err
		}
	}

	// Sleep without s.mu, for the pause or until a checkpoint has ended.
	if pause := s.paceLocked(); paced && pause > 0 {
		changed := s.changed
		s.mu.Unlock()
		defer s.mu.Lock()
		timer := time.NewTimer(pause)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return s.Err()
}

// longestPace is the delay of an update when both memtables are nearly full.
const longestPace = 250 * time.Millisecond

// paceLocked returns how long an update should wait while a checkpoint runs and the active memtable
// is more than half full. The delay grows with the square of the bytes above that half. So writers
// slow down to the speed of the checkpoints. Otherwise they would fill the memtable, and all of
// them would have to wait or get fault.Busy. mu is held.
func (s *Store) paceLocked() time.Duration {
	half := s.opts.MemtableBytes / 2
	// The variable "over" goes from 0 for a memtable that is half full to 1 for a full one.
	over := float64(s.active.bytes-half) / float64(half)
	if s.frozen == nil || s.opts.StallFor == 0 || over <= 0 {
		return 0
	}
	return time.Duration(min(over*over, 1) * float64(longestPace))
}

// stallLocked waits until a checkpoint or a new log segment may have made room. The log signals a
// new segment on the channel room, which may be nil. s.mu is released during the wait. Once writers
// have waited for Options.StallFor without any room, all of them get fault.Busy at once, until
// there is room again. Time in which the mount hangs or this process is paused does not count,
// because it does not show that checkpoints are too slow.
func (s *Store) stallLocked(ctx context.Context, room <-chan struct{}) error {
	s.counters.stalls.Add(1)
	now := time.Now()
	// Start the clock if this is the first wait. Restart it if no writer has come by for StallFor,
	// for example because the process was paused.
	if s.stalledSince.IsZero() || now.Sub(s.stalledLast) > s.opts.StallFor {
		s.stalledSince = now
	}
	s.stalledLast = now
	// Limit the wait, unless another writer is probing the mount: the end of its probe wakes this
	// writer.
	var limit <-chan time.Time
	if s.opts.StallFor > 0 && !s.probing {
		// When the time is up, probe the mount first, to learn whether it hangs. Fail only if the
		// mount has just answered a probe. longestPace is the longest pause that slows an update
		// down. It is deducted from StallFor, and is also how long the answer to a probe counts.
		left := s.opts.StallFor - longestPace - now.Sub(s.stalledSince)
		if left <= 0 && now.Sub(s.probed) < longestPace {
			return errStalled
		}
		if left <= 0 {
			s.probeMountLocked()
			return nil
		}
		timer := time.NewTimer(left)
		defer timer.Stop()
		limit = timer.C
	}

	// Wait without s.mu.
	changed := s.changed
	s.mu.Unlock()
	defer s.mu.Lock()
	select {
	case <-room:
	case <-changed:
	case <-limit:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// probeMountLocked finds out whether the mount hangs, by listing a directory. If the answer takes
// long, it resets the time for which writers have waited. mu is released meanwhile.
func (s *Store) probeMountLocked() {
	s.probing = true
	s.mu.Unlock()
	began := time.Now()
	// List the generations, because no host caches that listing. Even an error shows that the mount
	// answers.
	_, _ = generations(s.opts.FS, s.opts.Dir)
	s.mu.Lock()
	s.probing = false
	s.probed = time.Now()
	if s.probed.Sub(began) > longestPace {
		s.stalledSince = time.Time{}
	}
	s.signalLocked()
}

var errStalled = fault.New(fault.Busy,
	"store: changes arrive faster than checkpoints can write them to the tree: try again later")

// hasRoomLocked reports whether a batch of n bytes may be appended now. A batch that frees space
// gets more room than others: it may use the last free log segment, and fill the memtable to twice
// its size. mu is held.
func (s *Store) hasRoomLocked(n int, freesSpace bool) bool {
	keepSegments := 1 // log segments that must stay free after the batch
	if freesSpace {
		keepSegments = 0
	}
	if !s.ckpt.reserve && !freesSpace { // the file system is full
		return false
	}
	if s.ckpt.stuck != nil && s.memoryFullLocked(freesSpace) { // no checkpoint will make room in memory
		return false
	}
	return s.redo.FitsLocked(n, keepSegments)
}

// memoryFullLocked reports whether a batch has no room in the active memtable. mu is held.
func (s *Store) memoryFullLocked(freesSpace bool) bool {
	if freesSpace {
		return s.active.bytes >= 2*s.opts.MemtableBytes
	}
	return s.active.bytes >= s.opts.MemtableBytes
}

// waitRoomLocked waits until hasRoomLocked may have changed. It returns the reason when waiting
// cannot help: fault.NoSpace for a full file system, fault.Corrupt for a damaged tree. writer and
// mu are held; mu is released during the wait.
func (s *Store) waitRoomLocked(ctx context.Context, freesSpace bool) error {
	if err := s.Err(); err != nil {
		return err
	}
	// If no checkpoint is running and the active memtable has records, start a checkpoint.
	if s.frozen == nil && s.active.last != 0 {
		s.freezeLocked() // the checkpoint will let the log recycle segments
	}

	// Refuse the batch if checkpoints keep failing, or if the file system is full and no checkpoint
	// is about to make room. The channel "room" is closed when the log may have room again. The
	// error "full" is not nil if the log could not create its last new segment.
	room, full := s.redo.RoomLocked()
	if stuck := s.ckpt.stuck; stuck != nil {
		// If the checkpoint fails because the tree is damaged, the log may still grow up to its
		// limit.
		logGrows := stuckKind(stuck) == fault.Corrupt && !s.memoryFullLocked(freesSpace) && s.redo.GrowsLocked()
		if !logGrows {
			return fault.Wrap(stuckKind(stuck), stuck, "store: the log is full and cannot be emptied")
		}
	}
	// While the reserve is not at its full size, only a batch that frees space may wait.
	if !s.ckpt.reserve && !freesSpace {
		return errFull
	}
	if full != nil && s.frozen == nil {
		return fault.Wrap(fault.NoSpace, full, "store: the log is full")
	}
	return s.stallLocked(ctx, room)
}
