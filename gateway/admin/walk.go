package admin

import "ostor/internal/cluster"

// BucketWalk lists the buckets of all name servers by name.
type BucketWalk = cluster.BucketWalk

// WalkBuckets begins a walk over the buckets after r.After. About limit of them will be needed.
func WalkBuckets(t cluster.Topology, r cluster.ListBucketsRequest, limit int) (*BucketWalk, error) {
	return cluster.WalkBuckets(t, r, limit)
}
