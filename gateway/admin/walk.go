package admin

import (
	"context"

	"ostor/internal/cluster"
)

// BucketWalk lists the buckets of all name servers by name. It forwards to the walk of package
// cluster.
type BucketWalk struct{ walk *cluster.BucketWalk }

// WalkBuckets begins a walk over the buckets after r.After. About limit of them will be needed.
func WalkBuckets(t cluster.Topology, r cluster.ListBucketsRequest, limit int) (*BucketWalk, error) {
	walk, err := cluster.WalkBuckets(t, r, limit)
	if err != nil {
		return nil, err
	}
	return &BucketWalk{walk}, nil
}

// Next returns the next bucket, or nil after the last one.
func (w *BucketWalk) Next(ctx context.Context) (*cluster.Bucket, error) { return w.walk.Next(ctx) }
