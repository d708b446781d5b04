package nameserver

import (
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/cluster/replicaorder"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// keyEditor adds and removes versions of one key in a transaction. An editor is good for one change
// only, because it does not update its copy of the head.
type keyEditor struct {
	s       *Server
	tx      *store.Tx
	bucket  cluster.BucketID
	key     string
	headKey []byte     // store key of the head
	head    table.Head // the head as it was before the change
	usage   usageEditor

	reserved cluster.VersionID // the id that the request has reserved for its version, or zero
}

// editKey begins a change of a key. It returns the errors of checkKey.
func (s *Server) editKey(tx *store.Tx, bucket cluster.BucketID, key string) (*keyEditor, error) {
	if err := s.checkKey(tx, bucket, key); err != nil {
		return nil, err
	}
	headKey := table.NameKey(table.TagHead, bucket, key, 0)
	h, err := getHead(tx, headKey)
	return &keyEditor{s: s, tx: tx, bucket: bucket, key: key, headKey: headKey, head: h,
		usage: s.editUsage(tx, bucket, key)}, err
}

// getHead returns the head under a store key. Its entry is nil when the key has no version.
func getHead(r reader, headKey []byte) (table.Head, error) {
	v, ok, err := r.Get(headKey)
	if err != nil || !ok {
		return table.Head{}, err
	}
	return table.DecodeHead(v)
}

// put adds an entry among the versions of the key, and sets its Version, Null and Latest. It
// usually becomes the current version, but an import or a late replica may not. encoded is the
// result of table.EncodeHead. notes are the request's notes, which tell whether the write will be
// replicated.
//
// added is false for a replica that the key has already. Then e is set to the stored version.
func (k *keyEditor) put(e *cluster.Entry, encoded []byte, versioning cluster.Versioning, notes []cluster.Note) (
	added bool, err error) {
	if from, imported := cluster.ImportOf(e.Attrs); imported {
		return true, k.putImported(e, encoded, from)
	}
	null := versioning != cluster.VersioningEnabled // whether e becomes the null version
	switch {
	case versioning == cluster.Unversioned:
		// Replication needs versioning, so its rules of order do not apply.
	case replicaorder.IsOrdered(e): // a replica that brings its position among the versions
		return k.putReplica(e, null)
	case !cluster.IsReplica(e.Attrs): // a client's write
		changed, err := k.orderAfterCurrent(e, notes)
		if err != nil {
			return false, err
		}
		if changed {
			encoded = table.EncodeHead(e)
		}
		if !null && k.canUseReserved() {
			return true, k.putReserved(e, encoded)
		}
	}
	return true, k.putCurrent(e, encoded, null)
}

// putCurrent adds an entry as the current version, and sets its Version, Null and Latest.
func (k *keyEditor) putCurrent(e *cluster.Entry, encoded []byte, null bool) (err error) {
	e.Null = null
	e.Latest = true
	e.Version, err = k.add(encoded, null)
	return err
}

// announce reports a version that put has added. It publishes the version in the feed of recent
// changes, and queues a change for each note, as for event notifications or replication.
func (k *keyEditor) announce(e *cluster.Entry, notes []cluster.Note) error {
	k.s.publish(k.tx, cluster.FeedCreated, k.bucket, e)
	if !e.DeleteMarker {
		return k.s.queueChange(k.tx, notes, cluster.ChangeCreated, k.bucket, e)
	}
	if !e.Latest { // a noncurrent delete marker hides nothing, so it causes no event
		return nil
	}
	return k.s.queueChange(k.tx, notes, cluster.ChangeHidden, k.bucket, e)
}

// add makes an entry, encoded by table.EncodeHead, the current version, and returns its new id. If
// null is set, the entry becomes the null version, and replaces any existing null version.
func (k *keyEditor) add(encoded []byte, null bool) (cluster.VersionID, error) {
	v := k.s.nextVersion()
	return v, k.addCurrent(encoded, v, null)
}

// addCurrent makes an encoded entry the current version, like add, but with the given id.
func (k *keyEditor) addCurrent(encoded []byte, v cluster.VersionID, null bool) error {
	table.RawEntry(encoded[table.HeadPrefixBytes:]).SetVersion(v, null)
	noncurrentNull, err := k.displaceCurrent(null)
	if err != nil {
		return err
	}
	table.SetHeadNull(encoded, noncurrentNull)
	k.tx.Put(k.headKey, encoded)
	// Add one current version to the usage counters.
	k.usage.version(encoded[table.HeadPrefixBytes:], true, 1)
	return k.usage.store()
}

// displaceCurrent makes the current version noncurrent, because a new version follows. If the new
// version is the null version, the old null version is removed. It returns the id of the noncurrent
// null version that remains, or zero.
func (k *keyEditor) displaceCurrent(newIsNull bool) (noncurrentNull cluster.VersionID, err error) {
	cur := k.head.Entry
	if cur == nil {
		return cluster.VersionID{}, nil
	}
	k.usage.version(cur, true, -1) // one current version less

	// If the current version is the null version, a new null version deletes it for good, unless
	// object lock protects it.
	if newIsNull && cur.Null() {
		// The argument false says that a retention in governance mode may not be bypassed.
		if err := k.checkRemoval(cur, false); err != nil {
			return cluster.VersionID{}, err
		}
		k.discard(cur)
		return cluster.VersionID{}, nil
	}

	// Otherwise the current version moves to the table of noncurrent versions.
	k.tx.Put(table.VersionKey(k.bucket, k.key, cur.Version()), cur)
	k.usage.version(cur, false, 1) // one noncurrent version more
	switch {
	case newIsNull:
		return cluster.VersionID{}, k.removeNoncurrentNull()
	case cur.Null():
		return cur.Version(), nil
	}
	return k.head.Null, nil
}

// removeNoncurrentNull removes the noncurrent null version if there is one.
func (k *keyEditor) removeNoncurrentNull() error {
	if k.head.Null.IsZero() {
		return nil
	}
	// The argument false asks for the version by its id, which the head records.
	old, _, err := k.find(k.head.Null, false)
	if err != nil {
		return err
	}
	if old == nil {
		return fault.New(fault.Corrupt, "key %q refers to version %s, which does not exist", k.key, k.head.Null)
	}
	// The argument false says that a retention in governance mode may not be bypassed.
	if err := k.checkRemoval(old, false); err != nil {
		return err
	}
	k.removeNoncurrent(old)
	return nil
}

// find returns a version of the editor's key: see findVersion.
func (k *keyEditor) find(v cluster.VersionID, null bool) (e table.RawEntry, current bool, err error) {
	return findVersion(k.tx, k.bucket, k.key, k.head, v, null)
}

// findVersion returns a version of a key, and whether it is the current one. It returns the null
// version if null is set, otherwise version v, or the current version if v is zero. e is nil when
// there is no such version.
func findVersion(r reader, bucket cluster.BucketID, key string, h table.Head, v cluster.VersionID, null bool) (
	e table.RawEntry, current bool, err error) {
	if h.Entry == nil {
		return nil, false, nil
	}
	if null {
		if h.Entry.Null() {
			return h.Entry, true, nil
		}
		// h.Null is the id of a noncurrent null version, or zero if the key has none.
		v = h.Null
		if v.IsZero() {
			return nil, false, nil
		}
	}
	if v.IsZero() || v == h.Entry.Version() {
		return h.Entry, true, nil
	}
	b, ok, err := r.Get(table.VersionKey(bucket, key, v))
	if err != nil || !ok {
		return nil, false, err
	}
	e, err = table.RawEntryOf(b)
	return e, false, err
}

// remove removes a version that find returned. If that is the current version, the newest
// noncurrent version becomes current.
func (k *keyEditor) remove(e table.RawEntry, current bool) error {
	if !current {
		k.removeNoncurrent(e)
		// If this was the null version, the head must not name it any more.
		if e.Version() == k.head.Null {
			k.tx.Put(k.headKey, table.HeadOf(k.head.Entry, cluster.VersionID{}))
		}
		return k.usage.store()
	}

	// Remove the current version. If it was the only one, the key disappears.
	k.discard(e)
	// Subtract one current version from the usage counters.
	k.usage.version(e, true, -1)
	next, err := k.newestBefore(e.Version())
	if err != nil {
		return err
	}
	if next == nil {
		k.tx.Delete(k.headKey)
		return k.usage.store()
	}

	// Make next the current version. A head names the null version only while that version is
	// noncurrent.
	noncurrentNull := k.head.Null
	if next.Null() {
		noncurrentNull = cluster.VersionID{}
	}
	// While the link index is being built, the builder may have passed the table of heads already,
	// and would miss a version that moves into that table. So add the version's link to the index
	// here.
	if l := next.Content(); l.Server != 0 && k.s.indexer.active.Load() {
		putLink(k.tx, l, linkName{k.bucket, k.key})
	}
	k.tx.Delete(table.VersionKey(k.bucket, k.key, next.Version()))
	k.tx.Put(k.headKey, table.HeadOf(next, noncurrentNull))
	// In the usage counters, next changes from a noncurrent version to a current one.
	k.usage.version(next, false, -1)
	k.usage.version(next, true, 1)
	return k.usage.store()
}

// newestBefore returns the newest version that is older than v, or nil.
//
// It seeks to v, and not to the key's first noncurrent version, because some clients delete the
// versions of a key from the newest to the oldest. Until the next checkpoint, each deleted version
// leaves a tombstone in the memtable. From the first version, every further deletion would walk
// over all these tombstones.
func (k *keyEditor) newestBefore(v cluster.VersionID) (table.RawEntry, error) {
	// Versions are sorted newest first, so the older ones begin just after the store key of v.
	// Appending a zero byte gives the first possible key after it.
	after := append(table.VersionKey(k.bucket, k.key, v), 0)
	it := k.tx.Iter(after, table.Successor(table.NameKey(table.TagVersion, k.bucket, k.key, 0)))
	defer it.Close()
	if !it.Next() {
		return nil, it.Err()
	}
	return table.RawEntryOf(append([]byte(nil), it.Value()...))
}

// removeNoncurrent removes a noncurrent version, frees its bytes, and subtracts it from the usage.
func (k *keyEditor) removeNoncurrent(e table.RawEntry) {
	k.discard(e)
	k.usage.version(e, false, -1)
	k.tx.Delete(table.VersionKey(k.bucket, k.key, e.Version()))
}

// checkRemoval returns fault.Denied when object lock protects a version. bypass says that the
// caller may override a retention in governance mode.
func (k *keyEditor) checkRemoval(e table.RawEntry, bypass bool) error {
	if e.DeleteMarker() {
		return nil
	}
	// Only the attributes are needed, so the entry is decoded without its key.
	full, err := table.DecodeEntry(e, "", table.DetailAll)
	if err != nil {
		return err
	}
	return cluster.CheckRemoval(full.Attrs, table.FromMillis(k.s.now()), bypass)
}

// discard adds the bytes of a version to the garbage queue. An embedded object is deleted at once.
func (k *keyEditor) discard(e table.RawEntry) {
	g := table.Garbage{Source: table.FromVersion, Due: k.s.now() + k.s.delayMs(), Bucket: k.bucket, Key: k.key,
		Version: e.Version()}
	if e.HasParts() {
		g.Kind = table.GarbageTable
		g.ID = e.Table()
		k.s.enqueue(k.tx, manyLinks, g)
		return
	}
	if e.Embedded() {
		k.tx.Delete(table.DataKey(e.Content().Object))
		return
	}
	if l := e.Content(); !l.IsZero() {
		g.Kind = table.GarbageLink
		g.ID = l.Object
		k.s.enqueue(k.tx, l.Server, g)
	}
}
