package nameserver

import (
	"bytes"
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
	"ostor/nameserver/replica"
)

// CreateBucket implements [cluster.NameServer].
func (r *records) CreateBucket(ctx context.Context, b cluster.Bucket) (cluster.Bucket, error) {
	if err := checkBucket(&b); err != nil {
		return cluster.Bucket{}, err
	}
	// The layout says which large attributes are stored in pieces outside the record.
	l, err := layOut(&b)
	if err != nil {
		return cluster.Bucket{}, err
	}
	b.Epoch = 1
	b.Created = table.FromMillis(table.Millis(b.Created)) // rounded as it will be stored
	b.Attrs = l.attrs
	var existing cluster.Bucket
	// absent fails with fault.Exists, and sets existing, if the name is taken.
	absent := func(tx getter) (cluster.Bucket, error) {
		old, err := getBucket(tx, b.Name)
		if fault.KindOf(err) == fault.NoBucket {
			return cluster.Bucket{}, nil
		}
		if err != nil {
			return cluster.Bucket{}, err
		}
		if err := showBucket(tx, &old); err != nil {
			return cluster.Bucket{}, err
		}
		existing = old
		return cluster.Bucket{}, fault.New(fault.Exists, "bucket %q exists", b.Name)
	}

	// Write the pieces of large attributes first, because they may not fit into one batch.
	if err := r.stage(ctx, b.Name, l, absent); err != nil {
		return existing, err
	}

	// Store the record, and its entry in the index by owner.
	err = r.change(ctx, func(tx replica.Editor) error {
		if _, err := absent(tx); err != nil {
			return err
		}
		if err := l.commit(tx, b.Name, nil); err != nil { // nil: a new bucket has no old attributes
			return err
		}
		putBucket(tx, &b)
		tx.Put(table.OwnerKey(b.Owner, b.Name), table.EncodeOwned(&b))
		return nil
	})
	if err != nil {
		return existing, err
	}
	// The reply has the values of large attributes where the record has references.
	b.Attrs = l.shown()
	return b, nil
}

// maxBucketName is the longest bucket name in bytes. The gateway applies the rules of S3, which are
// stricter (3 to 63 characters).
const maxBucketName = 255

// checkBucket validates a bucket, and sorts its attributes.
func checkBucket(b *cluster.Bucket) (err error) {
	if len(b.Name) == 0 || len(b.Name) > maxBucketName {
		return fault.New(fault.Invalid, "bucket name has %d bytes, must have 1 to %d", len(b.Name), maxBucketName)
	}
	if err := checkBucketID(b.ID); err != nil {
		return err
	}
	if err := checkVersioning(b.Versioning); err != nil {
		return err
	}
	if err := checkTime(b.Created); err != nil {
		return err
	}
	b.Attrs, err = sortedAttrs(b.Attrs)
	return err
}

func putBucket(tx replica.Editor, b *cluster.Bucket) {
	tx.Put(table.StringKey(table.TagBucket, b.Name), table.EncodeBucket(b))
}

// GetBucket implements [cluster.NameServer].
func (r *records) GetBucket(ctx context.Context, name string) (cluster.Bucket, error) {
	// Pass the id 0 and the epoch 0 as the known version. No bucket has the id 0, so the record
	// never counts as unchanged, and is always returned.
	b, _, err := r.GetBucketSince(ctx, name, 0, 0)
	return b, err
}

// getBucket returns the record of a bucket as it is stored, with references in place of its large
// attributes. showBucket resolves them.
func getBucket(r getter, name string) (cluster.Bucket, error) {
	v, ok, err := r.Get(table.StringKey(table.TagBucket, name))
	if err != nil {
		return cluster.Bucket{}, err
	}
	if !ok {
		return cluster.Bucket{}, noBucket(name)
	}
	return table.DecodeBucket(v, name)
}

func noBucket(name string) error { return fault.New(fault.NoBucket, "no bucket %q", name) }

// GetBucketSince implements [cluster.NameServer].
func (r *records) GetBucketSince(ctx context.Context, name string, id cluster.BucketID, epoch cluster.Epoch) (
	b cluster.Bucket, same bool, err error) {
	if len(name) > maxBucketName {
		return b, false, noBucket(name[:maxBucketName])
	}
	err = r.member.View(ctx, func(v replica.View) (err error) {
		b, err = getBucket(v, name)
		if err != nil {
			return err
		}
		// If the caller has this very record already, it is only told that the record is the same.
		same = b.ID == id && b.Epoch == epoch
		if same {
			return nil
		}
		return showBucket(v, &b)
	})
	if err != nil {
		return cluster.Bucket{}, false, err
	}
	if same {
		return cluster.Bucket{}, true, nil
	}
	return b, false, nil
}

// UpdateBucket implements [cluster.NameServer].
func (r *records) UpdateBucket(ctx context.Context, b cluster.Bucket) (out cluster.Bucket, err error) {
	if err := checkBucket(&b); err != nil {
		return out, err
	}

	// Write the pieces of large attributes first, because they may not fit into one batch.
	l, err := layOut(&b)
	if err != nil {
		return out, err
	}
	current := func(tx getter) (cluster.Bucket, error) { return recordToReplace(tx, &b) }
	if err := r.stage(ctx, b.Name, l, current); err != nil {
		return out, err
	}

	// Replace the record. Only its owner, versioning and attributes can change.
	err = r.change(ctx, func(tx replica.Editor) error {
		old, err := current(tx)
		if err != nil {
			return err
		}
		if err := l.commit(tx, b.Name, old.Attrs); err != nil {
			return err
		}
		out = old
		out.Epoch++
		out.Owner = b.Owner
		out.Versioning = b.Versioning
		out.Attrs = l.attrs
		putBucket(tx, &out)
		if old.Owner != out.Owner {
			tx.Delete(table.OwnerKey(old.Owner, old.Name))
		}
		// Write the entry in the index by owner even if the owner stays the same, because release
		// 0.1.0 stored no details there.
		tx.Put(table.OwnerKey(out.Owner, out.Name), table.EncodeOwned(&out))
		return nil
	})
	if err != nil {
		return cluster.Bucket{}, err
	}
	// The reply has the values of large attributes where the record has references.
	out.Attrs = l.shown()
	return out, nil
}

// recordToReplace returns the stored record that b replaces, or the reason why b cannot replace it.
func recordToReplace(r getter, b *cluster.Bucket) (cluster.Bucket, error) {
	old, err := getBucket(r, b.Name)
	switch {
	case err != nil:
		return old, err
	case old.ID != b.ID:
		return old, noBucket(b.Name)
	case old.Epoch != b.Epoch:
		return old, fault.New(fault.Stale, "bucket %q has epoch %d, not %d", b.Name, old.Epoch, b.Epoch)
	case old.Versioning != cluster.Unversioned && b.Versioning == cluster.Unversioned:
		return old, fault.New(fault.Invalid, "versioning of bucket %q cannot be turned off, only suspended", b.Name)
	}
	return old, nil
}

// DeleteBucket implements [cluster.NameServer].
func (r *records) DeleteBucket(ctx context.Context, name string, id cluster.BucketID, epoch cluster.Epoch) error {
	if len(name) == 0 || len(name) > maxBucketName {
		return fault.New(fault.NoBucket, "no such bucket")
	}
	return r.change(ctx, func(tx replica.Editor) error {
		old, err := getBucket(tx, name)
		if err != nil {
			return err
		}
		if old.ID != id {
			return noBucket(name)
		}
		if old.Epoch != epoch {
			return fault.New(fault.Stale, "bucket %q has epoch %d, not %d", name, old.Epoch, epoch)
		}
		tx.Delete(table.StringKey(table.TagBucket, name))
		tx.Delete(table.OwnerKey(old.Owner, name))
		// Keeping no values removes the pieces of all large attributes of the bucket.
		return keepOnly(tx, name, nil)
	})
}

// ListBuckets implements [cluster.NameServer].
func (r *records) ListBuckets(ctx context.Context, q cluster.ListBucketsRequest) (page cluster.BucketPage, err error) {
	page.Buckets, page.More, err = listBuckets(ctx, r, q,
		func(v replica.View, name string, value []byte) (b cluster.Bucket, size int, err error) {
			// With an owner, value is only an entry of the index by owner, so look up the record.
			if q.Owner != 0 {
				b, err = indexedBucket(v, name)
			} else {
				b, err = table.DecodeBucket(value, name)
			}
			if err != nil {
				return b, 0, err
			}
			// Resolve large attributes, and count their bytes towards the size of the page.
			err = showBucket(v, &b)
			for i := range b.Attrs {
				size += len(b.Attrs[i].Value)
			}
			return b, size, err
		})
	return page, err
}

// ListOwned implements [cluster.NameServer].
func (r *records) ListOwned(ctx context.Context, q cluster.ListBucketsRequest) (page cluster.OwnedPage, err error) {
	if q.Owner == 0 {
		return page, fault.New(fault.Invalid, "a listing of owned buckets needs an owner")
	}
	// The second result of the callback is the size of a bucket's attributes, which counts towards
	// the size of the page. It is 0 here, because the page has no attributes.
	page.Buckets, page.More, err = listBuckets(ctx, r, q,
		func(v replica.View, name string, value []byte) (cluster.OwnedBucket, int, error) {
			// An index entry with details is longer than its format byte.
			if len(value) > 1 {
				b, err := table.DecodeOwned(value, name)
				// The size of the attributes is 0, because an OwnedBucket has none.
				return b, 0, err
			}
			// Release 0.1.0 wrote this index entry without details, so read the bucket's record.
			b, err := indexedBucket(v, name)
			return b.Owned(), 0, err
		})
	return page, err
}

// listBuckets returns a page of buckets, and whether there are more. It calls read with the stored
// value of each bucket. That is the entry in the index by owner if the request has an owner, and
// otherwise the record. read returns the bucket and the size of its attributes.
func listBuckets[T any](ctx context.Context, r *records, q cluster.ListBucketsRequest,
	read func(v replica.View, name string, value []byte) (b T, size int, err error)) (page []T, more bool, err error) {
	limit, err := checkLimit(q.Limit)
	if err != nil {
		return nil, false, err
	}
	if err := checkNames(q.Prefix, q.After); err != nil {
		return nil, false, err
	}

	// Find the range of store keys whose names have the prefix and come after q.After.
	base := []byte{table.TagBucket}
	if q.Owner != 0 {
		base = table.OwnerPrefix(q.Owner) // list the index by owner in place of the records
	}
	lo := append(bytes.Clone(base), q.Prefix...)
	hi := table.Successor(lo)
	if q.After != "" {
		after := append(bytes.Clone(base), q.After...)
		after = append(after, 0) // the first possible key behind q.After
		if bytes.Compare(after, lo) > 0 {
			lo = after
		}
	}
	if bytes.Compare(lo, hi) >= 0 {
		return nil, false, nil
	}

	// Read buckets until the page is full by number or by bytes.
	err = r.member.View(ctx, func(v replica.View) error {
		it := v.Iter(lo, hi)
		defer it.Close()
		for size := 0; it.Next(); {
			if len(page) == limit || size > maxPageBytes {
				more = true
				return nil
			}
			if err := ctx.Err(); err != nil {
				return err
			}
			name := string(it.Key()[len(base):])
			b, n, err := read(v, name, it.Value())
			if err != nil {
				return err
			}
			page = append(page, b)
			const fixedBytes = 64 // an estimate for the other fields of a bucket
			size += len(name) + fixedBytes + n
		}
		return it.Err()
	})
	if err != nil {
		return nil, false, err
	}
	return page, more, nil
}

// indexedBucket returns the record of a bucket that is listed in the index by owner. If the record
// is missing, the index is corrupt.
func indexedBucket(r getter, name string) (cluster.Bucket, error) {
	b, err := getBucket(r, name)
	if fault.KindOf(err) == fault.NoBucket {
		return b, fault.New(fault.Corrupt, "the index by owner has bucket %q, which does not exist", name)
	}
	return b, err
}
