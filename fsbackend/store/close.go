package store

import (
	"context"

	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Close refuses new updates, waits for those in progress, makes a last checkpoint unless the file
// system is full or PrepareClose was called, and ends the store. After Close without error all I/O
// has ended well, and the owner may leave a clean release. That includes all I/O through
// [Store.FS], even if its caller has ignored an error.
//
// Snapshots must be closed before. When ctx ends first, Close gives up the checkpoint but still
// writes the log, so the next recovery reads more. A second call returns the store's error.
func (s *Store) Close(ctx context.Context) error {
	s.writer <- struct{}{}
	again := s.closed
	s.closed = true
	<-s.writer
	if again {
		return s.Err()
	}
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
	s.pub.Lock()
	st := s.published
	s.published.tree = nil
	s.pub.Unlock()
	st.tree.release()
	s.live.release()
	if err := s.tree.Close(); err != nil {
		s.fail(err)
	}
	if err := s.quarantine.Err(); err != nil {
		s.fail(fault.Wrap(fault.Unavailable, err,
			"a call has failed earlier and may still happen, so the next start will write new files"))
	}
	return s.Err()
}

// PrepareClose makes the last checkpoint early, while updates go on. Close then leaves later
// updates in the log, because the next owner reads a few records sooner than a checkpoint writes
// them. PrepareClose may be called again. After an error the log has everything too.
func (s *Store) PrepareClose(ctx context.Context) error {
	s.prepared.Store(true)
	if err := s.redo.Full(); err != nil {
		return err
	}
	return s.Checkpoint(ctx)
}
