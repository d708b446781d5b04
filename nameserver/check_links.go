package nameserver

import (
	"context"
	"fmt"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// queue checks the entries of the garbage queue, and records the links, part tables and ended
// uploads that they name.
func (c *checker) queue() error {
	return c.each(table.TagGarbage, func(k, v []byte) error {
		server, ok := table.ServerOfGarbageKey(k)
		g, err := table.DecodeGarbage(v)
		// An entry for many links, such as those of a part table, must be queued under server 0. An
		// entry for a single link must be queued under the object server of that link. Otherwise
		// invariant 10 of the list in check.go is violated.
		forManyLinks := g.Kind != table.GarbageLink
		if !ok || err != nil || forManyLinks != (server == manyLinks) {
			return violated(10, "garbage entry %x", k)
		}
		switch g.Kind {
		case table.GarbageLink:
			c.queuedLink(cluster.Link{Server: server, Object: g.ID}, g.Source)
		case table.GarbageTable:
			return c.queuedGroup(g.Bucket, table.TablePrefix(g.Bucket, g.Key, g.ID))
		case table.GarbageUpload:
			return c.queuedGroup(g.Bucket, table.PartsPrefix(g.Bucket, g.Key, g.ID))
		}
		return nil
	})
}

// queuedLink records that the garbage queue has an entry for a link.
func (c *checker) queuedLink(l cluster.Link, source table.GarbageSource) {
	// The first pass, in which c.exact is nil, only adds the link's hash to c.links. The 0 is a
	// detail to compare besides the key, and links have none. If these sums of hashes have
	// differed, later passes each collect a share of the links.
	switch {
	case c.exact == nil:
		c.links.Add(table.LinkKey(l), 0)
	case !c.examinesLink(l): // the present pass examines other links
	// A guard that has arrived late can put a link into the queue although a version refers to the
	// link. So such an entry must not count as a conflict with that version.
	case source == table.FromGuard:
		c.allowInIndex(l)
	default:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.queued[l] = true
	}
}

// queuedGroup records that the garbage queue has an entry for a group of records: the chunks of a
// part table, or the parts of an ended upload. The store keys of these records begin with prefix.
func (c *checker) queuedGroup(bucket cluster.BucketID, prefix []byte) error {
	if wiped, err := c.isWiped(bucket); err != nil || wiped {
		return err
	}

	// The first pass, in which c.exact is nil, only compares sums of hashes. Other steps add the
	// hash of the prefix to c.groups if the group's first record exists. The queue's entry must
	// subtract the hash in just that case, because the collector may have removed records already.
	//
	// For a part table, the first record is chunk 0. For an upload, any remaining part counts as
	// the first, so IsFirstOfGroup is true for every part.
	if c.exact == nil {
		it := c.snap.Iter(prefix, table.Successor(prefix))
		defer it.Close()
		if it.Next() && table.IsFirstOfGroup(it.Key()) {
			// The second argument is a detail to compare besides the key. Groups have none.
			c.groups.Remove(prefix, 0)
		}
		return it.Err()
	}

	// If the sums have differed, later passes collect the prefixes themselves, each pass a share of
	// them. Record this prefix if it is in the share of the running pass. The value false says that
	// no version is known to use the prefix.
	if c.examinesGroup(prefix) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if _, ok := c.known[string(prefix)]; !ok {
			c.known[string(prefix)] = false
		}
	}
	return nil
}

// addReferrer records that a version, or a part of a running upload, refers to a link. The first
// pass, in which c.exact is nil, only adds the link's hash to c.links. If these sums of hashes have
// differed, later passes each examine a share of the links, and check that the link has no other
// referrer and is not in the garbage queue.
func (c *checker) addReferrer(bucket cluster.BucketID, l cluster.Link, referrer fmt.Stringer) error {
	if l.IsZero() {
		return nil
	}
	if c.exact == nil {
		// The second argument is a detail to compare besides the key. Links have none.
		c.links.Add(table.LinkKey(l), 0)
		return nil
	}
	if !c.examinesLink(l) {
		return nil
	}

	// The content of a sealed bucket is garbage, so its links are exempt.
	wiped, err := c.isWiped(bucket)
	if err != nil {
		return err
	}
	if wiped {
		c.allowInIndex(l)
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	// c.referrers and c.queued have the links that this pass has met so far. The number 6 is that
	// of the invariant in the list in check.go.
	if other, ok := c.referrers[l]; ok {
		return violated(6, "%s and %s both refer to object %s", other, referrer, l.Object)
	}
	if c.queued[l] {
		return violated(6, "%s refers to object %s, which is in the garbage queue", referrer, l.Object)
	}

	// Keep a description of the referrer for later error messages, unless the descriptions of this
	// pass have reached their limit of exactTextBytes.
	text := "another name"
	if c.textBytes < exactTextBytes {
		text = referrer.String()
		c.textBytes += len(text)
	}
	c.referrers[l] = text
	return nil
}

// allowInIndex allows a link to be in the link index without a referrer or an entry in the garbage
// queue.
func (c *checker) allowInIndex(l cluster.Link) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, referenced := c.referrers[l]; !referenced {
		c.removing[l] = true
	}
}

// linkIndex compares the link index with the links that the earlier steps have found.
func (c *checker) linkIndex() error {
	// An index that is still being built cannot be compared.
	if !c.indexed {
		return nil
	}
	differs := func(format string, args ...any) error {
		return fault.Wrap(fault.Corrupt, ErrLinkIndex, "nameserver: invariant 11: %s", fmt.Sprintf(format, args...))
	}

	// The first pass, in which c.exact is nil, only subtracts the hash of each entry from c.links.
	// If these sums of hashes have differed, later passes each examine a share of the links. In
	// these passes, an entry of the index is valid if an earlier step has found its link, or if the
	// link has a guard.
	err := c.each(table.TagLink, func(k, v []byte) error {
		l, ok := table.LinkOfKey(k)
		n, err := decodeLinkName(v)
		if !ok || err != nil {
			return differs("malformed entry %x", k)
		}
		if c.exact == nil {
			// The second argument is a detail to compare besides the key. Links have none.
			c.links.Remove(k, 0)
			return nil
		}
		if !c.examinesLink(l) || c.found(l) {
			return nil
		}
		_, guarded, err := c.snap.Get(table.GuardKey(l))
		if err == nil && !guarded {
			err = differs("object %s does not belong to %q of bucket %s", l.Object, n.key, n.bucket)
		}
		return err
	})
	if err != nil || c.exact == nil {
		return err
	}

	// c.found has removed each link of the index from these two maps. So any link that remains
	// lacks its entry in the index. Report one of them.
	for l, referrer := range c.referrers {
		return differs("object %s of %s has no entry", l.Object, referrer)
	}
	for l := range c.queued {
		return differs("object %s of the garbage queue has no entry", l.Object)
	}
	return nil
}

// found reports whether an earlier step of the exact pass has seen a link. It also removes the link
// from c.referrers and c.queued, so that in the end these have only the links that the link index
// lacks.
func (c *checker) found(l cluster.Link) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, referenced := c.referrers[l]
	found := referenced || c.queued[l] || c.removing[l]
	delete(c.referrers, l)
	delete(c.queued, l)
	return found
}

// examinesLink reports whether the running exact pass examines the cell of a link.
func (c *checker) examinesLink(l cluster.Link) bool {
	return c.linkCells[c.links.Cell(table.LinkKey(l))]
}

// examinesGroup reports whether the running exact pass examines the cell of a part table or an
// ended upload, which is given by the prefix of its store keys.
func (c *checker) examinesGroup(prefix []byte) bool { return c.groupCells[c.groups.Cell(prefix)] }

// checkGuards verifies that each stored guard is in s.guards, the index of deadlines. Guards in
// slots that this server does not have are exempt. checkGuards reads in a transaction, because
// outside of a transaction the store and the index may differ for a moment.
func (s *Server) checkGuards(ctx context.Context) error {
	return s.store.Update(ctx, func(tx *store.Tx) error {
		return scan(tx, []byte{table.TagGuard}, func(k, v []byte) error {
			l, ok := table.LinkOfKey(k)
			g, err := table.DecodeGuard(v)
			if !ok || err != nil {
				return violated(10, "guard %x", k)
			}
			if s.guards.get(l) == nil && !s.isAway(g.Bucket, g.Key) {
				return violated(9, "guard of object %s is not in the index", l.Object)
			}
			return nil
		})
	})
}
