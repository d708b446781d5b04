package store

import (
	"context"

	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Close refuses new updates, waits for those in progress, makes a last checkpoint unless the file
// system is full or PrepareClose was called, and ends the store. If Close returns nil, all I/O has
// completed without an error, and the owner may release its lease cleanly. That includes all I/O
// through [Store.FS], even if its caller has ignored an error.
//
// All snapshots must be closed first. If ctx ends early, Close abandons the checkpoint but still
// writes the log, so the next recovery reads more. A second call returns the store's error.
func (s *Store) Close(ctx context.Context) error {
	// Under the writer lock, mark the store as closed, which refuses new updates.
	s.writer <- struct{}{}
	wasClosed := s.closed
	s.closed = true
	<-s.writer
	if wasClosed {
		return s.Err()
	}

	// Make the last checkpoint, stop the goroutines, and flush the log. After StopWaiting, the log
	// fails on a full file system instead of waiting for room. The flag "prepared" is set by
	// PrepareClose.
	s.redo.StopWaiting()
	if s.Err() == nil && s.redo.Full() == nil && !s.prepared.Load() {
		if err := s.Checkpoint(ctx); err != nil && s.Err() == nil {
			s.log.Info("store closes without a checkpoint", logkey.Error, err)
		}
	}
	s.ckpt.cancel()
	s.ckpt.wg.Wait()
	if err := s.redo.Close(context.WithoutCancel(ctx)); err != nil {
		s.fail(err)
	}
	s.publishHighWater()
	if err := s.removePostponed(); err != nil {
		s.log.Debug("cannot remove the directories of old generations", logkey.Error, err)
	}

	// Drop the store's references to the tree, and close the tree.
	s.pub.Lock()
	st := s.published
	s.published.tree = nil
	s.pub.Unlock()
	st.tree.release()
	s.live.release()
	if err := s.tree.Close(); err != nil {
		s.fail(err)
	}

	// If a failed call of the file system may still take effect, the next owner must not inherit
	// the files. An error prevents that.
	if err := s.quarantine.Err(); err != nil {
		s.fail(fault.Wrap(fault.Unavailable, err,
			"a call has failed earlier and may still happen, so the next start will write new files"))
	}
	return s.Err()
}

// PrepareClose makes the last checkpoint early, while updates go on. Close then leaves later
// updates in the log, because the next owner needs less time to read a few records than a
// checkpoint needs to write them. PrepareClose may be called again. If it fails, nothing is lost,
// because the log still has every update.
func (s *Store) PrepareClose(ctx context.Context) error {
	s.prepared.Store(true)
	if err := s.redo.Full(); err != nil {
		return err
	}
	return s.Checkpoint(ctx)
}
