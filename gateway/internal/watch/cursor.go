package watch

import (
	"context"
	"slices"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Cursor has a position in the change feed of each name server. It is never modified.
type Cursor map[cluster.ServiceID]position

type position struct {
	feed cluster.Feed
	at   cluster.FeedPosition
}

// missed returns the error that tells a watcher that it may have missed events, and why.
func missed(why string) error {
	return s3.ErrServiceUnavailable.With("Events may be missing, because " + why + ". List the keys and watch again.")
}

// End returns a cursor at the current end of all name servers' change feeds.
func End(ctx context.Context, t cluster.Topology) (Cursor, error) {
	finder, ok := t.(cluster.FeedFinder)
	if !ok {
		return nil, fault.New(fault.NotSupported, "this cluster has no feeds of its changes")
	}
	feeds, err := finder.Feeds()
	if err != nil {
		return nil, err
	}
	end := make(Cursor, len(feeds))
	for id, feed := range feeds {
		at, err := feed.FeedEnd(ctx)
		if err != nil {
			return nil, err
		}
		end[id] = position{feed, at}
	}
	return end, nil
}

// Read calls the function each for every change between the cursors c and end that concerns one of
// the buckets, and a key with the prefix. It sorts the slice buckets in place.
func (c Cursor) Read(ctx context.Context, end Cursor, buckets []cluster.BucketID, prefix string,
	each func(*cluster.FeedChange) error) error {
	if len(c) != len(end) {
		return missed("a name server was added or removed")
	}
	slices.Sort(buckets)

	// Prepare one stream for each name server. A changed id of a feed means that its server has
	// restarted.
	streams := make([]stream, 0, len(end))
	for id, to := range end {
		if c[id].at.Feed != to.at.Feed {
			return missed("a name server has restarted")
		}
		streams = append(streams, stream{feed: to.feed,
			rest: cluster.ReadFeedRequest{From: c[id].at, Until: to.at.Count, Buckets: buckets, Prefix: prefix}})
	}

	// Merge the streams by the ids of their changes. The order matters because a key that has moved
	// has changes on two servers.
	for {
		var first *stream
		for i := range streams {
			s := &streams[i]
			if err := s.fill(ctx); err != nil {
				return err
			}
			if len(s.page) == 0 {
				continue
			}
			if first == nil || s.page[0].ID.Compare(first.page[0].ID) < 0 {
				first = s
			}
		}
		if first == nil {
			return nil
		}
		if err := each(&first.page[0]); err != nil {
			return err
		}
		first.page = first.page[1:]
	}
}

// stream has the changes of one name server.
type stream struct {
	feed cluster.Feed
	page []cluster.FeedChange
	rest cluster.ReadFeedRequest
}

// fill reads the next page if the current one is used up. Afterwards the page is empty only if the
// stream has ended.
func (s *stream) fill(ctx context.Context) error {
	if len(s.page) > 0 || s.rest.From.Count >= s.rest.Until {
		return nil
	}
	page, err := s.feed.ReadFeed(ctx, s.rest)
	if fault.KindOf(err) == fault.NotFound {
		// The feed has already dropped the changes that come next.
		return missed("the client reads them too slowly")
	}
	s.page = page.Changes
	s.rest.From = page.Next
	return err
}
