package repository

import (
	"context"
	"slices"
)

// A backup that fails or is killed leaves its packs, so that the next backup can continue with
// them. In a full backend, these packs may take the room that every later backup needs. Reclaim
// removes them. It removes no snapshot, so it works even if the operator has set no age limit.
//
//  1. A pack is removed only if no snapshot needs a blob in its range.
//
//  2. Packs that are older than the newest snapshot stay while a snapshot is broken, or while a
//     reader may use a snapshot that was removed. Newer packs are removed even then.
//
//     Why: nobody can tell which blobs such a snapshot needs. But it needs none from newer packs,
//     because a snapshot gets its serial after all of its blobs.
//
//  3. A snapshot whose write has failed under the same lock counts as a snapshot.
//
//     Why: a write that has failed may still happen later.

// tenure is the state that lasts as long as one Lock is held. All Writers under that Lock share it.
type tenure struct {
	lock   *Lock
	began  uint64      // files written under this lock have higher serials
	unsure []*Snapshot // snapshots whose write has failed, and may still happen
}

// Reclaim removes the packs that no snapshot needs, including those of this Writer. It reports
// whether some of them were from before the lock was taken. The Writer must be flushed, and must
// not commit a snapshot afterwards. Reclaim needs no space in the backend.
func (w *Writer) Reclaim(ctx context.Context) (earlier bool, _ error) {
	repo := w.repo
	// Make the check below list all files, and not only a part of them as a rolling check does.
	w.mayRoll = false
	defer w.endRemovals(ctx)
	if err := w.check(ctx); err != nil {
		return false, err
	}

	// Mark what the snapshots need, including those whose failed write may still take effect.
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

	// Remove the needless packs, in batches that bound the memory.
	for packs := range chunks(filter(repo.packs.Load().all(contents, names), needless), 1024) {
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
	return earlier, w.clearNotices(ctx, set)
}

// doubtfulBefore returns the serial below which a blob may be needed although it is not in the live
// set. That is the case while a snapshot is broken, or while a reader may use a removed snapshot
// (rule 2 above). It returns zero if the live set is complete.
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
	// Return the serial of the newest snapshot. No snapshot needs a later blob, because a snapshot
	// gets its serial after all of its blobs.
	return snapshots[len(snapshots)-1].files[0].serial, nil
}
