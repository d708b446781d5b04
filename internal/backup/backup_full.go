package backup

import (
	"context"
	"time"

	"ostor/internal/backup/repository"
	"ostor/internal/fault"
)

func isFull(err error) bool { return fault.KindOf(err) == fault.NoSpace }

// saveMakingRoom calls save, and deals with a backend that is full. It frees space in two steps,
// and tries again after each step that has freed some. begin makes a new writer for the next try.
//
// The first step removes the expired snapshots, so that the next try can continue with the packs
// that are already written. The second step removes the packs of failed and killed backups. If the
// snapshot still does not fit, its own packs are removed too. They would take the room of a later,
// smaller snapshot, and of all else that uses the disk.
func (r *run) saveMakingRoom(ctx context.Context, keepSince time.Time, begin func() error) (
	*repository.Snapshot, error) {
	saveAgain := func() (*repository.Snapshot, error) {
		if err := begin(); err != nil {
			return nil, err
		}
		return r.save(ctx)
	}
	snap, err := r.save(ctx)
	if !isFull(err) {
		return snap, err
	}

	// Remove the expired snapshots. Ignore an error, because the prune may have freed enough space
	// before it failed.
	_ = r.prune(ctx, keepSince)
	if r.report.Removed > 0 {
		snap, err = saveAgain()
		if !isFull(err) {
			return snap, err
		}
	}

	// Remove the packs that no snapshot needs. Trying again is worthwhile only if some of them were
	// from earlier backups, because only then is there more room than before.
	if freedEarlierPacks := r.reclaim(ctx); !freedEarlierPacks {
		return nil, err
	}
	snap, err = saveAgain()
	if isFull(err) {
		r.reclaim(ctx)
	}
	return snap, err
}

// reclaim removes the packs that no snapshot needs, and reports whether some were from earlier
// backups. If it fails, it only adds a message to the report, because the caller returns the error
// that the backend is full.
func (r *run) reclaim(ctx context.Context) (earlier bool) {
	if r.writer == nil { // The last attempt has failed before it had a writer.
		return false
	}
	r.bar.Title("removing unfinished backups")
	earlier, err := r.writer.Reclaim(ctx)
	if err != nil {
		r.note("the files of unfinished backups still take space in %s: %v", r.repo, err)
	}
	return earlier
}
