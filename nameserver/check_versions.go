package nameserver

import (
	"bytes"
	"fmt"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

// heads checks the current versions together with their noncurrent ones.
func (c *checker) heads() error {
	return c.eachRange(table.TagHead, func(it *store.Iter, next func() bool) error {
		// The iterator "versions" advances in step with the heads, because both tables have the
		// same order of keys. The variable "more" becomes false when that iterator is exhausted.
		versions := c.snap.Iter([]byte{table.TagVersion}, []byte{table.TagVersion + 1})
		defer versions.Close()
		more := true
		advance := func() { more = versions.Next() }
		for first := true; next(); first = false {
			bucket, key, rest, ok := table.SplitName(it.Key())
			h, err := table.DecodeHead(it.Value())
			if !ok || len(rest) != 0 || err != nil {
				// The number 10 is that of the invariant in the list in check.go.
				return violated(10, "head %x", it.Key())
			}

			// Move the second iterator to this key's noncurrent versions, if it is still before
			// them.
			prefix := table.NameKey(table.TagVersion, bucket, key, 0)
			if first || (more && bytes.Compare(versions.Key(), prefix) < 0) {
				more = seekNext(versions, prefix)
			}
			// peek returns the noncurrent version at which the iterator stands, if that version
			// belongs to this key.
			peek := func() (k, v []byte, ok bool) {
				if !more || !bytes.HasPrefix(versions.Key(), prefix) {
					return nil, nil, false
				}
				return versions.Key(), versions.Value(), true
			}
			if err := c.head(bucket, key, h, peek, advance); err != nil {
				return err
			}
			if err := versions.Err(); err != nil {
				return err
			}
		}
		return nil
	})
}

// head checks the current version of a key and its noncurrent ones. peek returns the next
// noncurrent version, and advance moves past it.
func (c *checker) head(bucket cluster.BucketID, key string, h table.Head, peek func() (k, v []byte, ok bool),
	advance func()) error {
	name := nameOf{bucket, key}
	// h.Null is set only if the key has a noncurrent null version. The numbers passed to violated
	// are those of the invariants in the list in check.go.
	if h.Entry.Null() && !h.Null.IsZero() {
		return violated(2, "%s: both the current version and %s are the null version", name, h.Null)
	}
	if err := c.version(name, h.Entry); err != nil {
		return err
	}
	// The last argument of countVersion says whether the version is the current one.
	if err := c.countVersion(bucket, key, h.Entry, true); err != nil {
		return err
	}

	// The noncurrent versions must get older and older, and h.Null must name the null version.
	last := h.Entry.Version()
	foundNull := false
	for k, v, ok := peek(); ok; k, v, ok = peek() {
		e, err := table.RawEntryOf(v)
		if err != nil || !bytes.Equal(k, table.VersionKey(bucket, key, e.Version())) {
			return violated(10, "version %x", k)
		}
		if e.Version().Compare(last) >= 0 {
			return violated(1, "%s: version %s is not older than %s", name, e.Version(), last)
		}
		last = e.Version()
		if e.Null() {
			if e.Version() != h.Null {
				return violated(2, "%s: the head does not name the null version %s", name, e.Version())
			}
			foundNull = true
		}
		if err := c.version(name, e); err != nil {
			return err
		}
		if err := c.countVersion(bucket, key, e, false); err != nil {
			return err
		}
		advance()
	}

	// A null version that the head names may be missing only while the bucket is being emptied.
	if h.Null.IsZero() || foundNull {
		return nil
	}
	wiped, err := c.isWiped(bucket)
	if err == nil && !wiped {
		err = violated(2, "%s: the head names the null version %s, which does not exist", name, h.Null)
	}
	return err
}

// nameOf describes an object key in error messages.
type nameOf struct {
	bucket cluster.BucketID
	key    string
}

func (n nameOf) String() string { return fmt.Sprintf("%q of bucket %s", n.key, n.bucket) }

// version checks a version with its part table.
func (c *checker) version(name nameOf, raw table.RawEntry) error {
	e, err := table.DecodeEntry(raw, name.key, table.DetailAll)
	if err != nil {
		// The numbers passed to violated are those of the invariants in the list in check.go.
		return violated(10, "%s: %v", name, err)
	}
	// c.s.versions is the generation that this server puts into the ids of new versions. No stored
	// version may have a later one.
	if e.Version.Generation > c.s.versions.Load() || e.Version.IsZero() {
		return violated(3, "%s: version %s in generation %d", name, e.Version, c.s.versions.Load())
	}
	if raw.Embedded() {
		return c.embeddedObject(name, raw)
	}
	if e.PartCount == 0 {
		return c.addReferrer(name.bucket, e.Content, name)
	}
	// The part table may be gone already while the content of a deleted bucket is being removed.
	if wiped, err := c.isWiped(name.bucket); err != nil || wiped {
		return err
	}

	// The parts must fill the version without gaps, in the order of their numbers.
	parts, err := tableParts(c.snap, name.bucket, name.key, e.Table)
	if err != nil {
		return err
	}
	if len(parts) != int(e.PartCount) {
		return violated(4, "%s has %d parts, its table has %d", name, e.PartCount, len(parts))
	}
	var size int64
	for i := range parts {
		p := &parts[i]
		ascends := i == 0 || p.Number > parts[i-1].Number
		if p.Offset != size || !ascends {
			return violated(4, "%s: part %d at offset %d does not follow the part that ends at %d",
				name, p.Number, p.Offset, size)
		}
		size += p.Size
		// c.exact is nil in the first pass, which only compares sums of hashes. In that pass, the
		// method partTables counts the links of the parts.
		if c.exact != nil {
			if err := c.addPartReferrer(name.bucket, p, name); err != nil {
				return err
			}
		}
	}
	if size != e.Size {
		return violated(4, "%s has %d bytes, its parts have %d", name, e.Size, size)
	}

	// Record that the part table has a version. The first pass subtracts from c.groups the hash
	// that the part table itself adds. If the sums have differed, later passes each examine a share
	// of the tables, and also check that no other version has the table.
	prefix := table.TablePrefix(name.bucket, name.key, e.Table)
	if c.exact == nil {
		// The second argument is a detail to compare besides the key. Tables have none.
		c.groups.Remove(prefix, 0)
	} else if c.examinesGroup(prefix) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.known[string(prefix)] {
			return violated(6, "two versions of %s have the same part table", name)
		}
		c.known[string(prefix)] = true
	}
	return nil
}

// partOf describes a part in error messages.
type partOf struct {
	number int32
	of     fmt.Stringer
}

func (p partOf) String() string { return fmt.Sprintf("part %d of %s", p.number, p.of) }

// versionsHaveHeads checks that each key with a noncurrent version also has a current one.
func (c *checker) versionsHaveHeads() error {
	return c.each(table.TagVersion, func(k, _ []byte) error {
		bucket, key, rest, ok := table.SplitName(k)
		const versionIDBytes = 16
		// The numbers passed to violated are those of the invariants in the list in check.go.
		if !ok || len(rest) != versionIDBytes {
			return violated(10, "version %x", k)
		}
		_, ok, err := c.snap.Get(table.NameKey(table.TagHead, bucket, key, 0))
		if err != nil || ok {
			return err
		}
		// The head may be missing only while the content of a deleted bucket is being removed.
		wiped, err := c.isWiped(bucket)
		if err == nil && !wiped {
			err = violated(1, "version %x has no current version", k)
		}
		return err
	})
}

// embeddedObject records that a version has an embedded object.
func (c *checker) embeddedObject(name nameOf, raw table.RawEntry) error {
	id := raw.Content().Object
	// The first pass normally only adds the hash of the object to the sums in c.embedded. But if
	// the table of embedded objects also has objects of moved slots, the sums would always differ.
	// Then look up the object instead.
	if c.exact == nil && c.hasOthersData() {
		if _, err := embeddedData(c.snap, raw); err != nil {
			return violated(12, "%s: %v", name, err)
		}
		return nil
	}
	if c.exact == nil {
		c.embedded.Add(id[:], uint64(raw.StoredSize()))
		return nil
	}

	// A later pass examines some of the hash buckets (cells) whose sums were not 0. If the embedded
	// object is in one of these, the object must exist, and only one version may refer to it.
	if !c.embeddedCells[c.embedded.Cell(id[:])] {
		return nil
	}
	if _, err := embeddedData(c.snap, raw); err != nil {
		return violated(12, "%s: %v", name, err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.data[id] {
		return violated(12, "%s and another version have the same embedded object %s", name, id)
	}
	c.data[id] = true
	return nil
}

// embeddedObjects checks that each object in the table of embedded objects belongs to a version. It
// runs after the step checker.heads, which has recorded the embedded objects of all versions.
func (c *checker) embeddedObjects() error {
	// The table may still have objects of slots that have moved or are moving. The check skips the
	// versions of such slots, so the table cannot be compared with the versions.
	if c.hasOthersData() {
		return nil
	}
	return c.each(table.TagData, func(k, v []byte) error {
		const keyBytes = 1 + 16 // the tag and the object's id
		if len(k) != keyBytes {
			// The numbers passed to violated are those of the invariants in the list in check.go.
			return violated(10, "embedded object %x", k)
		}
		id := cluster.ObjectID(k[1:])
		// c.exact is nil in the first pass, which only compares sums of hashes. Each version has
		// added the hash of its embedded object to c.embedded. Subtract this object's hash, so that
		// all sums end at 0 if the versions and the table agree.
		if c.exact == nil {
			c.embedded.Remove(id[:], uint64(len(v)))
			return nil
		}
		// A later pass examines some of the hash buckets (cells) whose sums were not 0. If the
		// object is in one of these, a version must have recorded the object in c.data.
		if !c.embeddedCells[c.embedded.Cell(id[:])] {
			return nil
		}
		c.mu.Lock()
		defer c.mu.Unlock()
		if !c.data[id] {
			return violated(12, "no version has the embedded object %s", id)
		}
		return nil
	})
}

// hasOthersData reports whether table.TagData may have embedded objects of slots that this server
// does not serve. The table does not say to which slot an object belongs.
func (c *checker) hasOthersData() bool {
	if c.slots == nil {
		return false
	}
	// slots.entries has the slots that are away, and whose entries are not removed yet.
	return !c.slots.entries.Empty() || !c.slots.moving.Empty()
}
