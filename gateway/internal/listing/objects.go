package listing

import (
	"context"
	"strings"

	"ostor/internal/cluster"
)

// Objects returns the first r.Limit names of a bucket. r.Limit must be at least 1.
func Objects(ctx context.Context, t cluster.Topology, r cluster.ListRequest) (Page, error) {
	return eachShares(ctx, t, r.Bucket, func(shares []cluster.Share) (Page, error) {
		return listFrom(ctx, shares, r)
	})
}

func listFrom(ctx context.Context, shares []cluster.Share, r cluster.ListRequest) (Page, error) {
	out := Page{Entries: make([]*cluster.Entry, 0, min(r.Limit, 1000))}
	if len(shares) == 1 { // no merge needed
		r.Slots = shares[0].Slots
		page, err := shares[0].List(ctx, r)
		if err != nil {
			return Page{}, err
		}
		for i := range page.Entries {
			out.Entries = append(out.Entries, &page.Entries[i])
		}
		out.Prefixes, out.More, out.Last = page.Prefixes, page.More, page.Next
		return out, nil
	}

	streams := make([]stream, len(shares))
	for i := range streams {
		streams[i].share = shares[i]
	}
	size := pageSize{limit: r.Limit}
	first := size.wanted(len(streams))
	err := inParallel(ctx, len(streams), func(ctx context.Context, i int) error {
		return streams[i].fill(ctx, r, "", first)
	})
	if err != nil {
		return Page{}, err
	}
	for {
		least := -1
		var name, end string // end: the first marker at which a name server stopped
		var prefix bool
		for i := range streams {
			s := &streams[i]
			if err := s.ready(ctx, r, out.Last, size.wanted(2)); err != nil {
				return Page{}, err
			}
			if s.empty() {
				if s.stopped() && (end == "" || r.KeyOf(s.page.Next) < r.KeyOf(end)) {
					end = s.page.Next
				}
				continue
			}
			if head, isPrefix := s.head(); least < 0 || head < name {
				least, name, prefix = i, head, isPrefix
			}
		}
		if end != "" && (least < 0 || r.KeyOf(end) < name) {
			if out.More = true; !size.full() {
				out.Last = out.markerAt(&r, end)
			}
			return out, nil
		}
		if least < 0 {
			return out, nil
		}
		if size.full() {
			out.More = true
			return out, nil
		}
		s := &streams[least]
		if prefix {
			out.Prefixes = append(out.Prefixes, name)
			size.add(len(name))
			s.p++
		} else {
			e := &s.page.Entries[s.e]
			out.Entries = append(out.Entries, e)
			size.add(e.ListedBytes())
			s.e++
		}
		out.Last = name
	}
}

// stream is the part of a listing that one name server has.
type stream struct {
	share   cluster.Share
	page    cluster.ListPage
	e, p    int // index of the next of page.Entries and page.Prefixes
	started bool
}

func (s *stream) empty() bool { return s.e == len(s.page.Entries) && s.p == len(s.page.Prefixes) }

// stopped reports whether the name server stopped early: at a key after the last item of the page.
func (s *stream) stopped() bool {
	n, p := len(s.page.Entries), len(s.page.Prefixes)
	return s.page.More && (n == 0 || s.page.Entries[n-1].Key < s.page.Next) &&
		(p == 0 || s.page.Prefixes[p-1] < s.page.Next)
}

// markerAt returns the marker for a page that ends where a name server stopped. A common prefix
// that is on the page is not open any more.
func (l *Page) markerAt(r *cluster.ListRequest, end string) string {
	if n := len(l.Prefixes); n > 0 && strings.HasPrefix(end, l.Prefixes[n-1]) {
		return r.KeyOf(end)
	}
	return end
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

// fill reads the next page: at most limit items after r.After and after all that were already
// returned.
func (s *stream) fill(ctx context.Context, r cluster.ListRequest, last string, limit int) (err error) {
	if s.started {
		r.After = max(s.page.Next, last)
	}
	r.Limit, r.Slots = limit, s.share.Slots
	s.started, s.e, s.p = true, 0, 0
	s.page, err = s.share.List(ctx, r)
	if err == nil && s.empty() && s.page.More && r.KeyOf(s.page.Next) <= r.KeyOf(r.After) {
		err = errNoProgress(r.After)
	}
	return err
}

// ready drops items that were already returned, and fills the buffer unless the stream is at its
// end.
func (s *stream) ready(ctx context.Context, r cluster.ListRequest, last string, limit int) error {
	for {
		for last != "" && !s.empty() {
			head, prefix := s.head()
			if head != last {
				break
			}
			if prefix {
				s.p++
			} else {
				s.e++
			}
		}
		if !s.empty() || s.stopped() || !s.page.More {
			return nil
		}
		if err := s.fill(ctx, r, last, limit); err != nil {
			return err
		}
	}
}
