package repository

import (
	"context"
	"slices"
)

// A backup that fails or is killed leaves its packs, so that the next backup can continue with
// them. In a full backend they may be what keeps every later backup out. Reclaim removes them. It
// removes no snapshot, so it needs no limit from the operator.
//
//  1. A pack goes only if no snapshot needs a blob in its range.
//
//  2. Packs that are older than the newest snapshot stay while a snapshot is broken, or while a
//     reader may use a snapshot that was removed. Newer packs go even then.
//
//     Why: nobody can tell which blobs these snapshots need. But a snapshot gets its serial after
//     all of its blobs.
//
//  3. A snapshot whose write has failed under the same lock counts as a snapshot.
//
//     Why: a write that has failed may still happen later.

// tenure is what the Writers of one Lock share.
type tenure struct {
	lock   *Lock
	began  uint64      // the files of these Writers have higher serials
	unsure []*Snapshot // whose write has failed
}

// Reclaim removes the packs that no snapshot needs, including those of this Writer. It reports
// whether some of them were from before the lock was taken. The Writer must be flushed, and must
// not commit a snapshot afterwards. Reclaim needs no space in the backend.
func (w *Writer) Reclaim(ctx context.Context) (earlier bool, _ error) {
	repo := w.repo
	w.mayRoll = false
	defer w.endRemovals(ctx)
	if err := w.check(ctx); err != nil {
		return false, err
	}
	snapshots := repo.Snapshots()
	set, err := repo.mark(ctx, snapshots, func(*Entry) error { return nil })
	if err != nil {
		return false, err
	}
	for _, snap := range repo.tenure.unsure {
		if err := repo.markSnapshot(ctx, snap, "", set.live, func(*Entry) error { return nil }); err != nil {
			return false, err
		}
	}
	keepBefore, err := repo.doubtfulBefore(ctx, snapshots, set)
	if err != nil {
		return false, err
	}
	needless := func(p pack) bool {
		return p.first.serial() >= keepBefore && isEmpty(set.live.between(p.first, p.last, nil))
	}

	for packs := range chunks(only(repo.packs.Load().all(contents, names), needless), 1024) {
		if err := w.removePacks(ctx, packs); err != nil {
			return earlier, err
		}
		if slices.ContainsFunc(packs, func(p pack) bool { return p.serial < repo.tenure.began }) {
			earlier = true
		}
	}
	if err := repo.refreshPacks(ctx); err != nil {
		return earlier, err
	}
	return earlier, w.settle(ctx, set)
}

// doubtfulBefore returns the serial below which blobs may be needed although they have no mark
// (rule 2), or zero.
func (r *Repository) doubtfulBefore(ctx context.Context, snapshots []SnapshotName, set *liveSet) (uint64, error) {
	if len(snapshots) == 0 {
		return 0, nil
	}
	pins, err := r.readPins(ctx)
	if err != nil {
		return 0, err
	}
	if len(set.broken) == 0 && !pins.reachBefore(snapshots[0]) {
		return 0, nil
	}
	return snapshots[len(snapshots)-1].files[0].serial, nil
}
