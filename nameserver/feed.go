package nameserver

import (
	"context"
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

const (
	feedBytes = 16 << 20        // size of the feed: about 75,000 changes with short keys
	feedIdle  = 2 * time.Minute // if nobody has read the feed for so long, the next change turns it off
	feedPage  = 128             // changes in a page; a reader keeps one page of each name server in memory
)

// feed keeps the latest changes of names in memory: see cluster.Feed. While nobody reads it, it is
// off, and a write pays only one atomic load for it.
type feed struct {
	id atomic.Uint64 // random id of the feed, or 0 while it is off; written under mu

	// mu guards the following fields.
	mu      sync.Mutex
	settled bool      // all writes that were made while the feed was off are durable
	read    time.Time // when a reader has last asked for changes
	first   uint64    // number of changes that were dropped from the front of items
	// An element of "items" never changes. So readers can use a copy of the slice without holding
	// mu.
	items []feedItem
	bytes int
}

type feedItem struct {
	lsn uint64
	cluster.FeedChange
}

// size estimates the memory that an item takes: 160 bytes for the struct, and its strings.
func (i *feedItem) size() int { return 160 + len(i.Key) + len(i.ETag) + len(i.Imported) }

var _ cluster.Feed = (*Server)(nil)

// FeedEnd implements [cluster.Feed].
func (s *Server) FeedEnd(ctx context.Context) (end cluster.FeedPosition, err error) {
	// Turn the feed on. The writes that it has missed must be durable before it gives out a
	// position, so that the reader sees them in the tables.
	if settled := s.feed.start(s.opts.Clock()); !settled {
		// An update without changes waits until all earlier ones are durable.
		if err := s.store.Update(ctx, func(*store.Tx) error { return nil }); err != nil {
			return end, err
		}
	}
	err = s.view(func(snap *store.Snapshot) error {
		end = s.feed.settle(snap.LSN())
		return nil
	})
	return end, err
}

// start turns the feed on if it is off. It reports whether all writes that the feed has missed are
// durable.
func (f *feed) start(now time.Time) (settled bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.read = now
	if !f.isOn() {
		f.id.Store(cluster.RandomID() | 1) // the low bit keeps the id from being 0, which means off
		f.settled = false
	}
	return f.settled
}

func (f *feed) isOn() bool { return f.id.Load() != 0 }

// settle records that all writes which the feed has missed are durable. durable is the number of
// the last durable log record. settle returns the position in the feed just after that record's
// changes.
func (f *feed) settle(durable uint64) cluster.FeedPosition {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.settled = true
	n := sort.Search(len(f.items), func(i int) bool { return f.items[i].lsn > durable })
	return cluster.FeedPosition{Feed: f.id.Load(), Count: f.first + uint64(n)}
}

// ReadFeed implements [cluster.Feed].
func (s *Server) ReadFeed(_ context.Context, r cluster.ReadFeedRequest) (cluster.FeedPage, error) {
	items, err := s.feed.between(r.From, r.Until, s.opts.Clock())
	page := cluster.FeedPage{Next: r.From}
	for i := 0; i < len(items) && len(page.Changes) < feedPage; i++ {
		c := &items[i].FeedChange
		if _, wanted := slices.BinarySearch(r.Buckets, c.Bucket); wanted && strings.HasPrefix(c.Key, r.Prefix) {
			page.Changes = append(page.Changes, *c)
		}
		page.Next.Count++ // the position also passes the changes that the reader does not want
	}
	return page, err
}

// between returns the changes that lie between the position "from" and the count "until", and
// records that the feed has a reader. It returns fault.NotFound if the feed has dropped them, or
// has been restarted.
func (f *feed) between(from cluster.FeedPosition, until uint64, now time.Time) ([]feedItem, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.read = now
	switch {
	case from.Feed != f.id.Load() || from.Count < f.first:
		return nil, fault.New(fault.NotFound, "the feed does not have these changes any more")
	case until < from.Count || until > f.first+uint64(len(f.items)):
		return nil, fault.New(fault.Invalid, "the feed has no changes %d to %d", from.Count, until)
	}
	return f.items[from.Count-f.first : until-f.first], nil
}

// publish adds a change to the feed of recent changes, as soon as tx is appended to the log.
func (s *Server) publish(tx *store.Tx, kind cluster.FeedKind, bucket cluster.BucketID, e *cluster.Entry) {
	if !s.feed.isOn() {
		return
	}
	// A delete marker is created like a version when it comes from another store or a backup. It
	// hides the object, but only if it is the current version.
	if kind == cluster.FeedCreated && e.DeleteMarker {
		kind = cluster.FeedHidden
		if !e.Latest {
			return
		}
	}
	from, _ := cluster.ImportOf(e.Attrs)
	// Clone the strings. They may be parts of a large request, which the feed would keep in memory.
	c := cluster.FeedChange{ID: s.nextVersion(), Kind: kind, Bucket: bucket, Key: strings.Clone(e.Key),
		Time: table.FromMillis(s.now()), Version: e.Version, Null: e.Null, Imported: strings.Clone(from.ID),
		Size: e.Size, ETag: strings.Clone(e.ETag)}
	tx.OnAppend(func(lsn uint64) { s.feed.add(&feedItem{lsn, c}) })
}

// publish adds a change to the feed, like Server.publish, for a version that is still encoded.
func (k *keyEditor) publish(kind cluster.FeedKind, raw table.RawEntry) error {
	if !k.s.feed.isOn() {
		return nil
	}
	e, err := table.DecodeEntry(raw, k.key, table.DetailListing)
	if err == nil {
		k.s.publish(k.tx, kind, k.bucket, &e)
	}
	return err
}

// publishAttributes publishes changes of tags and locks.
func (s *Server) publishAttributes(tx *store.Tx, set []cluster.Attribute, bucket cluster.BucketID, e *cluster.Entry) {
	for _, a := range set {
		switch {
		case a.ID == cluster.AttrTags && len(a.Value) == 0:
			s.publish(tx, cluster.FeedUntagged, bucket, e)
		case a.ID == cluster.AttrTags:
			s.publish(tx, cluster.FeedTagged, bucket, e)
		case a.ID == cluster.AttrRetention:
			s.publish(tx, cluster.FeedRetention, bucket, e)
		case a.ID == cluster.AttrLegalHold:
			s.publish(tx, cluster.FeedLegalHold, bucket, e)
		}
	}
}

// add appends a change, and drops the oldest ones beyond feedBytes. If nobody has read the feed for
// feedIdle, add turns the feed off instead.
func (f *feed) add(item *feedItem) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if item.Time.Sub(f.read) > feedIdle {
		f.id.Store(0)
		f.items = nil
		f.bytes = 0
		return
	}
	f.items = append(f.items, *item)
	f.bytes += item.size()
	for f.bytes > feedBytes {
		f.bytes -= f.items[0].size()
		f.items = f.items[1:]
		f.first++
	}
}
