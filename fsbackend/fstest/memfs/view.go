package memfs

import (
	"bytes"
	"maps"
	"slices"
)

const (
	pageBytes  = 4096
	chunkPages = 256 // pages in a chunk, which is 1 MiB of a file
	sector     = 512 // a disk writes a sector completely or not at all
)

type page [pageBytes]byte

// zeroPage is the shared page for all space that was reserved or filled with zeroes. No view owns
// it, so a write of other bytes copies it.
var zeroPage page

func isZero(p []byte) bool {
	for part := range slices.Chunk(p, pageBytes) {
		if !bytes.Equal(part, zeroPage[:len(part)]) {
			return false
		}
	}
	return true
}

// token identifies the view that may change a page or chunk in place. It has a field, because
// pointers to values of size zero need not differ.
type token struct{ _ byte }

// slot is the place of one page in a chunk.
type slot struct {
	owner *token // the view that may change the page in place; nil if none may
	p     *page  // nil = a hole
}

// chunk is the table of the pages in one MiB of a file.
type chunk struct {
	owner *token // the view that may change the table in place
	slots [chunkPages]slot
}

// view is the content of a file at one time, as a sparse array of pages. Views share chunks and
// pages. A view changes a chunk or page in place only if it carries the view's own token, and
// copies it first otherwise. So a snapshot copies only one pointer per MiB.
type view struct {
	own    *token
	chunks map[int64]*chunk
	size   int64 // size of the file in bytes
	pages  int64 // pages that are not holes
}

func newView() *view { return &view{own: new(token), chunks: make(map[int64]*chunk)} }

// snapshot returns a view with the same content. Both views get new tokens, so that each of them
// copies a shared page before it changes that page.
func (v *view) snapshot() *view {
	v.own = new(token)
	return &view{own: new(token), chunks: maps.Clone(v.chunks), size: v.size, pages: v.pages}
}

// at returns page n for reading, nil for a hole.
func (v *view) at(n int64) *page {
	c := v.chunks[n/chunkPages]
	if c == nil {
		return nil
	}
	return c.slots[n%chunkPages].p
}

// slot returns the entry for page n in its chunk, so that the caller can change it. It first
// creates the chunk, or copies it if the view does not own it.
func (v *view) slot(n int64) *slot {
	c := v.chunks[n/chunkPages]
	switch {
	case c == nil:
		c = &chunk{owner: v.own}
		v.chunks[n/chunkPages] = c
	case c.owner != v.own:
		c = &chunk{owner: v.own, slots: c.slots}
		v.chunks[n/chunkPages] = c
	}
	return &c.slots[n%chunkPages]
}

// read fills p with the content at off. The range must be within the size.
func (v *view) read(p []byte, off int64) {
	for len(p) > 0 {
		inPage := off % pageBytes
		n := min(len(p), int(pageBytes-inPage))
		if pg := v.at(off / pageBytes); pg != nil {
			copy(p[:n], pg[inPage:])
		} else {
			clear(p[:n])
		}
		p = p[n:]
		off += int64(n)
	}
}

// write writes p at off and increases the size if necessary. The view may keep whole pages of p
// instead of copying them, so p must never change.
func (v *view) write(p []byte, off int64) {
	for len(p) > 0 {
		inPage := off % pageBytes
		n := min(len(p), int(pageBytes-inPage))
		s := v.slot(off / pageBytes)
		if s.p == nil {
			*s = slot{p: &zeroPage}
			v.pages++
		}
		switch {
		case s.p == &zeroPage && isZero(p[:n]):
			// Zeroes need no page of their own.
		case s.owner == v.own:
			// The page belongs to this view alone, so change it in place.
			copy(s.p[inPage:], p[:n])
		case n == pageBytes:
			// Use the caller's bytes as the page. It has no owner, so the next write copies it.
			*s = slot{p: (*page)(p)}
		default:
			// The page is shared, so change a copy of it.
			*s = slot{owner: v.own, p: new(*s.p)}
			copy(s.p[inPage:], p[:n])
		}
		p = p[n:]
		off += int64(n)
		v.size = max(v.size, off)
	}
}

// missing returns how many of the pages that [off, off+length) touches are holes.
func (v *view) missing(off, length int64) int64 {
	var n int64
	for i := off / pageBytes; length > 0 && i <= (off+length-1)/pageBytes; i++ {
		if v.at(i) == nil {
			n++
		}
	}
	return n
}

// reserve replaces the holes in [off, off+length) by zero pages, and increases the size if
// necessary.
func (v *view) reserve(off, length int64) {
	for i := off / pageBytes; i <= (off+length-1)/pageBytes; i++ {
		if v.at(i) == nil {
			*v.slot(i) = slot{p: &zeroPage}
			v.pages++
		}
	}
	v.size = max(v.size, off+length)
}

// punch fills [off, end) with zeros and turns its whole pages into holes. The size does not change.
func (v *view) punch(off, end int64) {
	size := v.size
	for off < end {
		n := off / pageBytes
		to := min(end, (n+1)*pageBytes)
		whole := off%pageBytes == 0 && to%pageBytes == 0
		switch {
		case v.chunks[n/chunkPages] == nil: // the whole chunk is a hole already, so skip to its end
			to = min(end, (n/chunkPages+1)*chunkPages*pageBytes)
		case v.at(n) == nil: // the page is a hole already
		case whole:
			*v.slot(n) = slot{}
			v.pages--
		default:
			v.write(zeroPage[:to-off], off)
		}
		off = to
	}
	v.size = size // the write of zeros may have increased the size
}

// truncate sets the size. If the file grows again later, the new part reads as zeros.
func (v *view) truncate(size int64) {
	if size < v.size {
		// Clear everything up to the end of the last page, and drop the chunks beyond the new size.
		v.punch(size, (v.size+pageBytes-1)/pageBytes*pageBytes)
		for n := range v.chunks {
			if n*chunkPages*pageBytes >= size {
				delete(v.chunks, n)
			}
		}
	}
	v.size = size
}
