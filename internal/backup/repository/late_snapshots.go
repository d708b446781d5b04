package repository

import (
	"context"

	"ostor/internal/fault"
)

// The write of a snapshot that has failed may still happen at any later time. Its packs may be gone
// by then, because no snapshot needed them. Such a stray is no damage: no backup has reported it as
// saved. It would raise a false alarm, and keep every prune from freeing space.
//
// A snapshot is a stray if all of these hold:
//
//  1. It has one copy. Commit ends at the first write that fails.
//  2. The next snapshot follows another one (Snapshot.Follows).
//  3. Its names cannot be read. Otherwise it is as good as any other snapshot.
//
// Two cases look exactly like damage, and are reported as that until a prune removes the snapshot:
// a second copy that appears just after its snapshot has expired, and a newest snapshot whose packs
// Reclaim has removed.

// followsNone is the Follows of a first snapshot. It is no id.
const followsNone = "0"

// splitStrays separates the snapshots from the files of strays.
func (r *Repository) splitStrays(ctx context.Context, all []SnapshotName) (
	snapshots []SnapshotName, strays []file, _ error) {
	for i, name := range all {
		stray, err := r.isStray(ctx, name, all[i+1:])
		if err != nil {
			return nil, nil, err
		}
		if stray {
			strays = append(strays, name.files...)
		} else {
			snapshots = append(snapshots, name)
		}
	}
	return snapshots, strays, r.Local.Err()
}

func (r *Repository) isStray(ctx context.Context, name SnapshotName, later []SnapshotName) (bool, error) {
	if len(name.files) != 1 || len(later) == 0 {
		return false, nil
	}
	next, err := r.Snapshot(ctx, later[0])
	if err != nil || next.Follows == "" || next.Follows == name.ID {
		return false, unlessDamage(err)
	}
	snap, err := r.Snapshot(ctx, name)
	if err != nil {
		return false, unlessDamage(err)
	}
	err = r.markSnapshot(ctx, snap, "", r.newRefSet(), func(*Entry) error { return nil })
	return isDamage(err), unlessDamage(err)
}

// removeStrays removes those of the last listing, if the backend allows it. They are in no
// inventory.
func (w *Writer) removeStrays(ctx context.Context) error {
	w.repo.mu.RLock()
	strays := w.repo.strays
	w.repo.mu.RUnlock()
	for _, f := range strays {
		if err := w.lock.check(); err != nil {
			return err
		}
		if err := w.repo.backend.Remove(ctx, f.name); err != nil && fault.KindOf(err) != fault.Denied {
			return err
		}
	}
	return nil
}
