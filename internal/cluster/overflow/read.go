package overflow

import (
	"context"
	"errors"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Read returns the whole value of an attribute, or nil if the bucket has none. If the value was
// replaced since b was read, it may return the newer value. server must be the name server that has
// the record of the bucket.
func Read(ctx context.Context, server cluster.Records, b *cluster.Bucket, id uint16) ([]byte, error) {
	return Follow(ctx, server, b, id, func(a cluster.Attribute) ([]byte, error) {
		if ref, ok := RefIn(a); ok {
			return ref.Fetch(ctx, server, b.Name)
		}
		return a.Value, nil
	})
}

// Whole returns a copy of b in which the attributes with the given ids have their whole values. It
// asks a server only for the attributes that have a Ref.
func Whole(ctx context.Context, t cluster.Topology, b *cluster.Bucket, ids ...uint16) (cluster.Bucket, error) {
	whole := *b
	for _, id := range ids {
		if _, ok := RefOf(b, id); !ok {
			continue
		}
		server, err := t.NameServerOfBucket(b.Name)
		if err != nil {
			return cluster.Bucket{}, err
		}
		value, err := Read(ctx, server, b, id)
		if err != nil {
			return cluster.Bucket{}, err
		}
		whole.Attrs = cluster.SetAttribute(whole.Attrs, id, value)
	}
	return whole, nil
}

// maxFollows bounds how often a reader starts over because the value was replaced.
const maxFollows = 8

// errMissing says that a piece does not exist. Usually its value has just been replaced.
var errMissing = errors.New("a piece is missing")

// Follow calls use with the attribute id of a bucket, and returns its result. use may call
// [Ref.Fetch]. If that finds a piece missing, the value has probably been replaced. Then Follow
// reads the bucket again, and calls use with the newer attribute.
func Follow[T any](ctx context.Context, server cluster.Records, b *cluster.Bucket, id uint16,
	use func(cluster.Attribute) (T, error)) (T, error) {
	var none T
	for range maxFollows {
		result, err := use(cluster.Attribute{ID: id, Value: cluster.GetAttribute(b.Attrs, id)})
		if !errors.Is(err, errMissing) {
			return result, err
		}
		newer, same, err := server.GetBucketSince(ctx, b.Name, b.ID, b.Epoch)
		switch {
		case err != nil:
			return none, err
		case same: // The bucket's record is unchanged, so no update explains the missing piece.
			return none, fault.New(fault.Corrupt, "a piece of attribute %d of bucket %q is missing", id, b.Name)
		case newer.ID != b.ID:
			return none, fault.New(fault.NoBucket, "bucket %q was deleted", b.Name)
		}
		b = &newer
	}
	return none, fault.New(fault.Unavailable, "attribute %d of bucket %q changes too often to be read", id, b.Name)
}

// pagePieces is how many pieces Fetch reads with one call. Together they have less than 1 MiB.
const pagePieces = 16

// Fetch reads the value from the name server of its bucket. Call it through [Follow].
func (r Ref) Fetch(ctx context.Context, server cluster.Records, bucket string) ([]byte, error) {
	var page []cluster.Record
	after := ""
	// Join asks for the pieces in order. Serve them from a listing, which is read page by page.
	return r.Join(bucket, func(name string) ([]byte, error) {
		if len(page) == 0 {
			next, _, err := server.ListRecords(ctx, r.Prefix(bucket), after, pagePieces)
			if err != nil {
				return nil, err
			}
			page = next
		}
		if len(page) == 0 || page[0].Name != name {
			return nil, errMissing
		}
		piece := page[0].Value
		page = page[1:]
		after = name
		return piece, nil
	})
}
