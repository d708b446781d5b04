// Package census adds up what all buckets of a volume use, and finds the largest buckets and
// accounts. The result is called a census. The memory that a census takes grows with the number of
// accounts, but not with the number of buckets. The package has no goroutines and no locks.
package census

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"ostor/gateway/internal/leader"
	"ostor/internal/cluster"
)

// Top is how many of the largest buckets a Census lists. The recorded daily Census also lists this
// many accounts.
const Top = 20

// Census says what a volume uses, and which accounts and buckets use most.
// gateway/history/FORMAT.md describes its JSON.
type Census struct {
	Time     time.Time  `json:"time"`
	Total    Consumer   `json:"total"`
	Accounts []Consumer `json:"accounts"` // sorted by total bytes, the largest first
	Buckets  []Consumer `json:"buckets"`  // sorted by total bytes, the largest first
}

// Consumer is a bucket, an account or the volume, with what it uses.
type Consumer struct {
	Bucket  string         `json:"bucket,omitempty"`
	Owner   cluster.UserID `json:"owner,omitzero"`
	Buckets int64          `json:"buckets"`
	Usage
}

// Usage has the fields of [cluster.ClassUsage], with the JSON names under which a Census is stored.
type Usage struct {
	Objects       int64 `json:"objects"`
	Bytes         int64 `json:"bytes"`
	OldVersions   int64 `json:"old_versions"`
	OldBytes      int64 `json:"old_bytes"`
	DeleteMarkers int64 `json:"delete_markers"`
	Uploads       int64 `json:"uploads"`
	UploadBytes   int64 `json:"upload_bytes"`
}

// TotalBytes returns the bytes of all versions and parts.
func (u *Usage) TotalBytes() int64 { return (*cluster.ClassUsage)(u).TotalBytes() }

// with returns a copy of c to which the usage of one more bucket is added.
func (c Consumer) with(bucket *cluster.ClassUsage) Consumer {
	c.Buckets++
	(*cluster.ClassUsage)(&c.Usage).Add(bucket)
	return c
}

// largestFirst orders consumers by their total bytes, descending. It breaks ties by the bucket's
// name, and then by the owner.
func largestFirst(a, b Consumer) int {
	return cmp.Or(cmp.Compare(b.TotalBytes(), a.TotalBytes()), cmp.Compare(a.Bucket, b.Bucket),
		cmp.Compare(a.Owner, b.Owner))
}

// Counter takes a Census. Its zero value is ready for use.
type Counter struct {
	total    Consumer
	accounts map[cluster.UserID]Consumer
	buckets  []Consumer
}

// Add adds the usage of a bucket to the totals of the volume and of the bucket's owner.
func (c *Counter) Add(b *cluster.Bucket, used *cluster.ClassUsage) {
	if c.accounts == nil {
		c.accounts = map[cluster.UserID]Consumer{}
	}
	c.total = c.total.with(used)

	account := c.accounts[b.Owner].with(used)
	account.Owner = b.Owner
	c.accounts[b.Owner] = account

	// Keep only the largest buckets, in order.
	bucket := Consumer{Bucket: b.Name, Owner: b.Owner}.with(used)
	at, _ := slices.BinarySearchFunc(c.buckets, bucket, largestFirst)
	c.buckets = slices.Insert(c.buckets, at, bucket)
	c.buckets = c.buckets[:min(len(c.buckets), Top)]
}

// Result returns the Census of the buckets that were added. It lists the largest accounts, up to
// maxAccounts.
func (c *Counter) Result(now time.Time, maxAccounts int) *Census {
	all := slices.SortedFunc(maps.Values(c.accounts), largestFirst)
	return &Census{
		Time:     now.UTC().Truncate(time.Second),
		Total:    c.total,
		Accounts: all[:min(len(all), maxAccounts)],
		Buckets:  c.buckets,
	}
}

// AddAll counts all buckets of a volume, page by page. It calls read to get the usage of the
// buckets of each page.
func (c *Counter) AddAll(ctx context.Context, t cluster.Topology,
	read func([]cluster.BucketID) ([]cluster.Usage, error)) error {
	walk, err := cluster.WalkBuckets(t, cluster.ListBucketsRequest{}, cluster.AllBuckets)
	if err != nil {
		return err
	}
	for {
		page, ids, err := NextPage(ctx, walk.Next)
		if err != nil || len(page) == 0 {
			return err
		}
		used, err := read(ids)
		if err != nil {
			return err
		}
		for i, b := range page {
			c.Add(b, new(used[i].Total()))
		}
	}
}

// NextPage calls next for as many buckets as fit into one request for usage
// (cluster.MaxUsageBuckets), and returns them with their ids. A page with fewer buckets is the last
// one.
func NextPage(ctx context.Context, next func(context.Context) (*cluster.Bucket, error)) (
	page []*cluster.Bucket, ids []cluster.BucketID, _ error) {
	for len(page) < cluster.MaxUsageBuckets {
		b, err := next(ctx)
		if err != nil {
			return nil, nil, err
		}
		if b == nil {
			break
		}
		page = append(page, b)
		ids = append(ids, b.ID)
	}
	return page, ids, nil
}

// RecordName names the record on the name servers in which package history keeps its state.
// [Record] is the part of that state which this package reads.
const RecordName = "/history/state"

// Record has the daily Census of a volume with many buckets.
type Record struct {
	Census *Census `json:"census,omitempty"`
}

// Recorded returns the daily Census, or nil if there is none.
func Recorded(ctx context.Context, t cluster.Topology) (*Census, error) {
	r, _, err := leader.Read[Record](ctx, t, RecordName)
	return r.Census, err
}
