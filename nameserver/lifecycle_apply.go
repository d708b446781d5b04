package nameserver

import (
	"bytes"
	"context"
	"math/rand/v2"

	"golang.org/x/sync/errgroup"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/relocate"
	"ostor/nameserver/internal/table"
)

const (
	// lifecycleWorkers is how many names are removed at the same time. They share syncs with each
	// other, and with the requests of clients.
	lifecycleWorkers = 32
	// lifecycleCopies is how many objects move to another storage class at the same time.
	lifecycleCopies = 4
)

// apply removes or moves the names that a step has found. It leaves out the names that have changed
// since then: the next pass finds them again.
func (w *lifecycleWalk) apply(ctx context.Context) error {
	var removals, copies errgroup.Group
	removals.SetLimit(lifecycleWorkers)
	copies.SetLimit(lifecycleCopies)

	// Do the removals first, and then the moves to other storage classes, which copy bytes.
	for i := range w.found {
		f := &w.found[i]
		if f.kind != dueClass {
			removals.Go(func() error { return ignoreChanged(w.remove(ctx, f)) })
		}
	}
	if err := removals.Wait(); err != nil {
		return err
	}
	for i := range w.found {
		f := &w.found[i]
		if f.kind == dueClass {
			copies.Go(func() error { return ignoreChanged(w.transition(ctx, f)) })
		}
	}
	// Only log a failed move. A storage class that is full or unreachable must not keep other
	// objects from being deleted.
	if err := copies.Wait(); err != nil && ctx.Err() == nil {
		w.s.log.Warn("cannot move objects to another storage class, will retry tomorrow",
			logkey.Bucket, w.bucket.Name, logkey.Error, err)
	}
	return ctx.Err()
}

// ignoreChanged returns nil for errors that say that somebody else has removed, moved or locked a
// name.
func ignoreChanged(err error) error {
	switch fault.KindOf(err) {
	case fault.NotFound, fault.NoUpload, fault.NoBucket, fault.Elsewhere, fault.Denied:
		return nil
	}
	return err
}

// remove aborts the upload, or removes the versions, that a rule has expired.
func (w *lifecycleWalk) remove(ctx context.Context, f *dueName) error {
	if f.kind == dueUpload {
		err := w.s.abortUpload(ctx, w.bucket.ID, f.key, f.upload, w.notes())
		if err == nil {
			w.s.counters.aborted.Add(1)
		}
		return err
	}
	removed := 0
	err := w.s.store.Update(ctx, func(tx *store.Tx) error {
		// Accept the batch even on a full disk, because it frees space.
		tx.Frees()
		k, err := w.s.editKey(tx, w.bucket.ID, f.key)
		// A key without a head has been deleted since the rule was found to apply.
		if err != nil || k.head.Entry == nil {
			return err
		}
		if f.kind == dueCurrent {
			removed, err = w.expire(k, f)
		} else {
			removed, err = w.expireNoncurrent(k, f)
		}
		return err
	})
	if err == nil {
		w.s.counters.lifecycle.Add(uint64(removed))
	}
	return err
}

// expire deletes the current version of a key, as a DELETE by the bucket's owner would. If that
// version is a delete marker, and the key has no other version, expire removes the marker.
func (w *lifecycleWalk) expire(k *keyEditor, f *dueName) (removed int, err error) {
	// Decide again in the transaction: the version must still be current, and still be expired.
	raw := k.head.Entry
	if raw.Version() != f.version {
		return 0, nil
	}
	e, err := table.DecodeEntry(raw, f.key, table.DetailAll)
	if err != nil {
		return 0, err
	}
	older, err := k.newestBefore(f.version)
	if err != nil {
		return 0, err
	}
	if expired, _ := w.current(&e, older != nil); !expired {
		return 0, nil
	}

	// In a bucket with versioning, a delete marker hides the object.
	r := cluster.DeleteEntryRequest{Versioning: w.bucket.Versioning, Owner: w.bucket.Owner, Modified: w.clock.now(),
		Notes: w.notes()}
	if !e.DeleteMarker && addsDeleteMarker(&r, raw) {
		_, err = k.addDeleteMarker(&r, cluster.ChangeExpiredHidden)
		return 1, err
	}

	// Otherwise remove the version for good, unless object lock protects it.
	const bypassGovernance, isCurrent = false, true
	if err := k.checkRemoval(raw, bypassGovernance); err != nil {
		return 0, err
	}
	if err := k.remove(raw, isCurrent); err != nil {
		return 0, err
	}
	if err := k.publish(cluster.FeedRemoved, raw); err != nil {
		return 0, err
	}
	return 1, k.queueRawChange(r.Notes, cluster.ChangeExpired, raw)
}

func (w *lifecycleWalk) notes() []cluster.Note { return notesFor(&w.bucket) }

// notesFor returns the notes that ask to queue an event for a change in a bucket. There are none
// unless the bucket has event notifications or an access log.
func notesFor(b *cluster.Bucket) []cluster.Note {
	if cluster.GetAttribute(b.Attrs, cluster.AttrNotification) == nil &&
		cluster.GetAttribute(b.Attrs, cluster.AttrLogging) == nil {
		return nil
	}
	return []cluster.Note{{Queue: cluster.QueueEvents, Bucket: b.Name}}
}

// expireNoncurrent removes the noncurrent versions from f.first to f.version that have expired.
func (w *lifecycleWalk) expireNoncurrent(k *keyEditor, f *dueName) (removed int, err error) {
	// The variable "at" is a cursor that begins just before the range. Give up if the version that
	// was current during the search is gone. As long as it exists, the older versions have been
	// noncurrent all the time, so their ages are still right.
	at := f.before
	// The second argument of find is false, because these lookups are by id and not for the null
	// version.
	if e, _, err := k.find(at.current, false); e == nil || err != nil {
		return 0, err
	}

	// A rule may keep a number of newer versions. The search has counted the versions that are
	// newer than the range. Count only those of them that still exist.
	at.newer = nil
	for _, v := range f.before.newer {
		e, _, err := k.find(v, false)
		if err != nil {
			return 0, err
		}
		if e != nil {
			at.newer = append(at.newer, v)
		}
	}

	// Apply the rules again to each version in the range. The appended 0 makes the range include
	// f.version.
	var expired []table.RawEntry
	it := k.tx.Iter(table.VersionKey(k.bucket, k.key, f.first), append(table.VersionKey(k.bucket, k.key, f.version), 0))
	defer it.Close()
	for it.Next() {
		raw, err := table.RawEntryOf(bytes.Clone(it.Value()))
		if err != nil {
			return 0, err
		}
		e, err := table.DecodeEntry(raw, f.key, table.DetailAll)
		if err != nil {
			return 0, err
		}
		// The first result of w.noncurrent says whether a rule has expired the version.
		remove, _ := w.noncurrent(&e, &at)
		if remove {
			expired = append(expired, raw)
		}
		// Advance the position, and count the version among the newer ones if it stays.
		at.pass(&e, !remove, w.keep)
	}
	if err := it.Err(); err != nil {
		return 0, err
	}

	// Remove the expired versions.
	for _, e := range expired {
		const isCurrent = false
		if err := k.remove(e, isCurrent); err != nil {
			return 0, err
		}
		if err := k.queueRawChange(w.notes(), cluster.ChangeExpired, e); err != nil {
			return 0, err
		}
	}
	return len(expired), nil
}

// transition moves a version to another storage class. First it copies the bytes to an object
// server of that class. Clients read the old copy until then. The bytes of an embedded object stay
// in the name server.
func (w *lifecycleWalk) transition(ctx context.Context, f *dueName) error {
	s := w.s
	e, err := s.Lookup(ctx, cluster.LookupRequest{Bucket: w.bucket.ID, Key: f.key, Version: f.version})
	if err != nil {
		return err
	}

	// Copy the version's single object, or else the objects of all its parts, page by page.
	if e.Content.Server != 0 {
		if err := w.relocate(ctx, f, f.version, e.Content); err != nil {
			return err
		}
	}
	for offset := int64(0); e.PartCount > 0 && offset < e.Size; {
		parts, err := s.Parts(ctx, w.bucket.ID, f.key, e.Table, offset, 0) // 0 selects the default limit
		if err != nil {
			return err
		}
		for _, p := range parts {
			for l := range p.Objects {
				// The zero version id says that the link is in a part.
				if err := w.relocate(ctx, f, cluster.VersionID{}, l); err != nil {
					return err
				}
			}
		}
		last := parts[len(parts)-1]
		offset = last.Offset + last.Size
	}

	// All bytes are in place, so record the new class.
	if err := s.setClass(ctx, w.bucket.ID, f, w.notes()); err != nil {
		return err
	}
	s.counters.transitioned.Add(1)
	return nil
}

// relocate copies an object to a server of the storage class f.class, and replaces its link. It
// does nothing if the object is on such a server already. version is zero for the object of a part.
func (w *lifecycleWalk) relocate(ctx context.Context, f *dueName, version cluster.VersionID, l cluster.Link) error {
	t := w.s.opts.Lifecycle
	if t.ClassOf(l.Server) == f.class {
		return nil
	}
	info, err := relocate.Stat(ctx, t.Topology, l)
	if err != nil {
		return err
	}
	to, err := t.Topology.PlaceObject(f.class, rand.Uint64())
	if err != nil {
		return err
	}
	return relocate.Move(ctx, w.s, t.Topology, cluster.ReplaceLinkRequest{Bucket: w.bucket.ID, Key: f.key,
		Version: version, Old: l, New: cluster.Link{Server: to, Object: relocate.Successor(l.Object)}}, info)
}

// setClass changes the storage class in the entry of a version.
func (s *Server) setClass(ctx context.Context, bucket cluster.BucketID, f *dueName, notes []cluster.Note) error {
	return s.store.Update(ctx, func(tx *store.Tx) error {
		k, err := s.editKey(tx, bucket, f.key)
		if err != nil {
			return err
		}
		// The argument false asks for the version with this id, and not for the null version.
		e, current, err := k.find(f.version, false)
		if err != nil || e == nil {
			return err
		}

		// Move the version's usage from the counters of the old class to those of the new one.
		k.usage.version(e, current, -1)
		e = e.WithClass(f.class)
		k.usage.version(e, current, 1)
		if current {
			tx.Put(k.headKey, table.HeadOf(e, k.head.Null))
		} else {
			tx.Put(table.VersionKey(bucket, f.key, f.version), e)
		}
		if err := k.queueRawChange(notes, cluster.ChangeMoved, e); err != nil {
			return err
		}
		return k.usage.store()
	})
}
