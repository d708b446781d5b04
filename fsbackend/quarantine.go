package fsbackend

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"

	"ostor/internal/fault"
)

// refusals are the errors that prove that a call will never take effect. EROFS and EBADF are not
// among them, because a cluster mount also returns these for a call that has reached only some of
// its servers.
var refusals = []error{
	fault.NoSpace, syscall.ENOSPC, syscall.EDQUOT, fault.NotSupported, errors.ErrUnsupported,
	fs.ErrExist, fs.ErrNotExist, fs.ErrPermission, fs.ErrClosed,
	syscall.EINVAL, syscall.EISDIR, syscall.ENOTDIR, syscall.EBUSY, syscall.EMFILE, syscall.ENFILE,
}

// MayStillHappen reports whether a change that has returned err is in doubt: the storage may
// perform it at any later time. See "Failed calls" in the package comment.
func MayStillHappen(err error) bool {
	if err == nil {
		return false
	}
	return !slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

// Quarantine is an FS that enforces the rule of "Failed calls" in the package comment. It remembers
// each change that is in doubt, and refuses to store anything where that change could land:
//
//	in doubt             refused from then on
//	WriteAt, PunchHole   writes to that range
//	Truncate             writes beyond that length
//	Datasync, Sync       writes to the file
//	Remove, Rename       writes to the file, and any new use of the name or of a name below it
//
// A late Create, MkdirAll, Allocate or SyncDir destroys nothing, so it causes no refusal. Reads,
// and calls that only free space, are never refused.
//
// A Quarantine lives only in memory, so the next process does not know which calls are in doubt. If
// [Quarantine.Err] returns an error, no later process may therefore continue to write these files.
type Quarantine struct {
	FS
	first atomic.Pointer[error] // the error of the first change in doubt; nil if there is none

	mu     sync.RWMutex      // guards the maps
	names  map[string]bool   // the names that a late call may still remove or replace
	ranges map[string][]span // for each file, the bytes that a late call may still change
}

// span is a range of bytes in a file. It includes off and excludes end.
type span struct{ off, end int64 }

var wholeFile = span{0, math.MaxInt64}

// NewQuarantine wraps fsys in a Quarantine. If fsys is a Quarantine already, it returns fsys. All
// packages that write the files of one owner must share the result.
func NewQuarantine(fsys FS) *Quarantine {
	if q, ok := fsys.(*Quarantine); ok {
		return q
	}
	return &Quarantine{FS: fsys, names: make(map[string]bool), ranges: make(map[string][]span)}
}

// Unwrap returns the FS that does the operations.
func (q *Quarantine) Unwrap() FS { return q.FS }

// Err returns the error of the first change that is in doubt, or nil.
func (q *Quarantine) Err() error {
	if err := q.first.Load(); err != nil {
		return *err
	}
	return nil
}

// Create implements FS. It refuses a name that a call in doubt may still remove or replace.
func (q *Quarantine) Create(name string) (File, error) {
	if err := q.checkNames(name); err != nil {
		return nil, err
	}
	f, err := q.FS.Create(name)
	if err != nil {
		return nil, q.noteNames(err)
	}
	return &quarantineFile{File: f, q: q, name: name}, nil
}

// Open implements FS. The returned file refuses writes that a call in doubt could destroy.
func (q *Quarantine) Open(name string) (File, error) {
	f, err := q.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return &quarantineFile{File: f, q: q, name: name}, nil
}

// Rename implements FS. It refuses if a call in doubt may still remove or replace one of the names,
// or change the bytes of the file.
func (q *Quarantine) Rename(from, to string) error {
	if err := q.checkNames(to); err != nil {
		return err
	}
	if err := q.checkRange(from, wholeFile); err != nil {
		return err
	}
	return q.noteNames(q.FS.Rename(from, to), from, to)
}

// Remove implements FS. If the removal is in doubt, any new use of the name is refused afterwards.
func (q *Quarantine) Remove(name string) error { return q.noteNames(q.FS.Remove(name), name) }

// MkdirAll implements FS. It refuses a name that a call in doubt may still remove or replace.
func (q *Quarantine) MkdirAll(name string) error {
	if err := q.checkNames(name); err != nil {
		return err
	}
	return q.noteNames(q.FS.MkdirAll(name))
}

// SyncDir implements FS. A SyncDir in doubt is recorded for Err, but causes no refusal.
func (q *Quarantine) SyncDir(dir string) error { return q.noteNames(q.FS.SyncDir(dir)) }

// noteNames records a failed call if err leaves it in doubt. names are those that the call would
// remove or replace, if any. It returns err unchanged.
func (q *Quarantine) noteNames(err error, names ...string) error {
	if !MayStillHappen(err) {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.first.CompareAndSwap(nil, new(err))
	for _, name := range names {
		q.names[name] = true
	}
	return err
}

// noteRange records a failed call if err leaves it in doubt. s is the part of the file that the
// call would change. It returns err unchanged.
func (q *Quarantine) noteRange(err error, name string, s span) error {
	if !MayStillHappen(err) {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.first.CompareAndSwap(nil, new(err))
	// Record each span only once, so that a PunchHole that keeps failing does not use up memory.
	if !slices.Contains(q.ranges[name], s) {
		q.ranges[name] = append(q.ranges[name], s)
	}
	return err
}

// checkNames returns an error if a name, or a directory above it, may still be removed or replaced.
func (q *Quarantine) checkNames(name string) error {
	if q.first.Load() == nil { // No call is in doubt.
		return nil
	}
	q.mu.RLock()
	defer q.mu.RUnlock()
	for at := name; at != "." && at != "/"; at = path.Dir(at) {
		if q.names[at] {
			return errInDoubt(name)
		}
	}
	return nil
}

// checkRange returns an error if a call in doubt may still change bytes of s, or remove or replace
// the file.
func (q *Quarantine) checkRange(name string, s span) error {
	if q.first.Load() == nil { // No call is in doubt.
		return nil
	}
	if err := q.checkNames(name); err != nil {
		return err
	}
	q.mu.RLock()
	defer q.mu.RUnlock()
	for _, doubtful := range q.ranges[name] {
		if overlaps := s.off < doubtful.end && doubtful.off < s.end; overlaps {
			return errInDoubt(name)
		}
	}
	return nil
}

func errInDoubt(name string) error {
	return fmt.Errorf("cannot write %s, because an earlier change of it has failed and may still happen: %w",
		name, fault.Unavailable)
}

// quarantineFile is a writable file of a Quarantine.
type quarantineFile struct {
	File
	q    *Quarantine
	name string
}

// Unwrap returns the file that does the operations.
func (f *quarantineFile) Unwrap() File { return f.File }

// ReadDirectAt implements [DirectReader].
func (f *quarantineFile) ReadDirectAt(p []byte, off int64) (int, error) {
	return ReadDirectAt(f.File, p, off)
}

func (f *quarantineFile) WriteAt(p []byte, off int64) (int, error) {
	return f.write(File.WriteAt, p, off)
}

// WriteDirectAt implements [DirectWriter].
func (f *quarantineFile) WriteDirectAt(p []byte, off int64) (int, error) {
	return f.write(WriteDirectAt, p, off)
}

// write calls writeAt, unless a call in doubt could destroy the bytes. If the write itself ends in
// doubt, its range is recorded, and later writes to that range are refused.
func (f *quarantineFile) write(writeAt func(File, []byte, int64) (int, error), p []byte, off int64) (int, error) {
	s := span{off, off + int64(len(p))}
	if err := f.q.checkRange(f.name, s); err != nil {
		return 0, err
	}
	n, err := writeAt(f.File, p, off)
	return n, f.q.noteRange(err, f.name, s)
}

// Datasync implements File. If the sync ends in doubt, all later writes to the file are refused.
func (f *quarantineFile) Datasync() error { return f.q.noteRange(f.File.Datasync(), f.name, wholeFile) }

// Sync implements File. If the sync ends in doubt, all later writes to the file are refused.
func (f *quarantineFile) Sync() error { return f.q.noteRange(f.File.Sync(), f.name, wholeFile) }

// Truncate implements File. If the call ends in doubt, later writes beyond size are refused.
func (f *quarantineFile) Truncate(size int64) error {
	return f.q.noteRange(f.File.Truncate(size), f.name, span{size, math.MaxInt64})
}

// Allocate implements File. A late allocation destroys nothing, so a call in doubt is recorded
// without a name or a range, and causes no refusal.
func (f *quarantineFile) Allocate(off, length int64) error {
	return f.q.noteNames(f.File.Allocate(off, length))
}

// PunchHole implements File. If the call ends in doubt, later writes to its range are refused.
func (f *quarantineFile) PunchHole(off, length int64) error {
	return f.q.noteRange(f.File.PunchHole(off, length), f.name, span{off, off + length})
}
