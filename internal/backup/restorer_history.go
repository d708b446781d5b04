package backup

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// The store may have versions that the snapshot lacks, and a restore must not cause the loss of any
// of them. The versions of a key are ordered by their ids. Ids from different name servers say
// nothing about time, so a saved version can have a higher id than a newer version.
//
//  1. A saved version never gets in front of a version that the snapshot lacks. If it would, the
//     saved versions go behind all versions of the store, as imported versions do. Clients still
//     know them by their ids.
//
//     Why: lifecycle rules count the age of a noncurrent version from the time of the one in front
//     of it. Behind a version of last year, a version of today would be deleted at once.
//
//  2. That is decided once for all saved versions of a key (history).
//
//     Why: they are restored at the same time, and must keep their order among each other.
//
//  3. The saved object becomes current through a copy with the present time (makeCurrent). The
//     restore refuses even that copy if it would push a version that the snapshot lacks beyond the
//     number of versions that a lifecycle rule keeps (checkNewer).
//
//  4. Versions are compared by their fingerprints. If a different version has the id of a saved
//     version, the saved version gets a spare id.
//
//     Why: a bucket that was made again on another name server can give out the same ids.

// history is the state that all saved versions of one key share during a restore.
type history struct {
	current  *work
	version  cluster.VersionID // the id of the current version, which is the highest
	modified time.Time

	mu sync.Mutex
	// behind says that the saved versions are restored as older than all versions that the store
	// has of this key. It is valid once decided is set.
	decided, behind bool
}

// goesBehind reports whether the saved versions of a key must be restored as older than the store's
// versions, so that none becomes newer than a version that the snapshot lacks. The first call for a
// key decides.
func (r *restorer) goesBehind(ctx context.Context, w *work, keyExists bool) (behind bool, err error) {
	h := w.history
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.decided && keyExists {
		h.behind, err = r.meetsUnsaved(ctx, w)
		if err != nil {
			return false, err
		}
	}
	h.decided = true
	return h.behind, nil
}

// meetsUnsaved reports whether the store has a version that the backup lacks, and whose id is not
// higher than the id of the newest saved version.
func (r *restorer) meetsUnsaved(ctx context.Context, w *work) (bool, error) {
	// Decode the entry again to get the saved bucket and key, because w has those of the target.
	original, _, err := decode(w.entry)
	if err != nil {
		return false, err
	}
	sameKey := original.In == w.In && original.Entry.Key == w.Entry.Key
	var others []fingerprint
	err = r.volume.eachVersion(ctx, w.In, w.Entry.Key, w.history.version, func(e *cluster.Entry) {
		// If the key is restored in place, skip the versions that are not newer than the saved
		// current one. They existed before the backup.
		if !sameKey || e.Modified.After(w.history.modified) {
			others = append(others, fingerprintOf(e))
		}
	})
	if err != nil || len(others) == 0 {
		return false, err
	}
	saved, err := r.savedVersions(ctx, w)
	if err != nil {
		return false, err
	}
	return slices.ContainsFunc(others, func(f fingerprint) bool { return !saved[f] }), nil
}

// savedVersions returns the fingerprints of all versions that the backup has of an item's key.
func (r *restorer) savedVersions(ctx context.Context, w *work) (map[fingerprint]bool, error) {
	original, _, err := decode(w.entry)
	if err != nil {
		return nil, err
	}
	saved := map[fingerprint]bool{}
	return saved, eachOfKey(ctx, r.Repository, r.tree, original, func(it *nameserver.Item, _ []object) {
		saved[fingerprintOf(&it.Entry)] = true
	})
}

// checkNewer returns an error if one more version of a key would make a lifecycle rule delete a
// version that the backup lacks. That happens if the rule keeps only a number of noncurrent
// versions, and the new version pushes that version beyond the number.
func (r *restorer) checkNewer(ctx context.Context, w *work) error {
	// MaxNewer is the highest NewerNoncurrentVersions of any rule.
	if r.rules == nil || r.rules.MaxNewer() == 0 {
		return nil
	}
	// Collect the current version, and the noncurrent ones that NewerNoncurrentVersions may keep.
	var newest []cluster.Entry
	// No version has a higher id than this one, so the walk covers all versions.
	all := cluster.VersionID{Generation: math.MaxUint64}
	err := r.volume.eachVersion(ctx, w.In, w.Entry.Key, all, func(e *cluster.Entry) {
		if len(newest) <= r.rules.MaxNewer() {
			newest = append(newest, *e)
		}
	})
	if err != nil {
		return err
	}
	saved, err := r.savedVersions(ctx, w)
	if err != nil {
		return err
	}

	// newest[0] is the current version. Each later one has i-1 newer noncurrent versions now, and
	// would have i of them after the restore.
	for i := 1; i < len(newest); i++ {
		// Look the version up, because a rule may depend on tags, which listings do not have.
		it, err := r.volume.lookup(ctx, byID(w, newest[i].ClientID()))
		if err != nil {
			return err
		}
		// Skip a version whose deletion loses nothing: it is gone, is a delete marker, or is in the
		// backup.
		if it == nil || it.Entry.DeleteMarker || saved[fingerprintOf(&it.Entry)] {
			continue
		}
		// removes reports whether a rule deletes the version if that many noncurrent versions are
		// newer.
		removes := func(newer int) bool {
			return r.rules.RemovesNoncurrent(&lifecycle.Version{Key: w.Entry.Key, Size: it.Entry.Size, Newer: newer,
				Since: newest[i-1].Modified, Tags: cluster.GetAttribute(it.Entry.Attrs, cluster.AttrTags)},
				time.Now(), r.volume.Settings().LifecycleDay())
		}
		if removes(i) && !removes(i-1) {
			return fault.New(fault.Precondition, "a lifecycle rule with NewerNoncurrentVersions would then delete "+
				"version %s, which the backup lacks: raise that number, or restore with --as",
				cmp.Or(it.Entry.ClientID(), "null"))
		}
	}
	return nil
}

// fingerprint identifies a version without using its id.
type fingerprint struct {
	modified, size int64
	etag           string
	marker         bool
}

func fingerprintOf(e *cluster.Entry) fingerprint {
	return fingerprint{e.Modified.UnixMilli(), e.Size, e.ETag, e.DeleteMarker}
}

// eachOfKey calls fn for each item in a tree that has the same bucket and key as the parameter
// "of".
func eachOfKey(ctx context.Context, repo *repository.Repository, t repository.Tree, of *nameserver.Item,
	fn func(*nameserver.Item, []object)) error {
	next := repo.Below(ctx, t, nameserver.ItemsBelow(of.In, of.Entry.Key))
	for {
		e, err := next()
		if e == nil {
			return err
		}
		it, objects, err := decode(e)
		// The first item with another key ends the search.
		if err != nil || it.Entry.Key != of.Entry.Key {
			return err
		}
		fn(it, objects)
	}
}

// eachVersion calls fn for each version of a key in the store whose id is not higher than upTo.
func (v *volume) eachVersion(ctx context.Context, bucket cluster.BucketID, key string, upTo cluster.VersionID,
	fn func(*cluster.Entry)) error {
	shares, err := v.Shares(bucket)
	if err != nil {
		return err
	}
	// A listing begins below its marker, so raise the marker to include upTo itself.
	upTo.Sequence++
	for _, s := range shares {
		q := cluster.ListVersionsRequest{Bucket: bucket, Prefix: key, KeyMarker: key, VersionMarker: upTo, Limit: 100,
			Slots: s.Slots}
		for more := true; more; {
			page, err := s.ListVersions(ctx, q)
			if err != nil {
				return err
			}
			for i := range page.Entries {
				if page.Entries[i].Key == key {
					fn(&page.Entries[i])
				}
			}
			more = page.More && page.Next == key
			q.VersionMarker = page.NextVersion
		}
	}
	return nil
}

// spareID returns the id for a saved version whose own id belongs to a different version in the
// store. Each restore gives that version the same spare id.
func spareID(e *cluster.Entry) string { return fmt.Sprintf("%s-%x", e.Version, e.Modified.UnixMilli()) }

// byID returns a request that looks up the version which clients know by id. An empty id means the
// null version.
func byID(w *work, id string) cluster.LookupRequest {
	q := cluster.LookupRequest{Bucket: w.In, Key: w.Entry.Key, Null: id == ""}
	if v, err := cluster.ParseVersionID(id); err == nil {
		q.Version = v
	} else if id != "" {
		// An id in another form belongs to a version that was imported from another store.
		q.Version = cluster.NoVersion
		q.Imported = id
	}
	return q
}

// behindAll turns a version into an imported version with the given id, so that it sorts behind all
// others. Imported versions are ordered by a sequence number that is made from their time. Here the
// time is shifted left by 16 bits, and in a real import by 20, so the result also sorts behind the
// versions that were really imported.
func behindAll(e cluster.Entry, id string) cluster.Entry {
	ms := uint64(max(e.Modified.UnixMilli(), 1))
	// The lowest 16 bits keep the order of versions from the same millisecond.
	number := uint64(uint16(e.Version.Sequence))
	e.Version = cluster.VersionID{Sequence: ms<<16 | number}
	e.Null = id == ""
	e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrImported,
		cluster.Imported{ID: id, Order: e.Modified}.Attribute().Value)
	return e
}
