package backup

import (
	"context"

	"ostor/internal/backup/repository"
	"ostor/internal/cli/progress"
	"ostor/internal/cluster"
	"ostor/nameserver"
)

// Verification checks that all snapshots of a repository can be restored.
type Verification struct {
	Reader
	Share float64 // the share of the contents to read, from 0 to 1
	Rate  Rate
	Bar   *progress.Bar

	// Affected is called for each object whose content is damaged, with the first snapshot that has
	// the object.
	Affected func(o Object, since repository.SnapshotName)

	// Lacking is called for each object whose content the store had lost before it could be saved.
	// Its arguments are like those of Affected.
	Lacking func(o Object, since repository.SnapshotName)
}

// Run verifies a repository, and pins all snapshots meanwhile. If it finds damage, it walks the
// snapshots again to name the affected objects, because the findings have only the numbers of
// blobs.
func (v *Verification) Run(ctx context.Context, repo *repository.Repository) (*repository.Findings, error) {
	defer v.unpin(ctx)
	// The zero name pins all snapshots.
	if err := v.pin(ctx, repo, repository.SnapshotName{}); err != nil {
		return nil, err
	}
	pace := newPacer(v.Rate)
	repo.Pace = func(ctx context.Context, bytes int) error {
		defer v.Bar.Add(int64(bytes))
		return pace.wait(ctx, bytes)
	}
	// Tell the repository how to decide whether a doubtful blob is wrong.
	setJudge(repo)
	const isFinal = true
	found, err := repo.Verify(ctx, v.Share, func(bytes int64) { v.Bar.SetTotal(bytes, isFinal) })
	if err != nil {
		return found, err
	}
	// No object is affected if each snapshot has all that it has saved, and none lacks contents
	// that the store had already lost.
	if found.Restorable() && !found.Lacking {
		return found, nil
	}
	v.Bar.Title("finding the affected objects")
	// The namer learns the names of the buckets during the walk, and so can name their objects.
	var n namer
	return found, repo.Walk(ctx, func(snap *repository.Snapshot, volume cluster.ServiceID, e *repository.Entry) error {
		lost := found.Affects(e)
		n.volume = volume
		// The store's own files, such as its keys, have the volume 0.
		if volume == 0 {
			if lost {
				v.Affected(Object{Key: string(e.Key)}, snap.Name)
			}
			return nil
		}
		it, err := nameserver.DecodeItem(e.Key, e.Value)
		if err != nil {
			return err
		}
		n.see(it)
		if lost {
			v.Affected(n.name(it), snap.Name)
		} else if e.Lacks() {
			v.Lacking(n.name(it), snap.Name)
		}
		return nil
	})
}
