package backup

import (
	"context"
	"path/filepath"
	"slices"

	"ostor/discovery"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/fault"
)

// Reader pins the snapshots that a restore or a verification uses, so that no prune removes them.
type Reader struct {
	// Unprotected is called with the reason if a snapshot cannot be pinned, as in a read-only
	// repository. The work then goes on without a pin. May be nil.
	Unprotected func(error)

	pins []*repository.Pin
}

// UseStore lets a repository keep pins in the directory of its store, and find them there.
func UseStore(repo *repository.Repository, storeDir string) {
	repo.StorePins = backend.Dir(filepath.Join(storeDir, discovery.BackupsDir))
}

// pin protects the snapshot named by "from" and all later ones until unpin is called, and lists the
// repository again. A zero name protects all snapshots. If the pin cannot be written, pin tells
// r.Unprotected and goes on.
func (r *Reader) pin(ctx context.Context, repo *repository.Repository, from repository.SnapshotName) error {
	if pin, err := repo.Pin(ctx, from); err == nil {
		r.pins = append(r.pins, pin)
	} else if r.Unprotected != nil && ctx.Err() == nil {
		r.Unprotected(err)
		r.Unprotected = nil // report it only once
	}
	return repo.Refresh(ctx)
}

func (r *Reader) unpin(ctx context.Context) {
	for _, pin := range r.pins {
		pin.Release(ctx)
	}
	r.pins = nil
}

// pinNewest pins and returns the newest snapshot up to r.At. It stays pinned until unpin.
func (r *Restore) pinNewest(ctx context.Context) (none repository.SnapshotName, _ error) {
	snapshots, err := r.snapshots(ctx)
	if err != nil {
		return none, err
	}
	if err := r.pin(ctx, r.Repository, snapshots[0]); err != nil {
		return none, err
	}
	// Choose again, because a prune may have removed the snapshot just before it was pinned. The
	// new listing gives the same snapshot, or a newer one.
	snapshots, err = r.snapshots(ctx)
	if err != nil {
		return none, err
	}
	return snapshots[0], nil
}

// pinAll pins all snapshots until unpin, and returns the ones up to r.At, the newest first.
func (r *Restore) pinAll(ctx context.Context) ([]repository.SnapshotName, error) {
	// The zero name pins all snapshots.
	if err := r.pin(ctx, r.Repository, repository.SnapshotName{}); err != nil {
		return nil, err
	}
	return r.snapshots(ctx)
}

// explain adds advice to an error that says that a snapshot is damaged. If a prune has removed the
// snapshot meanwhile, it says that instead. This can happen to a restore that could not pin its
// snapshot.
func (r *Restore) explain(ctx context.Context, name repository.SnapshotName, err error) error {
	if fault.KindOf(err) != fault.Corrupt {
		return err
	}
	// A prune removes the oldest snapshots first. So the damage is real if this snapshot or an
	// older one is left.
	left, listErr := r.Repository.ListSnapshots(ctx)
	if listErr != nil || len(left) == 0 ||
		slices.ContainsFunc(left, func(n repository.SnapshotName) bool { return n.ID <= name.ID }) {
		return explainDamage(err)
	}
	return fault.New(fault.Unavailable, "a backup has removed the snapshot of %s while it was read. Nothing was "+
		"restored: pause the backups, or give the restore the right to write to %s", name, r.Repository)
}
