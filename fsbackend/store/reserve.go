package store

import (
	"errors"
	"io/fs"
	"path"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// The reserve is a file that keeps space for the time when the file system is full. When a
// checkpoint or the log meets a full file system, the store frees the reserve and repeats the
// write. So the log can be emptied, and batches that free space can go on. Until the reserve exists
// again, other updates get fault.NoSpace.
//
// On some mounts a quota that is reached also refuses bytes that are overwritten in place. Then
// every service under the quota removes its reserve, and one that creates it again can fill the
// quota for the others. So the store pauses between its tries to create the reserve, for longer
// each time.
//
// A file system that copies on write needs free space for each write of the log. If a checkpoint
// took the last byte there, no deletion could be recorded. So a share of the reserve is only for
// the log, unless the file system is known to overwrite in place.

var errFull = fault.New(fault.NoSpace, "store: the file system is full: only batches that free space are accepted")

const (
	firstRestore = 200 * time.Millisecond // first pause before the reserve is created again
	lastRestore  = 5 * time.Second        // longest pause before the reserve is created again

	// When the reserve was not needed for calmRestore, the pause between tries to create it falls
	// back to firstRestore.
	calmRestore = time.Minute
)

// firstReserve creates the reserve when the store starts. If there is no room, it removes unneeded
// files of older generations, and tries once more.
func (s *Store) firstReserve() error {
	// Room returns nil if the reserve could be created. A store that is being rebuilt must not
	// remove old files.
	if err := s.restoreReserve(); err != nil || s.opts.Anew || s.Room() == nil {
		return err
	}
	gens, err := generations(s.opts.FS, s.opts.Dir)
	if err != nil {
		return err
	}
	hasOlder := len(gens) > 0 && gens[0] < s.home
	if !hasOlder {
		return nil
	}
	if err := s.shedOldFiles(); err != nil {
		return err
	}
	return s.restoreReserve()
}

// restartPauses resets the pause between the tries to create the reserve. The pause starts again at
// the duration in the argument "first", and grows with each try. The caller holds s.mu.
func (s *Store) restartPauses(first time.Duration) {
	s.ckpt.pauses = worker.Backoff{First: first, Max: lastRestore}
	s.ckpt.pause = s.ckpt.pauses.Next()
}

// restoreReserve creates the reserve when there is room for it, and records whether it exists. A
// full file system is not an error.
func (s *Store) restoreReserve() error {
	s.ckpt.reserveLock <- struct{}{} // locks the reserve's file
	defer func() { <-s.ckpt.reserveLock }()
	size, err := s.ckpt.reserveFile.complete()
	full := errors.Is(err, fault.NoSpace)
	s.mu.Lock()
	existed := s.ckpt.reserve
	s.ckpt.reserve = err == nil
	s.ckpt.reserveBytes = size
	s.ckpt.restored = time.Now()
	s.ckpt.pause = s.ckpt.pauses.Next()
	s.mu.Unlock()
	if full {
		if existed {
			s.log.Warn("the file system is full: only batches that free space are accepted", logkey.Error, err)
		}
		return nil
	}
	if err != nil {
		return fault.Wrap(openKind(err), err, "store: make the reserve")
	}
	return nil
}

// checkReserve restores a reserve that has become shorter behind the back of the store. Another
// process may have borrowed from it, or a truncation that had failed may have happened later.
func (s *Store) checkReserve() error {
	s.mu.Lock()
	exists := s.ckpt.reserve
	s.mu.Unlock()
	if !exists || !s.ckpt.reserveFile.isShort() {
		return nil
	}
	return s.restoreReserve()
}

// useReserve frees up to the given number of bytes of the reserve, so that a write that met a full
// file system can be repeated. It leaves at least keep bytes, and reports whether there was
// anything to free. A small reserve, which keeps nothing for the next owner (stubBytes), is freed
// whole.
func (s *Store) useReserve(bytes, keep int64) (bool, error) {
	s.ckpt.reserveLock <- struct{}{} // locks the reserve's file
	defer func() { <-s.ckpt.reserveLock }()
	s.mu.Lock()
	canFree := s.ckpt.reserveBytes > keep
	s.ckpt.reserve = false // from here on, only batches that free space are accepted
	if !canFree {
		s.mu.Unlock()
		return false, nil
	}
	if time.Since(s.ckpt.restored) > calmRestore {
		s.restartPauses(firstRestore)
	}
	// Start a pause. Otherwise the reserve could be created again before the write has used the
	// freed space.
	s.ckpt.restored = time.Now()
	s.mu.Unlock()
	left, err := s.ckpt.reserveFile.free(bytes, keep)
	s.mu.Lock()
	s.ckpt.reserveBytes = left
	s.mu.Unlock()
	if err != nil {
		return false, fault.Wrap(fault.Unavailable, err, "store: use the reserve")
	}
	s.log.Warn("the file system is full: using the reserve")
	return true, nil
}

// onFull is called by the log when the file system has refused a group of records. It frees a part
// of the reserve, so that the log's next try can succeed.
func (s *Store) onFull(error) {
	s.ckpt.logRefused.Store(true)
	if _, err := s.useReserve(s.nextLogStep(), s.ckpt.reserveFile.stub); err != nil {
		s.fail(err)
	}
	s.ckpt.wake() // the checkpointer creates the reserve again later
}

// nextLogStep returns how many bytes of the reserve to free for a group of records that the file
// system has refused. Other writers may take the space that the group does not need. So the steps
// are small at first, and double while the same group is refused.
func (s *Store) nextLogStep() int64 {
	c := &s.ckpt
	durable := s.redo.Durable()
	// If the durable LSN has not moved, the same group was refused again.
	if c.logStep > 0 && c.logStepAt == durable {
		c.logStep = min(2*c.logStep, maxReserveBytes)
		return c.logStep
	}

	// A new group was refused: begin with the smallest step.
	c.logStep = pieceBytes
	c.logStepAt = durable
	if c.reserveFile.copyOnWrite {
		return c.logStep
	}
	// On a file system that does not copy on write, a refusal often comes from a quota. The usage
	// may be far above the quota before anything is refused. So free the whole reserve at once,
	// except for the share that is kept for the log.
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(c.logStep, c.reserveBytes-c.reserveFile.forLog)
}

// overwritesNeedRoom reports whether the file system is known to refuse even overwrites when it is
// full.
func (s *Store) overwritesNeedRoom() bool {
	return s.ckpt.reserveFile.copyOnWrite || s.ckpt.logRefused.Load()
}

// retryBytes is the free space that a checkpoint waits for after it has met a full file system
// (yieldToLog). A log that meets a full file system frees a piece of its reserve for its own use.
// retryBytes is more than such pieces of a few services together, so that the checkpoint does not
// mistake them for new room.
const retryBytes = 4 * pieceBytes

// yieldToLog decides whether a checkpoint that has met a full file system may be tried again. It
// returns the error of that checkpoint as long as another try would only take the space that the
// log needs to record deletions. Space that has become free first refills the log's share of the
// reserve.
func (s *Store) yieldToLog() error {
	r := &s.ckpt.reserveFile
	s.mu.Lock()
	stuck := s.ckpt.stuck
	size := s.ckpt.reserveBytes
	s.mu.Unlock()
	if !errors.Is(stuck, fault.NoSpace) {
		return nil
	}

	// The checkpoint competes with the log only if nothing but the log's share of the reserve is
	// left, and even overwrites need free space.
	onlyLogShareLeft := r.hasLogShare() && size <= r.forLog
	if !onlyLogShareLeft || !s.overwritesNeedRoom() {
		return nil
	}
	space, ok := fsbackend.SpaceOf(s.opts.FS)
	if !ok {
		return nil
	}
	// Less free space than retryBytes may be only what logs have freed from their reserves for
	// their own use.
	if space.FreeBytes < retryBytes {
		return stuck
	}

	// Lock the reserve's file, and refill the log's share from the free space. The checkpoint may
	// go on only when that share is complete.
	s.ckpt.reserveLock <- struct{}{}
	defer func() { <-s.ckpt.reserveLock }()
	// Leave half of retryBytes free, and take the rest for the log's share.
	size, err := r.refillLogShare(int64(min(space.FreeBytes-retryBytes/2, maxReserveBytes)))
	if err != nil {
		return fault.Wrap(openKind(err), err, "store: make the reserve")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ckpt.reserveBytes = size
	if size < r.forLog {
		return stuck
	}
	return nil
}

// Room returns fault.NoSpace while the file system is full. Then only batches that free space are
// accepted.
func (s *Store) Room() error {
	if err := s.redo.Full(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ckpt.reserve {
		return errFull
	}
	return nil
}

// StopWaiting stops the wait for room on a full file system. Updates whose records the file system
// has refused then fail, and so does the store. Call it when the service ends, before you wait for
// the calls in progress.
func (s *Store) StopWaiting() { s.redo.StopWaiting() }

// removeReserve removes the reserve of a generation, if it has one.
func (s *Store) removeReserve(g uint64) error {
	dir := fsbackend.GenerationDir(s.opts.Dir, g)
	err := s.opts.FS.Remove(path.Join(dir, reserveName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = fsbackend.SyncRemovals(s.opts.FS, dir)
	}
	return fault.Wrap(fault.Unavailable, err, "store: remove the reserve of generation %d", g)
}
