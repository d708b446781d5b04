package nameserver

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

// partTables checks that each part table has a version, or is in the garbage queue.
func (c *checker) partTables() error {
	return c.each(table.TagTable, func(k, v []byte) error {
		bucket, key, rest, ok := table.SplitName(k)
		parts, err := table.DecodeChunk(v, nil)
		if !ok || len(rest) != table.ChunkRestBytes || err != nil {
			// The number 10 is that of the invariant in the list in check.go.
			return violated(10, "chunk %x", k)
		}
		for i := range parts {
			for l := range parts[i].Objects {
				c.addStoredPartLink(l)
			}
		}
		wiped, err := c.isWiped(bucket)
		if err != nil || wiped {
			return err
		}
		// The prefix is the chunk's store key up to and including the id of its part table.
		prefix := k[:len(k)-table.ChunkRestBytes+len(cluster.ObjectID{})]

		// The first pass, in which c.exact is nil, adds the hash of each table to c.groups once, at
		// the table's first chunk. If these sums of hashes have differed, later passes each examine
		// a share of the tables, and require that an earlier step has found the table's version or
		// garbage entry.
		if c.exact == nil {
			if table.IsFirstOfGroup(k) {
				// The second argument is a detail to compare besides the key. Tables have none.
				c.groups.Add(prefix, 0)
			}
			return nil
		}
		if c.examinesGroup(prefix) && !c.isKnown(prefix) {
			return violated(4, "part table %x of %q has no version and is not in the garbage queue", rest[:16], key)
		}
		return nil
	})
}

// isKnown reports whether an earlier step has found a version or a garbage entry that refers to a
// part table or an ended upload. prefix is the prefix of its store keys.
func (c *checker) isKnown(prefix []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.known[string(prefix)]
	return ok
}

// uploads checks that each running upload decodes, and adds it to the sums of usage.
func (c *checker) uploads() error {
	return c.each(table.TagUpload, func(k, v []byte) error {
		bucket, key, rest, ok := table.SplitName(k)
		if !ok || len(rest) != len(cluster.UploadID{}) {
			return violated(10, "upload %x", k)
		}
		u, err := table.DecodeUpload(v, key, cluster.UploadID(rest), table.DetailAll)
		if err != nil {
			return err
		}
		return c.countUpload(bucket, key, u.ID, u.Template.StorageClass)
	})
}

// parts checks that each part belongs to a running upload, or to an ended one in the garbage queue.
func (c *checker) parts() error {
	return c.eachRange(table.TagPart, func(it *store.Iter, next func() bool) error {
		var u partsOf
		for next() {
			k := it.Key()
			// The store key ends with the upload's id (16 bytes) and the part's number (4 bytes),
			// which must be the number in the value. Otherwise invariant 10 of check.go is
			// violated.
			bucket, key, rest, ok := table.SplitName(k)
			p, err := table.DecodePart(it.Value())
			if !ok || len(rest) != 20 || err != nil || p.Number != int32(binary.BigEndian.Uint32(rest[16:])) {
				return violated(10, "part %x", k)
			}
			// The variable u describes the upload of the previous part. Look up the upload again
			// only if this part's store key, without the part's number, is a different one.
			if prefix := k[:len(k)-4]; !bytes.Equal(prefix, u.prefix) {
				u, err = c.partsOf(bucket, key, cluster.UploadID(rest[:16]), k)
				if err != nil {
					return err
				}
			}
			if err := c.part(&u, &p); err != nil {
				return err
			}
		}
		return nil
	})
}

// partsOf has the facts about an upload that are needed to check its parts.
type partsOf struct {
	name    nameOf
	id      cluster.UploadID
	prefix  []byte // shared by the store keys of the upload's parts
	running bool   // the upload has not ended
	// kept has, for an upload that was completed, the links that the resulting object uses.
	kept map[cluster.Link]bool
}

func (u *partsOf) String() string { return fmt.Sprintf("upload %s of %s", u.id, u.name) }

// partsOf looks up an upload, and checks that it is running or in the garbage queue. k is the store
// key of the first of its parts that the caller has found.
func (c *checker) partsOf(bucket cluster.BucketID, key string, id cluster.UploadID, k []byte) (u partsOf, err error) {
	const numberBytes = 4 // the store key of a part ends with the part's number
	u = partsOf{name: nameOf{bucket, key}, id: id, prefix: bytes.Clone(k[:len(k)-numberBytes])}
	_, u.running, err = c.snap.Get(table.UploadKey(bucket, key, id))
	if err != nil || u.running {
		return u, err
	}

	// The upload has ended, so it must have an entry in the garbage queue, unless the whole bucket
	// is being removed. The first pass only compares sums of hashes. If they have differed, later
	// passes, in which c.exact is set, each look up the entries of a share of the uploads.
	wiped, err := c.isWiped(bucket)
	if err != nil {
		return u, err
	}
	if c.exact != nil {
		if !wiped && c.examinesGroup(u.prefix) && !c.isKnown(u.prefix) {
			err = violated(5, "the parts of %s remain, but it has ended and is not in the garbage queue", &u)
		}
		return u, err
	}

	// The first pass adds the hash of each ended upload to c.groups once. If the upload has parts
	// before k, they are in the range of another goroutine, which adds the hash.
	it := c.snap.Iter(u.prefix, k)
	defer it.Close()
	if !it.Next() && !wiped {
		// The second argument is a detail to compare besides the key. Uploads have none.
		c.groups.Add(u.prefix, 0)
	}

	// If the upload was completed, a part table has its id. Collect the links that the table uses.
	parts, err := tableParts(c.snap, bucket, key, cluster.ObjectID(id))
	u.kept = make(map[cluster.Link]bool, len(parts))
	for i := range parts {
		for l := range parts[i].Objects {
			u.kept[l] = true
		}
	}
	return u, errors.Join(err, it.Err())
}

// part records the links of one part of an upload.
func (c *checker) part(u *partsOf, p *cluster.Part) error {
	if u.running {
		return c.addPartReferrer(u.name.bucket, p, u)
	}
	// The upload has ended. Skip the links that the completed object uses, because they are counted
	// with its part table.
	for l := range p.Objects {
		if !u.kept[l] {
			c.addStoredPartLink(l)
		}
	}
	return nil
}

// addPartReferrer calls addReferrer for each link of a part.
func (c *checker) addPartReferrer(bucket cluster.BucketID, p *cluster.Part, of fmt.Stringer) error {
	for l := range p.Objects {
		if err := c.addReferrer(bucket, l, partOf{p.Number, of}); err != nil {
			return err
		}
	}
	return nil
}

// addStoredPartLink records a link that stands in a part table, or in a part of an ended upload.
// Such a link is in the link index even if no version refers to it.
func (c *checker) addStoredPartLink(l cluster.Link) {
	if c.exact == nil {
		// The second argument is a detail to compare besides the key. Links have none.
		c.links.Add(table.LinkKey(l), 0)
	} else if c.examinesLink(l) {
		c.allowInIndex(l)
	}
}
