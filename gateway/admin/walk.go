package admin

import (
	"context"

	"ostor/internal/cluster"
)

// BucketWalk lists the buckets of all name servers, sorted by name. It wraps [cluster.BucketWalk].
type BucketWalk struct{ walk *cluster.BucketWalk }

// WalkBuckets begins a walk over the buckets after r.After. limit is a hint of how many buckets the
// caller will read.
func WalkBuckets(t cluster.Topology, r cluster.ListBucketsRequest, limit int) (*BucketWalk, error) {
	walk, err := cluster.WalkBuckets(t, r, limit)
	if err != nil {
		return nil, err
	}
	return &BucketWalk{walk}, nil
}

// Next returns the next bucket, or nil after the last one.
func (w *BucketWalk) Next(ctx context.Context) (*cluster.Bucket, error) { return w.walk.Next(ctx) }
