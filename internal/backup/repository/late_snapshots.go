package repository

import (
	"context"

	"ostor/internal/fault"
)

// If the write of a snapshot has failed, it may still happen at any later time. The snapshot's
// packs may be gone by then, because no snapshot needed them. Such a snapshot is called a stray. It
// is no damage, because no backup has reported it as saved. If it counted as a snapshot, it would
// raise a false alarm, and keep every prune from freeing space.
//
// A snapshot is a stray if all of these hold:
//
//  1. It has only one copy, because Commit stops at the first write that fails.
//  2. The next snapshot did not know it: Snapshot.Follows names another one.
//  3. Its names cannot be read. Otherwise it is as good as any other snapshot.
//
// Two cases look exactly like damage, and are reported as damage until a prune removes the
// snapshot. One is a second copy that appears just after its snapshot has expired. The other is a
// newest snapshot whose packs Reclaim has removed.

// followsNone is the value of Snapshot.Follows in the first snapshot. No snapshot has this id.
const followsNone = "0"

// splitStrays divides a listing of snapshots into the real snapshots and the files of strays. A
// stray is a snapshot whose write has failed, and has taken effect after its packs were removed.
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

// isStray reports whether a snapshot is only a failed write that has taken effect late. later has
// the snapshots that come after it.
func (r *Repository) isStray(ctx context.Context, name SnapshotName, later []SnapshotName) (bool, error) {
	// A stray has only one copy.
	if len(name.files) != 1 || len(later) == 0 {
		return false, nil
	}

	// The snapshot after a stray was made without knowing the stray, and so follows another
	// snapshot.
	next, err := r.Snapshot(ctx, later[0])
	if err != nil || next.Follows == "" || next.Follows == name.ID {
		return false, unlessDamage(err)
	}

	// The names of a stray cannot be read.
	snap, err := r.Snapshot(ctx, name)
	if err != nil {
		return false, unlessDamage(err)
	}
	const noneWalked = ""
	err = r.markSnapshot(ctx, snap, noneWalked, r.newRefSet(), func(*Entry) error { return nil })
	return isDamage(err), unlessDamage(err)
}

// removeStrays removes the snapshots that the last listing has recognised as late effects of failed
// writes, if the backend permits it. They are in no inventory, so their removal does not change the
// expected sum of the files.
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
