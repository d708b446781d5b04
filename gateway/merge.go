package gateway

import (
	"context"
	"strings"

	"golang.org/x/sync/errgroup"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// A listing asks the name servers that have keys of the bucket for pages, and merges the streams in
// byte order. For a bucket of any size, it needs memory for one page of each name server.
// Invariants:
//
//  1. A stream with an empty buffer and more results is filled before the next item is chosen. So
//     the chosen item is the smallest of all.
//  2. An item equal to the last returned one is dropped. Every server that has keys below a common
//     prefix returns this prefix.
//  3. When a name server stopped at a key because too many deleted ones came before it, the merged
//     page ends there, too. Otherwise one request could make it read the whole bucket.

// listed is a page of merged results, in order. Entries point into the pages of the name servers.
type listed struct {
	entries  []*cluster.Entry
	prefixes []string
	more     bool
	last     string // the last returned entry or prefix

	lastVersion cluster.VersionID // of the last entry in a listing of versions, zero after a prefix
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

// pageSize says how much is on a page.
type pageSize struct {
	limit        int // of items
	items, bytes int
}

func (p *pageSize) add(bytes int) {
	p.items++
	p.bytes += bytes
}

// full reports whether the page may not have more items.
func (p *pageSize) full() bool { return p.items >= p.limit || p.bytes > cluster.MaxListedBytes }

// wanted returns how many items to ask a name server for. One server has all names of a directory.
// So the names of a bucket with many directories are spread over all servers, and those of a bucket
// without directories are on one. Each is asked for one of so many equal shares of what probably
// fits, and for a few more items. When that was not enough, shares is 2. After a full page, one
// item shows that there is more.
func (p *pageSize) wanted(shares int) int {
	if p.full() {
		return 1
	}
	left := p.limit - p.items
	if p.bytes > 0 {
		left = min(left, (cluster.MaxListedBytes-p.bytes)*p.items/p.bytes+1)
	}
	return min(left/shares+16, left+1, maxListKeys)
}

// markerAt returns the marker for a page that ends where a name server stopped. A common prefix
// that is on the page is not open any more.
func (l *listed) markerAt(r *cluster.ListRequest, end string) string {
	if n := len(l.prefixes); n > 0 && strings.HasPrefix(end, l.prefixes[n-1]) {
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

// eachShares calls fn with the name servers that have keys of a bucket. It begins again when keys
// have moved to another name server meanwhile.
func eachShares[R any](ctx context.Context, t cluster.Topology, bucket cluster.BucketID,
	fn func([]cluster.Share) (R, error)) (out R, err error) {
	for attempt := 0; ; attempt++ {
		shares, err := t.Shares(bucket)
		if err != nil {
			return out, err
		}
		if out, err = fn(shares); err == nil || !t.RetryMoved(ctx, attempt, err) {
			return out, err
		}
	}
}

// list returns the first r.Limit names of a bucket. r.Limit must be at least 1.
func (g *Gateway) list(ctx context.Context, r cluster.ListRequest) (listed, error) {
	return eachShares(ctx, g.topology, r.Bucket, func(shares []cluster.Share) (listed, error) {
		return listFrom(ctx, shares, r)
	})
}

func listFrom(ctx context.Context, shares []cluster.Share, r cluster.ListRequest) (listed, error) {
	out := listed{entries: make([]*cluster.Entry, 0, min(r.Limit, 1000))}
	if len(shares) == 1 { // no merge needed
		r.Slots = shares[0].Slots
		page, err := shares[0].List(ctx, r)
		if err != nil {
			return listed{}, err
		}
		for i := range page.Entries {
			out.entries = append(out.entries, &page.Entries[i])
		}
		out.prefixes, out.more, out.last = page.Prefixes, page.More, page.Next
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
		return listed{}, err
	}
	for {
		least := -1
		var name, end string // end: the first marker at which a name server stopped
		var prefix bool
		for i := range streams {
			s := &streams[i]
			if err := s.ready(ctx, r, out.last, size.wanted(2)); err != nil {
				return listed{}, err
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
			if out.more = true; !size.full() {
				out.last = out.markerAt(&r, end)
			}
			return out, nil
		}
		if least < 0 {
			return out, nil
		}
		if size.full() {
			out.more = true
			return out, nil
		}
		s := &streams[least]
		if prefix {
			out.prefixes = append(out.prefixes, name)
			size.add(len(name))
			s.p++
		} else {
			e := &s.page.Entries[s.e]
			out.entries = append(out.entries, e)
			size.add(e.ListedBytes())
			s.e++
		}
		out.last = name
	}
}

// inParallel calls fn for each of n name servers at the same time.
func inParallel(ctx context.Context, n int, fn func(ctx context.Context, i int) error) error {
	work, ctx := errgroup.WithContext(ctx)
	for i := range n {
		work.Go(func() error { return fn(ctx, i) })
	}
	return work.Wait()
}

// errNoProgress is the error of a name server that returns an empty page, and a marker that is not
// after the last one.
func errNoProgress(after string) error {
	return fault.New(fault.Internal, "a name server lists nothing after %q and reports that there is more", after)
}
