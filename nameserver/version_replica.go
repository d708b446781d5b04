package nameserver

import (
	"slices"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/cluster/replicaorder"
	"ostor/nameserver/internal/table"
)

// This file applies the rules of package replicaorder, so that two stores which replicate to each
// other end up with the same current version.
//
// The versions of a key are ordered by their ids, and there is no free id between two of them. So a
// replica that is older than the current version is stored as an imported version, behind all
// versions that have been current here (version_import.go). Clients know it by an ordinary id.

// A replica can arrive twice. The search for its first copy holds the write lock, so it reads only
// the newest versions of the key. If the search misses the first copy, the replica is stored twice.
const (
	// searchedForLate is how many versions are read for a replica that is not newer than the
	// current version.
	searchedForLate = 10_000
	// searchedForNew is how many versions are read for a replica that is newer, as most are. Such a
	// replica can be a repeat only if the current version has no correct position, for example
	// because a release before 0.6.0 wrote it.
	searchedForNew = 16
)

// putReplica adds a version that replication has copied from another bucket. Its position in the
// order of package replicaorder decides whether it becomes the current version or a noncurrent one.
// If the key has this replica already, putReplica frees the content of e, sets e to the first copy,
// and returns false.
func (k *keyEditor) putReplica(e *cluster.Entry, null bool) (added bool, err error) {
	if k.head.Entry == nil {
		return true, k.putCurrent(e, table.EncodeHead(e), null)
	}
	current, err := k.current()
	if err != nil {
		return false, err
	}

	// order is positive if the replica is newer than the current version. A current version whose
	// time is not plausible always counts as older.
	last := replicaorder.PositionOf(k.bucket, &current).Time
	trusted := replicaorder.IsPlausible(last, table.FromMillis(k.s.now()))
	order := 1
	if trusted {
		order = replicaorder.Compare(k.bucket, e, &current)
	}

	// The variable "first" is the stored version of which e is a repeat, or nil. The search is
	// shorter if e is newer than the current version.
	first, err := k.findFirstCopy(e, order > 0)
	if err != nil {
		return false, err
	}
	// A replica that the key has already is dropped, with one exception. A release before 0.6.0 may
	// have made an older replica current, so that the first copy of this replica became noncurrent.
	// The sender then repeats the newer replica on purpose, to make it the current version again.
	covered := first != nil && !first.Latest && order > 0 && cluster.IsReplica(current.Attrs)
	if first != nil && !covered {
		k.discardRepeat(e)
		*e = *first
		return false, k.usage.store()
	}

	// A replica that is older than the current version becomes a noncurrent one.
	if order < 0 {
		return true, k.putBehind(e, &current)
	}
	// The replica becomes current. Its time in the order must not be before that of the old
	// version.
	if r, _ := replicaorder.RecordOf(e.Attrs); trusted && r.Time.Before(last) {
		r.Time = last.Add(time.Millisecond)
		e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrOrder, r.Encode())
	}
	return true, k.putCurrent(e, table.EncodeHead(e), null)
}

// current returns the current version, as a listing has it. The key must have one.
func (k *keyEditor) current() (cluster.Entry, error) {
	return table.DecodeEntry(k.head.Entry, k.key, table.DetailListing)
}

// findFirstCopy returns the stored version that a replica repeats, or nil. seemsNew says that the
// replica is newer than the current version, which shortens the search.
func (k *keyEditor) findFirstCopy(replica *cluster.Entry, seemsNew bool) (*cluster.Entry, error) {
	first, err := k.asFirstCopy(k.head.Entry, replica)
	if first != nil || err != nil {
		return first, err
	}
	limit := searchedForLate
	if seemsNew {
		limit = searchedForNew
	}
	prefix := table.NameKey(table.TagVersion, k.bucket, k.key, 0)
	it := k.tx.Iter(prefix, table.Successor(prefix))
	defer it.Close()
	for n := 0; n < limit && it.Next(); n++ {
		raw, err := table.RawEntryOf(it.Value())
		if err != nil {
			return nil, err
		}
		if first, err := k.asFirstCopy(raw, replica); first != nil || err != nil {
			return first, err
		}
	}
	return nil, it.Err()
}

// asFirstCopy checks whether replica is a second copy of the version in the parameter "stored". If
// so, asFirstCopy returns that version in decoded form. Otherwise it returns nil.
func (k *keyEditor) asFirstCopy(stored table.RawEntry, replica *cluster.Entry) (*cluster.Entry, error) {
	if !stored.Modified().Equal(replica.Modified) { // most versions differ in their time, and need not be decoded
		return nil, nil
	}
	e, err := table.DecodeEntry(stored, k.key, table.DetailAll)
	if err != nil || !replicaorder.Repeats(replica, &e) {
		return nil, err
	}
	e.Latest = e.Version == k.head.Entry.Version()
	return &e, nil
}

// discardRepeat frees the content of a repeated replica, as if it had been a version for a moment.
func (k *keyEditor) discardRepeat(e *cluster.Entry) {
	raw := table.RawEntry(table.AppendEntry(nil, e))
	raw.SetVersion(k.s.nextVersion(), false)
	k.discard(raw)
}

// putBehind adds a replica that is older than the current version, as a noncurrent version. Every
// new ordinary id would sort in front of the current version, so the replica is stored like an
// imported version, with an internal id of generation 0.
func (k *keyEditor) putBehind(e, current *cluster.Entry) (err error) {
	r, _ := replicaorder.RecordOf(e.Attrs)
	// for lifecycle rules, the replica has been noncurrent since this time
	r.Hidden = current.Modified
	ms := table.Millis(r.Time)
	// If the current version has an id of generation 0 too, the replica's id must be lower. Such an
	// id has its time, in milliseconds, in the high bits of the sequence.
	if current.Version.Generation == 0 {
		ms = min(ms, int64(current.Version.Sequence>>importNumberBits)-1)
	}
	ms = max(ms, 0)

	// Clients know the replica by an ordinary id, which is stored as if it were its imported id.
	alias := cluster.Imported{ID: k.s.nextVersion().String(), Order: table.FromMillis(ms)}.Attribute()
	e.Attrs = cluster.SetAttribute(e.Attrs, alias.ID, alias.Value)
	e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrOrder, r.Encode())
	if err := checkEntryBytes(e); err != nil {
		return err
	}
	e.Version, err = k.importedVersion(ms)
	if err != nil {
		return err
	}
	return k.insert(e, table.EncodeHead(e))
}

// orderAfterCurrent makes sure that a client's write e comes after the current version in the order
// that replicating stores agree on (package replicaorder). That matters only if either version
// takes part in replication. It reports whether it has changed the attributes of e.
func (k *keyEditor) orderAfterCurrent(e *cluster.Entry, notes []cluster.Note) (changed bool, err error) {
	// Remove a position in that order if e already has one, as when a restore copies an old
	// version.
	if cluster.GetAttribute(e.Attrs, cluster.AttrOrder) != nil {
		e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrOrder, nil)
		changed = true
	}

	// If the clock does not put e after the current version, give e a time just after it.
	last, ok, err := k.timeOfCurrent(isReplicated(notes))
	if err != nil || !ok || table.Millis(e.Modified) > table.Millis(last) {
		return changed, err
	}
	setOrder(e, last.Add(time.Millisecond))
	return true, checkEntryBytes(e)
}

// orderLikeCurrent gives the delete marker of a lifecycle rule the time of the version that it
// hides. Such a marker is not replicated, and therefore must not hide a newer replica that is on
// its way.
func (k *keyEditor) orderLikeCurrent(marker *cluster.Entry) error {
	const markerIsReplicated = false
	last, ok, err := k.timeOfCurrent(markerIsReplicated)
	if ok {
		setOrder(marker, last)
	}
	return err
}

// timeOfCurrent returns the time by which replication orders the current version. ok is false if
// there is no such version, if the time lies too far in the future, or if neither the current
// version nor the new one takes part in replication.
func (k *keyEditor) timeOfCurrent(newIsReplicated bool) (t time.Time, ok bool, err error) {
	if k.head.Entry == nil {
		return t, false, nil
	}
	current, err := k.current()
	if err != nil {
		return t, false, err
	}
	if !newIsReplicated && !takesPartInReplication(&current) {
		return t, false, nil
	}
	t = replicaorder.PositionOf(k.bucket, &current).Time
	return t, replicaorder.IsPlausible(t, table.FromMillis(k.s.now())), nil
}

// setOrder sets the time by which replication orders a version.
func setOrder(e *cluster.Entry, t time.Time) {
	r := replicaorder.Record{Time: t}
	e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrOrder, r.Encode())
}

func takesPartInReplication(e *cluster.Entry) bool {
	return cluster.GetAttribute(e.Attrs, cluster.AttrReplica) != nil ||
		cluster.GetAttribute(e.Attrs, cluster.AttrOrder) != nil
}

// isReplicated reports whether a change with these notes goes to another bucket.
func isReplicated(notes []cluster.Note) bool {
	return slices.ContainsFunc(notes, func(n cluster.Note) bool { return n.Queue == cluster.QueueReplication })
}

// stampUpdate orders a change of the tags, a lock or the ACL of a replicated version e. Each such
// change has a stamp, a time by which all stores agree on the last change. set has the new
// attributes, sorted.
//
// A change from another store brings its stamp among these attributes, and is outdated if the
// version has a later stamp. For a client's change, stampUpdate returns set with a new stamp added.
func stampUpdate(e *cluster.Entry, set []cluster.Attribute, now time.Time) (
	stamped []cluster.Attribute, outdated bool) {
	i := slices.IndexFunc(set, func(a cluster.Attribute) bool { return replicaorder.IsStamped(a.ID) })
	// A change needs no stamp if it has none of these attributes, or if the version has no
	// replication status.
	if i < 0 || cluster.GetAttribute(e.Attrs, cluster.AttrReplica) == nil {
		return set, false
	}
	changed := set[i]

	// last is the stamp of the previous change. One that lies too far in the future is ignored.
	last, ok := replicaorder.StampOf(e.Attrs, changed.ID)
	if !ok || !replicaorder.IsPlausible(last.Time, now) {
		last = replicaorder.Stamp{}
	}
	// A change from another store has its own stamp. It is outdated if that stamp is older than the
	// last one, unless it strengthens a retention in compliance mode, which always applies.
	if given, ok := replicaorder.StampOf(set, changed.ID); ok {
		return set, given.Before(last) && !strengthensCompliance(e, changed, now)
	}

	// A client's change must come after the previous one, even if the clock says otherwise.
	next := replicaorder.Stamp{Time: now, Random: cluster.RandomID()}
	if !now.After(last.Time) {
		next.Time = last.Time.Add(time.Millisecond)
	}
	a := next.Attribute(changed.ID)
	return cluster.SetAttribute(set, a.ID, a.Value), false
}

// strengthensCompliance reports whether an attribute is a retention in compliance mode that the
// version can take without a bypass. Such a change applies even if this store has made a later one.
// The store that it comes from cannot take the retention back, and will refuse this store's later
// change.
func strengthensCompliance(e *cluster.Entry, changed cluster.Attribute, now time.Time) bool {
	if changed.ID != cluster.AttrRetention {
		return false
	}
	r, err := cluster.ParseRetention(changed.Value)
	if err != nil || !r.Compliance || !now.Before(r.Until) {
		return false
	}
	const bypassGovernance = false
	return cluster.CheckRetention(e.Attrs, []cluster.Attribute{changed}, now, bypassGovernance) == nil
}

// versionInEvents returns the id that the events of a version show. For a late replica, which is
// stored under an internal id, that is the id by which clients know it.
func versionInEvents(e *cluster.Entry) cluster.VersionID {
	// Only a replica that arrived late has both generation 0 and a position for replication.
	if e.Version.Generation != 0 || !replicaorder.IsOrdered(e) {
		return e.Version
	}
	if alias, err := cluster.ParseVersionID(e.ClientID()); err == nil {
		return alias
	}
	return e.Version
}
