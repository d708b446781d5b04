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
// MooseFS needs this. A descriptor that was refused once is refused forever, even when there is
// space again. So is every descriptor that was opened while the first one was open.
type osFile struct {
	name    string
	extents Extents     // nil on most file systems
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

// reopen closes the descriptors and opens the file again. If that fails, reads and writes fail
// until a later write reopens the file.
func (f *osFile) reopen() {
	f.writes.Lock()
	defer f.writes.Unlock()
	if !f.refused.Load() || f.closed {
		return // Another write has reopened the file, or the file is closed.
	}
	if f.locked {
		f.refused.Store(false)
		return
	}
	// Flush before taking mu. Otherwise the Close below would write the dirty pages while all reads
	// wait for mu.
	_ = f.h.Datasync()
	f.mu.Lock()
	defer f.mu.Unlock()
	_ = f.h.Close() // Close would only report the lack of space again.
	h, err := f.h.fs.open(f.name, f.h.writable)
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

func (f *osFile) Lock() error {
	defer f.exclude()()
	err := f.h.Lock()
	if err == nil {
		f.locked = true
	}
	return err
}

func (f *osFile) Close() error {
	defer f.exclude()()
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
