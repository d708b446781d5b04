package nameserver

import (
	"bytes"
	"cmp"

	"ostor/internal/cluster"
	"ostor/nameserver/replica"
)

func (c *checker) buckets() error { return c.eachRecordSet(c.bucketsOf) }

// eachRecordSet calls fn for the server's own records, and for the copy of its partner's. prefix is
// that of their store keys. It skips records that may be incomplete.
func (c *checker) eachRecordSet(fn func(prefix []byte) error) error {
	ownComplete := true
	var prefixes [][]byte
	err := c.scan([]byte{tagReplica}, func(k, v []byte) error {
		role, err := replica.DescribeState(v)
		if err != nil {
			return violated(10, "replica state %x", k)
		}
		complete := role != "none"
		if len(k) == len(ownReplicaKey) {
			ownComplete = complete
		} else if complete {
			prefixes = append(prefixes, append([]byte{tagCopy}, k[1:]...))
		}
		return nil
	})
	if err != nil {
		return err
	}
	if ownComplete {
		prefixes = append(prefixes, nil)
	}
	for _, prefix := range prefixes {
		if err := fn(prefix); err != nil {
			return err
		}
	}
	return nil
}

func (c *checker) bucketsOf(prefix []byte) error {
	withPrefix := func(k []byte) []byte { return append(bytes.Clone(prefix), k...) }
	buckets, indexed := 0, 0
	err := c.scan(withPrefix([]byte{tagBucket}), func(k, v []byte) error {
		name := string(k[len(prefix)+1:])
		b, err := decodeBucket(v, name)
		if err != nil {
			return violated(10, "bucket %q", name)
		}
		buckets++
		_, ok, err := c.snap.Get(withPrefix(ownerKey(b.Owner, b.Name)))
		if err == nil && !ok {
			err = violated(7, "bucket %q is not in the index of its owner %s", b.Name, b.Owner)
		}
		return err
	})
	if err != nil {
		return err
	}
	err = c.scan(withPrefix([]byte{tagOwner}), func(_, _ []byte) error {
		indexed++
		return nil
	})
	if err == nil && buckets != indexed {
		err = violated(7, "there are %d buckets, and %d in the index by owner", buckets, indexed)
	}
	return err
}

// seals checks that the removal of the content of each sealed bucket is queued.
func (c *checker) seals() error {
	const most = 1 << 16 // buckets that are compared with the queue at a time
	wiped := map[cluster.BucketID]byte{}
	compare := func() error {
		if len(wiped) == 0 {
			return nil
		}
		err := c.scan(garbagePrefix(0), func(_, v []byte) error {
			if g, err := decodeGarbage(v); err == nil && g.kind == garbageBucket {
				delete(wiped, g.bucket)
			}
			return nil
		})
		for id, tag := range wiped {
			return cmp.Or(err, violated(8,
				"sealed bucket %s has entries in table %c and is not in the garbage queue", id, tag))
		}
		return err
	}
	err := c.scan([]byte{tagSeal}, func(k, value []byte) error {
		id, rest, ok := splitBucketKey(k)
		if !ok || len(rest) != 0 {
			return violated(10, "seal %x", k)
		}
		if v, err := decodeSeal(value); err != nil || !v.sealed() {
			return err
		}
		if !c.s.seals.mayHave(id) {
			return violated(8, "sealed bucket %s is not in the index in memory", id)
		}
		for _, tag := range [...]byte{tagHead, tagVersion, tagUpload, tagUsage} {
			empty, err := isEmpty(c.snap, appendBucketPrefix(nil, tag, id))
			if err != nil {
				return err
			}
			if !empty {
				wiped[id] = tag
			}
		}
		if len(wiped) < most {
			return nil
		}
		return compare()
	})
	return cmp.Or(err, compare())
}

func (c *checker) serviceRecords() error {
	return c.eachRecordSet(func(prefix []byte) error {
		return c.scan(append(bytes.Clone(prefix), tagRecord), func(k, v []byte) error {
			r, err := decodeRecord(v, string(k[len(prefix)+1:]))
			if err == nil && r.Epoch == 0 {
				err = violated(10, "record %q has no epoch", r.Name)
			}
			return err
		})
	})
}
