package stalefs

import (
	"math"

	"ostor/fsbackend"
)

// New returns under as seen by a host with the given cache. Files are identified by their method
// Identity() any if they have it, otherwise by their names.
func New(under fsbackend.FS, cache *Cache) fsbackend.FS { return &host{FS: under, cache: cache} }

type host struct {
	fsbackend.FS
	cache  *Cache
	byName bool
}

// Unwrap returns the FS below.
func (h *host) Unwrap() fsbackend.FS { return h.FS }

func (h *host) Create(name string) (fsbackend.File, error)   { return h.file(h.FS.Create(name)) }
func (h *host) Open(name string) (fsbackend.File, error)     { return h.file(h.FS.Open(name)) }
func (h *host) OpenRead(name string) (fsbackend.File, error) { return h.file(h.FS.OpenRead(name)) }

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

type file struct {
	fsbackend.File
	id    any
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
	f.cache.Wrote(f.id, p[:n], off, false)
	return n, err
}

// WriteDirectAt implements fsbackend.DirectWriter.
func (f *file) WriteDirectAt(p []byte, off int64) (int, error) {
	n, err := fsbackend.WriteDirectAt(f.File, p, off)
	f.cache.Wrote(f.id, p[:n], off, true)
	return n, err
}

func (f *file) Truncate(size int64) error {
	defer f.cache.Drop(f.id, size, math.MaxInt64-size)
	return f.File.Truncate(size)
}

func (f *file) PunchHole(off, length int64) error {
	defer f.cache.Drop(f.id, off, length)
	return f.File.PunchHole(off, length)
}
