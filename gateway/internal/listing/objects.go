package listing

import (
	"context"
	"slices"
	"strings"

	"ostor/internal/cluster"
)

// Objects returns the first r.Limit names of a bucket. r.Limit must be at least 1. The page has
// fewer names if the budget runs out while delete markers are being skipped.
func Objects(ctx context.Context, t cluster.Topology, r cluster.ListRequest, budget Budget) (Page, error) {
	return eachShares(ctx, t, r.Bucket, func(shares []cluster.Share) (Page, error) {
		return listFrom(ctx, shares, r, budget)
	})
}

// listFrom merges the listings of the name servers in shares into one page.
func listFrom(ctx context.Context, shares []cluster.Share, r cluster.ListRequest, budget Budget) (Page, error) {
	m := objectMerge{request: r, streams: make([]stream, len(shares)), size: pageSize{limit: r.Limit}}
	m.out.Entries = make([]*cluster.Entry, 0, min(r.Limit, MaxItems))
	for i := range shares {
		m.streams[i].share = shares[i]
	}

	// Read the first pages. With a single name server, its page is the result, unless it has ended
	// early among delete markers.
	if len(shares) == 1 {
		only := &m.streams[0]
		if err := only.fill(ctx, r, r.Limit); err != nil {
			return Page{}, err
		}
		if !only.stopped() {
			m.takeAll(only)
			return m.out, nil
		}
	} else if err := fillAll(ctx, m.streams, r, m.size.wanted(len(shares))); err != nil {
		return Page{}, err
	}
	if err := m.run(ctx, budget); err != nil {
		return Page{}, err
	}
	return m.out, nil
}

// fillAll reads the first page of each name server, all at the same time.
func fillAll(ctx context.Context, streams []stream, r cluster.ListRequest, limit int) error {
	return inParallel(ctx, len(streams), func(ctx context.Context, i int) error {
		return streams[i].fill(ctx, r, limit)
	})
}

// objectMerge makes one page from the streams of the name servers.
type objectMerge struct {
	request cluster.ListRequest
	streams []stream
	size    pageSize
	out     Page
}

// takeAll uses the page of a stream as the result, without a merge. It is for a bucket that has
// only one name server.
func (m *objectMerge) takeAll(s *stream) {
	for i := range s.page.Entries {
		m.out.Entries = append(m.out.Entries, &s.page.Entries[i])
	}
	m.out.Prefixes = s.page.Prefixes
	m.out.More = s.page.More
	m.out.Last = s.page.Next
}

// run adds items until the page is full, the streams end, or the budget ends.
func (m *objectMerge) run(ctx context.Context, budget Budget) error {
	for {
		next, err := m.foremost(ctx)
		switch {
		case err != nil, next == nil:
			return err
		case m.size.full():
			m.out.More = true
			return nil
		case !next.empty():
			m.take(next)
			continue
		}

		// The stream that comes first has no item, because its name server has ended its page early
		// among delete markers. Read on only if the budget allows it.
		marker := m.markerAt(next.page.Next)
		goOn, err := budget.GoesOn(m.out.Empty())
		if err != nil {
			return err
		}
		if !goOn {
			m.out.More = true
			m.out.Last = marker
			return nil
		}
		if err := m.refill(ctx, next, marker); err != nil {
			return err
		}
	}
}

// foremost returns the stream that the merge must deal with next, or nil if all have ended. It is
// the one with the smallest position: its next item, or else the key at which its name server has
// stopped among delete markers.
func (m *objectMerge) foremost(ctx context.Context) (*stream, error) {
	var foremost *stream
	var least string
	for i := range m.streams {
		s := &m.streams[i]
		if err := m.ready(ctx, s); err != nil {
			return nil, err
		}
		var position string
		switch {
		case !s.empty():
			position, _ = s.head()
		case s.stopped():
			position = m.request.KeyOf(s.page.Next)
		default:
			continue
		}
		// A name server that has stopped at a key has already passed that key. So at the same
		// position, a stream with an item comes before one that has stopped.
		winsTie := foremost != nil && position == least && foremost.empty()
		if foremost == nil || position < least || winsTie {
			foremost = s
			least = position
		}
	}
	return foremost, nil
}

// ready prepares a stream for the merge. It drops a common prefix that is on the merged page
// already. If the stream is then empty, ready reads its next page, unless the stream has ended or
// its name server has stopped among delete markers.
func (m *objectMerge) ready(ctx context.Context, s *stream) error {
	for {
		s.drop(m.out.Last)
		if !s.empty() || s.stopped() || !s.page.More {
			return nil
		}
		if err := m.refill(ctx, s, max(s.page.Next, m.out.Last)); err != nil {
			return err
		}
	}
}

// refill reads a stream's next page, which begins after the marker. If there are several name
// servers, it asks for only about half of the items that the merged page still lacks.
func (m *objectMerge) refill(ctx context.Context, s *stream, marker string) error {
	r := m.request
	r.After = marker
	return s.fill(ctx, r, m.size.wanted(min(len(m.streams), 2)))
}

// take moves the next item of a stream, a common prefix or an entry, to the merged page.
func (m *objectMerge) take(s *stream) {
	name, isPrefix := s.head()
	m.out.Last = name
	if isPrefix {
		m.out.Prefixes = append(m.out.Prefixes, name)
		m.size.add(len(name))
		s.p++ // advance the stream to its next prefix
		return
	}
	e := &s.page.Entries[s.e]
	m.out.Entries = append(m.out.Entries, e)
	m.size.add(e.ListedBytes())
	s.e++ // advance the stream to its next entry
}

// markerAt returns the marker that continues the listing where a name server has stopped among
// delete markers. The parameter "stop" is the server's own marker. If the server has stopped within
// a common prefix, that marker ends with cluster.StillOpen, so that the search in that prefix goes
// on. If the prefix is already on the page, markerAt removes this suffix, so that the prefix's
// remaining delete markers are not read.
func (m *objectMerge) markerAt(stop string) string {
	prefixes := m.out.Prefixes
	if n := len(prefixes); n > 0 && strings.HasPrefix(stop, prefixes[n-1]) {
		return m.request.KeyOf(stop)
	}
	return stop
}

// stream is the part of a listing that one name server has.
type stream struct {
	share cluster.Share
	page  cluster.ListPage
	e, p  int // the indexes of the next items in page.Entries and page.Prefixes
}

func (s *stream) empty() bool { return s.e == len(s.page.Entries) && s.p == len(s.page.Prefixes) }

// stopped reports whether the name server ended its page early among delete markers. The marker for
// the next page then sorts after this page's last item.
func (s *stream) stopped() bool {
	page := &s.page
	if !page.More {
		return false
	}
	entries := len(page.Entries)
	prefixes := len(page.Prefixes)
	behindEntries := entries == 0 || page.Entries[entries-1].Key < page.Next
	behindPrefixes := prefixes == 0 || page.Prefixes[prefixes-1] < page.Next
	return behindEntries && behindPrefixes
}

// head returns the next name of the stream, and whether it is a common prefix. It is the smaller of
// the next prefix, at index s.p, and the next entry, at index s.e. The stream must not be empty.
func (s *stream) head() (name string, prefix bool) {
	switch {
	case s.p == len(s.page.Prefixes):
		return s.page.Entries[s.e].Key, false
	case s.e == len(s.page.Entries) || s.page.Prefixes[s.p] < s.page.Entries[s.e].Key:
		return s.page.Prefixes[s.p], true
	}
	return s.page.Entries[s.e].Key, false
}

// drop skips the next item if it has this name, by advancing the index of prefixes (s.p) or of
// entries (s.e).
func (s *stream) drop(name string) {
	if s.empty() {
		return
	}
	head, prefix := s.head()
	if head != name {
		return
	}
	if prefix {
		s.p++
	} else {
		s.e++
	}
}

// fill replaces the stream's page by the next one from its name server, with at most limit items
// after r.After.
func (s *stream) fill(ctx context.Context, r cluster.ListRequest, limit int) error {
	r.Limit = limit
	r.Slots = s.share.Slots
	page, err := s.share.List(ctx, r)
	if err != nil {
		return err
	}
	*s = stream{share: s.share, page: page}
	if s.empty() && page.More && r.KeyOf(page.Next) <= r.KeyOf(r.After) {
		return errNoProgress(r.After)
	}
	// The merged page may point into many pages that have ended early among delete markers. So copy
	// the entries of such a page into a slice without unused capacity, to save memory.
	if s.stopped() {
		s.page.Entries = slices.Clone(page.Entries)
	}
	return nil
}
