package cluster

import (
	"context"
	"time"
)

// Records are the records of a name server: small values for buckets, users, and operations in
// progress. Two name servers have each record (see [Replicator]).
//
// A bucket's record is on the name server that [Topology] assigns to the bucket's name. The other
// records belong to the service bucket and have names like "/u/..." and "/tmp/...". One name server
// has all records of a directory, such as "/u/".
//
// Callers pass a bucket with the whole values of its attributes. The server returns it with a
// reference in place of each very large list of rules or configurations: see package overflow.
type Records interface {
	// CreateBucket adds a bucket. The caller chooses b.ID, b.Created and b.Owner; Epoch is set to
	// 1. When the name is taken, it returns the existing bucket and fault.Exists.
	CreateBucket(ctx context.Context, b Bucket) (Bucket, error)
	// GetBucket returns the record of a bucket, or fault.NoBucket.
	GetBucket(ctx context.Context, name string) (Bucket, error)
	// GetBucketSince is GetBucket for a caller that already has the record of the bucket id at an
	// epoch. If that is still the current record, same is true and b is zero.
	GetBucketSince(ctx context.Context, name string, id BucketID, epoch Epoch) (b Bucket, same bool, err error)
	// UpdateBucket replaces Owner, Versioning and Attrs of a bucket, and returns it with its new
	// epoch. It returns fault.NoBucket when there is no bucket with this name and b.ID, and
	// fault.Stale when b.Epoch is not the current epoch. Then the caller must read the record and
	// try again.
	UpdateBucket(ctx context.Context, b Bucket) (Bucket, error)
	// DeleteBucket removes the record of a bucket. Before that, the caller must seal the bucket on
	// every name server, for the same epoch. It returns fault.NoBucket when there is no bucket with
	// this name and id, and fault.Stale when epoch is not the current epoch. Then the caller must
	// read the record and seal again.
	DeleteBucket(ctx context.Context, name string, id BucketID, epoch Epoch) error
	// ListBuckets lists the buckets whose records are on this server, sorted by name.
	ListBuckets(ctx context.Context, r ListBucketsRequest) (BucketPage, error)
	// ListOwned lists the buckets of r.Owner without their configurations, which can be very long.
	ListOwned(ctx context.Context, r ListBucketsRequest) (OwnedPage, error)

	// GetRecord returns a record of the service bucket, or fault.NotFound.
	GetRecord(ctx context.Context, name string) (Record, error)
	// ListRecords returns the records whose names begin with prefix and are greater than after, in
	// ascending order, and whether there are more. It returns at most limit records (1000 if limit
	// is 0).
	ListRecords(ctx context.Context, prefix, after string, limit int) (records []Record, more bool, err error)
	// ApplyRecords makes all changes in one atomic change if each record has the epoch that its
	// change expects. Otherwise it changes nothing and returns fault.Precondition.
	ApplyRecords(ctx context.Context, changes []RecordChange) error
}

// ListBucketsRequest is the request of ListBuckets.
type ListBucketsRequest struct {
	Owner  UserID // 0 means all owners
	Prefix string
	After  string
	Limit  int // 0 means 1000
}

// BucketPage is a page of buckets.
type BucketPage struct {
	Buckets []Bucket
	More    bool
}

// OwnedPage is a page of the buckets of an owner.
type OwnedPage struct {
	Buckets []OwnedBucket
	More    bool
}

// OwnedBucket is what its owner sees of a bucket in a listing.
type OwnedBucket struct {
	ID       BucketID
	Name     string
	Created  time.Time
	Location string
}

// Owned returns what the owner sees of a bucket.
func (b *Bucket) Owned() OwnedBucket {
	return OwnedBucket{ID: b.ID, Name: b.Name, Created: b.Created, Location: b.Location}
}

// Record is a record of the service bucket.
type Record struct {
	Name  string
	Value []byte
	Epoch Epoch // 1 for a new record; each change adds one
}

// RecordChange is one change of ApplyRecords.
type RecordChange struct {
	Name  string
	Value []byte // nil removes the record
	// Expect is the epoch that the record must have. 0 demands that the record does not exist, and
	// AnyEpoch demands nothing.
	Expect Epoch
}

// AnyEpoch is the value of RecordChange.Expect that matches a record in any state.
const AnyEpoch = Epoch(1<<64 - 1)
