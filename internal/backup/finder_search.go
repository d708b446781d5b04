package backup

import (
	"context"
	"slices"
	"time"

	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/ops/relocate"
	"ostor/nameserver"
)

// A saved object is the sought one if it has the same size, and
//
//   - the same lineage, which ostor's own moves and a restore of the store keep; or
//   - the same ETag and checksum, as after a copy or a restore of a bucket.
//
// A checksum alone is not enough. All files that end with their own CRC32C have the same one. An
// ETag alone is enough only if the checksum is lost, and neither object is encrypted.

// match returns the sought one among the objects of an item, unless the store had lost it before
// the backup.
func match(s *cluster.Sought, it *nameserver.Item, objects []object) *object {
	for i, content := range contentsOf(it, objects) {
		o := &objects[i]
		if o.size != s.Size || o.lacks() {
			continue
		}
		isCopy := func(n cluster.ObjectName) bool {
			return content.ETag != "" && n.Content == content &&
				(o.sum() == s.CRC32C || s.NoSum && !n.Encrypted && !it.Entry.Encrypted)
		}
		if relocate.LineageOf(o.link.Object) == relocate.LineageOf(s.ID) || slices.ContainsFunc(s.Names, isCopy) {
			return o
		}
	}
	return nil
}

// contentsOf returns the content of each object of an item.
func contentsOf(it *nameserver.Item, objects []object) (all []cluster.Content) {
	for _, content := range cluster.Contents(&it.Entry, it.Parts) {
		all = append(all, content)
	}
	return all[:min(len(all), len(objects))]
}

// byName looks among the versions and uploads of the object's keys, in the newest snapshot.
func (v *view) byName(ctx context.Context, s *cluster.Sought) (found *object, err error) {
	for _, name := range s.Names {
		key := &nameserver.Item{In: name.Bucket, Entry: cluster.Entry{Key: name.Key}}
		for _, volume := range v.newest.Volumes {
			err := eachOfKey(ctx, v.repo, volume.Tree, key, func(it *nameserver.Item, objects []object) {
				if found == nil {
					found = match(s, it, objects)
				}
			})
			if found != nil || err != nil {
				return found, err
			}
		}
	}
	return nil, nil
}

// clockSkew is how far the clocks of the hosts may differ.
const clockSkew = time.Minute

// mayHave reports whether the bytes are older than the newest snapshot. A restored version is older
// than its object.
func (v *view) mayHave(s *cluster.Sought) bool {
	isOld := func(t time.Time) bool { return !t.IsZero() && t.Before(v.newest.Name.Time.Add(clockSkew)) }
	return isOld(s.Written) ||
		slices.ContainsFunc(s.Names, func(n cluster.ObjectName) bool { return isOld(n.Modified) })
}

// bySourceID asks the index, which has the objects of all snapshots and needs no names. It lacks an
// object whose bytes another one had first.
func (v *view) bySourceID(ctx context.Context, s *cluster.Sought) (_ *object, err error) {
	o := &object{link: &cluster.Link{Object: s.ID}, size: s.Size}
	sourceIDs := make([]repository.SourceID, chunksOf(s.Size))
	for i := range sourceIDs {
		sourceIDs[i] = o.sourceID(i)
	}
	o.blobs, err = v.repo.FindSourceIDs(ctx, sourceIDs)
	if err != nil || o.lacks() || o.sum() != s.CRC32C {
		return nil, err
	}
	return o, nil
}
