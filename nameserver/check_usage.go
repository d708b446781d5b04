package nameserver

import (
	"encoding/binary"
	"fmt"
	"math"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// The checker compares the counters of buckets with their names by sums (package setsum). Each name
// adds what it uses, and each counter subtracts its value. All slots of a bucket are in one cell.
// If a cell differs, compareUsage counts the buckets of that cell again, one after the other.

// countVersion adds what one version uses to the sums that are compared with the usage counters.
func (c *checker) countVersion(bucket cluster.BucketID, key string, e table.RawEntry, current bool) error {
	var row usageRow
	row.addVersion(e, current, 1)
	return c.countUsage(bucket, c.s.usage.placement.SlotOf(bucket, key), &row, 1)
}

// countUpload adds what one running upload uses to the sums that are compared with the usage
// counters.
func (c *checker) countUpload(bucket cluster.BucketID, key string, id cluster.UploadID, class uint8) error {
	size, _, err := sizeOfParts(c.snap, bucket, key, id)
	if err != nil {
		return err
	}
	// Make a row for one upload of this size, and add that row once.
	var row usageRow
	row.addUpload(class, 1, size)
	return c.countUsage(bucket, c.s.usage.placement.SlotOf(bucket, key), &row, 1)
}

// countUsage adds a row of usage n times to c.used, which compares the names with the counters by
// sums of hashes. n is 1 for what names use, and -1 for stored counters, so that equal values
// cancel out. It does nothing after the first pass, while the counters are incomplete, or for a
// deleted bucket, which has no counters.
func (c *checker) countUsage(bucket cluster.BucketID, slot int, row *usageRow, n int64) error {
	if c.exact != nil || !c.counted {
		return nil
	}
	if wiped, err := c.isWiped(bucket); err != nil || wiped {
		return err
	}

	// c.used has a fixed number of sums, called cells, and the bucket's id chooses one of them. The
	// slot, the class and the field's index are packed into one number, which identifies a counter
	// of the bucket.
	var cell [8]byte
	binary.BigEndian.PutUint64(cell[:], uint64(bucket))
	for class := range row.classes {
		for field, v := range usageFieldsOf(&row.classes[class]) {
			if *v != 0 {
				counter := uint64(slot)<<16 | uint64(class)<<8 | uint64(field)
				c.used.AddTimes(cell[:], counter, n*(*v))
			}
		}
	}
	return nil
}

// counters subtracts the values of all stored counters from the sums.
func (c *checker) counters() error {
	if !c.counted {
		return nil
	}
	return c.each(table.TagUsage, func(k, v []byte) error {
		var row usageRow
		bucket, _, _ := table.SplitBucketKey(k)
		slot, ok := table.SlotOfUsageKey(k)
		if err := row.decode(v); !ok || err != nil {
			c.malformed.Store(fault.Wrap(fault.Corrupt, ErrUsage, "nameserver: invariant 13: malformed counters %x", k))
			return nil //nolint:nilerr // compareCounters returns the stored error
		}
		return c.countUsage(bucket, slot, &row, -1)
	})
}

// compareCounters returns an error for the first bucket whose counters do not match its names.
func (c *checker) compareCounters() error {
	// c.malformed has an error if the pass over the tables has met a row of counters that cannot be
	// decoded.
	if err, ok := c.malformed.Load().(error); ok {
		return err
	}
	// There is nothing to do if the counters are not complete yet (c.counted is false), or if they
	// agree with the names. c.used compares the two by sums of hashes.
	if !c.counted || c.used.Same() {
		return nil
	}

	// c.used has a fixed number of sums, called cells, and a hash of a bucket's id selects its
	// cell. At least one cell differs. Visit the buckets in the order of their ids, and count the
	// names again of each bucket whose cell differs. The array "cell" holds the encoded id, and
	// bucketFrom returns math.MaxUint64 after the last bucket.
	var cell [8]byte
	for id := cluster.BucketID(0); ; id++ {
		var err error
		id, err = c.bucketFrom(id)
		if err != nil || id == math.MaxUint64 {
			return err
		}
		binary.BigEndian.PutUint64(cell[:], uint64(id))
		if c.used.Differs(c.used.Cell(cell[:])) {
			if err := c.compareUsage(id); err != nil {
				return err
			}
		}
	}
}

// bucketFrom returns the lowest id, not less than id, of a bucket that has names or counters. It
// returns math.MaxUint64 if there is none.
func (c *checker) bucketFrom(id cluster.BucketID) (cluster.BucketID, error) {
	first := cluster.BucketID(math.MaxUint64)
	for _, tag := range countedTables {
		it := c.snap.Iter(table.AppendBucketPrefix(nil, tag, id), []byte{tag + 1})
		if it.Next() {
			found, _, _ := table.SplitBucketKey(it.Key())
			first = min(first, found)
		}
		it.Close()
		if err := it.Err(); err != nil {
			return first, err
		}
	}
	return first, c.ctx.Err()
}

// compareUsage counts the names of one bucket, and compares them with its counters.
func (c *checker) compareUsage(id cluster.BucketID) error {
	if wiped, err := c.isWiped(id); err != nil || wiped {
		return err
	}

	// Count the names into step.rows, as a recount would.
	step := countStep{s: c.s, r: c.snap, rows: map[string]*usageRow{}}
	for _, tag := range countedTables {
		err := c.scan(table.AppendBucketPrefix(nil, tag, id), func(k, v []byte) error {
			if c.isAway(k, v) {
				return nil
			}
			// Create an empty row for each stored row of counters. That way, stored counters are
			// compared even if no names belong to them.
			if tag == table.TagUsage {
				step.rows[string(k)] = &usageRow{}
				return nil
			}
			_, _, err := step.entry(k, v)
			return err
		})
		if err != nil {
			return err
		}
	}

	// Compare each counted row with the stored one.
	for k, want := range step.rows {
		got, err := getUsage(c.snap, []byte(k))
		if err != nil {
			return err
		}
		for class := range got.classes {
			if got, want := got.classes[class], want.classes[class]; got != want {
				slot, _ := table.SlotOfUsageKey([]byte(k))
				return fault.Wrap(fault.Corrupt, ErrUsage, "nameserver: invariant 13: %s", fmt.Sprintf(
					"class %d in slot %d of bucket %s: names use %+v, the counters say %+v",
					class, slot, id, want, got))
			}
		}
	}
	return nil
}
