package nameserver

import (
	"bytes"
	"context"
	"slices"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/cluster/replicaorder"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// CreateEntry implements [cluster.NameServer].
func (s *Server) CreateEntry(ctx context.Context, r cluster.CreateEntryRequest) (cluster.Entry, error) {
	if err := checkContent(r.Entry.Size, r.Entry.Content, cluster.MaxPutBytes); err != nil {
		return cluster.Entry{}, err
	}
	return s.create(ctx, &r, nil, nil) // there are no embedded bytes, and no parts
}

// CreateEmbedded implements [cluster.NameServer].
func (s *Server) CreateEmbedded(ctx context.Context, r cluster.CreateEntryRequest, data []byte) (cluster.Entry, error) {
	switch n := int64(len(data)); {
	case n == 0 || n > cluster.MaxEmbeddedBytes:
		return cluster.Entry{}, fault.New(fault.Invalid, "an embedded object of %d bytes: 1 to %d are allowed", n,
			cluster.MaxEmbeddedBytes)
	case n != r.Entry.StoredSize() || !r.Entry.Content.IsZero():
		return cluster.Entry{}, fault.New(fault.Invalid, "an embedded object has %d bytes, its entry says %d", n,
			r.Entry.StoredSize())
	}
	r.Entry.Content.Object = cluster.NewObjectID()
	return s.create(ctx, &r, bytes.Clone(data), nil)
}

// CreateFromParts implements [cluster.NameServer].
func (s *Server) CreateFromParts(ctx context.Context, r cluster.CreateEntryRequest, parts []cluster.Part) (
	cluster.Entry, error) {
	parts, err := placeParts(&r.Entry, parts)
	if err != nil {
		return cluster.Entry{}, err
	}
	// An object of parts has no embedded bytes.
	return s.create(ctx, &r, nil, parts)
}

// placeParts validates the parts of an object, and returns a copy with their offsets.
func placeParts(e *cluster.Entry, parts []cluster.Part) ([]cluster.Part, error) {
	if !e.Content.IsZero() || len(parts) == 0 || len(parts) > cluster.MaxParts {
		return nil, fault.New(fault.Invalid, "an object of %d parts: 1 to %d are allowed, and no other "+
			"content", len(parts), cluster.MaxParts)
	}
	parts = slices.Clone(parts)
	offset := int64(0)
	number := int32(0) // the number of the previous part
	for i := range parts {
		p := &parts[i]
		if err := checkPart(p); err != nil {
			return nil, err
		}
		if p.Number <= number {
			return nil, fault.New(fault.PartOrder, "part %d comes after part %d", p.Number, number)
		}
		p.Offset = offset
		offset += p.Size
		number = p.Number
	}
	if offset != e.Size {
		return nil, fault.New(fault.Invalid, "the parts of an object have %d bytes, its entry says %d",
			offset, e.Size)
	}
	return parts, nil
}

// create stores a new version for CreateEntry, CreateEmbedded and CreateFromParts. data has the
// bytes of an embedded object, and parts has the parts of a multipart object.
func (s *Server) create(ctx context.Context, r *cluster.CreateEntryRequest, data []byte, parts []cluster.Part) (
	cluster.Entry, error) {
	e := r.Entry
	if err := checkCreate(r, &e); err != nil {
		return cluster.Entry{}, err
	}
	if parts != nil {
		e.PartCount = int32(len(parts))
		e.Table = cluster.NewObjectID()
	}
	e.Modified = table.FromMillis(table.Millis(e.Modified)) // rounded as it will be stored
	encoded := table.EncodeHead(&e)
	// If the version is imported, make sure that no future version on this server gets the id that
	// it had in its original store.
	if err := s.raiseVersions(ctx, &e); err != nil {
		return cluster.Entry{}, err
	}

	// Store the version in one transaction. The second function returns the details for the
	// receipt. The variable "used" gets the guards that the transaction ends, which leave the index
	// in memory only after the transaction has succeeded.
	var used []*guardItem
	requested := e
	err := s.change(ctx, func(tx *store.Tx) error {
		e = requested // start afresh: the transaction may run several times, and k.put changes e
		k, err := s.editKey(tx, r.Bucket, e.Key)
		if err != nil {
			return err
		}
		used, err = s.putContent(tx, r.Bucket, &e, data, parts)
		if err != nil {
			return err
		}
		if err := checkConditions(&r.Condition, k.head.Entry); err != nil {
			return err
		}
		if e.DeleteMarker && replicaorder.IsOrdered(&e) {
			tx.Frees() // a replicated delete marker works on a full disk, like any other deletion
		}

		// r.Reserved is a version id that the caller has got from ReserveVersion, or zero.
		k.reserved = r.Reserved
		// added is false for a replica that the key has already. That causes no event.
		added, err := k.put(&e, encoded, r.Versioning, r.Notes)
		if err != nil || !added {
			return err
		}
		return k.announce(&e, r.Notes)
	}, func() cluster.Receipt {
		// The stored version of a replica can differ from the request, so the receipt has the whole
		// entry.
		if cluster.IsReplica(e.Attrs) {
			return receiptWith(&e)
		}
		return cluster.Receipt{Found: e.Latest, Version: e.Version, Null: e.Null}
	})
	if parts != nil && fault.KindOf(err) == fault.TooLarge { // the parts do not fit into one batch of the store
		err = fault.Wrap(fault.NotSupported, err, "the parts of an object have too many pieces")
	}
	if err != nil {
		return cluster.Entry{}, err
	}
	s.guards.remove(used...)
	return e, nil
}

// putContent stores the bytes of an embedded object. For any other new version, it ends the guards
// of its objects and stores its part table, if it has parts.
func (s *Server) putContent(tx *store.Tx, bucket cluster.BucketID, e *cluster.Entry, data []byte,
	parts []cluster.Part) (used []*guardItem, err error) {
	switch {
	case len(data) > 0:
		tx.Put(table.DataKey(e.Content.Object), data)
	case len(parts) > 0:
		used, err = s.consumeGuards(tx, parts, bucket, e.Key)
		if err == nil {
			putTable(tx, bucket, e, parts)
		}
	case !e.Content.IsZero():
		used = make([]*guardItem, 1)
		used[0], err = s.consumeGuard(tx, e.Content, bucket, e.Key)
	}
	return used, err
}

// checkCreate validates a request. It clears the fields of e that the server assigns, and sorts its
// attributes.
func checkCreate(r *cluster.CreateEntryRequest, e *cluster.Entry) error {
	if err := checkName(r.Bucket, e.Key); err != nil {
		return err
	}
	if err := checkVersioning(r.Versioning); err != nil {
		return err
	}
	forbiddenMarker := e.DeleteMarker && !isCopiedMarker(r)
	hasParts := e.PartCount != 0 || !e.Table.IsZero()
	if forbiddenMarker || hasParts {
		return fault.New(fault.Invalid, "CreateEntry cannot create a delete marker or an object of parts")
	}
	if err := checkCondition(&r.Condition); err != nil {
		return err
	}
	if err := checkNotes(r.Notes); err != nil {
		return err
	}
	e.Version = cluster.VersionID{}
	e.Null = false
	e.Latest = false
	return checkMetadata(e)
}

// isCopiedMarker reports whether a request copies its entry from another store, as an import or a
// replica. Only such a request may create a delete marker.
func isCopiedMarker(r *cluster.CreateEntryRequest) bool {
	if _, imported := cluster.ImportOf(r.Entry.Attrs); imported {
		return true
	}
	return r.Versioning != cluster.Unversioned && replicaorder.IsOrdered(&r.Entry)
}

// Lookup implements [cluster.NameServer].
func (s *Server) Lookup(ctx context.Context, r cluster.LookupRequest) (cluster.Entry, error) {
	const withData = false
	e, _, err := s.read(ctx, &r, withData)
	return e, err
}

// ReadEntry implements [cluster.NameServer].
func (s *Server) ReadEntry(ctx context.Context, r cluster.LookupRequest) (cluster.Entry, []byte, error) {
	const withData = true
	return s.read(ctx, &r, withData)
}

// read returns a version of a key. With withData it also returns the bytes of an embedded object.
func (s *Server) read(ctx context.Context, r *cluster.LookupRequest, withData bool) (
	e cluster.Entry, data []byte, err error) {
	if err := checkLookup(r); err != nil {
		return e, nil, err
	}
	err = s.viewFor(ctx, func(snap *store.Snapshot) error {
		if err := s.checkKey(snap, r.Bucket, r.Key); err != nil {
			return err
		}
		h, err := getHead(snap, table.NameKey(table.TagHead, r.Bucket, r.Key, 0))
		if err != nil {
			return err
		}
		raw, current, err := findRequested(snap, r, h)
		if err != nil {
			return err
		}
		if raw == nil {
			return noObject(r.Key)
		}
		e, err = table.DecodeEntry(raw, r.Key, table.DetailAll)
		if err != nil {
			return err
		}
		e.Latest = current
		if withData && e.Content.Embedded() {
			data, err = embeddedData(snap, raw)
		}
		return err
	})
	if err != nil {
		return cluster.Entry{}, nil, err
	}
	return e, data, nil
}

// embeddedData returns the bytes of an embedded object.
func embeddedData(r reader, e table.RawEntry) ([]byte, error) {
	id := e.Content().Object
	data, ok, err := r.Get(table.DataKey(id))
	if err != nil {
		return data, err
	}
	if !ok || int64(len(data)) != e.StoredSize() {
		return data, fault.New(fault.Corrupt, "embedded object %s has %d bytes, its name says %d", id, len(data),
			e.StoredSize())
	}
	return data, nil
}

func checkLookup(r *cluster.LookupRequest) error {
	if err := checkName(r.Bucket, r.Key); err != nil {
		return err
	}
	if r.Null && !r.Version.IsZero() {
		return fault.New(fault.Invalid, "request names both a version and the null version")
	}
	// A request for an imported version has the placeholder cluster.NoVersion as its Version.
	if r.Imported != "" && r.Version != cluster.NoVersion {
		return fault.New(fault.Invalid, "request names both a version and an imported one")
	}
	return nil
}

func noObject(key string) error { return fault.New(fault.NotFound, "no object %q", key) }

// UpdateEntry implements [cluster.NameServer]. The attributes of a delete marker cannot be set. It
// returns fault.NotFound for a current delete marker, and fault.MethodNotAllowed for a delete
// marker that the request names by its version.
func (s *Server) UpdateEntry(ctx context.Context, r cluster.UpdateEntryRequest) (e cluster.Entry, err error) {
	if err := checkLookup(&r.LookupRequest); err != nil {
		return e, err
	}
	set, err := sortedAttrs(r.Set)
	if err == nil {
		err = checkNotes(r.Notes)
	}
	if err != nil {
		return e, err
	}
	// The first function makes the change. The second one returns the receipt that is stored with
	// it.
	err = s.change(ctx, func(tx *store.Tx) error {
		k, err := s.editKey(tx, r.Bucket, r.Key)
		if err != nil {
			return err
		}
		raw, current, err := findRequested(tx, &r.LookupRequest, k.head)
		if err != nil {
			return err
		}
		// A request that sets nothing, and only asks to queue a change, is also allowed for a
		// delete marker.
		onlyNotes := len(set) == 0 && len(r.Notes) > 0
		if raw == nil || !onlyNotes {
			if err := checkHasAttributes(raw, &r.LookupRequest); err != nil {
				return err
			}
		}
		e, err = table.DecodeEntry(raw, r.Key, table.DetailAll)
		if err != nil {
			return err
		}
		e.Latest = current

		// In a replicated bucket, changes carry time stamps. Ignore a change that a later one has
		// overtaken. Otherwise "stamped" has the attributes to set, with their stamp if they need
		// one.
		now := table.FromMillis(s.now())
		stamped, outdated := stampUpdate(&e, set, now)
		if outdated {
			return nil
		}

		// Apply the change, if object lock allows it.
		if err := cluster.CheckUpdate(e.Attrs, set, now, r.Bypass); err != nil {
			return err
		}
		e.Attrs = mergeAttrs(e.Attrs, stamped)
		if err := checkEntryBytes(&e); err != nil {
			return err
		}
		encoded := table.EncodeHead(&e)
		// A noncurrent version is stored without the prefix that a head has.
		if current {
			table.SetHeadNull(encoded, k.head.Null)
			tx.Put(k.headKey, encoded)
		} else {
			tx.Put(table.VersionKey(r.Bucket, r.Key, e.Version), encoded[table.HeadPrefixBytes:])
		}
		s.publishAttributes(tx, set, r.Bucket, &e)
		return s.queueChange(tx, r.Notes, cluster.ChangeUpdated, r.Bucket, &e)
	}, func() cluster.Receipt { return receiptWith(&e) })
	if err != nil {
		return cluster.Entry{}, err
	}
	// Copy the values of the attributes. Some share memory with r.Set, and the reply must not.
	for i := range e.Attrs {
		e.Attrs[i].Value = append([]byte{}, e.Attrs[i].Value...)
	}
	return e, nil
}

// checkHasAttributes returns an error if raw, the version that r asks for, is missing or is a
// delete marker.
func checkHasAttributes(raw table.RawEntry, r *cluster.LookupRequest) error {
	if raw == nil {
		return noObject(r.Key)
	}
	if !raw.DeleteMarker() {
		return nil
	}
	// A request that names no version finds no object behind a delete marker.
	if r.Version.IsZero() && !r.Null {
		return noObject(r.Key)
	}
	return fault.New(fault.MethodNotAllowed, "version %s of %q is a delete marker", raw.Version(), r.Key)
}

// mergeAttrs applies the attributes in set to old, and returns the result. A nil value in set
// removes an attribute. Both lists are sorted by id, and so is the result.
func mergeAttrs(old, set []cluster.Attribute) (out []cluster.Attribute) {
	for len(old) > 0 || len(set) > 0 {
		oldIsNext := len(set) == 0 || (len(old) > 0 && old[0].ID < set[0].ID)
		if oldIsNext {
			out = append(out, old[0])
			old = old[1:]
			continue
		}
		// The next attribute comes from set. It replaces an old one with the same id.
		if len(old) > 0 && old[0].ID == set[0].ID {
			old = old[1:]
		}
		if set[0].Value != nil {
			out = append(out, set[0])
		}
		set = set[1:]
	}
	return out
}

// DeleteEntry implements [cluster.NameServer]. If the request names a version, its condition
// applies to that version. For a condition on an object that does not exist it returns
// fault.NotFound.
func (s *Server) DeleteEntry(ctx context.Context, r cluster.DeleteEntryRequest) (d cluster.Deleted, err error) {
	if err := checkDelete(&r); err != nil {
		return d, err
	}
	err = s.change(ctx, func(tx *store.Tx) error {
		k, err := s.editKey(tx, r.Bucket, r.Key)
		if err != nil {
			return err
		}
		raw, current, err := findRequested(tx, &r.LookupRequest, k.head)
		if err != nil {
			return err
		}
		if err := checkConditions(&r.Condition, raw); err != nil {
			return err
		}
		tx.Frees() // a deletion works even on a full disk
		if addsDeleteMarker(&r, raw) {
			d, err = k.addDeleteMarker(&r, cluster.ChangeHidden)
			return err
		}

		// Otherwise remove the version for good. A missing version is no error.
		if raw == nil {
			return nil
		}
		if err := k.checkRemoval(raw, r.Bypass); err != nil {
			return err
		}
		d = cluster.Deleted{Found: true, DeleteMarker: raw.DeleteMarker(), Version: raw.Version(), Null: raw.Null()}
		if err := k.remove(raw, current); err != nil {
			return err
		}
		if err := k.publish(cluster.FeedRemoved, raw); err != nil {
			return err
		}
		return k.queueRawChange(r.Notes, cluster.ChangeRemoved, raw)
	}, func() cluster.Receipt { return cluster.Receipt{Deleted: d} })
	if err != nil {
		return cluster.Deleted{}, err
	}
	return d, nil
}

func checkDelete(r *cluster.DeleteEntryRequest) error {
	if err := checkLookup(&r.LookupRequest); err != nil {
		return err
	}
	if err := checkVersioning(r.Versioning); err != nil {
		return err
	}
	if err := checkTime(r.Modified); err != nil {
		return err
	}
	if err := checkNotes(r.Notes); err != nil {
		return err
	}
	return checkCondition(&r.Condition)
}

// addsDeleteMarker reports whether a deletion hides the object with a delete marker. Otherwise it
// removes a version. The parameter "found" is the version that the request asks for, or nil.
func addsDeleteMarker(r *cluster.DeleteEntryRequest, found table.RawEntry) bool {
	if !r.Version.IsZero() || r.Null {
		return false
	}
	if r.Versioning != cluster.Unversioned {
		return true
	}
	// The caller believes that the bucket is unversioned. But only a bucket with versioning has
	// other versions than the null version. If found is such a version, the caller's record of the
	// bucket is stale, and the version must be hidden and not removed.
	return found != nil && !found.Null()
}

// addDeleteMarker adds a delete marker, which is the null version unless versioning is enabled.
// kind is the kind of the change that it queues for r.Notes.
func (k *keyEditor) addDeleteMarker(r *cluster.DeleteEntryRequest, kind cluster.ChangeKind) (
	d cluster.Deleted, err error) {
	d.Found = k.head.Entry != nil && !k.head.Entry.DeleteMarker()
	alreadyHidden := k.head.Entry != nil && !d.Found
	d.DeleteMarker = true
	d.Null = r.Versioning != cluster.VersioningEnabled
	marker := cluster.Entry{DeleteMarker: true, Modified: r.Modified, Owner: r.Owner}

	// Give the marker its position in the order that replicating stores agree on.
	if kind == cluster.ChangeExpiredHidden {
		err = k.orderLikeCurrent(&marker)
	} else {
		_, err = k.orderAfterCurrent(&marker, r.Notes)
	}
	if err != nil {
		return d, err
	}
	encoded := table.EncodeHead(&marker)
	d.Version, err = k.add(encoded, d.Null)
	if err != nil {
		return d, err
	}
	// Add the change to the feed only if the delete marker hides an object that was visible.
	if !alreadyHidden {
		k.s.publish(k.tx, cluster.FeedHidden, k.bucket, &cluster.Entry{Key: k.key, Version: d.Version, Null: d.Null})
	}
	return d, k.queueRawChange(r.Notes, kind, table.RawEntry(encoded[table.HeadPrefixBytes:]))
}
