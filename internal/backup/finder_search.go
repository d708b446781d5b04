package backup

import (
	"context"
	"slices"
	"time"

	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/relocate"
	"ostor/nameserver"
)

// A saved object is the sought one if it has the same size, and
//
//   - the same lineage, which ostor's own moves and a restore of the store keep; or
//   - the same ETag, part number and checksum, as after a copy or a restore of a bucket.
//
// A checksum alone is not enough. All files that end with their own CRC32C have the same one.

var errLacking = fault.New(fault.Corrupt, "the store had lost it before the backup")

// byName looks among the saved versions and uploads of the object's keys. The newest snapshot is
// enough, because it keeps the blobs of an object for as long as the store has its name.
func (f *Finder) byName(ctx context.Context, v *view, s *cluster.Sought) (found *savedObject, err error) {
	if s.Renamed { // these keys have its clones, which the caller has tried
		return nil, nil
	}
	lacking := false
	for _, name := range s.Names {
		key := &nameserver.Item{In: name.Bucket, Entry: cluster.Entry{Key: name.Key}}
		for _, volume := range v.newest.Volumes {
			err := eachOfKey(ctx, v.repo, volume.Tree, key, func(it *nameserver.Item, objects []object) {
				if o := match(s, it, objects); o != nil && o.lacks() {
					lacking = true
				} else if o != nil {
					found = &savedObject{*o, f, v.repo}
				}
			})
			if found != nil || err != nil {
				return found, err
			}
		}
	}
	if lacking {
		return nil, errLacking
	}
	return nil, nil
}

// match returns the sought one among the objects of an item, or nil.
func match(s *cluster.Sought, it *nameserver.Item, objects []object) *object {
	var namesake *cluster.Link
	for _, name := range s.Names {
		if name.ETag == "" || name.ETag != it.Entry.ETag {
			continue
		}
		namesake = &it.Entry.Content
		if i := slices.IndexFunc(it.Parts, func(p cluster.Part) bool { return p.Number == name.Part }); i >= 0 {
			namesake = &it.Parts[i].Content
		}
	}
	for i := range objects {
		o := &objects[i]
		if o.size == s.Size && (relocate.LineageOf(o.link.Object) == relocate.LineageOf(s.ID) ||
			o.link == namesake && o.sum() == s.CRC32C) {
			return o
		}
	}
	return nil
}

// search is one for an object whose name does not help.
type search struct {
	object   cluster.ObjectID
	snapshot string // the newest one
}

// search returns nil if it finds nothing. It remembers its result, because it reads much.
func (f *Finder) search(ctx context.Context, v *view, s *cluster.Sought) (*savedObject, error) {
	return f.searches.Get(ctx, search{s.ID, v.newest.Name.ID}, func() (*savedObject, error) {
		o, err := byOrigin(ctx, v.repo, s)
		if err == nil && o == nil && s.Renamed {
			o, err = v.scan(ctx, s)
		}
		if o == nil || err != nil {
			return nil, err
		}
		return &savedObject{*o, f, v.repo}, nil
	})
}

// byOrigin asks the index, which has the objects of all snapshots and needs no names.
func byOrigin(ctx context.Context, repo *repository.Repository, s *cluster.Sought) (_ *object, err error) {
	o := &object{link: &cluster.Link{Object: s.ID}, size: s.Size}
	origins := make([]repository.Origin, chunksOf(s.Size))
	for i := range origins {
		origins[i] = o.origin(i)
	}
	if o.blobs, err = repo.FindOrigins(ctx, origins); err != nil || o.lacks() || o.sum() != s.CRC32C {
		return nil, err
	}
	return o, nil
}

// clockSkew is how far the clocks of the hosts may differ.
const clockSkew = time.Minute

// scan reads all names of the newest snapshot, and of the last one before the object was cloned.
// The index lacks an object whose bytes another one had first.
func (v *view) scan(ctx context.Context, s *cluster.Sought) (*object, error) {
	if len(s.Names) == 0 || s.ID.Made().After(v.newest.Name.Time.Add(clockSkew)) {
		return nil, nil
	}
	if o, err := v.scanSnapshot(ctx, v.newest, s); o != nil || err != nil {
		return o, err
	}
	cloned := s.Names[0].Object.Made()
	earlier := slices.IndexFunc(v.snapshots, func(n repository.SnapshotName) bool { return n.Time.After(cloned) })
	snap, err := v.lastIntact(ctx, max(earlier, 0))
	if snap == nil {
		return nil, err
	}
	return v.scanSnapshot(ctx, snap, s)
}

func (v *view) scanSnapshot(ctx context.Context, snap *repository.Snapshot, s *cluster.Sought) (*object, error) {
	chunks := chunksOf(s.Size)
	fits := func(b repository.Blob) bool { return chunks > 1 || b.Sum == s.CRC32C || b.Sum == 0 }
	for _, volume := range snap.Volumes {
		for next := v.repo.Entries(ctx, volume.Tree.Runs, nil); ; {
			e, err := next()
			if err != nil && fault.KindOf(err) != fault.Corrupt {
				return nil, err
			}
			if e == nil {
				break
			}
			if len(e.Blobs) < chunks || !slices.ContainsFunc(e.Blobs, fits) {
				continue
			}
			if it, objects, err := decode(e); err == nil {
				if o := match(s, it, objects); o != nil && !o.lacks() {
					return o, nil
				}
			}
		}
	}
	return nil, nil
}
