package nameserver

import (
	"bytes"
	"context"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// Imported versions come from another store, and keep the ids and times that they had there
// (cluster.Imported). Clients know them by these ids. In the tables they have internal ids of
// generation 0, which no owner of a name server ever has. The sequence of such an id consists of
// the time Imported.Order, and a number that tells versions of the same millisecond apart. So,
// whenever they arrive, the versions of a key have this order:
//
//   - Imported versions are older than all versions that were written here.
//   - Among themselves they are ordered by Imported.Order. Versions of the same millisecond are
//     ordered by their arrival.
const (
	// The low importNumberBits bits of a sequence tell versions of the same millisecond apart. The
	// other bits hold the time.
	importNumberBits = 20
	importNumberMask = 1<<importNumberBits - 1
)

// putImported adds an imported version, and sets its Version, Null and Latest.
func (k *keyEditor) putImported(e *cluster.Entry, encoded []byte, from cluster.Imported) (err error) {
	e.Null = from.ID == "" // an import without an id is the null version
	if e.Null {
		err = k.replaceImportedNull(e, from.Order)
	} else {
		err = k.checkNewImport(from.ID)
	}
	if err != nil {
		return err
	}
	e.Version, err = k.importedVersion(table.Millis(from.Order))
	if err != nil {
		return err
	}
	return k.insert(e, encoded)
}

// insert adds an entry that has its id already, as the current or a noncurrent version, whichever
// the order of ids requires. It sets e.Latest.
func (k *keyEditor) insert(e *cluster.Entry, encoded []byte) error {
	e.Latest = k.head.Entry == nil || k.head.Entry.Version().Compare(e.Version) < 0
	if e.Latest {
		return k.addCurrent(encoded, e.Version, e.Null)
	}
	raw := table.RawEntry(encoded[table.HeadPrefixBytes:])
	raw.SetVersion(e.Version, e.Null)
	k.tx.Put(table.VersionKey(k.bucket, k.key, e.Version), raw)
	// Add one noncurrent version to the usage counters.
	k.usage.version(raw, false, 1)
	// If the null version is noncurrent, the head records its id.
	if e.Null {
		k.tx.Put(k.headKey, table.HeadOf(k.head.Entry, e.Version))
	}
	return k.usage.store()
}

// checkNewImport returns fault.Exists if the key already has a version with the given id. That is
// the id which an imported version had in its original store, and by which clients know it.
func (k *keyEditor) checkNewImport(id string) error {
	q := cluster.LookupRequest{Bucket: k.bucket, Key: k.key, Version: cluster.NoVersion, Imported: id}
	// An id in ostor's own format could also be that of a version written here. A lookup by Version
	// searches both kinds.
	if v, err := cluster.ParseVersionID(id); err == nil {
		q.Version = v
		q.Imported = ""
	}
	found, _, err := findRequested(k.tx, &q, k.head)
	if err == nil && found != nil {
		err = fault.New(fault.Exists, "%q has a version %s", k.key, id)
	}
	return err
}

// replaceImportedNull makes room for e, an imported null version whose position among the imported
// versions is the time in the parameter "order". It returns fault.Exists if the key's present null
// version was written here, is newer than e, or is the same as e.
func (k *keyEditor) replaceImportedNull(e *cluster.Entry, order time.Time) error {
	const nullVersion = true
	old, current, err := k.find(cluster.VersionID{}, nullVersion)
	if err != nil || old == nil {
		return err
	}
	was, err := table.DecodeEntry(old, k.key, table.DetailListing)
	if err != nil {
		return err
	}
	// Imported versions have the generation 0, and their time in the high bits of the sequence.
	wasMs := int64(was.Version.Sequence >> importNumberBits)
	newMs := table.Millis(order)
	writtenHere := was.Version.Generation != 0
	sameContent := was.ETag == e.ETag && was.Size == e.Size && was.DeleteMarker == e.DeleteMarker
	repeated := wasMs == newMs && sameContent
	if writtenHere || wasMs > newMs || repeated {
		return fault.New(fault.Exists, "%q has a null version of %s", k.key, was.Modified)
	}
	if current { // the new version will be current, so addCurrent removes the old one
		return nil
	}
	if err := k.removeNoncurrentNull(); err != nil {
		return err
	}
	k.head.Null = cluster.VersionID{}
	return nil
}

// importedVersion returns an internal id for an imported version that is ordered by the time ms.
// The id is the next free one within that millisecond.
func (k *keyEditor) importedVersion(ms int64) (cluster.VersionID, error) {
	if ms < 0 || ms >= 1<<(64-importNumberBits) {
		return cluster.VersionID{}, fault.New(fault.Invalid, "an imported version cannot be of %s",
			table.FromMillis(ms))
	}
	// The sequence has the time in its high bits, and a number within the millisecond in its low
	// bits.
	first := uint64(ms) << importNumberBits
	newest := k.head.Entry
	if newest == nil {
		return cluster.VersionID{Sequence: first + 1}, nil
	}

	// The ids of this millisecond lie between "first" and "end". Find the highest one that is in
	// use, and keep it in "last". If the key's current version is later than the millisecond, look
	// at the newest version before "end" instead.
	last := cluster.VersionID{Sequence: first}
	end := cluster.VersionID{Sequence: first | importNumberMask}
	if newest.Version().Compare(end) > 0 {
		var err error
		newest, err = k.newestBefore(end)
		if err != nil {
			return last, err
		}
	}
	if newest != nil && newest.Version().Compare(last) > 0 {
		last = newest.Version()
	}

	next := last
	next.Sequence++
	if next.Sequence >= end.Sequence {
		return next, fault.New(fault.TooLarge, "%q has too many versions of %s", k.key, table.FromMillis(ms))
	}
	return next, nil
}

// findRequested returns the version that a request asks for, and whether it is the current one. e
// is nil if there is no such version. An id that matches no version is also searched among the
// imported ids, because ids from another ostor cluster look like this cluster's own.
func findRequested(r reader, q *cluster.LookupRequest, h table.Head) (e table.RawEntry, current bool, err error) {
	id := q.Imported
	if id == "" {
		e, current, err = findVersion(r, q.Bucket, q.Key, h, q.Version, q.Null)
		if e != nil || err != nil || q.Version.IsZero() {
			return e, current, err
		}
		id = q.Version.String()
	}
	return findImported(r, q.Bucket, q.Key, h, id)
}

// findImported returns the version of a key that had this id in another store. It walks over all
// imported versions of the key, but decodes only the versions that contain the id.
func findImported(r reader, bucket cluster.BucketID, key string, h table.Head, id string) (
	e table.RawEntry, current bool, err error) {
	if h.Entry == nil {
		return nil, false, nil
	}
	text := []byte(id)
	// matches reports whether an encoded version was imported with this id.
	matches := func(b []byte) (bool, error) {
		if !bytes.Contains(b, text) {
			return false, nil
		}
		e, err := table.DecodeEntry(b, key, table.DetailListing)
		from, _ := cluster.ImportOf(e.Attrs)
		return from.ID == id, err
	}

	// Imported versions have the generation 0. The current version may be one.
	if h.Entry.Version().Generation == 0 {
		if ok, err := matches(h.Entry); ok || err != nil {
			return h.Entry, true, err
		}
	}
	// The noncurrent versions are sorted newest first, so begin at the highest id of generation 0.
	it := r.Iter(table.VersionKey(bucket, key, cluster.VersionID{Sequence: 1<<64 - 1}),
		table.Successor(table.NameKey(table.TagVersion, bucket, key, 0)))
	defer it.Close()
	for it.Next() {
		ok, err := matches(it.Value())
		if err != nil {
			return nil, false, err
		}
		if ok {
			e, err := table.RawEntryOf(bytes.Clone(it.Value()))
			return e, false, err
		}
	}
	return nil, false, it.Err()
}

// raiseVersions makes sure that no future version gets the id that the imported version e has. Only
// an id from another ostor cluster can be in the range of this server's ids. In that case, new
// versions get a later generation than the imported id.
func (s *Server) raiseVersions(ctx context.Context, e *cluster.Entry) error {
	from, imported := cluster.ImportOf(e.Attrs)
	if !imported {
		return nil
	}
	// s.versions is the generation in the ids of this server's new versions, so an id with an
	// earlier generation cannot collide with them.
	v, err := cluster.ParseVersionID(from.ID)
	if err != nil || v.Generation < s.versions.Load() {
		return nil //nolint:nilerr // an id of another kind of store
	}
	if v == cluster.NoVersion {
		return fault.New(fault.Invalid, "the version id %s cannot be imported: it stands for no version", from.ID)
	}
	// No name server reaches such a generation, so the id cannot collide with a future one.
	if v.Generation > cluster.MaxVersionGeneration {
		return nil
	}
	return s.raiseAbove(ctx, v)
}

// raiseAbove makes sure that new versions get a later generation than v has.
func (s *Server) raiseAbove(ctx context.Context, v cluster.VersionID) error {
	if v.Generation < s.versions.Load() {
		return nil
	}
	if err := s.lockSlots(ctx); err != nil {
		return err
	}
	defer s.unlockSlots()
	// Check again, because another call may have raised the generation while this one waited.
	if v.Generation < s.versions.Load() {
		return nil
	}
	return s.changeSlots(ctx, func(_ *store.Tx, st *slotState) error {
		// The slot state stores the amount by which version ids exceed the owner's generation.
		st.versions = v.Generation + 1 - s.generation
		return nil
	})
}
