package backup

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// Each function in this file first checks what the store has, so that it is idempotent.

// restoreRecord restores an item that is no version or upload: a bucket, a record of the service
// bucket, or a change that waits for event targets or replication.
func (r *restorer) restoreRecord(ctx context.Context, w *work) error {
	switch {
	case w.Bucket != nil:
		return r.restoreBucket(ctx, w.Bucket)
	case isPiece(w.Item):
		// A piece of a large setting is restored together with its bucket.
		return nil
	case w.Record != nil:
		server, err := r.volume.NameServerOfRecord(w.Record.Name)
		if err != nil {
			return err
		}
		return server.ApplyRecords(ctx, []cluster.RecordChange{{Name: w.Record.Name, Value: w.Record.Value,
			Expect: cluster.AnyEpoch}})
	}
	return r.volume.RestoreItem(ctx, w.In, w.Entry.Key, cluster.CutItem{Key: w.entry.Key, Value: w.entry.Value})
}

// unlessExists returns nil if err is of the kind fault.Exists, and otherwise err.
func unlessExists(err error) error {
	if fault.KindOf(err) == fault.Exists {
		return nil
	}
	return err
}

// restoreVersion makes sure that the store has a saved version, and that the saved current version
// is current again. It first looks for the version's twin, which is the version with the same id in
// the store. In an empty store it skips that lookup, and just adds the version.
func (r *restorer) restoreVersion(ctx context.Context, w *work) (Action, error) {
	e := &w.Entry
	id := e.ClientID()
	if r.empty {
		// The version can exist even in a new store, if the reply to an earlier try was lost. Then
		// go on as in a store that is not empty.
		if err := r.add(ctx, w, func(*cluster.Entry) {}); fault.KindOf(err) != fault.Exists {
			return Added, err
		}
	}
	isCurrent := w.Kind == nameserver.ItemCurrent
	twin, err := r.volume.lookup(ctx, byID(w, id))
	if err != nil {
		return "", err
	}

	// The id is taken if a different version has it in the store.
	taken := twin != nil && fingerprintOf(e) != fingerprintOf(&twin.Entry)
	if taken && e.Null && isCurrent { // a client has overwritten the null version since the backup
		return r.makeCurrent(ctx, w, Kept)
	}
	// The saved version then gets a spare id, under which an earlier restore may have added it.
	if taken {
		id = spareID(e)
		twin, err = r.volume.lookup(ctx, byID(w, id))
		if err != nil {
			return "", err
		}
	}

	// Add the version, or repair the one that the store has. inFront says that nothing more is
	// needed to make the version current.
	var action Action
	var inFront bool
	if twin == nil {
		action, inFront, err = r.addBeside(ctx, w, id)
	} else {
		action, err = r.refresh(ctx, w, twin)
		inFront = twin.Entry.Latest
	}
	if err != nil || inFront || !isCurrent {
		return action, err
	}
	return r.makeCurrent(ctx, w, action)
}

// isCopy reports whether a version of the store is an exact copy of a saved one.
func isCopy(saved, now *nameserver.Item) bool {
	a := &saved.Entry
	b := &now.Entry
	sameBytes := a.ETag == b.ETag && a.Size == b.Size && sameAttribute(a.Attrs, b.Attrs, cluster.AttrSSE)
	sameMetadata := a.Owner == b.Owner && slices.Equal(a.Headers, b.Headers) && slices.Equal(a.UserMeta, b.UserMeta)
	// layoutOf returns the sizes of the objects that hold a version's bytes on object servers.
	return !b.DeleteMarker && sameBytes && sameMetadata && slices.Equal(layoutOf(saved), layoutOf(now))
}

// layoutOf returns the size of each object of an item that is stored on an object server.
func layoutOf(it *nameserver.Item) (sizes []int64) {
	for link, size := range it.Objects {
		if !link.Embedded() {
			sizes = append(sizes, size)
		}
	}
	return sizes
}

func sameAttribute(a, b []cluster.Attribute, id uint16) bool {
	return bytes.Equal(cluster.GetAttribute(a, id), cluster.GetAttribute(b, id))
}

// add adds a saved version to the store. change can modify a copy of the version's entry before it
// is written.
func (r *restorer) add(ctx context.Context, w *work, change func(*cluster.Entry)) error {
	return r.withContents(ctx, w, w.objects, func(cluster.Keys) error {
		it := *w.Item
		change(&it.Entry)
		return r.volume.RestoreItem(ctx, w.In, w.Entry.Key, it.Version())
	})
}

// addBeside is like add, but for a key that may have other versions. id is the version id that
// clients will see. inFront reports that the caller need not make the version current.
//
// Adding a saved delete marker can hide an object of the store. That is allowed only if the marker
// was the current version in the snapshot, and never with keepNewer.
func (r *restorer) addBeside(ctx context.Context, w *work, id string) (action Action, inFront bool, err error) {
	now, err := r.volume.lookup(ctx, cluster.LookupRequest{Bucket: w.In, Key: w.Entry.Key})
	if err != nil {
		return "", false, err
	}
	// "behind" says that the version must be restored as older than all of the store's versions of
	// the key.
	behind, err := r.goesBehind(ctx, w, now != nil)
	if err != nil {
		return "", false, err
	}
	// A version that does not keep its own id is always put behind the others.
	behind = behind || id != w.Entry.ClientID()
	action = Added
	if now == nil {
		inFront = true
	} else if !behind {
		inFront = now.Entry.Version.Compare(w.Entry.Version) < 0
	}

	// Check whether a saved delete marker would hide an object that this restore has not put there.
	storeShowsObject := now != nil && !now.Entry.DeleteMarker
	if inFront && w.Entry.DeleteMarker && storeShowsObject && !w.history.current.added {
		action = Hidden
		if r.keepNewer || w.Kind != nameserver.ItemCurrent {
			return Kept, true, nil
		}
	}
	err = r.add(ctx, w, func(e *cluster.Entry) {
		if behind {
			*e = behindAll(*e, id)
		}
	})
	// Another version has meanwhile taken the place of the saved one. Return a temporary error, so
	// that the retry looks at the store again.
	if fault.KindOf(err) == fault.Exists {
		return "", false, fault.New(fault.Unavailable, "another version is in its place: %v", err)
	}
	// Record that the version went in front. The check of delete markers above reads that for the
	// key's current version.
	w.added = err == nil && inFront
	return action, inFront, err
}

// makeCurrent makes a saved object current again when another version is in front of it. It does
// that by writing a copy. The parameter "done" is the action that was taken for the saved version
// itself.
//
// If the current object is an exact copy already, it writes no new copy. Otherwise each repetition
// of a restore would add a version.
func (r *restorer) makeCurrent(ctx context.Context, w *work, done Action) (Action, error) {
	// A saved delete marker is not made current again, because it would hide a newer version.
	if w.Entry.DeleteMarker {
		return done, nil
	}
	now, err := r.volume.lookup(ctx, cluster.LookupRequest{Bucket: w.In, Key: w.Entry.Key})
	if err != nil {
		return "", err
	}
	if now != nil {
		// If a former owner of the bucket has written the version, give it the present owner, so
		// that it can be compared with the saved one.
		if err := w.settleOwner(&now.Entry); err != nil {
			return "", err
		}
		// If the current version has the saved bytes and metadata, only repair it. But with
		// versioning, a newer version must keep its own tags and ACL. So if these differ, a new
		// version goes on top, unless keepNewer forbids that.
		needsOwnVersion := r.versioning != cluster.Unversioned && !r.keepNewer && r.changes(w, now) != nil
		if isCopy(w.Item, now) && !needsOwnVersion {
			action, err := r.refresh(ctx, w, now)
			// If the current version has needed no repair, report what was done for the saved
			// version instead, unless that was Kept.
			if action == Unchanged && done != Kept {
				action = done
			}
			return action, err
		}
		if r.keepNewer && !now.Entry.DeleteMarker {
			return Kept, nil
		}
	}
	// Without versioning, the copy overwrites the current object (Replaced). With versioning, the
	// current version becomes noncurrent (Covered). Write the copy as with enabled versioning even
	// if versioning is suspended, so that it does not replace a null version.
	action := Replaced
	q := cluster.CreateEntryRequest{Bucket: w.In}
	if r.versioning != cluster.Unversioned {
		action = Covered
		q.Versioning = cluster.VersioningEnabled
		// Refuse the copy if it would make a lifecycle rule delete a version that the backup lacks.
		if err := r.checkNewer(ctx, w); err != nil {
			return "", err
		}
	}
	// Make the write conditional, because a client may create the object meanwhile.
	if r.keepNewer {
		q.Condition.IfNoneMatch = "*"
	}
	err = r.withContents(ctx, w, w.objects, func(keys cluster.Keys) error { return r.writeCopy(ctx, keys, w, q) })
	if fault.KindOf(err) == fault.Precondition && r.keepNewer {
		return Kept, nil
	}
	return action, err
}

// writeCopy adds the saved object as a new version, as a PUT would. The copy is not marked as
// imported or as a replica, even if the saved version was.
func (r *restorer) writeCopy(ctx context.Context, keys cluster.Keys, w *work, q cluster.CreateEntryRequest) (
	err error) {
	q.Entry = w.Entry
	e := &q.Entry
	// The name server makes a new table of parts for the copy.
	e.PartCount = 0
	e.Table = cluster.ObjectID{}
	e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrImported, nil)
	e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrReplica, nil)
	// Use the present time, because lifecycle rules count two ages from it: the age of the copy,
	// and how long the covered version has been noncurrent.
	if q.Versioning != cluster.Unversioned || r.rules != nil {
		e.Modified = time.Now()
	}
	switch {
	case e.Content.Embedded():
		e.Content = cluster.Link{}
		_, err = keys.CreateEmbedded(ctx, q, w.Data)
	case len(w.Parts) > 0:
		_, err = keys.CreateFromParts(ctx, q, w.Parts)
	default:
		_, err = keys.CreateEntry(ctx, q)
	}
	return err
}

// restoreUpload adds a multipart upload if the store lacks it, and then the parts that the store
// lacks or cannot read.
func (r *restorer) restoreUpload(ctx context.Context, w *work) (action Action, err error) {
	u := *w.Upload
	u.Key = w.Entry.Key
	u.Template = w.Entry
	action = Unchanged
	has, err := r.volume.partsOf(ctx, w.In, &u)
	if fault.KindOf(err) == fault.NoUpload {
		action = Added
		err = r.withContents(ctx, w, nil, func(keys cluster.Keys) error { return keys.CreateUpload(ctx, w.In, u) })
	}
	if err != nil {
		// fault.Exists means that a client has completed or aborted the upload since an earlier
		// restore.
		return Kept, unlessExists(err)
	}

	// Add each missing part, and repair each part that is still the saved one. A part that a client
	// has replaced stays. In each round, the first n of the remaining objects belong to the part.
	objects := w.objects
	for i := range w.Parts {
		p := &w.Parts[i]
		// Count the objects of the part.
		n := 0
		for range p.Objects {
			n++
		}
		var done Action
		if now, ok := has[p.Number]; !ok {
			done = Added
			err = r.withContents(ctx, w, objects[:n], func(keys cluster.Keys) error {
				return keys.PutPart(ctx, w.In, u.Key, u.ID, *p)
			})
		} else if now.ETag == p.ETag {
			saved := &work{Item: withPart(w.Item, *p), objects: objects[:n], wrong: w.wrong}
			done, err = r.refill(ctx, saved, withPart(w.Item, now))
		}
		if err != nil {
			return "", err
		}
		// The result is what was done to the last part that had an action, or else to the upload.
		action = cmp.Or(done, action)
		objects = objects[n:]
	}
	return action, nil
}

// withPart returns an item for an upload that has only the part p.
func withPart(upload *nameserver.Item, p cluster.Part) *nameserver.Item {
	return &nameserver.Item{In: upload.In, Entry: upload.Entry, Parts: []cluster.Part{p}}
}

// partsOf returns the parts that the store has of an upload, by their numbers.
func (v *volume) partsOf(ctx context.Context, bucket cluster.BucketID, u *cluster.Upload) (
	map[int32]cluster.Part, error) {
	keys, err := v.KeysFor(bucket, u.Key)
	if err != nil {
		return nil, err
	}
	const defaultLimit = 0
	all := map[int32]cluster.Part{}
	for after, more := int32(0), true; more; {
		var parts []cluster.Part
		parts, more, err = keys.ListParts(ctx, bucket, u.Key, u.ID, after, defaultLimit)
		if err != nil {
			return nil, err
		}
		for _, p := range parts {
			after = p.Number
			all[p.Number] = p
		}
	}
	return all, nil
}
