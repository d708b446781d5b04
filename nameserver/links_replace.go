package nameserver

import (
	"bytes"
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// ReplaceLink implements [cluster.NameServer].
func (s *Server) ReplaceLink(ctx context.Context, r cluster.ReplaceLinkRequest) error {
	if err := checkReplaceLink(&r); err != nil {
		return err
	}
	for {
		// 1. Find the values that have the link. Do that in a snapshot, because a key can have very
		//    many parts, and a transaction would block other changes.
		var keys [][]byte
		err := s.view(func(snap *store.Snapshot) (err error) {
			keys, err = keysWithLink(snap, &r)
			return err
		})
		if err != nil {
			return err
		}
		// 2. Change them. If the link has moved to another value meanwhile, search again.
		moved, err := s.replaceLink(ctx, &r, keys)
		if !moved || err != nil {
			return err
		}
	}
}

// replaceLink replaces the link in the version that r names, or in the values under keys. moved
// reports that none of these values has the old or the new link any more, so that the caller must
// search again.
func (s *Server) replaceLink(ctx context.Context, r *cluster.ReplaceLinkRequest, keys [][]byte) (
	moved bool, err error) {
	// The variable "used" gets the guard that the transaction ends. The guard is removed from the
	// index in memory only after the transaction has succeeded.
	var used *guardItem
	err = s.store.Update(ctx, func(tx *store.Tx) error {
		// Reset the results, because Update may call this function again.
		used = nil
		moved = false
		if err := s.checkKey(tx, r.Bucket, r.Key); err != nil {
			return err
		}
		l := linkReplacer{old: r.Old, new: r.New}
		if err := l.find(tx, r, keys); err != nil {
			return err
		}

		// No value has the old link.
		if len(l.changed) == 0 {
			if l.done { // an earlier call has replaced the link
				return nil
			}
			if len(keys) > 0 {
				moved = true
				return nil
			}
			return fault.New(fault.NotFound, "%q does not refer to object %s any more", r.Key, r.Old.Object)
		}

		// End the guard of the new object, store the values with the new link, and put the old
		// object into the garbage queue.
		used, err = s.consumeGuard(tx, r.New, r.Bucket, r.Key)
		if err != nil {
			return err
		}
		for _, c := range l.changed {
			tx.Put(c.key, c.value)
		}
		// The entry of the garbage queue says what has referred to the old object: a version if the
		// request names one, and otherwise a part.
		g := table.Garbage{Kind: table.GarbageLink, Source: table.FromPart, Due: s.now() + s.delayMs(),
			Bucket: r.Bucket,
			ID:     r.Old.Object, Version: r.Version, Key: r.Key}
		if !r.Version.IsZero() {
			g.Source = table.FromVersion
		}
		s.enqueue(tx, r.Old.Server, g)
		return nil
	})
	if err == nil {
		s.guards.remove(used)
	}
	return moved, err
}

// keysWithLink returns the store keys of the values that describe parts and contain the id of the
// old or the new object. Such a value is either the record of one uploaded part, or a chunk (a
// stored section) of the part table, which lists the parts of a completed object. A part can be in
// both, because the records of a completed upload stay until the garbage collector removes them. If
// q names a version, the link does not belong to a part, and keysWithLink returns no keys.
func keysWithLink(r reader, q *cluster.ReplaceLinkRequest) (keys [][]byte, err error) {
	if !q.Version.IsZero() {
		return nil, nil
	}
	for _, tag := range [...]byte{table.TagTable, table.TagPart} {
		err := scan(r, table.NameKey(tag, q.Bucket, q.Key, 0), func(k, v []byte) error {
			if bytes.Contains(v, q.Old.Object[:]) || bytes.Contains(v, q.New.Object[:]) {
				keys = append(keys, bytes.Clone(k))
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// checkReplaceLink returns an error unless the request has a valid name, and two different links to
// object servers.
func checkReplaceLink(r *cluster.ReplaceLinkRequest) error {
	if err := checkName(r.Bucket, r.Key); err != nil {
		return err
	}
	for _, l := range [...]cluster.Link{r.Old, r.New} {
		if l.Server.Type() != cluster.TypeObject || l.Object.IsZero() {
			return fault.New(fault.Invalid, "cannot replace link %s on %s: want objects of object servers", l.Object,
				l.Server)
		}
	}
	if r.Old == r.New {
		return fault.New(fault.Invalid, "cannot replace object %s by itself", r.Old.Object)
	}
	return nil
}

// linkReplacer replaces a link in the stored values of versions and parts. It only collects the
// changed values, and its caller writes them to the store.
type linkReplacer struct {
	old, new cluster.Link
	changed  []changedValue
	done     bool // the new link was found in a value, so an earlier call has made the change
}

type changedValue struct{ key, value []byte }

// find looks for the old link in the version that r names, or else in the values under keys. It
// adds each value that has the link to l.changed, with the new link in its place.
func (l *linkReplacer) find(tx *store.Tx, r *cluster.ReplaceLinkRequest, keys [][]byte) error {
	// If the request names no version, the link belongs to a part of a multipart upload or object.
	// Each value under keys is then either the record of one uploaded part, or a chunk (a stored
	// section) of the part table, which lists the parts of a completed object.
	if r.Version.IsZero() {
		for _, k := range keys {
			v, ok, err := tx.Get(k)
			if err != nil {
				return err
			}
			if !ok {
				continue
			}
			// Replace the link in this part or chunk. The first byte of the store key, which is the
			// tag of its table, says which of the two the value is.
			if err := l.part(k[0], k, v); err != nil {
				return err
			}
			// The part's upload may have been completed since the keys were collected. So replace
			// the link in the part table of the completed object too.
			if k[0] == table.TagPart {
				// The store key of a part ends with the upload's id and the part's number.
				const idBytes, numberBytes = 16, 4
				upload := cluster.UploadID(k[len(k)-(idBytes+numberBytes):])
				if err := l.completed(tx, r, upload); err != nil {
					return err
				}
			}
		}
		return nil
	}

	// Otherwise it is the link of the named version, which may be current or noncurrent.
	headKey := table.NameKey(table.TagHead, r.Bucket, r.Key, 0)
	h, err := getHead(tx, headKey)
	if err != nil {
		return err
	}
	// The argument false asks for the version with this id, not for the null version.
	e, current, err := findVersion(tx, r.Bucket, r.Key, h, r.Version, false)
	if err != nil || e == nil {
		return err
	}
	// If the version has the new link already, an earlier request has made the replacement.
	l.done = e.Content() == l.new
	if e.Content() != l.old {
		return nil
	}
	e, err = e.WithContent(l.new)
	if err != nil {
		return err
	}
	if current {
		l.changed = []changedValue{{headKey, table.HeadOf(e, h.Null)}}
	} else {
		l.changed = []changedValue{{table.VersionKey(r.Bucket, r.Key, r.Version), e}}
	}
	return nil
}

// completed replaces the link in the part table of an upload, if the upload has been completed. The
// search of keysWithLink misses a table that was created after it ran.
func (l *linkReplacer) completed(tx *store.Tx, r *cluster.ReplaceLinkRequest, id cluster.UploadID) error {
	if _, running, err := tx.Get(table.UploadKey(r.Bucket, r.Key, id)); running || err != nil {
		return err
	}
	// The part table of a completed upload has the id of that upload.
	return scan(tx, table.TablePrefix(r.Bucket, r.Key, cluster.ObjectID(id)), func(k, v []byte) error {
		if !bytes.Contains(v, l.old.Object[:]) {
			return nil
		}
		return l.part(table.TagTable, bytes.Clone(k), v)
	})
}

// part replaces the link in the value v, whose store key is k. If tag is table.TagPart, v is the
// record of one uploaded part. Otherwise v is a chunk of a part table, and describes several parts
// of a completed object. If v has the old link, the changed value is added to l.changed.
func (l *linkReplacer) part(tag byte, k, v []byte) error {
	c, err := decodeContent(tag, v)
	if err != nil {
		return err
	}
	// The function "replace" changes one link if it is the old one. If a link is the new one
	// already, an earlier request has made the replacement, and l.done records that.
	found := false
	replace := func(at *cluster.Link) {
		switch *at {
		case l.new:
			l.done = true
		case l.old:
			*at = l.new
			found = true
		}
	}
	for i := range c.parts {
		p := &c.parts[i]
		replace(&p.Content)
		for j := range p.Pieces {
			replace(&p.Pieces[j].Content)
		}
	}
	if !found {
		return nil
	}

	// Encode the changed value. EncodeChunk does not record that the parts are encrypted, so copy
	// that information from the old chunk.
	if tag == table.TagPart {
		v = table.EncodePart(&c.parts[0])
	} else {
		encrypted := table.IsEncrypted(v)
		v = table.EncodeChunk(c.parts)
		if encrypted {
			table.SetEncrypted(v)
		}
	}
	l.changed = append(l.changed, changedValue{k, v})
	return nil
}
