package listing

import (
	"context"

	"ostor/internal/cluster"
)

// Listings of versions and of uploads are merged like listings of objects (objects.go), with one
// difference. A key can have several rows, which all come from one server. So a row with the same
// key as the last one must not be dropped. Only common prefixes come from several servers.

// row is a version or an upload.
type row interface{ cluster.Entry | cluster.Upload }

// rowPage is a page of a name server.
type rowPage[T row] struct {
	rows     []T
	prefixes []string
	more     bool
}

// rowStream is the part of a listing that one name server has.
type rowStream[T row] struct {
	// read returns the next page, with at most limit items. passed is the last common prefix on the
	// merged page. read skips all keys up to that prefix and below it.
	read func(ctx context.Context, passed string, limit int) (rowPage[T], error)
	key  func(*T) string
	size func(*T) int // returns the bytes of memory that a row takes

	page    rowPage[T]
	r, p    int  // the indexes of the next items in page.rows and page.prefixes
	started bool // the first page has been read
}

func (s *rowStream[T]) empty() bool { return s.r == len(s.page.rows) && s.p == len(s.page.prefixes) }

// head returns the next name of the stream, and whether it is a common prefix. It is the smaller of
// the next prefix, at index s.p, and the next row, at index s.r. The stream must not be empty.
func (s *rowStream[T]) head() (name string, prefix bool) {
	if s.p < len(s.page.prefixes) {
		if s.r == len(s.page.rows) || s.page.prefixes[s.p] < s.key(&s.page.rows[s.r]) {
			return s.page.prefixes[s.p], true
		}
	}
	return s.key(&s.page.rows[s.r]), false
}

// ready skips the stream's common prefixes up to passed, which are already on the merged page. It
// reads further pages until the stream has an item or has ended.
func (s *rowStream[T]) ready(ctx context.Context, passed string, limit int) (err error) {
	for {
		// s.p is the index of the stream's next common prefix.
		for passed != "" && s.p < len(s.page.prefixes) && s.page.prefixes[s.p] <= passed {
			s.p++
		}
		ended := s.started && !s.page.more
		if !s.empty() || ended {
			return nil
		}
		s.page, err = s.read(ctx, passed, limit)
		if err != nil {
			return err
		}
		// Begin at the first row and the first prefix of the new page.
		s.started = true
		s.r = 0
		s.p = 0
	}
}

// mergedRows is a page of merged results, in order. The rows point into the pages of the name
// servers.
type mergedRows[T row] struct {
	rows     []*T
	prefixes []string
	more     bool
	last     string // the last returned key or prefix
	passed   string // the last common prefix that was returned
	size     pageSize
}

// mergeRows merges the versions or uploads of several name servers, and their common prefixes, and
// returns the first limit items.
func mergeRows[T row](ctx context.Context, streams []rowStream[T], limit int) (out mergedRows[T], err error) {
	out.rows = make([]*T, 0, min(limit, MaxItems))
	out.size.limit = limit

	// Read the first pages of several name servers at the same time.
	firstLimit := out.size.wanted(len(streams))
	if len(streams) > 1 {
		err := inParallel(ctx, len(streams), func(ctx context.Context, i int) error {
			const noPrefixYet = ""
			return streams[i].ready(ctx, noPrefixYet, firstLimit)
		})
		if err != nil {
			return out, err
		}
	}

	for {
		// If the only name server has filled the page, it has also said whether there is more.
		if s := &streams[0]; len(streams) == 1 && out.size.full() && s.empty() {
			out.more = s.page.more
			return out, nil
		}

		// Find the stream with the smallest next item. If one of several streams needs another
		// page, ask it for about half of what is still missing.
		nextLimit := out.size.wanted(min(len(streams), 2))
		var least *rowStream[T]
		var name string
		var prefix bool
		for i := range streams {
			s := &streams[i]
			if err := s.ready(ctx, out.passed, nextLimit); err != nil {
				return out, err
			}
			if s.empty() {
				continue
			}
			if head, isPrefix := s.head(); least == nil || head < name {
				least = s
				name = head
				prefix = isPrefix
			}
		}
		// Stop when all streams have ended, or when the page is full. In the second case, the item
		// that was found shows that another page follows.
		out.more = least != nil && out.size.full()
		if least == nil || out.more {
			return out, nil
		}

		// Move that item to the page, and advance its stream's index of prefixes (p) or of rows
		// (r).
		out.last = name
		if prefix {
			out.prefixes = append(out.prefixes, name)
			out.passed = name
			out.size.add(len(name))
			least.p++
			continue
		}
		r := &least.page.rows[least.r]
		out.rows = append(out.rows, r)
		out.size.add(least.size(r))
		least.r++
	}
}
