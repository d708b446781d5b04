package memfs

import (
	"bytes"
	"io"
	"io/fs"
	"sync/atomic"
	"syscall"
)

// file is an open file.
type file struct {
	fs       *FS
	n        *node
	name     string
	writable bool
	closed   atomic.Bool
}

func (f *file) Name() string { return f.name }

// Identity returns the same value for all open files that refer to one file, whatever its name.
func (f *file) Identity() any { return f.n }

// usable returns an error if the file is closed, if toWrite is set and the file is read-only, or if
// the range is invalid. op names the operation in the error.
func (f *file) usable(op string, toWrite bool, off, length int64) error {
	switch {
	case f.closed.Load():
		return pathError(op, f.name, fs.ErrClosed)
	case toWrite && !f.writable:
		return pathError(op, f.name, syscall.EBADF)
	// The sum is negative if the end of the range overflows.
	case off < 0 || length < 0 || off+length < 0:
		return pathError(op, f.name, syscall.EINVAL)
	}
	return nil
}

func (f *file) ReadAt(p []byte, off int64) (int, error) {
	const toWrite = false
	if err := f.usable("read", toWrite, off, int64(len(p))); err != nil {
		return 0, err
	}
	f.fs.gate.RLock()
	defer f.fs.gate.RUnlock()
	f.n.mu.RLock()
	defer f.n.mu.RUnlock()
	if len(p) == 0 {
		return 0, nil
	}
	n := int(min(int64(len(p)), max(0, f.n.now.size-off)))
	f.n.now.read(p[:n], off)
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

// ReadUncachedAt is the same as ReadAt, because there is no cache.
func (f *file) ReadUncachedAt(p []byte, off int64) (int, error) { return f.ReadAt(p, off) }

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	const toWrite = true
	if err := f.usable("write", toWrite, off, int64(len(p))); err != nil || len(p) == 0 {
		return 0, err
	}
	write := fileOp{kind: opWrite, off: off, end: off + int64(len(p))}
	// Keep no copy of a write that has only zeroes, because each server fills megabytes of its log
	// with zeroes.
	if !isZero(p) {
		write.data = bytes.Clone(p)
	}
	if err := f.apply("write", write); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (f *file) Truncate(size int64) error {
	const toWrite = true
	if err := f.usable("truncate", toWrite, size, 0); err != nil {
		return err
	}
	return f.apply("truncate", fileOp{kind: opTruncate, end: size})
}

func (f *file) Allocate(off, length int64) error {
	const toWrite = true
	if err := f.usable("allocate", toWrite, off, length); err != nil {
		return err
	}
	if length == 0 {
		return pathError("allocate", f.name, syscall.EINVAL)
	}
	return f.apply("allocate", fileOp{kind: opAllocate, off: off, end: off + length})
}

func (f *file) PunchHole(off, length int64) error {
	const toWrite = true
	if err := f.usable("punch hole", toWrite, off, length); err != nil {
		return err
	}
	if length == 0 {
		return pathError("punch hole", f.name, syscall.EINVAL)
	}
	return f.apply("punch hole", fileOp{kind: opPunch, off: off, end: off + length})
}

// apply changes the content, and remembers the change until the next sync. It returns ENOSPC if the
// change needs more pages than the capacity allows.
func (f *file) apply(op string, o fileOp) error {
	f.fs.gate.RLock()
	defer f.fs.gate.RUnlock()
	n := f.n
	n.mu.Lock()
	defer n.mu.Unlock()
	var reserved int64
	if o.kind == opWrite || o.kind == opAllocate {
		reserved = n.now.missing(o.off, o.end-o.off)
		if err := f.fs.reservePages(reserved); err != nil {
			return pathError(op, f.name, err)
		}
	}
	pagesBefore := n.now.pages
	o.apply(n.now)
	n.since = append(n.since, o)
	n.bytes += o.written()
	n.foldOldest()

	// Count the pages that the change has taken or freed, apart from those that are reserved
	// already.
	f.fs.used.Add(n.now.pages - pagesBefore - reserved)
	return nil
}

func (f *file) Datasync() error { return f.sync("datasync") }

func (f *file) Sync() error { return f.sync("sync") }

// sync makes the file's changes durable, and calls the hooks before and after that. With
// SetRefusing, it drops the changes instead and returns EDQUOT, if there are any.
func (f *file) sync(op string) error {
	const toWrite, off, length = false, 0, 0
	if err := f.usable(op, toWrite, off, length); err != nil {
		return err
	}
	call(&f.fs.beforeSync, op, f.name)
	if f.fs.refusing.Load() && f.dropUnsynced() {
		return pathError(op, f.name, syscall.EDQUOT)
	}
	f.makeDurable()
	call(&f.fs.onSync, op, f.name)
	return nil
}

// makeDurable makes all changes since the last sync survive a crash.
func (f *file) makeDurable() {
	f.fs.gate.RLock()
	defer f.fs.gate.RUnlock()
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	// Apply the changes to the durable content, too. Taking a snapshot of the current content would
	// cost more, because each small write to a log would then copy a page and its table of pages.
	for _, o := range f.n.since {
		o.apply(f.n.durable)
	}
	clear(f.n.since)
	f.n.since = f.n.since[:0]
	f.n.bytes = 0
}

// dropUnsynced undoes all changes since the last sync. It reports whether there were any.
func (f *file) dropUnsynced() bool {
	f.fs.gate.RLock()
	defer f.fs.gate.RUnlock()
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	if len(f.n.since) == 0 {
		return false
	}
	before := f.n.now.pages
	f.n.now = f.n.durable.snapshot()
	f.fs.used.Add(f.n.now.pages - before)
	clear(f.n.since)
	f.n.since = f.n.since[:0]
	f.n.bytes = 0
	return true
}

func (f *file) Size() (int64, error) {
	const toWrite, off, length = false, 0, 0
	if err := f.usable("stat", toWrite, off, length); err != nil {
		return 0, err
	}
	f.n.mu.RLock()
	defer f.n.mu.RUnlock()
	return f.n.now.size, nil
}

// Lock takes the advisory lock of the file. It fails if another open file has that lock.
func (f *file) Lock() error {
	const toWrite, off, length = false, 0, 0
	if err := f.usable("lock", toWrite, off, length); err != nil {
		return err
	}
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	if f.n.lock != nil && f.n.lock != f {
		return pathError("lock", f.name, syscall.EWOULDBLOCK)
	}
	f.n.lock = f
	return nil
}

// Close releases the file's lock. It frees the space of a removed file if nobody else has it open.
func (f *file) Close() error {
	if f.closed.Swap(true) {
		return pathError("close", f.name, fs.ErrClosed)
	}
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	if f.n.lock == f {
		f.n.lock = nil
	}
	f.n.opens--
	f.fs.free(f.n)
	return nil
}
