package fullbackup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/relocate"
	"ostor/nameserver"
)

// Each function here first looks at what the store has, so that it can be repeated.

// restoreRecord restores a bucket, a record or a waiting change.
func (r *restorer) restoreRecord(ctx context.Context, w *work) error {
	switch {
	case w.Bucket != nil:
		return unlessExists(r.volume.createBucket(ctx, w.Bucket))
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

func unlessExists(err error) error {
	if fault.KindOf(err) == fault.Exists {
		return nil
	}
	return err
}

func (r *restorer) restoreVersion(ctx context.Context, w *work) (Action, error) {
	if r.empty {
		return r.add(ctx, w)
	}
	e := &w.Entry
	// twin is what clients get for the id of this version.
	byID := cluster.LookupRequest{Bucket: w.In, Key: e.Key, Null: e.Null}
	if !e.Null {
		byID.Version = e.Version
	}
	twin, err := r.volume.lookup(ctx, byID)
	if err != nil {
		return "", err
	}
	action := Kept
	if twin == nil {
		if action, err = r.addBeside(ctx, w); action != Added {
			return action, err
		}
	} else if isSame(e, &twin.Entry) {
		action, err = r.refresh(ctx, w, twin)
	}
	isCurrent := twin != nil && twin.Entry.Latest && action != Kept
	if err != nil || isCurrent || w.Kind != nameserver.ItemCurrent || e.DeleteMarker {
		return action, err
	}
	return r.makeCurrent(ctx, w, action)
}

// isSame reports whether the store has a version of the backup, or an exact copy of it.
func isSame(saved, now *cluster.Entry) bool {
	if saved.DeleteMarker != now.DeleteMarker || saved.ETag != now.ETag || saved.Size != now.Size {
		return false
	}
	return saved.Version == now.Version && saved.Modified.Equal(now.Modified) ||
		slices.Equal(saved.Headers, now.Headers) && slices.Equal(saved.UserMeta, now.UserMeta) &&
			sameAttribute(saved.Attrs, now.Attrs, cluster.AttrSSE)
}

func sameAttribute(a, b []cluster.Attribute, id uint16) bool {
	return bytes.Equal(cluster.GetAttribute(a, id), cluster.GetAttribute(b, id))
}

func (r *restorer) add(ctx context.Context, w *work) (Action, error) {
	err := r.withContents(ctx, w, w.objects, func(cluster.Keys) error {
		return r.volume.RestoreItem(ctx, w.In, w.Entry.Key, w.Version())
	})
	if fault.KindOf(err) == fault.Exists {
		return Kept, nil
	}
	return Added, err
}

// addBeside is add for a key that may have other versions. Their ids need not say which is newer,
// because they can be from another name server.
func (r *restorer) addBeside(ctx context.Context, w *work) (Action, error) {
	e, action := &w.Entry, Added
	if w.current == nil || !w.current.added {
		now, err := r.volume.lookup(ctx, cluster.LookupRequest{Bucket: w.In, Key: e.Key})
		if err != nil {
			return "", err
		}
		if now != nil && !now.Entry.DeleteMarker && now.Entry.Version.Compare(e.Version) < 0 {
			action = r.inFrontOf(&now.Entry, w)
		}
	}
	if w.added = action != Kept; !w.added {
		return Kept, nil
	}
	if done, err := r.add(ctx, w); done != Added || err != nil {
		w.added = false
		return done, err
	}
	return action, nil
}

// inFrontOf decides about a saved version that would displace the current object.
func (r *restorer) inFrontOf(now *cluster.Entry, w *work) Action {
	newer, marker := now.Modified.After(w.Entry.Modified), w.Entry.DeleteMarker
	switch {
	case !newer && !marker:
		return Added
	case r.keepNewer, w.Kind != nameserver.ItemCurrent, newer && marker:
		return Kept
	case marker:
		return Hidden
	}
	return Covered
}

// makeCurrent writes the object again if another version is in front of it. done is what has
// happened to its own version.
func (r *restorer) makeCurrent(ctx context.Context, w *work, done Action) (Action, error) {
	now, err := r.volume.lookup(ctx, cluster.LookupRequest{Bucket: w.In, Key: w.Entry.Key})
	switch {
	case err != nil || now == nil || done == Added && now.Entry.Version.Compare(w.Entry.Version) <= 0:
		return done, err
	case isSame(&w.Entry, &now.Entry):
		action, err := r.refresh(ctx, w, now)
		if action == Unchanged && done != Kept {
			action = done
		}
		return action, err
	case r.keepNewer && !now.Entry.DeleteMarker:
		return Kept, nil
	}
	// With suspended versioning, the copy must not push out a null version either.
	action, versioning := Replaced, cluster.Unversioned
	if r.versioning != cluster.Unversioned {
		action, versioning = Covered, cluster.VersioningEnabled
	}
	return action, r.withContents(ctx, w, w.objects, func(keys cluster.Keys) (err error) {
		q := cluster.CreateEntryRequest{Bucket: w.In, Versioning: versioning, Entry: w.Entry}
		e := &q.Entry
		e.PartCount, e.Table, e.Attrs = 0, cluster.ObjectID{}, cluster.SetAttribute(e.Attrs, cluster.AttrImported, nil)
		e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrReplica, nil)
		if action == Covered { // lifecycle rules count the age of the covered version from this time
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
	})
}

// refresh gives a version that the store has its lost contents, its tags and its ACL back.
func (r *restorer) refresh(ctx context.Context, w *work, now *nameserver.Item) (Action, error) {
	if err := r.settleOwner(&now.Entry); err != nil { // as in the saved version
		return "", err
	}
	action, err := r.refill(ctx, w, now)
	var set []cluster.Attribute
	for _, id := range [...]uint16{cluster.AttrACL, cluster.AttrTags} {
		if !sameAttribute(w.Entry.Attrs, now.Entry.Attrs, id) && (id != cluster.AttrACL || !r.keepACLs) {
			set = append(set, cluster.Attribute{ID: id, Value: cluster.GetAttribute(w.Entry.Attrs, id)})
		}
	}
	if err != nil || len(set) == 0 || r.keepNewer {
		return cmp.Or(action, Unchanged), err
	}
	return cmp.Or(action, Retagged), r.withContents(ctx, w, nil, func(keys cluster.Keys) error {
		_, err := keys.UpdateEntry(ctx, cluster.UpdateEntryRequest{Set: set,
			LookupRequest: cluster.LookupRequest{Bucket: w.In, Key: w.Entry.Key, Version: now.Entry.Version}})
		return err
	})
}

// refill returns no action if the store has all contents of a version.
func (r *restorer) refill(ctx context.Context, w *work, now *nameserver.Item) (action Action, err error) {
	stored, _ := objectsOf(now, w.entry.Refs)
	if !slices.EqualFunc(stored, w.objects, func(a, b object) bool { return a.size == b.size && !a.link.Embedded() }) {
		return "", nil
	}
	target := &work{Item: now} // it may have another storage class by now
	for i, o := range stored {
		q := cluster.ReplaceLinkRequest{Bucket: w.In, Key: w.Entry.Key, Old: *o.link}
		if len(now.Parts) == 0 {
			q.Version = now.Entry.Version
		}
		_, err := relocate.Stat(ctx, r.volume, q.Old)
		if _, lost := errors.AsType[*relocate.LossError](err); lost || r.marked[q.Old] {
			action, err = Refilled, r.withContents(ctx, target, stored[i:i+1], func(keys cluster.Keys) error {
				q.New = *o.link
				return keys.ReplaceLink(ctx, q)
			})
		}
		if err != nil {
			return action, err
		}
	}
	return action, nil
}

// restoreUpload adds the upload, and the parts that it lacks.
func (r *restorer) restoreUpload(ctx context.Context, w *work) (action Action, err error) {
	u := *w.Upload
	u.Key, u.Template, action = w.Entry.Key, w.Entry, Unchanged
	has, err := r.volume.partsOf(ctx, w.In, &u)
	if fault.KindOf(err) == fault.NoUpload {
		action = Added
		err = r.withContents(ctx, w, nil, func(keys cluster.Keys) error { return keys.CreateUpload(ctx, w.In, u) })
	}
	if err != nil {
		return Kept, unlessExists(err) // a client has ended it since an earlier restore
	}
	objects := w.objects
	for i := range w.Parts {
		p, n := &w.Parts[i], 0
		for range p.Objects {
			n++
		}
		if !has[p.Number] && err == nil {
			action, err = Added, r.withContents(ctx, w, objects[:n], func(keys cluster.Keys) error {
				return keys.PutPart(ctx, w.In, u.Key, u.ID, *p)
			})
		}
		objects = objects[n:]
	}
	return action, err
}

func (v *volume) partsOf(ctx context.Context, bucket cluster.BucketID, u *cluster.Upload) (map[int32]bool, error) {
	keys, err := v.KeysFor(bucket, u.Key)
	numbers := map[int32]bool{}
	for after, more := int32(0), true; more && err == nil; {
		var parts []cluster.Part
		parts, more, err = keys.ListParts(ctx, bucket, u.Key, u.ID, after, 0)
		for i := range parts {
			after, numbers[parts[i].Number] = parts[i].Number, true
		}
	}
	return numbers, err
}
