// Package stalefs simulates a host's page cache that returns old data. It is for tests.
//
// We have seen such a cache with ceph-fuse: after a host has read a page, it never sees the changes
// of other hosts, or its own direct writes. [New] gives such a cache to any FS:
//
//   - [fsbackend.File.ReadAt] keeps each page that it reads, and returns the kept page from then
//     on.
//   - WriteAt changes the kept page, but only in the cache of the host that writes.
//   - WriteDirectAt does not change the kept page.
//   - [fsbackend.File.ReadUncachedAt] returns the real content and drops the pages that it reads.
//     It cannot drop pages that are old because of a direct write. With ceph-fuse, these are in the
//     cache of the mount's process, which nothing can empty.
//
// Names, sizes and locks come from the FS below. The package starts no goroutines. Cache.mu is held
// while a page is read, so that its content is consistent.
package stalefs

import (
	"errors"
	"io"
	"sync"

	"ostor/fsbackend"
)

const pageBytes = 4096

// Cache contains the pages that one host has read. All processes of a host can share it, each with
// its own FS. The zero value is an empty cache. It is safe for concurrent use.
type Cache struct {
	mu    sync.Mutex
	files map[any]map[int64]*page // by identity of the file and number of the page; nil for a dropped page
	stale int64                   // number of old pages that reads have returned

	earlier fsbackend.FS // the files as they were when the host read all of them (see Old); may be nil
}

// Old returns fsys as seen by a host whose cache holds the content of all files in another file
// system, the parameter "earlier". Tests use it with the result of a crash. Files are identified by
// their names.
//
// This cache is harsher than a real one. If the host changes a page before it has read that page, a
// read still returns the content that the page has in "earlier".
func Old(fsys, earlier fsbackend.FS) fsbackend.FS {
	return &host{FS: fsys, cache: &Cache{earlier: earlier}, byName: true}
}

// page is a cached page of a file.
type page struct {
	data   [pageBytes]byte
	direct bool // a direct write has made the page stale, so ReadUncachedAt cannot drop it
}

// StaleReads returns how many old pages were returned so far.
func (c *Cache) StaleReads() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stale
}

// Clear empties the cache, like a reboot.
func (c *Cache) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.files)
}

// ReadAt reads from a file through the cache. id is the identity of the file.
func (c *Cache) ReadAt(id any, file fsbackend.File, p []byte, off int64) (int, error) {
	n, err := file.ReadAt(p, off)
	failed := err != nil && !errors.Is(err, io.EOF)
	if n == 0 || failed {
		return n, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	// Replace the real bytes by the cached ones, page by page.
	for at := off &^ (pageBytes - 1); at < off+int64(n); at += pageBytes {
		pg, err := c.page(id, file, at)
		if err != nil {
			return 0, err
		}
		from, to := max(at, off), min(at+pageBytes, off+int64(n))
		if was := pg.data[from-at : to-at]; string(was) != string(p[from-off:to-off]) {
			copy(p[from-off:], was)
			c.stale++
		}
	}
	return n, err
}

// page returns the cached page at the offset at. If there is none, it reads the page and caches it.
// The caller holds c.mu.
func (c *Cache) page(id any, file fsbackend.File, at int64) (*page, error) {
	// A nil entry in the map marks a page that an uncached read has dropped. Such a page is read
	// from the real file, and never from c.earlier.
	pg, wasDropped := c.files[id][at/pageBytes]
	if pg != nil {
		return pg, nil
	}
	pg = new(page)
	if wasDropped || !c.readEarlier(pg, file.Name(), at) {
		if _, err := file.ReadAt(pg.data[:], at); err != nil && !errors.Is(err, io.EOF) {
			return nil, err
		}
	}
	c.keep(id, at/pageBytes, pg)
	return pg, nil
}

// keep caches pg as page number n of a file. A nil pg marks the page as dropped. The caller holds
// c.mu.
func (c *Cache) keep(id any, n int64, pg *page) {
	if c.files == nil {
		c.files = make(map[any]map[int64]*page)
	}
	if c.files[id] == nil {
		c.files[id] = make(map[int64]*page)
	}
	c.files[id][n] = pg
}

// readEarlier fills pg with a page of the file as it is in c.earlier. It returns false if there is
// no such page.
func (c *Cache) readEarlier(pg *page, name string, at int64) bool {
	if c.earlier == nil {
		return false
	}
	f, err := c.earlier.OpenRead(name)
	if err != nil {
		return false
	}
	defer f.Close()
	n, _ := f.ReadAt(pg.data[:], at)
	return n > 0
}

// ReadUncachedAt reads the real content, and drops the cached pages of the range, except for those
// that a direct write has made stale.
func (c *Cache) ReadUncachedAt(id any, file fsbackend.File, p []byte, off int64) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for n := off / pageBytes; n*pageBytes < off+int64(len(p)); n++ {
		if pg := c.files[id][n]; pg == nil || !pg.direct {
			c.keep(id, n, nil)
		}
	}
	return file.ReadUncachedAt(p, off)
}

// Wrote updates the cache after this host has written p to a file. An ordinary write changes the
// cached pages. A direct write leaves them as they are, and marks them as stale for good.
func (c *Cache) Wrote(id any, p []byte, off int64, direct bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	pages := c.files[id]
	if len(pages) == 0 {
		return
	}
	// Visit each page that the write touches. "at" is the offset at which the page begins.
	for at := off &^ (pageBytes - 1); at < off+int64(len(p)); at += pageBytes {
		pg := pages[at/pageBytes]
		switch {
		case pg == nil:
		case direct:
			pg.direct = true
		default:
			// Copy the part of the write that lies within this page.
			from, to := max(at, off), min(at+pageBytes, off+int64(len(p)))
			copy(pg.data[from-at:to-at], p[from-off:])
		}
	}
}

// Drop removes the pages of [off, off+length) after this host has punched or truncated the range.
func (c *Cache) Drop(id any, off, length int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for n := range c.files[id] {
		if n*pageBytes < off+length && (n+1)*pageBytes > off {
			delete(c.files[id], n)
		}
	}
}
