package nameserver

import (
	"bytes"
	"context"
	"errors"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// reference describes how a version or a part refers to one object on an object server.
type reference struct {
	link    cluster.Link
	size    int64             // stored size of the object; for a part of an upload, its unencrypted size
	version cluster.VersionID // the version that has the object; zero for a part
	part    int32             // number of the part; zero for a version that is one object
}

// referenceTables are the tags of the tables whose values eachReference decodes.
var referenceTables = [...]byte{table.TagHead, table.TagVersion, table.TagTable, table.TagPart}

// eachReference calls fn for every reference in one value of the table with the given tag. For a
// table that is not among referenceTables, it does nothing.
func eachReference(tag byte, value []byte, fn func(reference)) error {
	c, err := decodeContent(tag, value)
	if err == nil {
		c.eachReference(fn)
	}
	return err
}

// content is the decoded version, or the decoded parts, in one value of a table. They say where the
// bytes are.
type content struct {
	version   table.RawEntry // nil if the value has no version
	parts     []cluster.Part
	encrypted bool // the parts are encrypted
}

// decodeContent decodes the version or the parts in a value of the table with the given tag. For
// tables that have neither, the result is empty.
func decodeContent(tag byte, value []byte) (c content, err error) {
	switch tag {
	case table.TagHead:
		var h table.Head
		h, err = table.DecodeHead(value)
		c.version = h.Entry
	case table.TagVersion:
		c.version, err = table.RawEntryOf(value)
	case table.TagTable:
		c.parts, err = table.DecodeChunk(value, nil)
		c.encrypted = table.IsEncrypted(value)
	case table.TagPart:
		c.parts = make([]cluster.Part, 1)
		c.parts[0], err = table.DecodePart(value)
	}
	return c, err
}

// eachReference calls fn for each object that the content has on an object server. An embedded
// object has the server 0, and is left out.
func (c *content) eachReference(fn func(reference)) {
	if c.version != nil {
		if l := c.version.Content(); l.Server != 0 {
			fn(reference{link: l, size: c.version.StoredSize(), version: c.version.Version()})
		}
	}
	for i := range c.parts {
		p := &c.parts[i]
		for l, size := range p.Objects {
			if c.encrypted {
				size = cluster.StoredBytes(size)
			}
			fn(reference{link: l, size: size, part: p.Number})
		}
	}
}

// eachReferenceOfKey calls fn for every reference of an object key: the references of its versions,
// its part tables and the parts of its uploads.
func eachReferenceOfKey(r reader, bucket cluster.BucketID, key string, fn func(reference)) error {
	for _, tag := range referenceTables {
		err := scan(r, table.NameKey(tag, bucket, key, 0), func(_, v []byte) error { return eachReference(tag, v, fn) })
		if err != nil {
			return err
		}
	}
	return nil
}

// FindLinks implements [cluster.NameServer].
func (s *Server) FindLinks(_ context.Context, server cluster.ServiceID, ids []cluster.ObjectID) (
	found []cluster.Referrer, err error) {
	if err := checkObjectsOf(server, ids, cluster.MaxFindLinks); err != nil {
		return nil, err
	}
	err = s.view(func(snap *store.Snapshot) error {
		if _, err := requireCompleteIndex(snap); err != nil {
			return err
		}
		// Group the objects by the key that the link index names, so that each key is searched
		// once.
		wanted := make(map[linkName]map[cluster.ObjectID]bool)
		for _, id := range ids {
			v, ok, err := snap.Get(table.LinkKey(cluster.Link{Server: server, Object: id}))
			if err != nil {
				return err
			}
			if !ok {
				continue
			}
			n, err := decodeLinkName(v)
			if err != nil {
				return err
			}
			if s.isAway(n.bucket, n.key) { // the key has moved, and its new name server reports the object
				continue
			}
			if wanted[n] == nil {
				wanted[n] = make(map[cluster.ObjectID]bool)
			}
			wanted[n][id] = true
		}

		// Find the versions and parts of each key that refer to the objects.
		for n, objects := range wanted {
			var referrers []cluster.Referrer
			err := eachReferenceOfKey(snap, n.bucket, n.key, func(ref reference) {
				if ref.link.Server == server && objects[ref.link.Object] {
					referrers = append(referrers, ref.referrer(n.bucket, n.key))
				}
			})
			// If the key's entries cannot be decoded, report at least the key, from the index.
			if errors.Is(err, fault.Corrupt) || fault.IsNewer(err) {
				referrers = referrers[:0]
				for id := range objects {
					referrers = append(referrers, cluster.Referrer{Object: id, Bucket: n.bucket, Key: n.key})
				}
			} else if err != nil {
				return err
			}
			found = append(found, referrers...)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

// referrer returns the version or part that has this reference, as a cluster.Referrer of the given
// key.
func (ref *reference) referrer(bucket cluster.BucketID, key string) cluster.Referrer {
	return cluster.Referrer{Object: ref.link.Object, Bucket: bucket, Key: key, Version: ref.version, Part: ref.part}
}

// checkObjectsOf checks that server is an object server, and that ids has at most limit elements.
func checkObjectsOf(server cluster.ServiceID, ids []cluster.ObjectID, limit int) error {
	if server.Type() != cluster.TypeObject {
		return fault.New(fault.Invalid, "service %s is not an object server", server)
	}
	if len(ids) > limit {
		return fault.New(fault.Invalid, "request names %d objects, at most %d are allowed", len(ids), limit)
	}
	return nil
}

// EachLink calls fn for every object that a version, a part table or a running upload refers to, in
// one durable state. It leaves out garbage. It calls fn on all processors at the same time, and
// stops at the first error of fn. Values that do not decode are skipped, and Check reports them.
func (s *Server) EachLink(ctx context.Context,
	fn func(server cluster.ServiceID, h cluster.Referrer, size int64) error) error {
	return s.view(func(snap *store.Snapshot) error {
		for _, tag := range referenceTables {
			links := func(ctx context.Context, it *store.Iter) error { return s.linksOf(ctx, snap, it, it.Next, fn) }
			const allProcessors = 0
			err := snap.EachRange(ctx, []byte{tag}, []byte{tag + 1}, allProcessors, links)
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// linksOf is EachLink for a range of one table. next moves the iterator.
func (s *Server) linksOf(ctx context.Context, snap *store.Snapshot, it *store.Iter, next func() bool,
	fn func(server cluster.ServiceID, h cluster.Referrer, size int64) error) error {
	canceled := cancelCheck{ctx: ctx}
	// These three variables cache what is known about the upload to which the previous part
	// belongs.
	var upload []byte // the store key of the previous part's upload
	running := false
	encrypted := false

	// The variable "tables" finds out which part tables the versions of a key use.
	var tables usedTables
	for next() {
		if err := canceled.err(); err != nil {
			return err
		}
		tag := it.Key()[0]
		bucket, key, rest, ok := table.SplitName(it.Key())
		if !ok {
			continue
		}

		// Leave out garbage: sealed buckets, part tables without a version, and ended uploads.
		seal, err := s.sealOf(snap, bucket)
		if err != nil {
			return err
		}
		if seal.Sealed() {
			continue
		}
		// In both tables, rest begins with a 16-byte id: that of the part table, or of the upload.
		// For a part, its number follows in 4 bytes.
		if tag == table.TagTable && len(rest) >= 16 &&
			tables.isGarbage(snap, bucket, key, cluster.ObjectID(rest[:16])) {
			continue
		}
		if tag == table.TagPart && len(rest) == 20 {
			k := table.UploadKey(bucket, key, cluster.UploadID(rest[:16]))
			if !bytes.Equal(k, upload) {
				value, ok, err := snap.Get(k)
				if err != nil {
					return err
				}
				upload = k
				running = ok
				encrypted = ok && table.EncryptsParts(value)
			}
			if !running {
				continue
			}
		}

		// Report the links. A value that does not decode is skipped. A part does not say whether it
		// is encrypted, so its stored size depends on its upload.
		var fnErr error
		_ = eachReference(tag, it.Value(), func(ref reference) {
			if tag == table.TagPart && encrypted {
				ref.size = cluster.StoredBytes(ref.size)
			}
			if fnErr == nil {
				fnErr = fn(ref.link.Server, ref.referrer(bucket, key), ref.size)
			}
		})
		if fnErr != nil {
			return fnErr
		}
	}
	return nil
}

// EachGuarded calls fn for every object that has a guard, in one durable state. Such an object may
// still be incomplete.
func (s *Server) EachGuarded(ctx context.Context, fn func(cluster.Link) error) error {
	canceled := cancelCheck{ctx: ctx}
	return s.view(func(snap *store.Snapshot) error {
		return scan(snap, []byte{table.TagGuard}, func(k, _ []byte) error {
			if err := canceled.err(); err != nil {
				return err
			}
			l, ok := table.LinkOfKey(k)
			if !ok {
				return table.ErrMalformed
			}
			return fn(l)
		})
	})
}
