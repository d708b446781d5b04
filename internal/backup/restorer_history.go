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

// The store may have versions that the snapshot lacks, and a restore must not cost any of them. The
// versions of a key are ordered by their ids. Ids of different name servers say nothing about time,
// so a saved version can have a higher id than a newer one.
//
//  1. A saved version never gets in front of one that the snapshot lacks. If it would, the saved
//     versions go behind those of the store, as imported ones. Clients still know them by their
//     ids.
//
//     Why: lifecycle rules count the age of a noncurrent version from the time of the one in front
//     of it. Behind a version of last year, a version of today would be deleted at once.
//
//  2. That is decided once for all saved versions of a key (history).
//
//     Why: they are restored at the same time, and must keep their order among each other.
//
//  3. The saved object becomes current by a copy with the present time (makeCurrent). The restore
//     refuses even that if it would push a version that the snapshot lacks out of the number that a
//     rule keeps (checkNewer).
//
//  4. Versions are compared by their fingerprints. A saved version whose id another one has gets a
//     spare id.
//
//     Why: a bucket that was made again on another name server can give out the same ids.

// history is shared by the saved versions of one key.
type history struct {
	current  *work
	version  cluster.VersionID // of current, and so the highest
	modified time.Time

	mu              sync.Mutex
	decided, behind bool
}

// goesBehind reports whether the saved versions of a key cannot have their positions.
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

// meetsUnsaved reports whether the store has a version that the backup lacks, at or behind the
// position of the newest saved one.
func (r *restorer) meetsUnsaved(ctx context.Context, w *work) (bool, error) {
	original, _, err := decode(w.entry)
	if err != nil {
		return false, err
	}
	sameKey := original.In == w.In && original.Entry.Key == w.Entry.Key
	var others []fingerprint
	err = r.volume.eachVersion(ctx, w.In, w.Entry.Key, w.history.version, func(e *cluster.Entry) {
		if !sameKey || e.Modified.After(w.history.modified) { // otherwise it was there before the backup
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

// savedVersions returns all that the backup has of a key.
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

// checkNewer refuses a copy on top of a key if a lifecycle rule would then delete a version that
// the backup lacks, because it is no longer among the newest noncurrent ones.
func (r *restorer) checkNewer(ctx context.Context, w *work) error {
	if r.rules == nil || r.rules.MaxNewer() == 0 {
		return nil
	}
	var newest []cluster.Entry // the current version, and those that a rule may keep by their number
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
	for i := 1; i < len(newest); i++ {
		it, err := r.volume.lookup(ctx, byID(w, newest[i].ClientID())) // listings have no tags
		if err != nil {
			return err
		}
		if it == nil || it.Entry.DeleteMarker || saved[fingerprintOf(&it.Entry)] {
			continue
		}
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

// fingerprint tells versions apart, whichever ids they have.
type fingerprint struct {
	modified, size int64
	etag           string
	marker         bool
}

func fingerprintOf(e *cluster.Entry) fingerprint {
	return fingerprint{e.Modified.UnixMilli(), e.Size, e.ETag, e.DeleteMarker}
}

// eachOfKey calls fn for the items in a tree that have the bucket and the key of one.
func eachOfKey(ctx context.Context, repo *repository.Repository, t repository.Tree, of *nameserver.Item,
	fn func(*nameserver.Item, []object)) error {
	next := repo.Below(ctx, t, nameserver.ItemsBelow(of.In, of.Entry.Key))
	for {
		e, err := next()
		if e == nil {
			return err
		}
		it, objects, err := decode(e)
		if err != nil || it.Entry.Key != of.Entry.Key {
			return err
		}
		fn(it, objects)
	}
}

// eachVersion calls fn for the versions of a key up to an id.
func (v *volume) eachVersion(ctx context.Context, bucket cluster.BucketID, key string, upTo cluster.VersionID,
	fn func(*cluster.Entry)) error {
	shares, err := v.Shares(bucket)
	if err != nil {
		return err
	}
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

// spareID is for a version whose id another one has. Each restore gives it the same.
func spareID(e *cluster.Entry) string { return fmt.Sprintf("%s-%x", e.Version, e.Modified.UnixMilli()) }

// byID returns the request for what clients get for an id.
func byID(w *work, id string) cluster.LookupRequest {
	q := cluster.LookupRequest{Bucket: w.In, Key: w.Entry.Key, Null: id == ""}
	if v, err := cluster.ParseVersionID(id); err == nil {
		q.Version = v
	} else if id != "" {
		q.Version = cluster.NoVersion
		q.Imported = id
	}
	return q
}

// behindAll returns a version as an imported one with an id. Its position is in the order of time,
// but before those of real imports, which have 20 bits behind the time.
func behindAll(e cluster.Entry, id string) cluster.Entry {
	ms := uint64(max(e.Modified.UnixMilli(), 1))
	number := uint64(uint16(e.Version.Sequence))
	e.Version = cluster.VersionID{Sequence: ms<<16 | number}
	e.Null = id == ""
	e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrImported,
		cluster.Imported{ID: id, Order: e.Modified}.Attribute().Value)
	return e
}
