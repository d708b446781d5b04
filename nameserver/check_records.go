package nameserver

import (
	"bytes"
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
	"ostor/nameserver/replica"
)

// buckets checks the records of buckets, both the server's own and its copy of the partner's.
func (c *checker) buckets() error { return c.eachRecordSet(c.bucketsOf) }

// eachRecordSet calls fn for the server's own records, and for its copy of the partner's records.
// fn gets the prefix of the set's store keys. Sets that may be incomplete are skipped.
func (c *checker) eachRecordSet(fn func(prefix []byte) error) error {
	ownComplete := true
	var prefixes [][]byte
	// Each set of records has a replica state. The role "none" says that the set may be incomplete.
	err := c.scan([]byte{table.TagReplica}, func(k, v []byte) error {
		role, err := replica.DescribeState(v)
		if err != nil {
			return violated(10, "replica state %x", k)
		}
		complete := role != "none"
		// The key of the state of the server's own records is only the tag. The key of the state of
		// a copy also has the partner's id.
		if len(k) == len(table.OwnReplicaKey) {
			ownComplete = complete
		} else if complete {
			prefixes = append(prefixes, append([]byte{table.TagCopy}, k[1:]...))
		}
		return nil
	})
	if err != nil {
		return err
	}
	if ownComplete {
		prefixes = append(prefixes, nil) // the server's own records have no prefix
	}
	for _, prefix := range prefixes {
		if err := fn(prefix); err != nil {
			return err
		}
	}
	return nil
}

// bucketsOf checks the buckets in one set of records, and compares them with the index by owner.
func (c *checker) bucketsOf(prefix []byte) error {
	withPrefix := func(k []byte) []byte { return append(bytes.Clone(prefix), k...) }
	buckets := 0
	indexed := 0

	// Each bucket must have an entry in the index by owner. The first argument of the function
	// "violated" is the number of an invariant in the list in check.go.
	err := c.scan(withPrefix([]byte{table.TagBucket}), func(k, v []byte) error {
		name := string(k[len(prefix)+1:])
		b, err := table.DecodeBucket(v, name)
		if err != nil {
			return violated(10, "bucket %q", name)
		}
		buckets++
		if err := checkOverflow(prefixed{c.snap, prefix}, &b); err != nil {
			return err
		}
		_, ok, err := c.snap.Get(withPrefix(table.OwnerKey(b.Owner, b.Name)))
		if err == nil && !ok {
			err = violated(7, "bucket %q is not in the index of its owner %s", b.Name, b.Owner)
		}
		return err
	})
	if err != nil {
		return err
	}

	// If the index has as many entries as there are buckets, it has no others.
	err = c.scan(withPrefix([]byte{table.TagOwner}), func(_, _ []byte) error {
		indexed++
		return nil
	})
	if err == nil && buckets != indexed {
		err = violated(7, "there are %d buckets, and %d in the index by owner", buckets, indexed)
	}
	return err
}

// prefixed reads one set of records, by putting the set's prefix before each key.
type prefixed struct {
	from   getter
	prefix []byte
}

func (p prefixed) Get(key []byte) ([]byte, bool, error) {
	return p.from.Get(slices.Concat(p.prefix, key))
}

// checkOverflow checks the attributes that are not in the record of their bucket.
func checkOverflow(r getter, b *cluster.Bucket) error {
	listed, err := listedRefs(r, b.Name)
	if err != nil {
		return err
	}
	// The number 15 is that of the invariant in the list in check.go.
	for _, ref := range refsIn(b.Attrs) {
		if !slices.Contains(listed, ref) {
			return violated(15, "a large setting of bucket %q is not in its list", b.Name)
		}
		_, err := joinPieces(r, b.Name, ref)
		if fault.KindOf(err) == fault.Corrupt {
			return violated(15, "%v", err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// seals checks that the removal of the content of each sealed bucket is queued.
func (c *checker) seals() error {
	// To bound the memory, at most this many buckets are compared with the queue at a time.
	const most = 1 << 16
	// The map "wiping" has the buckets that are still being wiped: they are sealed, but not empty
	// yet. The value is the tag of one table in which a bucket has content.
	wiping := map[cluster.BucketID]byte{}
	// compare deletes from the map "wiping" each bucket that has an entry in the garbage queue. It
	// fails if any bucket remains in the map. Entries for whole buckets are queued under manyLinks.
	compare := func() error {
		if len(wiping) == 0 {
			return nil
		}
		err := c.scan(table.GarbagePrefix(manyLinks), func(_, v []byte) error {
			if g, err := table.DecodeGarbage(v); err == nil && g.Kind == table.GarbageBucket {
				delete(wiping, g.Bucket)
			}
			return nil
		})
		if err != nil {
			return err
		}
		// Report any one of the remaining buckets. The numbers passed to violated are those of the
		// invariants in the list in check.go.
		for id, tag := range wiping {
			return violated(8, "sealed bucket %s has entries in table %c and is not in the garbage queue", id, tag)
		}
		return nil
	}

	// Collect the sealed buckets that still have content.
	err := c.scan([]byte{table.TagSeal}, func(k, value []byte) error {
		id, rest, ok := table.SplitBucketKey(k)
		if !ok || len(rest) != 0 {
			return violated(10, "seal %x", k)
		}
		if v, err := table.DecodeSeal(value); err != nil || !v.Sealed() {
			return err
		}
		// The server keeps an index of the sealed buckets in memory, which must not miss any.
		if !c.s.seals.mayHave(id) {
			return violated(8, "sealed bucket %s is not in the index in memory", id)
		}
		for _, tag := range [...]byte{table.TagHead, table.TagVersion, table.TagUpload, table.TagUsage} {
			empty, err := isEmpty(c.snap, table.AppendBucketPrefix(nil, tag, id))
			if err != nil {
				return err
			}
			// The bucket still has content, so the garbage queue must have an entry for wiping it.
			if !empty {
				wiping[id] = tag
			}
		}
		if len(wiping) < most {
			return nil
		}
		return compare()
	})
	if err != nil {
		return err
	}
	return compare()
}

// serviceRecords checks that each record of the service bucket decodes, and has an epoch.
func (c *checker) serviceRecords() error {
	return c.eachRecordSet(func(prefix []byte) error {
		return c.scan(append(bytes.Clone(prefix), table.TagRecord), func(k, v []byte) error {
			// The record's name follows the prefix and the byte of the tag.
			r, err := table.DecodeRecord(v, string(k[len(prefix)+1:]))
			if err == nil && r.Epoch == 0 {
				// Invariant 10 says that every key and value decodes.
				err = violated(10, "record %q has no epoch", r.Name)
			}
			return err
		})
	})
}

// changes counts the changes in each queue, and compares the result with the stored number. Both
// numbers include the changes of slots that have moved to another server.
func (c *checker) changes() error {
	waiting := map[cluster.Queue]int{}
	err := c.scan([]byte{table.TagChange}, func(k, v []byte) error {
		if _, err := decodeChange(k, v); err != nil {
			// The first argument of violated is the number of the broken invariant.
			return violated(10, "%v", err)
		}
		// The key ends with the number of the queue (1 byte) and the id of the change.
		waiting[cluster.Queue(k[len(k)-table.ChangeRestBytes])]++
		return nil
	})
	if err != nil {
		return err
	}

	// Compare with the stored numbers. Their keys consist of the tag and the queue.
	err = c.scan([]byte{table.TagWaiting}, func(k, _ []byte) error {
		if len(k) != 2 {
			return violated(10, "number of changes %x", k)
		}
		q := cluster.Queue(k[1])
		n, err := waitingChanges(c.snap, q)
		if err == nil && n != waiting[q] {
			err = violated(14, "queue %d has %d changes, and %d are stored as their number", q, waiting[q], n)
		}
		delete(waiting, q)
		return err
	})
	if err != nil {
		return err
	}
	// A queue that is still in the map has changes, but no stored number.
	for q, n := range waiting {
		return violated(14, "queue %d has %d changes, and no number is stored", q, n)
	}
	return nil
}
