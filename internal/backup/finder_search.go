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
//   - the same lineage (the part of the id that ostor's moves and a restore of the store keep); or
//   - the same ETag and checksum, as after a copy or a restore of a bucket.
//
// A checksum alone is not enough, because all files that end with their own CRC32C have the same
// checksum. An ETag alone is enough only if the checksum is lost, and neither object is encrypted.

// match returns the object of a saved item that is the sought object, or nil. It ignores an object
// that the store had lost before the backup.
func match(s *cluster.Sought, it *nameserver.Item, objects []object) *object {
	for i, content := range contentsOf(it, objects) {
		o := &objects[i]
		if o.size != s.Size || o.lacks() {
			continue
		}
		// isCopy reports whether the saved object o has the same bytes as n, which is a version
		// that refers to the sought object.
		isCopy := func(n cluster.ObjectName) bool {
			if content.ETag == "" || n.Content != content {
				return false
			}
			// The checksums must match too. If the sought object's checksum is lost (NoSum), the
			// ETag is enough, unless one of the two is encrypted.
			etagIsEnough := s.NoSum && !n.Encrypted && !it.Entry.Encrypted
			return o.sum() == s.CRC32C || etagIsEnough
		}
		if relocate.LineageOf(o.link.Object) == relocate.LineageOf(s.ID) || slices.ContainsFunc(s.Names, isCopy) {
			return o
		}
	}
	return nil
}

// contentsOf returns a cluster.Content for each object of an item, which identifies the object's
// bytes independently of its id.
func contentsOf(it *nameserver.Item, objects []object) (all []cluster.Content) {
	for _, content := range cluster.Contents(&it.Entry, it.Parts) {
		all = append(all, content)
	}
	return all[:min(len(all), len(objects))]
}

// byName searches the newest snapshot for an object, among the versions and uploads of the keys
// that the object has in the store.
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

// mayHave reports whether the sought bytes are old enough to be in a snapshot. It also considers
// the times of the object's versions, because a restored version is older than the object that
// holds its bytes.
func (v *view) mayHave(s *cluster.Sought) bool {
	isOld := func(t time.Time) bool { return !t.IsZero() && t.Before(v.newest.Name.Time.Add(clockSkew)) }
	return isOld(s.Written) ||
		slices.ContainsFunc(s.Names, func(n cluster.ObjectName) bool { return isOld(n.Modified) })
}

// bySourceID searches the index, which covers the objects of all snapshots and needs no names. The
// index lacks an object if another object with the same bytes was saved first.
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
