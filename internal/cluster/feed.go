package cluster

import (
	"context"
	"time"
)

// Feed is a name server that shows its latest changes to any number of readers. Unlike [Changes],
// the feed is in memory only, and exists only while somebody reads it. So a reader can lose
// changes, but always gets an error then.
//
// The feed leaves out two kinds of changes that would mislead a mirror:
//
//   - The expiry of an old version, because the mirror would delete its copy of the current
//     version.
//   - A repeated delete marker, because two mirrors in opposite directions would answer each
//     other's delete markers for ever.
type Feed interface {
	// FeedEnd returns the position after the last durable change, and starts the feed if there is
	// none. Each change is then either visible to readers of names already, or comes after that
	// position.
	FeedEnd(ctx context.Context) (FeedPosition, error)
	// ReadFeed returns changes in the order of their ids. It returns fault.NotFound when the feed
	// does not reach back to r.From: the reader was too slow, or the server has restarted.
	ReadFeed(ctx context.Context, r ReadFeedRequest) (FeedPage, error)
}

// FeedFinder is a [Topology] that has the feeds of all its name servers.
type FeedFinder interface {
	Feeds() (map[ServiceID]Feed, error)
}

// FeedPosition is a position between two changes of a feed.
type FeedPosition struct {
	Feed  uint64 // a random number, which is new at each start of the feed
	Count uint64 // how many changes of the feed precede the position
}

// ReadFeedRequest is the request of ReadFeed.
type ReadFeedRequest struct {
	From    FeedPosition
	Until   uint64     // where to stop: the Count of a position that FeedEnd has returned
	Buckets []BucketID // the buckets whose changes are wanted, sorted
	Prefix  string     // only keys with this prefix are wanted
}

// FeedPage is the result of ReadFeed.
type FeedPage struct {
	Changes []FeedChange
	Next    FeedPosition // where the next page begins
}

// FeedChange is a change in a feed.
type FeedChange struct {
	ID     VersionID // a later change of the same key has a greater id, even at another server
	Kind   FeedKind
	Bucket BucketID
	Key    string
	Time   time.Time

	// These fields describe the version that was added, changed or removed.
	Version  VersionID
	Null     bool
	Imported string // the id that an imported version had in the other store
	Size     int64
	ETag     string
}

// FeedKind is the kind of a FeedChange.
type FeedKind uint8

// The kinds of changes in a feed. The numbers are sent to other processes: only append new ones.
const (
	FeedCreated   FeedKind = 1
	FeedRemoved   FeedKind = 2 // a version or a delete marker was removed for good
	FeedHidden    FeedKind = 3 // a delete marker was added
	FeedTagged    FeedKind = 4
	FeedUntagged  FeedKind = 5
	FeedRetention FeedKind = 6
	FeedLegalHold FeedKind = 7
)
