package store

import (
	"context"
	"errors"
	"io/fs"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/pause"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Under light load the next checkpoint may be weeks away. So between checkpoints the checkpointer
// tidies up: it removes what former owners have left, and gives unused space back.

const (
	tidyEvery = 15 * time.Second // the usual time between two rounds of tidying up
	trimPause = time.Second      // time between two calls of Tree.Trim, unless the store is idle

	// A store is idle if its memtable has gained fewer than idleEntries entries in tidyEvery.
	idleEntries = 256

	// An idle store makes a checkpoint for deletions if its memtable has at least worthEntries
	// entries, and at least 1/worthShare as many entries as the tree.
	worthEntries = 512
	worthShare   = 32

	// After crowdedStarts starts without a cleanup of older generations, the next start begins the
	// cleanup at once. It waits at most catchUpTime for it: see tidyIfCrowded.
	crowdedStarts = 4
	catchUpTime   = time.Second
)

// tidier is the state of Store.tidy. Only the checkpointer uses it, except for the first two
// fields.
type tidier struct {
	asked    atomic.Bool   // Store.Tidy has asked for a cleanup
	finished chan struct{} // signals that Store.tidy has no work left; capacity 1

	// To find out whether the store is idle, tidy samples the active memtable every tidyEvery.
	sampledAt time.Time // time of the last sample
	epoch     uint64    // the memtable's epoch at the last sample
	entries   int       // the memtable's number of entries at the last sample
	wasIdle   bool      // the store was idle between the last two samples

	compacting bool  // a cleanup or compaction is under way, so tidy goes on without waiting for tidyEvery
	treeFiles  int64 // the number of the tree's files when tidy last counted them
}

// Tidy makes the store remove the unneeded files and directories of older generations soon. Call it
// after removing a file of such a generation, or after deleting the last key with the prefix
// Options.Unswept.
func (s *Store) Tidy() {
	s.ckpt.tidy.asked.Store(true)
	s.ckpt.wake()
}

// tidyIfCrowded starts a cleanup at once if several generations have started without one. Otherwise
// owners that each end within seconds would pile up files. After several crashes it also waits for
// the cleanup, except on a cluster mount, where that would delay a failover.
func (s *Store) tidyIfCrowded(ctx context.Context) {
	// The sealed segments show which older generations were not cleaned up. Each of these
	// generations has ended with records in its log, as after a crash.
	s.mu.Lock()
	oldest := s.home
	crashed := map[uint64]bool{}
	for _, seg := range s.sealed {
		oldest = min(oldest, seg.Header.Home)
		crashed[seg.Header.Home] = true
	}
	s.mu.Unlock()
	// s.manifest is the generation whose manifest describes the files. Do nothing if that is fewer
	// than crowdedStarts generations after the oldest one that was not cleaned up.
	if s.manifest < oldest+crowdedStarts {
		return
	}
	s.Tidy()

	// Wait for the cleanup only after several crashes, and only on a local disk.
	if len(crashed) < crowdedStarts || !fsbackend.OnLocalDisk(s.opts.FS) {
		return
	}
	select {
	case <-s.ckpt.tidy.finished:
	case <-time.After(catchUpTime):
	case <-ctx.Done():
	}
}

// tidy does a bounded amount of cleanup, and returns how long to wait before the next call. An
// error fails the store.
func (s *Store) tidy(ctx context.Context) (next time.Duration, err error) {
	t := &s.ckpt.tidy
	begin := time.Now()
	s.mu.Lock()
	checkpointing := s.frozen != nil
	epoch := s.active.epoch
	entries := s.active.tree.Len()
	deletions := s.active.deletions
	s.mu.Unlock()
	if checkpointing || s.Err() != nil {
		return tidyEvery, nil //nolint:nilerr // the store has failed before
	}

	// The store is idle if it has had few changes since the last sample, and in the period before.
	// t.epoch and t.entries are the last sample of the active memtable. A new one is due every
	// tidyEvery.
	fewChanges := epoch == t.epoch && entries < t.entries+idleEntries
	due := begin.Sub(t.sampledAt) >= tidyEvery
	if due {
		t.sampledAt = begin
		t.epoch = epoch
		t.entries = entries
		t.wasIdle = fewChanges
	}
	idle := fewChanges && t.wasIdle
	next = tidyEvery - begin.Sub(t.sampledAt)

	// 1. Punch holes, and remove the tree files that no snapshot needs any more. Trim reports
	// whether it has more space to give back.
	if s.tree.Trim(idle) {
		next = trimPause
		if idle {
			// Finish the holes first, so that Compact does not copy pages where a hole is enough.
			return 0, nil
		}
	}
	// Skip the other steps during a rebuild (Anew), and after a call of PrepareClose.
	if s.opts.Anew || s.prepared.Load() {
		return next, nil
	}

	// 2. Remove older generations. Do that again after a call of Tidy or the removal of a tree
	//    file, because an old directory may have become empty.
	asked := t.asked.Swap(false)
	files := s.tree.Stats().Files
	if asked || files < t.treeFiles {
		s.ckpt.cleaned = false
	}
	t.treeFiles = files
	// While t.compacting is set, the cleanup and the compaction go on without waiting for the next
	// sample.
	t.compacting = t.compacting || asked
	cleanupDue := due || t.compacting
	// Generation 1 has no older generations. An owner that has resumed the generation of an earlier
	// process skips this step too.
	if cleanupDue && s.manifest > 1 && Resumed(s.opts.Owner) == 0 {
		root := s.tree.Root()
		if err := s.removeOldGenerations(root.LSN); err != nil && stuckKind(err) == fault.Other {
			return 0, err
		}
		// The logs of older generations can go only when a root of the home generation has their
		// records. Start a checkpoint if that generation has no root yet, or if Tidy was called.
		wantsCheckpoint := root.Generation != s.home || asked
		if !s.ckpt.cleaned && wantsCheckpoint && entries > 0 {
			if !s.tryFreeze() {
				t.asked.Store(true) // an update holds the writer lock: try again in the next round
			}
			return trimPause, nil
		}
	}

	// 3. If an idle store has many deletions in its memtable, write them to the tree.
	if idle && deletions {
		worthwhile := entries >= max(worthEntries, int(s.tree.Root().Entries/worthShare))
		if worthwhile && s.tryFreeze() {
			return next, nil
		}
	}

	// 4. Compact the tree's files. Under load, each step is followed by a pause that is three times
	//    as long, so compaction takes at most a quarter of the time.
	if !due && !idle && !t.compacting {
		return next, nil
	}
	t.compacting, err = s.compact(ctx, idle)
	switch {
	case !t.compacting:
		pause.Wake(t.finished)
		return next, err
	case idle:
		return 0, nil
	}
	return 3 * time.Since(begin), nil
}

// compact does a step of Tree.Compact. No request depends on compaction, so damage and a lack of
// space are only logged.
func (s *Store) compact(ctx context.Context, idle bool) (more bool, err error) {
	before := s.tree.Root().TxID
	more, err = s.tree.Compact(ctx, idle)
	// The errors that are only logged are a full file system, damage, a missing file, and data of a
	// newer ostor.
	if stuckKind(err) != fault.Other || errors.Is(err, fs.ErrNotExist) || fault.IsNewer(err) {
		s.log.Warn("cannot compact the tree", logkey.Error, err)
		return false, nil //nolint:nilerr // no request depends on compaction
	}
	// If the step has made a new root, switch to it, so that the pages of the old root become free.
	if s.tree.Root().TxID == before {
		return more, err
	}
	s.useNewestRoot()
	return true, nil // another round must at least remove the emptied files
}
