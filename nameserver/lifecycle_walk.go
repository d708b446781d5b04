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
	lifecycleRows  = 4096 // entries that one step reads
	lifecycleFound = 512  // names that one step changes
)

// lifecycleTables are the tables that a pass reads, ascending. It reads the noncurrent versions of
// a key together with the current one.
var lifecycleTables = [...]byte{table.TagHead, table.TagUpload}

// dueName is something to which a rule applies.
type dueName struct {
	kind    dueKind
	key     string
	upload  cluster.UploadID  // dueUpload
	version cluster.VersionID // the others; of dueNoncurrent the last one
	first   cluster.VersionID // dueNoncurrent
	before  versionsWalk      // dueNoncurrent: the position before first
	class   uint8             // dueClass
}

// dueKind says what to do with a dueName.
type dueKind uint8

const (
	dueUpload     dueKind = iota // abort it
	dueCurrent                   // delete the current version
	dueNoncurrent                // remove the noncurrent versions that have expired, in a range of one key
	dueClass                     // move a version to another storage class
)

// lifecycleWalk walks over the names of a bucket.
type lifecycleWalk struct {
	s        *Server
	clock    lifecycleClock
	bucket   cluster.Bucket
	rules    *lifecycle.Configuration // nil: the bucket has none any more
	prefixes []string                 // of the keys to which they apply
	keep     int                      // length of versionsWalk.newer
	now      time.Time
	day      time.Duration

	next     []byte       // store key with which the next step begins; nil: the walk has ended
	versions versionsWalk // where the last step stopped between the versions of a key
	rows     int          // read by this step
	found    []dueName    // by this step
}

// versionsWalk is a position between the noncurrent versions of a key.
type versionsWalk struct {
	key     string
	current cluster.VersionID   // the current version
	last    cluster.VersionID   // the noncurrent version before this position; zero: there is none
	since   time.Time           // when that was created, or the current version
	newer   []cluster.VersionID // the versions before this position that stay; as many as the rules ask for
}

// pass moves behind a version. stays is set unless the version has expired.
func (at *versionsWalk) pass(e *cluster.Entry, stays bool, keep int) {
	at.last = e.Version
	at.since = e.Modified
	if stays && keep > 0 {
		at.newer = append(at.newer[max(0, len(at.newer)+1-keep):], e.Version)
	}
}

// readRules reads the record of the bucket.
func (w *lifecycleWalk) readRules(ctx context.Context, b cluster.Bucket) error {
	l := w.s.opts.Lifecycle
	ns, err := l.Topology.NameServerOfBucket(b.Name)
	if err != nil {
		return err
	}
	w.now, w.day = w.clock.now(), l.Day()
	record, same, err := ns.GetBucketSince(ctx, b.Name, w.bucket.ID, w.bucket.Epoch)
	if err == nil && same {
		return nil
	}
	w.rules = nil
	if fault.KindOf(err) == fault.NoBucket {
		return nil
	}
	if err != nil || record.ID != b.ID {
		return err
	}
	value, err := overflow.Read(ctx, ns, &record, cluster.AttrLifecycle)
	if fault.KindOf(err) == fault.NoBucket {
		return nil
	}
	if err != nil || value == nil {
		return err
	}
	w.bucket = record
	w.rules, err = lifecycle.Parse(value)
	if err == nil {
		w.prefixes, w.keep = w.rules.Prefixes(), w.rules.MaxNewer()
	}
	return err
}

// step reads some names, and finds the names to which a rule applies.
func (w *lifecycleWalk) step() error {
	w.rows = 0
	w.found = w.found[:0]
	return w.s.view(func(snap *store.Snapshot) error {
		if err := w.s.checkNotSealed(snap, w.bucket.ID); err != nil {
			return err
		}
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

// walk reads the store keys of a table in [lo, hi). When the step is full, it returns the next one.
func (w *lifecycleWalk) walk(snap *store.Snapshot, tag byte, lo, hi []byte) (next []byte, err error) {
	it := snap.Iter(lo, hi)
	defer it.Close()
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
			w.upload(key, rest, it.Value())
			continue
		}
		name := tableKey(table.TagVersion, it.Key())
		if more && bytes.Compare(versions.Key(), name) < 0 { // the versions of a key that was left out
			more = seekNext(versions, name)
		}
		if h, err := table.DecodeHead(it.Value()); err == nil {
			more = w.key(snap, key, h.Entry, versions, name, more)
		}
		if w.versions.key != "" {
			return bytes.Clone(it.Key()), nil
		}
	}
	if err := it.Err(); err != nil {
		return nil, err
	}
	return nil, versions.Err()
}

// tableKey returns the store key of a name in another table.
func tableKey(tag byte, k []byte) []byte {
	k = bytes.Clone(k)
	k[0] = tag
	return k
}

// upload looks at a running upload. It leaves out a damaged one, which Check reports.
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

// key looks at all versions of a key. versions is at its first noncurrent version if there is one,
// and name is the prefix of their store keys. If the step gets full, w.versions is the position
// with which the next step continues. key leaves out damaged versions, and the versions behind
// them.
func (w *lifecycleWalk) key(
	snap *store.Snapshot, key string, current table.RawEntry, versions *store.Iter, name []byte, more bool,
) (moreVersions bool) {
	e, err := table.DecodeEntry(current, key, table.DetailAll)
	if err != nil {
		return more
	}
	has := func() bool { return more && bytes.HasPrefix(versions.Key(), name) }
	unsent := w.unsent(snap, key)
	at := w.versions
	w.versions = (versionsWalk{})
	if at.key != key {
		at = versionsWalk{key: key, current: e.Version, since: e.Modified}
		switch expired, class := w.current(&e, has()); {
		case !expired && class == 0, unsent.has(e.Version):
		case expired:
			w.found = append(w.found, dueName{kind: dueCurrent, key: key, version: e.Version})
		default:
			w.found = append(w.found, dueName{kind: dueClass, key: key, version: e.Version, class: class})
		}
	} else if more && !at.last.IsZero() {
		more = seekNext(versions, append(table.VersionKey(w.bucket.ID, key, at.last), 0))
	}
	expiring := -1 // index of the dueNoncurrent in w.found
	for ; has(); more = versions.Next() {
		if w.full() {
			w.versions = at
			return more
		}
		w.rows++
		e, err := table.DecodeEntry(versions.Value(), key, table.DetailAll)
		if err != nil {
			return more
		}
		expired, class := w.noncurrent(&e, &at)
		switch {
		case (expired || class > 0) && unsent.has(e.Version):
			expired, expiring = false, -1 // no range of expired versions may include it
		case expired && expiring < 0:
			expiring = len(w.found)
			f := dueName{kind: dueNoncurrent, key: key, first: e.Version, version: e.Version, before: at}
			f.before.newer = slices.Clone(at.newer)
			w.found = append(w.found, f)
		case expired:
			w.found[expiring].version = e.Version
		case class > 0:
			w.found = append(w.found, dueName{kind: dueClass, key: key, version: e.Version, class: class})
		}
		at.pass(&e, !expired, w.keep)
	}
	return more
}

// current decides about the current version of a key: whether it has expired, and otherwise to
// which storage class it moves. The class is 0 if it stays where it is.
func (w *lifecycleWalk) current(e *cluster.Entry, hasOthers bool) (expired bool, class uint8) {
	if w.lacksCopy(e) {
		return false, 0
	}
	v := versionOf(e, e.Modified, 0)
	if e.DeleteMarker {
		return !hasOthers && w.rules.RemovesMarker(&v, w.now, w.day), 0
	}
	if at, _ := w.rules.Expiration(&v, w.day); !at.IsZero() && !w.now.Before(at) &&
		(w.bucket.Versioning == cluster.VersioningEnabled || removable(e, w.now)) {
		return true, 0
	}
	return false, higherClass(e, w.rules.Class(&v, w.now, w.day))
}

// noncurrent is current for a noncurrent version. at is the position before it.
func (w *lifecycleWalk) noncurrent(e *cluster.Entry, at *versionsWalk) (expired bool, class uint8) {
	if w.lacksCopy(e) {
		return false, 0
	}
	since := at.since
	// A replica that came late stands behind older versions, whose times say nothing about it.
	if r, _ := replicaorder.RecordOf(e.Attrs); r.Hidden.After(since) {
		since = r.Hidden
	}
	v := versionOf(e, since, len(at.newer))
	if w.rules.RemovesNoncurrent(&v, w.now, w.day) && removable(e, w.now) {
		return true, 0
	}
	return false, higherClass(e, w.rules.NoncurrentClass(&v, w.now, w.day))
}

// higherClass returns class if a version can move there, otherwise 0.
func higherClass(e *cluster.Entry, class uint8) uint8 {
	if e.DeleteMarker || class <= e.StorageClass {
		return 0
	}
	return class
}

func versionOf(e *cluster.Entry, since time.Time, newer int) lifecycle.Version {
	return lifecycle.Version{Key: e.Key, Size: e.Size, Tags: cluster.GetAttribute(e.Attrs, cluster.AttrTags),
		Since: since, Newer: newer}
}

// removable reports whether no retention or legal hold protects a version.
func removable(e *cluster.Entry, now time.Time) bool {
	return cluster.CheckRemoval(e.Attrs, now, false) == nil
}
