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
	tidyEvery = 15 * time.Second
	trimPause = time.Second // between two calls of Tree.Trim, unless the store is idle

	idleEntries = 256 // a store is idle if its memtable has gained fewer in tidyEvery
	// An idle store makes a checkpoint for deletions if the memtable has so many entries, and so
	// large a share of the entries of the tree.
	worthEntries = 512
	worthShare   = 32

	crowdedStarts = 4           // after so many starts without a cleanup, the next one does not wait
	catchUpTime   = time.Second // for which a start waits for the cleanup
)

// tidier is the state of tidy. Only the checkpointer uses it, except for the first two fields.
type tidier struct {
	asked    atomic.Bool   // by Store.Tidy
	finished chan struct{} // gets a token when all steps are done; capacity 1

	looked  time.Time // when the memtable had this epoch and so many entries
	epoch   uint64
	entries int
	wasIdle bool // before that

	compacting bool
	treeFiles  int64
}

// Tidy makes the store remove the unneeded files and directories of older generations soon. Call it
// after removing a file of such a generation, or the last key of Options.Unswept.
func (s *Store) Tidy() {
	s.ckpt.tidy.asked.Store(true)
	s.ckpt.wake()
}

// tidyIfCrowded keeps owners that each end within seconds from piling up files. After several
// crashes it waits for the cleanup, except on a cluster mount, where that would delay a failover.
func (s *Store) tidyIfCrowded(ctx context.Context) {
	s.mu.Lock()
	oldest := s.home
	crashed := map[uint64]bool{}
	for _, seg := range s.sealed {
		oldest = min(oldest, seg.Header.Home)
		crashed[seg.Header.Home] = true
	}
	s.mu.Unlock()
	if s.manifest < oldest+crowdedStarts {
		return
	}
	s.Tidy()
	if len(crashed) < crowdedStarts || !fsbackend.OnLocalDisk(s.opts.FS) {
		return
	}
	select {
	case <-s.ckpt.tidy.finished:
	case <-time.After(catchUpTime):
	case <-ctx.Done():
	}
}

// tidy does one step, and returns the time until the next one. An error fails the store.
func (s *Store) tidy(ctx context.Context) (next time.Duration, err error) {
	t := &s.ckpt.tidy
	begin := time.Now()
	s.mu.Lock()
	busy, epoch, entries, deletions := s.frozen != nil, s.active.epoch, s.active.tree.Len(), s.active.deletions
	s.mu.Unlock()
	if busy || s.Err() != nil {
		return tidyEvery, nil //nolint:nilerr // the store has failed before
	}
	calm, due := epoch == t.epoch && entries < t.entries+idleEntries, begin.Sub(t.looked) >= tidyEvery
	if due {
		t.looked = begin
		t.epoch = epoch
		t.entries = entries
		t.wasIdle = calm
	}
	idle := calm && t.wasIdle
	next = tidyEvery - begin.Sub(t.looked)

	// 1. Punch holes, and remove the tree files that no snapshot needs any more.
	if s.tree.Trim(idle) {
		next = trimPause
		if idle {
			return 0, nil // so that Compact does not copy where a hole does
		}
	}
	if s.opts.Anew || s.prepared.Load() {
		return next, nil
	}

	// 2. Remove older generations. Their logs must be in the tree for that.
	asked := t.asked.Swap(false)
	files := s.tree.Stats().Files
	s.ckpt.cleaned = s.ckpt.cleaned && !asked && files >= t.treeFiles
	t.treeFiles = files
	t.compacting = t.compacting || asked
	if (due || t.compacting) && s.manifest > 1 && Resumed(s.opts.Owner) == 0 {
		root := s.tree.Root()
		if err := s.removeOldGenerations(root.LSN); err != nil && stuckKind(err) == fault.Other {
			return 0, err
		}
		if !s.ckpt.cleaned && (root.Generation != s.home || asked) && entries > 0 {
			if !s.tryFreeze() {
				t.asked.Store(true)
			}
			return trimPause, nil
		}
	}

	// 3. Let deletions reach the tree.
	if idle && deletions && entries >= max(worthEntries, int(s.tree.Root().Entries/worthShare)) && s.tryFreeze() {
		return next, nil
	}

	// 4. Empty tree files. Under load that takes at most a quarter of the time.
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

// compact does a step of Tree.Compact. Nobody waits for it, so damage and a lack of space are only
// logged.
func (s *Store) compact(ctx context.Context, idle bool) (more bool, err error) {
	before := s.tree.Root().TxID
	more, err = s.tree.Compact(ctx, idle)
	if stuckKind(err) != fault.Other || errors.Is(err, fs.ErrNotExist) || fault.IsNewer(err) {
		s.log.Warn("cannot compact the tree", logkey.Error, err)
		return false, nil //nolint:nilerr // see above
	}
	if s.tree.Root().TxID == before {
		return more, err
	}
	s.usePiece()
	return true, nil // at least the old files are to be removed
}
