package listing

import (
	"context"
	"slices"
	"strings"

	"ostor/internal/cluster"
)

// Objects returns the first r.Limit names of a bucket. r.Limit must be at least 1. The page has
// fewer names if the budget ends among delete markers.
func Objects(ctx context.Context, t cluster.Topology, r cluster.ListRequest, budget Budget) (Page, error) {
	return eachShares(ctx, t, r.Bucket, func(shares []cluster.Share) (Page, error) {
		return listFrom(ctx, shares, r, budget)
	})
}

func listFrom(ctx context.Context, shares []cluster.Share, r cluster.ListRequest, budget Budget) (Page, error) {
	m := objectMerge{request: r, streams: make([]stream, len(shares)), size: pageSize{limit: r.Limit}}
	m.out.Entries = make([]*cluster.Entry, 0, min(r.Limit, MaxItems))
	for i := range shares {
		m.streams[i].share = shares[i]
	}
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

// fillAll reads the first page of each name server.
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

// takeAll is for the only name server of a bucket, whose page needs no merge.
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

		// The foremost stream has stopped among delete markers.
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

// foremost returns the stream whose next item or stop comes first, or nil if all have ended.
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
		// A stop stands behind its key. So an item with that name comes before the stop.
		if foremost == nil || position < least || position == least && foremost.empty() {
			foremost = s
			least = position
		}
	}
	return foremost, nil
}

// ready drops the items of a stream that are on the page already. It fills the stream again, unless
// the stream has ended or stopped.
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

// refill reads the page of a stream that follows a marker.
func (m *objectMerge) refill(ctx context.Context, s *stream, marker string) error {
	r := m.request
	r.After = marker
	return s.fill(ctx, r, m.size.wanted(min(len(m.streams), 2)))
}

// take moves the next item of a stream to the page.
func (m *objectMerge) take(s *stream) {
	name, prefix := s.head()
	m.out.Last = name
	if prefix {
		m.out.Prefixes = append(m.out.Prefixes, name)
		m.size.add(len(name))
		s.p++
		return
	}
	e := &s.page.Entries[s.e]
	m.out.Entries = append(m.out.Entries, e)
	m.size.add(e.ListedBytes())
	s.e++
}

// markerAt returns the marker that continues the listing where a name server has stopped. A common
// prefix that is on the page is not open any more, so the rest of its delete markers is left out.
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
	e, p  int // index of the next of page.Entries and page.Prefixes
}

func (s *stream) empty() bool { return s.e == len(s.page.Entries) && s.p == len(s.page.Prefixes) }

// stopped reports whether the name server stopped early: at a key after the last item of the page.
func (s *stream) stopped() bool {
	n := len(s.page.Entries)
	p := len(s.page.Prefixes)
	return s.page.More && (n == 0 || s.page.Entries[n-1].Key < s.page.Next) &&
		(p == 0 || s.page.Prefixes[p-1] < s.page.Next)
}

// head returns the next name of the stream, and whether it is a prefix. The stream must not be
// empty.
func (s *stream) head() (name string, prefix bool) {
	switch {
	case s.p == len(s.page.Prefixes):
		return s.page.Entries[s.e].Key, false
	case s.e == len(s.page.Entries) || s.page.Prefixes[s.p] < s.page.Entries[s.e].Key:
		return s.page.Prefixes[s.p], true
	}
	return s.page.Entries[s.e].Key, false
}

// drop skips the next item if it has this name.
func (s *stream) drop(name string) {
	if s.empty() {
		return
	}
	switch head, prefix := s.head(); {
	case head != name:
	case prefix:
		s.p++
	default:
		s.e++
	}
}

// fill reads at most limit items after r.After.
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
	if s.stopped() { // the merged page may point into many such pages, so they must keep no spare room
		s.page.Entries = slices.Clone(page.Entries)
	}
	return nil
}
