package nameserver

import (
	"bytes"
	"context"
	"slices"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/cluster/overflow"
	"ostor/internal/cluster/replicaorder"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

const (
	lifecycleRows  = 4096 // the most entries that one step of a walk reads
	lifecycleFound = 512  // a step ends once it has found this many names to change
)

// lifecycleTables are the tables that a lifecycle pass walks over, ascending. The table of
// noncurrent versions is not listed, because the pass reads these together with the current
// version.
var lifecycleTables = [...]byte{table.TagHead, table.TagUpload}

// dueName is an upload, a version or a range of versions to which a lifecycle rule applies.
type dueName struct {
	kind   dueKind
	key    string
	upload cluster.UploadID // only for dueUpload
	// The version that is due, for all kinds but dueUpload. For dueNoncurrent, it is the oldest
	// version of the range.
	version cluster.VersionID
	first   cluster.VersionID // only for dueNoncurrent: the newest version of the range
	// Only for dueNoncurrent: the position of the walk just before the newest version of the range.
	before noncurrentCursor
	class  uint8 // only for dueClass: the new storage class
}

// dueKind says what to do with a dueName.
type dueKind uint8

const (
	dueUpload     dueKind = iota // abort the upload
	dueCurrent                   // delete the current version
	dueNoncurrent                // remove the noncurrent versions that have expired, in a range of one key
	dueClass                     // move a version to another storage class
)

// lifecycleWalk walks over the names of a bucket, and finds the names to which a lifecycle rule
// applies. The walk is divided into steps. A step is full, and ends, when it has read lifecycleRows
// entries or found lifecycleFound names.
type lifecycleWalk struct {
	s        *Server
	clock    lifecycleClock
	bucket   cluster.Bucket
	rules    *lifecycle.Configuration // nil if the bucket has no rules any more
	prefixes []string                 // the key prefixes to which the rules apply
	// keep is the largest number of newer noncurrent versions that any rule wants to keep.
	keep int
	now  time.Time     // the time at which this step began
	day  time.Duration // the length of one day in the lifecycle rules

	next     []byte           // store key with which the next step begins; nil: the walk has ended
	versions noncurrentCursor // where the last step stopped between the versions of a key
	rows     int              // number of entries that this step has read
	found    []dueName        // what this step has found to be due
}

// noncurrentCursor is a position in a walk over the noncurrent versions of a key, which goes from
// the newest to the oldest.
type noncurrentCursor struct {
	key     string
	current cluster.VersionID // the current version
	last    cluster.VersionID // the noncurrent version that was passed last; zero at the beginning

	// since is the time from which the next version in the walk has been noncurrent. That is when
	// its successor was created. The successor is the version that the walk has passed last, or the
	// current version at the start of the walk.
	since time.Time

	// newer has the ids of the noncurrent versions that the walk has passed, and that stay. A rule
	// that keeps a number of newer versions counts these ids. Only the last lifecycleWalk.keep ids
	// are stored.
	newer []cluster.VersionID
}

// pass advances the cursor past the version e. The parameter "stays" says that e will not be
// removed. pass then appends the id of e to at.newer, and drops ids from the front of that list, so
// that the list has at most "keep" ids.
func (at *noncurrentCursor) pass(e *cluster.Entry, stays bool, keep int) {
	at.last = e.Version
	at.since = e.Modified
	if stays && keep > 0 {
		// Drop the ids that were added first, so that at most keep ids remain with the new one.
		at.newer = append(at.newer[max(0, len(at.newer)+1-keep):], e.Version)
	}
}

// readRules reads the record of the bucket, and parses its lifecycle rules if the record has
// changed. It sets w.rules to nil if the bucket or its rules are gone.
func (w *lifecycleWalk) readRules(ctx context.Context, b cluster.Bucket) error {
	l := w.s.opts.Lifecycle
	ns, err := l.Topology.NameServerOfBucket(b.Name)
	if err != nil {
		return err
	}
	w.now = w.clock.now()
	w.day = l.Day()
	// w.bucket is the record from which the rules were last parsed. The result "same" says that the
	// bucket still has that id and epoch.
	record, same, err := ns.GetBucketSince(ctx, b.Name, w.bucket.ID, w.bucket.Epoch)
	if err == nil && same {
		return nil
	}

	// The record has changed. A different id means that the bucket was deleted and created again.
	w.rules = nil
	if fault.KindOf(err) == fault.NoBucket {
		return nil
	}
	if err != nil || record.ID != b.ID {
		return err
	}
	// Read the rules, which may be too large to be stored in the record itself.
	value, err := overflow.Read(ctx, ns, &record, cluster.AttrLifecycle)
	if fault.KindOf(err) == fault.NoBucket {
		return nil
	}
	if err != nil || value == nil {
		return err
	}
	w.bucket = record
	w.rules, err = lifecycle.Parse(value)
	if err != nil {
		return err
	}
	w.prefixes = w.rules.Prefixes()
	// w.keep is the largest number of newer noncurrent versions that any rule keeps.
	w.keep = w.rules.MaxNewer()
	return nil
}

// step reads some names, and finds the names to which a rule applies.
func (w *lifecycleWalk) step() error {
	w.rows = 0
	w.found = w.found[:0]
	return w.s.view(func(snap *store.Snapshot) error {
		if err := w.s.checkNotSealed(snap, w.bucket.ID); err != nil {
			return err
		}
		// Walk over the key ranges to which the rules apply, and continue where the last step
		// stopped.
		at := w.next
		for _, tag := range lifecycleTables {
			for _, prefix := range w.prefixes {
				lo := table.AppendNamePrefix(nil, tag, w.bucket.ID, prefix)
				hi := table.Successor(lo)
				if bytes.Compare(at, lo) > 0 {
					lo = at
				}
				if bytes.Compare(lo, hi) >= 0 {
					continue
				}
				if next, err := w.walk(snap, tag, lo, hi); next != nil || err != nil {
					w.next = next
					return err
				}
			}
		}
		w.next = nil
		return nil
	})
}

func (w *lifecycleWalk) full() bool { return w.rows >= lifecycleRows || len(w.found) >= lifecycleFound }

// walk applies the rules to the entries of a table in [lo, hi), and collects what is due. If the
// step reaches one of its limits (w.full), walk returns the store key with which the next step
// continues.
func (w *lifecycleWalk) walk(snap *store.Snapshot, tag byte, lo, hi []byte) (next []byte, err error) {
	it := snap.Iter(lo, hi)
	defer it.Close()
	// A second iterator keeps pace in the table of noncurrent versions. The variable "more" is true
	// while that iterator is at an entry.
	versions := snap.Iter(tableKey(table.TagVersion, lo), tableKey(table.TagVersion, hi))
	defer versions.Close()
	more := tag == table.TagHead && versions.Next()
	for it.Next() {
		if w.full() {
			return bytes.Clone(it.Key()), nil
		}
		w.rows++
		bucket, key, rest, ok := table.SplitName(it.Key())
		if !ok {
			return nil, table.ErrMalformed
		}
		if w.s.isAway(bucket, key) {
			continue
		}
		if tag == table.TagUpload {
			// In the table of uploads, the rest of the store key is the upload's id.
			w.upload(key, rest, it.Value())
			continue
		}
		// The variable "name" is the current key as it appears in the table of noncurrent versions.
		name := tableKey(table.TagVersion, it.Key())
		if more && bytes.Compare(versions.Key(), name) < 0 { // skip the versions of keys that were left out
			more = seekNext(versions, name)
		}
		// The cursor w.versions says where the last step stopped among the versions of this key.
		// Clear the cursor even if the key is damaged. Otherwise the test of w.versions.key below
		// would end every later step at this key.
		at := w.versions
		w.versions = noncurrentCursor{}
		if h, err := table.DecodeHead(it.Value()); err == nil {
			// Apply the rules to the current and the noncurrent versions of this key. The call
			// advances the iterator "versions", and may set the cursor w.versions again.
			more = w.key(snap, key, h.Entry, at, versions, name, more)
		}
		if w.versions.key != "" { // the step has reached a limit between two versions of this key
			return bytes.Clone(it.Key()), nil
		}
	}
	if err := it.Err(); err != nil {
		return nil, err
	}
	return nil, versions.Err()
}

// tableKey returns a copy of the store key k with the tag of another table.
func tableKey(tag byte, k []byte) []byte {
	k = bytes.Clone(k)
	k[0] = tag
	return k
}

// upload checks whether a rule aborts a running upload. It skips a damaged upload, which Check
// reports.
func (w *lifecycleWalk) upload(key string, id, value []byte) {
	if len(id) != len(cluster.UploadID{}) {
		return
	}
	u, err := table.DecodeUpload(value, key, cluster.UploadID(id), table.DetailListing)
	if err != nil {
		return
	}
	if at, _ := w.rules.AbortsUpload(key, u.Initiated, w.day); !at.IsZero() && !w.now.Before(at) {
		w.found = append(w.found, dueName{kind: dueUpload, key: key, upload: u.ID})
	}
}

// key finds the versions of one object key to which a rule applies, and adds them to w.found.
//
//   - current is the key's current version.
//   - at is the cursor that the previous step of the walk has saved. If that step has stopped among
//     the versions of this key, the method continues there. Otherwise the cursor is ignored.
//   - versions is an iterator over the table of noncurrent versions, which the caller uses for all
//     keys. The iterator stands at this key's newest noncurrent version, if the key has one.
//   - name is the prefix that the store keys of this key's noncurrent versions have in common.
//   - more is false if the iterator is exhausted. The method advances the iterator, and so returns
//     the new value of more, which the caller passes in for the next key.
//
// If the step reaches one of its limits (w.full), the method saves its cursor for the next step in
// w.versions. That field is not the iterator of the same name. A damaged version and all older
// versions of the key are skipped.
func (w *lifecycleWalk) key(
	snap *store.Snapshot, key string, current table.RawEntry, at noncurrentCursor,
	versions *store.Iter, name []byte, more bool,
) (moreVersions bool) {
	e, err := table.DecodeEntry(current, key, table.DetailAll)
	if err != nil {
		return more
	}
	// has reports whether the iterator is at a noncurrent version of this key.
	has := func() bool { return more && bytes.HasPrefix(versions.Key(), name) }
	// The variable "unsent" tells which versions of the key have changes that still wait for
	// replication.
	unsent := w.unsent(snap, key)

	// Begin with the current version, unless the last step has stopped inside this key.
	if at.key != key {
		at = noncurrentCursor{key: key, current: e.Version, since: e.Modified}
		expired, class := w.current(&e, has())
		switch {
		case !expired && class == 0: // no rule applies
		case unsent.has(e.Version): // the version must be replicated first
		case expired:
			w.found = append(w.found, dueName{kind: dueCurrent, key: key, version: e.Version})
		default:
			w.found = append(w.found, dueName{kind: dueClass, key: key, version: e.Version, class: class})
		}
	} else if more && !at.last.IsZero() {
		// Skip the versions that the last step has passed.
		more = seekNext(versions, append(table.VersionKey(w.bucket.ID, key, at.last), 0))
	}

	// Go through the noncurrent versions, from the newest to the oldest. Expired versions are not
	// listed one by one: a single element of w.found describes a range of them.
	expiring := -1 // index in w.found of the range that can still be extended, or -1
	for ; has(); more = versions.Next() {
		if w.full() {
			w.versions = at // save the cursor for the next step
			return more
		}
		w.rows++
		e, err := table.DecodeEntry(versions.Value(), key, table.DetailAll)
		if err != nil {
			return more
		}
		expired, class := w.noncurrent(&e, &at)
		due := expired || class > 0
		switch {
		case due && unsent.has(e.Version):
			// The version must stay until it is replicated. Stop extending the current range, so
			// that no range includes the version.
			expired = false
			expiring = -1
		case expired && expiring < 0: // begin a new range
			expiring = len(w.found)
			// expireNoncurrent applies the rules to the range again before it removes versions. It
			// starts from f.before, a copy of the cursor as it stands before the range. The copy
			// gets its own list of the newer versions that stay.
			f := dueName{kind: dueNoncurrent, key: key, first: e.Version, version: e.Version, before: at}
			f.before.newer = slices.Clone(at.newer)
			w.found = append(w.found, f)
		case expired: // extend the current range to this version
			w.found[expiring].version = e.Version
		case class > 0:
			w.found = append(w.found, dueName{kind: dueClass, key: key, version: e.Version, class: class})
		}
		// Advance the cursor. A version that stays is noted in at.newer, because a rule may keep a
		// number of newer versions, up to w.keep.
		at.pass(&e, !expired, w.keep)
	}
	return more
}

// current applies the rules to the current version of a key. hasOthers says that the key also has
// noncurrent versions. It returns whether the version has expired, and otherwise to which storage
// class it moves. The class is 0 if it does not move.
func (w *lifecycleWalk) current(e *cluster.Entry, hasOthers bool) (expired bool, class uint8) {
	// No rule applies until replication has copied the version.
	if w.lacksCopy(e) {
		return false, 0
	}
	const newerVersions = 0
	v := versionOf(e, e.Modified, newerVersions)
	// A delete marker expires only when it hides nothing any more.
	if e.DeleteMarker {
		return !hasOthers && w.rules.RemovesMarker(&v, w.now, w.day), 0
	}
	if at, _ := w.rules.Expiration(&v, w.day); !at.IsZero() && !w.now.Before(at) {
		// With versioning, a delete marker only hides the version, so a lock is no obstacle.
		if w.bucket.Versioning == cluster.VersioningEnabled || removable(e, w.now) {
			return true, 0
		}
	}
	return false, higherClass(e, w.rules.Class(&v, w.now, w.day))
}

// noncurrent applies the rules to a noncurrent version, and its results mean the same as those of
// the method current. The parameter "at" is the position just before the version.
func (w *lifecycleWalk) noncurrent(e *cluster.Entry, at *noncurrentCursor) (expired bool, class uint8) {
	if w.lacksCopy(e) {
		return false, 0
	}
	since := at.since
	// A replica that arrived late is stored behind older versions, so at.since may be too early for
	// it. Count from r.Hidden, the time of the version that was current when the replica arrived.
	if r, _ := replicaorder.RecordOf(e.Attrs); r.Hidden.After(since) {
		since = r.Hidden
	}
	v := versionOf(e, since, len(at.newer))
	if w.rules.RemovesNoncurrent(&v, w.now, w.day) && removable(e, w.now) {
		return true, 0
	}
	return false, higherClass(e, w.rules.NoncurrentClass(&v, w.now, w.day))
}

// higherClass returns class if a version can move there, otherwise 0. Versions move only to classes
// with higher numbers, and delete markers never move.
func higherClass(e *cluster.Entry, class uint8) uint8 {
	if e.DeleteMarker || class <= e.StorageClass {
		return 0
	}
	return class
}

// versionOf describes a version for the lifecycle rules. Its age counts from since, and newer is
// the number of newer noncurrent versions.
func versionOf(e *cluster.Entry, since time.Time, newer int) lifecycle.Version {
	return lifecycle.Version{Key: e.Key, Size: e.Size, Tags: cluster.GetAttribute(e.Attrs, cluster.AttrTags),
		Since: since, Newer: newer}
}

// removable reports whether no retention or legal hold protects a version.
func removable(e *cluster.Entry, now time.Time) bool {
	const bypassGovernance = false
	return cluster.CheckRemoval(e.Attrs, now, bypassGovernance) == nil
}
