package fsbackend

import (
	"errors"
	"sync"
	"sync/atomic"

	"ostor/internal/fault"
)

// osFile is an open file. After a write or sync was refused for lack of space, the next write first
// replaces the descriptors of the file.
//
// MooseFS needs this. Once it has refused a write through a descriptor, it refuses all further
// ones, even when there is space again. It also refuses every other descriptor of the file that was
// opened while the refused one was open.
type osFile struct {
	name    string
	extents Extents     // nil unless the file system can only free whole extents
	refused atomic.Bool // A write or sync was refused for lack of space.

	// Lock order: writes, then mu. Operations that can be refused for lack of space take a read
	// lock on writes. All other operations take a read lock on mu, so that reads do not wait for
	// writes. reopen takes both locks exclusively.
	writes sync.RWMutex
	mu     sync.RWMutex // guards the fields below
	h      *osHandle
	locked bool // Lock has succeeded. reopen must keep the descriptors, because closing them would unlock the file.
	closed bool
}

// newOSFile takes the result of opening a handle. It wraps the handle in a File, or passes the
// error on.
func newOSFile(h *osHandle, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	f := &osFile{name: h.name, h: h}
	f.extents = newExtents(f)
	return f, nil
}

// Extents returns what [WriteApart] needs to control the file's extents. It is nil except on btrfs.
func (f *osFile) Extents() Extents { return f.extents }

func (f *osFile) Name() string { return f.name }

func (f *osFile) ReadAt(p []byte, off int64) (int, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.h.ReadAt(p, off)
}

func (f *osFile) ReadUncachedAt(p []byte, off int64) (int, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.h.ReadUncachedAt(p, off)
}

// ReadDirectAt implements [DirectReader].
func (f *osFile) ReadDirectAt(p []byte, off int64) (int, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.h.ReadDirectAt(p, off)
}

func (f *osFile) WriteAt(p []byte, off int64) (int, error) {
	return f.write(p, off, (*osHandle).WriteAt)
}

// WriteDirectAt implements [DirectWriter].
func (f *osFile) WriteDirectAt(p []byte, off int64) (int, error) {
	return f.write(p, off, (*osHandle).WriteDirectAt)
}

// write calls writeAt on the file's handle. If an earlier write or sync was refused for lack of
// space, it first reopens the file, because MooseFS would refuse the old descriptors forever.
func (f *osFile) write(p []byte, off int64, writeAt func(*osHandle, []byte, int64) (int, error)) (int, error) {
	if f.refused.Load() {
		f.reopen()
	}
	var n int
	err := f.change(func(h *osHandle) (err error) {
		n, err = writeAt(h, p, off)
		return err
	})
	return n, err
}

func (f *osFile) Datasync() error { return f.change((*osHandle).Datasync) }

func (f *osFile) Sync() error { return f.change((*osHandle).Sync) }

func (f *osFile) Truncate(size int64) error {
	return f.change(func(h *osHandle) error { return h.Truncate(size) })
}

func (f *osFile) Allocate(off, length int64) error {
	return f.change(func(h *osHandle) error { return h.Allocate(off, length) })
}

func (f *osFile) PunchHole(off, length int64) error {
	return f.change(func(h *osHandle) error { return h.PunchHole(off, length) })
}

// change runs an operation that can be refused for lack of space, and remembers a refusal.
func (f *osFile) change(do func(*osHandle) error) error {
	f.writes.RLock()
	err := do(f.h)
	f.writes.RUnlock()
	if errors.Is(err, fault.NoSpace) {
		f.refused.Store(true)
	}
	return err
}

// reopen replaces the file's descriptors after a write or sync was refused for lack of space. If
// the file cannot be opened again, reads and writes fail until a later write reopens it.
func (f *osFile) reopen() {
	f.writes.Lock()
	defer f.writes.Unlock()
	if !f.refused.Load() || f.closed {
		return // Another write has reopened the file, or the file is closed.
	}
	if f.locked {
		// Keep the descriptors, because closing them would release the file's advisory lock.
		f.refused.Store(false)
		return
	}
	// Flush before taking mu. Otherwise the Close below would write the dirty pages while all reads
	// wait for mu.
	_ = f.h.Datasync()
	f.mu.Lock()
	defer f.mu.Unlock()
	_ = f.h.Close() // Close would only report the lack of space again.
	mount := f.h.fs
	h, err := mount.open(f.name, f.h.writable)
	if err == nil {
		f.h = h
		f.refused.Store(false)
	}
}

func (f *osFile) Size() (int64, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	return f.h.Size()
}

// Lock takes the file's advisory lock. It records a success, so that reopen does not lose the lock
// by closing the descriptors.
func (f *osFile) Lock() error {
	endExclusion := f.exclude()
	defer endExclusion()
	err := f.h.Lock()
	if err == nil {
		f.locked = true
	}
	return err
}

// Close waits for the operations in progress, and closes the file's descriptors.
func (f *osFile) Close() error {
	endExclusion := f.exclude()
	defer endExclusion()
	f.closed = true
	err := f.h.Close()
	if f.refused.Load() && errors.Is(err, fault.NoSpace) {
		return nil // The refused write or sync has returned this error already.
	}
	return err
}

// exclude waits for all operations in progress and keeps new ones waiting until end is called.
func (f *osFile) exclude() (end func()) {
	f.writes.Lock()
	f.mu.Lock()
	return func() {
		f.mu.Unlock()
		f.writes.Unlock()
	}
}
