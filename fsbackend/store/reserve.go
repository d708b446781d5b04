package store

import (
	"errors"
	"io/fs"
	"path"
	"time"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/logkey"
)

// The reserve is a file that keeps space for the time when the file system is full. When a
// checkpoint or the log meets a full file system, the store removes the reserve and repeats the
// write. So the log can be emptied, and batches that free space can go on. Until the reserve exists
// again, other updates get fault.NoSpace.
//
// On some mounts a quota that is reached also refuses bytes that are overwritten in place. Then
// every service under the quota removes its reserve, and one that creates it again can fill the
// quota for the others. So there are pauses between the tries, and they grow.

// reserveName is the reserve's file in the home's directory.
const reserveName = "reserve"

var errFull = fault.New(fault.NoSpace, "store: the file system is full: only batches that free space are accepted")

const (
	firstRestore = 200 * time.Millisecond // pause before the reserve is created again
	lastRestore  = 5 * time.Second        // the pause doubles up to this
	// After the reserve has existed for this long, the pause is firstRestore again.
	calmRestore = time.Minute
)

// maxReserveBytes bounds the reserve. A checkpoint of a full memtable needs about as much space as
// the memtable, and twice that with the pages above.
const maxReserveBytes = 16 << 20

// makeReserve creates the reserve unless it exists. It returns fault.NoSpace when there is no room
// for it.
func (s *Store) makeReserve() (err error) {
	fsys, dir := s.opts.FS, fsbackend.GenerationDir(s.opts.Dir, s.home)
	name := path.Join(dir, reserveName)
	size := min(s.opts.MemtableBytes, maxReserveBytes)
	info, err := fsys.Stat(name)
	if err == nil && info.Size == size {
		return nil
	}
	if err == nil { // an earlier try was interrupted, or the size was configured differently
		if err := fsys.Remove(name); err != nil {
			return err
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := fsys.Create(name)
	if err != nil {
		return err
	}
	defer func() {
		f.Close()
		if err != nil {
			_ = fsys.Remove(name)
		}
	}()
	err = f.Allocate(0, size)
	if errors.Is(err, fault.NotSupported) {
		err = nil
		zeroes := make([]byte, 256<<10)
		for off := int64(0); off < size && err == nil; off += int64(len(zeroes)) {
			_, err = f.WriteAt(zeroes[:min(int64(len(zeroes)), size-off)], off)
		}
	}
	if err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

// restoreReserve creates the reserve when there is room for it, and notes whether it exists. A full
// file system is not an error.
func (s *Store) restoreReserve() error {
	s.ckpt.reserveFile <- struct{}{}
	defer func() { <-s.ckpt.reserveFile }()
	err := s.makeReserve()
	full := errors.Is(err, fault.NoSpace)
	s.mu.Lock()
	changed := s.ckpt.reserve == full
	s.ckpt.reserve = !full && err == nil
	s.ckpt.restored, s.ckpt.pause = time.Now(), min(2*s.ckpt.pause, lastRestore)
	s.mu.Unlock()
	if full {
		if changed {
			s.log.Warn("the file system is full: only batches that free space are accepted", logkey.Error, err)
		}
		return nil
	}
	if err != nil {
		return fault.Wrap(openKind(err), err, "store: make the reserve")
	}
	return nil
}

// useReserve removes the reserve, so that a write that met a full file system can be repeated. It
// reports whether the reserve existed.
func (s *Store) useReserve() (bool, error) {
	s.ckpt.reserveFile <- struct{}{}
	defer func() { <-s.ckpt.reserveFile }()
	s.mu.Lock()
	had := s.ckpt.reserve
	s.ckpt.reserve = false
	if had && time.Since(s.ckpt.restored) > calmRestore {
		s.ckpt.pause = firstRestore
	}
	if had {
		s.ckpt.restored = time.Now() // otherwise it is created again before its space is used
	}
	s.mu.Unlock()
	if !had {
		return false, nil
	}
	if err := s.removeReserve(s.home); err != nil {
		return false, err
	}
	s.log.Warn("the file system is full: using the reserve")
	return true, nil
}

// onFull makes room for the log when the file system has refused its last group.
func (s *Store) onFull(error) {
	if _, err := s.useReserve(); err != nil {
		s.fail(err)
	}
	s.ckpt.wake() // it creates the reserve again later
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

// StopWaiting makes updates fail that the full file system has refused, instead of waiting for
// room. The store fails with them. Call it when the service ends, before you wait for the calls in
// progress.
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
