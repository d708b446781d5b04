package wire

import (
	"context"
	"errors"

	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
	"ostor/internal/fault"
)

// Records implements cluster.Records by calls to a name server.
type Records struct{ To Caller }

var _ cluster.Records = Records{}

// bucketCreated is the reply of CREATE_BUCKET. If the name is taken, Bucket is the existing bucket
// and Text is the text of the error.
type bucketCreated struct {
	Exists bool
	Text   string
	Bucket cluster.Bucket
}

var createBucket = newChange(11, "CREATE_BUCKET", bucket,
	func(c *codec, v *bucketCreated) {
		c.bool(&v.Exists)
		c.string(&v.Text)
		bucket(c, &v.Bucket)
	},
	func(srv cluster.Records, ctx context.Context, b cluster.Bucket) (bucketCreated, error) {
		b, err := srv.CreateBucket(ctx, b)
		// srv.CreateBucket returns the existing bucket together with fault.Exists. An error frame
		// cannot carry a bucket, so send both in a regular reply.
		if errors.Is(err, fault.Exists) {
			return bucketCreated{Exists: true, Text: err.Error(), Bucket: b}, nil
		}
		return bucketCreated{Bucket: b}, err
	},
	func(b *cluster.Bucket, _ *cluster.Receipt) bucketCreated {
		const firstEpoch = 1
		made := bucketCreated{Bucket: storedAs(b, firstEpoch)}
		made.Bucket.Created = inMillis(b.Created)
		return made
	})

// storedAs returns the bucket that a name server returns after it has stored b with the given
// epoch. It rebuilds a reply that was lost.
func storedAs(b *cluster.Bucket, epoch cluster.Epoch) cluster.Bucket {
	stored := *b
	stored.Epoch = epoch
	stored.Attrs = sortedAttrs(b.Attrs)
	// A server returns a short reference in place of a very large attribute.
	for _, a := range b.Attrs {
		if overflow.IsDeferred(a.ID, len(a.Value)) {
			stored.Attrs = cluster.SetAttribute(stored.Attrs, a.ID, overflow.Shown(a))
		}
	}
	return stored
}

// CreateBucket implements cluster.Records.
func (s Records) CreateBucket(ctx context.Context, b cluster.Bucket) (cluster.Bucket, error) {
	r, err := createBucket.send(ctx, s.To, b)
	// The server reports a taken name in a regular reply, so that it can send the existing bucket.
	if err == nil && r.Exists {
		err = fault.New(fault.Exists, "%s", r.Text)
	}
	return r.Bucket, err
}

var getBucket = newCall(12, "GET_BUCKET", idempotent, (*codec).string, bucket, cluster.Records.GetBucket)

// GetBucket implements cluster.Records.
func (s Records) GetBucket(ctx context.Context, name string) (cluster.Bucket, error) {
	return getBucket.send(ctx, s.To, name)
}

// bucketState names a bucket at one epoch of its record.
type bucketState struct {
	Name  string
	ID    cluster.BucketID
	Epoch cluster.Epoch
}

// bucketStateFields encodes or decodes a bucketState.
func bucketStateFields(c *codec, v *bucketState) {
	u64(c, &v.ID)
	u64(c, &v.Epoch)
	c.string(&v.Name)
}

// bucketSince is the reply of GET_BUCKET_SINCE. Changed is nil if the bucket has not changed.
type bucketSince struct{ Changed *cluster.Bucket }

var getBucketSince = newCall(34, "GET_BUCKET_SINCE", idempotent, bucketStateFields,
	func(c *codec, v *bucketSince) { optional(c, &v.Changed, bucket) },
	func(srv cluster.Records, ctx context.Context, r bucketState) (bucketSince, error) {
		b, same, err := srv.GetBucketSince(ctx, r.Name, r.ID, r.Epoch)
		if err != nil || same {
			return bucketSince{}, err
		}
		return bucketSince{&b}, nil
	})

// GetBucketSince implements cluster.Records.
func (s Records) GetBucketSince(ctx context.Context, name string, id cluster.BucketID, epoch cluster.Epoch) (
	b cluster.Bucket, same bool, err error) {
	r, err := getBucketSince.send(ctx, s.To, bucketState{name, id, epoch})
	if err != nil {
		return b, false, err
	}
	if r.Changed == nil {
		return b, true, nil
	}
	return *r.Changed, false, nil
}

var updateBucket = newChange(13, "UPDATE_BUCKET", bucket, bucket, cluster.Records.UpdateBucket,
	func(b *cluster.Bucket, _ *cluster.Receipt) cluster.Bucket { return storedAs(b, b.Epoch+1) })

// UpdateBucket implements cluster.Records.
func (s Records) UpdateBucket(ctx context.Context, b cluster.Bucket) (cluster.Bucket, error) {
	return updateBucket.send(ctx, s.To, b)
}

var deleteBucket = newCall(35, "DELETE_BUCKET", ticketed, bucketStateFields, empty,
	noReply(func(srv cluster.Records, ctx context.Context, r bucketState) error {
		return srv.DeleteBucket(ctx, r.Name, r.ID, r.Epoch)
	}))

// DeleteBucket implements cluster.Records.
func (s Records) DeleteBucket(ctx context.Context, name string, id cluster.BucketID, epoch cluster.Epoch) error {
	return deleteBucket.do(ctx, s.To, bucketState{name, id, epoch})
}

// listBucketsFields encodes or decodes the request of ListBuckets and ListOwned.
func listBucketsFields(c *codec, v *cluster.ListBucketsRequest) {
	u64(c, &v.Owner)
	u64(c, &v.Limit)
	c.string(&v.Prefix)
	c.string(&v.After)
}

var listBuckets = newCall(15, "LIST_BUCKETS", idempotent, listBucketsFields,
	func(c *codec, v *cluster.BucketPage) {
		c.bool(&v.More)
		list(c, &v.Buckets, bucket)
	},
	cluster.Records.ListBuckets)

// ListBuckets implements cluster.Records.
func (s Records) ListBuckets(ctx context.Context, r cluster.ListBucketsRequest) (cluster.BucketPage, error) {
	return listBuckets.send(ctx, s.To, r)
}

var listOwned = newCall(68, "LIST_OWNED", idempotent, listBucketsFields,
	func(c *codec, v *cluster.OwnedPage) {
		c.bool(&v.More)
		list(c, &v.Buckets, func(c *codec, v *cluster.OwnedBucket) {
			u64(c, &v.ID)
			c.time(&v.Created)
			c.string(&v.Name)
			c.string(&v.Location)
		})
	},
	cluster.Records.ListOwned)

// ListOwned implements cluster.Records.
func (s Records) ListOwned(ctx context.Context, r cluster.ListBucketsRequest) (cluster.OwnedPage, error) {
	return listOwned.send(ctx, s.To, r)
}

var getRecord = newCall(25, "GET_RECORD", idempotent, (*codec).string, record, cluster.Records.GetRecord)

// GetRecord implements cluster.Records.
func (s Records) GetRecord(ctx context.Context, name string) (cluster.Record, error) {
	return getRecord.send(ctx, s.To, name)
}

type (
	listRecordsRequest struct {
		Prefix string
		After  string
		Limit  int
	}
	recordPage struct {
		Records []cluster.Record
		More    bool
	}
)

var listRecords = newCall(26, "LIST_RECORDS", idempotent,
	func(c *codec, v *listRecordsRequest) {
		u64(c, &v.Limit)
		c.string(&v.Prefix)
		c.string(&v.After)
	},
	func(c *codec, v *recordPage) {
		c.bool(&v.More)
		list(c, &v.Records, record)
	},
	func(srv cluster.Records, ctx context.Context, r listRecordsRequest) (p recordPage, err error) {
		p.Records, p.More, err = srv.ListRecords(ctx, r.Prefix, r.After, r.Limit)
		return p, err
	})

// ListRecords implements cluster.Records.
func (s Records) ListRecords(ctx context.Context, prefix, after string, limit int) (
	records []cluster.Record, more bool, err error) {
	p, err := listRecords.send(ctx, s.To, listRecordsRequest{prefix, after, limit})
	return p.Records, p.More, err
}

var applyRecords = newCall(27, "APPLY_RECORDS", ticketed,
	func(c *codec, v *[]cluster.RecordChange) {
		list(c, v, func(c *codec, v *cluster.RecordChange) {
			c.string(&v.Name)
			c.bytes(&v.Value)
			u64(c, &v.Expect)
		})
	},
	empty, noReply(cluster.Records.ApplyRecords))

// ApplyRecords implements cluster.Records.
func (s Records) ApplyRecords(ctx context.Context, changes []cluster.RecordChange) error {
	return applyRecords.do(ctx, s.To, changes)
}
