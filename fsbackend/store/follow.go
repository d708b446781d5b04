package store

import "context"

// Position identifies a checkpoint: the generation in whose directory its root lies, and the last
// log record that it contains.
type Position struct{ Home, LSN uint64 }

// Follow makes the store call fn with every key of every later batch, and with the LSN of the
// batch's log record, which can be compared with Snapshot.LSN. fn is called for all records after
// the returned LSN. Follow is like Watch, and both can be used at the same time.
func (s *Store) Follow(ctx context.Context, fn func(lsn uint64, key []byte)) (last uint64, err error) {
	resume, err := s.Pause(ctx)
	if err != nil {
		return 0, err
	}
	defer resume()
	s.follow = fn
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.redo.LastLocked(), nil
}

// Pause blocks new updates until resume is called, which must be soon. Reads go on, and earlier
// updates still become durable.
func (s *Store) Pause(ctx context.Context) (resume func(), err error) {
	select {
	case s.writer <- struct{}{}: // takes the writer lock
		return func() { <-s.writer }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Settle returns when readers see the batches of all Update functions that have begun. Unlike an
// Update without changes, it is not refused on a full file system.
func (s *Store) Settle(ctx context.Context) error {
	resume, err := s.Pause(ctx)
	if err != nil {
		return err
	}
	s.mu.Lock()
	last := s.redo.LastLocked()
	s.mu.Unlock()
	resume()
	return s.waitDurable(ctx, last)
}
