package stalefs

import (
	"math"

	"ostor/fsbackend"
)

// New returns the given file system as a host with the given cache sees it. The cache identifies
// files by their method Identity() any if they have it, and otherwise by their names.
func New(under fsbackend.FS, cache *Cache) fsbackend.FS { return &host{FS: under, cache: cache} }

// host is a file system whose files are read through the cache of one host.
type host struct {
	fsbackend.FS
	cache  *Cache
	byName bool // the cache identifies files by their names, even if they have a method Identity
}

// Unwrap returns the file system behind the cache.
func (h *host) Unwrap() fsbackend.FS { return h.FS }

func (h *host) Create(name string) (fsbackend.File, error)   { return h.file(h.FS.Create(name)) }
func (h *host) Open(name string) (fsbackend.File, error)     { return h.file(h.FS.Open(name)) }
func (h *host) OpenRead(name string) (fsbackend.File, error) { return h.file(h.FS.OpenRead(name)) }

// file takes the results of an open call, and wraps the file so that it is read through the cache.
func (h *host) file(f fsbackend.File, err error) (fsbackend.File, error) {
	if err != nil {
		return nil, err
	}
	var id any = f.Name()
	if i, ok := f.(interface{ Identity() any }); ok && !h.byName {
		id = i.Identity()
	}
	return &file{File: f, id: id, cache: h.cache}, nil
}

// file is an open file that is read through a cache.
type file struct {
	fsbackend.File
	id    any // identifies the file in the cache
	cache *Cache
}

// Unwrap returns the file behind the cache.
func (f *file) Unwrap() fsbackend.File { return f.File }

func (f *file) ReadAt(p []byte, off int64) (int, error) { return f.cache.ReadAt(f.id, f.File, p, off) }

func (f *file) ReadUncachedAt(p []byte, off int64) (int, error) {
	return f.cache.ReadUncachedAt(f.id, f.File, p, off)
}

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	n, err := f.File.WriteAt(p, off)
	const direct = false
	f.cache.Wrote(f.id, p[:n], off, direct)
	return n, err
}

// WriteDirectAt implements fsbackend.DirectWriter.
func (f *file) WriteDirectAt(p []byte, off int64) (int, error) {
	n, err := fsbackend.WriteDirectAt(f.File, p, off)
	const direct = true
	f.cache.Wrote(f.id, p[:n], off, direct)
	return n, err
}

// Truncate truncates the file, and drops the cached pages from the new size on.
func (f *file) Truncate(size int64) error {
	defer f.cache.Drop(f.id, size, math.MaxInt64-size)
	return f.File.Truncate(size)
}

func (f *file) PunchHole(off, length int64) error {
	defer f.cache.Drop(f.id, off, length)
	return f.File.PunchHole(off, length)
}
