package wire

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

var errNoFeed = fault.New(fault.NotSupported, "this server has no feed of its changes")

// feedPosition encodes or decodes a position in a name server's feed of changes.
func feedPosition(c *codec, v *cluster.FeedPosition) {
	u64(c, &v.Feed)
	u64(c, &v.Count)
}

// feedChange encodes or decodes one change in a name server's feed.
func feedChange(c *codec, v *cluster.FeedChange) {
	version(c, &v.ID)
	u8(c, &v.Kind)
	u64(c, &v.Bucket)
	c.string(&v.Key)
	c.time(&v.Time)
	version(c, &v.Version)
	c.bool(&v.Null)
	c.string(&v.Imported)
	u64(c, &v.Size)
	c.string(&v.ETag)
}

var feedEnd = newCall(83, "FEED_END", idempotent, empty, feedPosition,
	func(srv cluster.NameServer, ctx context.Context, _ nothing) (cluster.FeedPosition, error) {
		if s, ok := srv.(cluster.Feed); ok {
			return s.FeedEnd(ctx)
		}
		return cluster.FeedPosition{}, errNoFeed
	})

// FeedEnd implements cluster.Feed.
func (s NameServer) FeedEnd(ctx context.Context) (cluster.FeedPosition, error) {
	return feedEnd.send(ctx, s.To, nothing{})
}

var readFeed = newCall(84, "READ_FEED", idempotent,
	func(c *codec, v *cluster.ReadFeedRequest) {
		feedPosition(c, &v.From)
		u64(c, &v.Until)
		list(c, &v.Buckets, u64[cluster.BucketID])
		c.string(&v.Prefix)
	},
	func(c *codec, v *cluster.FeedPage) {
		list(c, &v.Changes, feedChange)
		feedPosition(c, &v.Next)
	},
	func(srv cluster.NameServer, ctx context.Context, r cluster.ReadFeedRequest) (cluster.FeedPage, error) {
		if s, ok := srv.(cluster.Feed); ok {
			return s.ReadFeed(ctx, r)
		}
		return cluster.FeedPage{}, errNoFeed
	})

// ReadFeed implements cluster.Feed.
func (s NameServer) ReadFeed(ctx context.Context, r cluster.ReadFeedRequest) (cluster.FeedPage, error) {
	return readFeed.send(ctx, s.To, r)
}
