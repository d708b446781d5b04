package faultfs

import (
	"io/fs"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

const sector = 512 // a disk writes a sector completely or not at all

// Create implements fsbackend.FS.
func (f *FS) Create(name string) (fsbackend.File, error) {
	return f.open(OpCreate, "create", name, f.under.Create)
}

// Open implements fsbackend.FS.
func (f *FS) Open(name string) (fsbackend.File, error) {
	return f.open(OpOpen, "open", name, f.under.Open)
}

// OpenRead implements fsbackend.FS.
func (f *FS) OpenRead(name string) (fsbackend.File, error) {
	return f.open(OpOpen, "open", name, f.under.OpenRead)
}

// open calls the function open to open or create a file, unless a rule prevents it. It wraps the
// file, so that the rules apply to it too.
func (f *FS) open(op Op, verb, name string, open func(string) (fsbackend.File, error)) (fsbackend.File, error) {
	h, err := query(f.hit(op, name), nil, verb, name, func() (fsbackend.File, error) { return open(name) })
	// A rule with Lie has skipped the open. The caller needs a real file, so open it all the same.
	if err == nil && h == nil {
		h, err = open(name)
	}
	// An open that a rule makes fail may still have opened the file, which must then be closed.
	if err != nil {
		if h != nil {
			_ = h.Close()
		}
		return nil, err
	}
	return &file{fs: f, under: h}, nil
}

// query is like Rule.apply, for an operation with a result. Another goroutine may perform a delayed
// operation (Rule.Stuck) after its caller has returned, so the result is passed through an atomic
// pointer.
func query[T any](r *Rule, of *file, verb, name string, land func() (T, error)) (T, error) {
	var result atomic.Pointer[T]
	result.Store(new(T))
	err := r.apply(of, verb, name, func() error {
		value, err := land()
		result.Store(&value)
		return err
	})
	return *result.Load(), err
}

// Rename implements fsbackend.FS.
func (f *FS) Rename(from, to string) error {
	return f.do(OpRename, "rename", from, func() error { return f.under.Rename(from, to) }, to)
}

// Remove implements fsbackend.FS.
func (f *FS) Remove(name string) error {
	return f.do(OpRemove, "remove", name, func() error { return f.under.Remove(name) })
}

// MkdirAll implements fsbackend.FS.
func (f *FS) MkdirAll(name string) error {
	return f.do(OpMkdir, "mkdir", name, func() error { return f.under.MkdirAll(name) })
}

// List implements fsbackend.FS.
func (f *FS) List(dir string) (names []string, err error) {
	names, err = query(f.hit(OpList, dir), nil, "list", dir, func() ([]string, error) { return f.under.List(dir) })
	if err != nil {
		return nil, err
	}
	return names, nil
}

// Stat implements fsbackend.FS.
func (f *FS) Stat(name string) (in fsbackend.Info, err error) {
	return query(f.hit(OpStat, name), nil, "stat", name, func() (fsbackend.Info, error) { return f.under.Stat(name) })
}

// SyncDir implements fsbackend.FS.
func (f *FS) SyncDir(dir string) error {
	return f.do(OpSyncDir, "sync directory", dir, func() error { return f.under.SyncDir(dir) })
}

// file is an open file to which the rules of its FS apply.
type file struct {
	fs    *FS
	under fsbackend.File

	mu      sync.Mutex
	delayed int  // number of this file's operations that a Stuck has delayed
	closed  bool // Close was called; the real file is closed as soon as delayed is 0
}

// do runs an operation other than a read or write, and applies the rule that fires for it, if any.
// The function land performs the real operation, and verb names it in errors.
func (f *file) do(op Op, verb string, land func() error) error {
	return f.fs.hit(op, f.Name()).apply(f, verb, f.Name(), land)
}

func (f *file) Name() string { return f.under.Name() }

// Unwrap returns the real file, to which no rules apply.
func (f *file) Unwrap() fsbackend.File { return f.under }

func (f *file) Datasync() error {
	return f.do(OpDatasync, "datasync", f.under.Datasync)
}

func (f *file) Sync() error { return f.do(OpSync, "sync", f.under.Sync) }

func (f *file) Size() (n int64, err error) {
	return query(f.fs.hit(OpSize, f.Name()), f, "stat", f.Name(), f.under.Size)
}

func (f *file) Truncate(size int64) error {
	return f.do(OpTruncate, "truncate", func() error { return f.under.Truncate(size) })
}

// Allocate fails with ENOSPC if the whole length does not fit in the limit of SetBudget.
func (f *file) Allocate(off, length int64) error {
	return f.do(OpAllocate, "allocate", func() error {
		if f.fs.spend(length) < length {
			return noSpace("allocate", f.Name())
		}
		return f.under.Allocate(off, length)
	})
}

func (f *file) PunchHole(off, length int64) error {
	return f.do(OpPunch, "punch hole", func() error { return f.under.PunchHole(off, length) })
}

func (f *file) Lock() error { return f.do(OpLock, "lock", f.under.Lock) }

// Close closes the real file, unless a Stuck has delayed operations on it. Then the last of these
// operations closes it.
func (f *file) Close() error {
	f.mu.Lock()
	f.closed = true
	delayed := f.delayed
	f.mu.Unlock()
	if delayed > 0 {
		return nil
	}
	return f.under.Close()
}

// keepOpen keeps the real file open, even after Close, until the returned function is called.
func (f *file) keepOpen() (end func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.delayed++
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.delayed--
		if f.delayed == 0 && f.closed {
			_ = f.under.Close()
		}
	}
}

func (f *file) ReadAt(p []byte, off int64) (int, error) { return f.read(p, off, f.under.ReadAt) }

func (f *file) ReadUncachedAt(p []byte, off int64) (int, error) {
	return f.read(p, off, f.under.ReadUncachedAt)
}

// read reads with the function readAt, and applies the rule that fires for the read, if any.
func (f *file) read(p []byte, off int64, readAt func(p []byte, off int64) (int, error)) (int, error) {
	r := f.fs.hit(OpRead, f.Name())
	if r == nil {
		return readAt(p, off)
	}
	if r.Then != nil {
		defer r.Then()
	}
	if r.Delay > 0 {
		time.Sleep(r.Delay)
	}
	switch {
	// Postpone the read until Stuck.Release.
	case r.Stuck != nil:
		var n int
		err := r.Stuck.delay(f, r.failure("read", f.Name()), func() (err error) {
			// Without Hang the caller has returned already, and may be reusing its buffer.
			if r.Stuck.Hang {
				n, err = readAt(p, off)
			}
			return err
		})
		return n, err
	// The read succeeds, with r.Flip bits flipped.
	case r.passes() || r.Lie:
		n, err := readAt(p, off)
		f.fs.flip(p[:n], r.Flip)
		return n, err
	}

	// The read fails. r.Land says how many bytes it returns all the same.
	n := 0
	readsPart := r.Land == Short && len(p) > 0
	if r.Land == Whole || readsPart {
		n, _ = readAt(p, off)
		if r.Land == Short {
			n = f.fs.intn(n + 1)
		}
	}
	return n, r.failure("read", f.Name())
}

// flip flips random bits of p.
func (f *FS) flip(p []byte, bits int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for range bits {
		if len(p) > 0 {
			p[f.rnd.IntN(len(p))] ^= 1 << f.rnd.IntN(8)
		}
	}
}

// intn returns a random number in [0, n).
func (f *FS) intn(n int) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.rnd.IntN(n)
}

// spend takes up to n bytes from the limit of SetBudget. It returns how many bytes it got.
func (f *FS) spend(n int64) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.budget < 0 {
		return n
	}
	n = min(n, f.budget)
	f.budget -= n
	return n
}

func noSpace(op, name string) error {
	return &fault.Error{Kind: fault.NoSpace, Err: &fs.PathError{Op: op, Path: name, Err: syscall.ENOSPC}}
}

// WriteAt writes, and applies the rule that fires for the write, if any.
func (f *file) WriteAt(p []byte, off int64) (int, error) {
	r := f.fs.hit(OpWrite, f.Name())
	if r == nil {
		return f.write(p, off)
	}
	if r.Then != nil {
		defer r.Then()
	}
	if r.Delay > 0 {
		time.Sleep(r.Delay)
	}
	failure := r.failure("write", f.Name())
	switch {
	// The rule only delays the write, or flips bits.
	case r.passes():
		return f.write(p, off)
	// Report success without writing.
	case r.Lie:
		return len(p), nil
	// Postpone the write until Stuck.Release. With Hang the caller waits, and otherwise it gets the
	// error at once.
	case r.Stuck != nil:
		kept := append([]byte(nil), p...) // the caller may reuse its buffer before the write is done
		n := 0
		err := r.Stuck.delay(f, failure, func() error {
			m, err := f.under.WriteAt(kept, off)
			// Without Hang the caller has returned already, so n must not change.
			if r.Stuck.Hang {
				n = m
			}
			return err
		})
		return n, err
	}

	// The write fails. r.Land says which of its bytes reach the file all the same.
	n := 0
	switch r.Land {
	case Whole:
		_, _ = f.under.WriteAt(p, off)
	case Short:
		// Write a random number of whole sectors.
		n = min(len(p), f.fs.intn(len(p)/sector+1)*sector)
		_, _ = f.under.WriteAt(p[:n], off)
	case Torn:
		// Write each sector with a probability of one half.
		for i := 0; i < len(p); {
			// Find the end of the file's sector in which byte i of p lands.
			to := min(len(p), i+sector-int((off+int64(i))%sector))
			if f.fs.intn(2) == 0 {
				_, _ = f.under.WriteAt(p[i:to], off+int64(i))
			}
			i = to
		}
	}
	return n, failure
}

// write writes as much of p as the limit of SetBudget allows. It returns ENOSPC if that is not all.
func (f *file) write(p []byte, off int64) (int, error) {
	fits := f.fs.spend(int64(len(p)))
	if fits == int64(len(p)) {
		return f.under.WriteAt(p, off)
	}
	n, err := f.under.WriteAt(p[:fits], off)
	if err == nil {
		err = noSpace("write", f.Name())
	}
	return n, err
}
