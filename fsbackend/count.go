package fsbackend

import (
	"sync/atomic"
	"time"
)

// Counters count the operations of an FS that [Count] returned, for metrics and tests. Read them
// with Load at any time.
type Counters struct {
	Reads        atomic.Int64 // calls of ReadAt, ReadDirectAt and ReadUncachedAt
	ReadNanos    atomic.Int64 // total duration of the calls that Reads counts
	Writes       atomic.Int64 // calls of WriteAt and WriteDirectAt
	Datasyncs    atomic.Int64 // calls of Datasync
	Syncs        atomic.Int64 // calls of File.Sync
	DirSyncs     atomic.Int64 // calls of SyncDir
	ReadBytes    atomic.Int64 // bytes read
	WrittenBytes atomic.Int64 // bytes written
	Opens        atomic.Int64 // files created or opened
	Lists        atomic.Int64 // calls of List
	Stats        atomic.Int64 // calls of Stat
	Errors       atomic.Int64 // failed calls of WriteAt, Datasync, Sync and SyncDir
}

// Count returns an FS that counts every operation and passes it to fs. It costs one or two atomic
// additions per operation.
func Count(fs FS) (FS, *Counters) {
	c := new(Counters)
	return &countFS{FS: fs, c: c}, c
}

type countFS struct {
	FS
	c *Counters
}

// Unwrap returns the FS whose operations are counted.
func (f *countFS) Unwrap() FS { return f.FS }

func (f *countFS) Create(name string) (File, error)   { return f.file(f.FS.Create(name)) }
func (f *countFS) Open(name string) (File, error)     { return f.file(f.FS.Open(name)) }
func (f *countFS) OpenRead(name string) (File, error) { return f.file(f.FS.OpenRead(name)) }

// file takes the result of an open or create. If that succeeded, it counts the call and wraps the
// file.
func (f *countFS) file(file File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	f.c.Opens.Add(1)
	return &countFile{File: file, c: f.c}, nil
}

func (f *countFS) List(dir string) ([]string, error) {
	f.c.Lists.Add(1)
	return f.FS.List(dir)
}

func (f *countFS) Stat(name string) (Info, error) {
	f.c.Stats.Add(1)
	return f.FS.Stat(name)
}

func (f *countFS) SyncDir(dir string) error {
	f.c.DirSyncs.Add(1)
	return f.c.countError(f.FS.SyncDir(dir))
}

// countError counts a failed call if err is not nil. It returns err unchanged.
func (c *Counters) countError(err error) error {
	if err != nil {
		c.Errors.Add(1)
	}
	return err
}

type countFile struct {
	File
	c *Counters
}

// Unwrap returns the file whose operations are counted.
func (f *countFile) Unwrap() File { return f.File }

func (f *countFile) ReadAt(p []byte, off int64) (int, error) {
	begun := time.Now()
	n, err := f.File.ReadAt(p, off)
	f.c.countRead(n, begun)
	return n, err
}

func (f *countFile) ReadUncachedAt(p []byte, off int64) (int, error) {
	begun := time.Now()
	n, err := f.File.ReadUncachedAt(p, off)
	f.c.countRead(n, begun)
	return n, err
}

// ReadDirectAt implements [DirectReader].
func (f *countFile) ReadDirectAt(p []byte, off int64) (int, error) {
	begun := time.Now()
	n, err := ReadDirectAt(f.File, p, off)
	f.c.countRead(n, begun)
	return n, err
}

// countRead counts a read of n bytes that started at the time begun and has just ended.
func (c *Counters) countRead(n int, begun time.Time) {
	c.Reads.Add(1)
	c.ReadNanos.Add(int64(time.Since(begun)))
	c.ReadBytes.Add(int64(n))
}

func (f *countFile) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	f.c.Writes.Add(1)
	f.c.WrittenBytes.Add(int64(n))
	return n, f.c.countError(err)
}

// WriteDirectAt implements [DirectWriter].
func (f *countFile) WriteDirectAt(p []byte, off int64) (int, error) {
	n, err := WriteDirectAt(f.File, p, off)
	f.c.Writes.Add(1)
	f.c.WrittenBytes.Add(int64(n))
	return n, f.c.countError(err)
}

func (f *countFile) Datasync() error {
	f.c.Datasyncs.Add(1)
	return f.c.countError(f.File.Datasync())
}

func (f *countFile) Sync() error {
	f.c.Syncs.Add(1)
	return f.c.countError(f.File.Sync())
}
