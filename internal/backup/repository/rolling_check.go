package repository

import (
	"context"
	"maps"
	"path"
	"slices"
	"time"
)

// Listing millions of files takes too long for a backup every minute. So a process that makes one
// backup after the other remembers its last listing, and compares a few directories with it in each
// backup. At any difference it lists everything, as a single backup does (health.go).
//
//  1. A rolling check goes on only from a backup of this process that has come to its end, and only
//     while its inventory is the newest.
//
//     Why: a write that has failed may have happened, and another backup may have removed packs.
//
//  2. Each backup looks for the headers, the oldest and the newest snapshot, and its own new files.
//
//     Why the oldest: another prune that was killed has written no inventory, but has begun there.
//
//  3. A prune makes no rolling check.
//
//     Why: it must not remove a snapshot for the sake of one that has lost a pack.
//
//  4. The time of a check moves on only after a whole round, to the time at which that began.
//
//     Why: a file may have been touched just after it was listed, and must then be read.

// rollingCheck is what a backup leaves to the next one of its process.
type rollingCheck struct {
	packs     *packList
	inventory file

	at     string    // the directory that was listed last
	last   time.Time // when it was listed
	credit float64   // files that may be listed; negative after a large directory
	newest file      // of the listed files
	begun  int64     // its time, when this round began
}

const (
	// roundTime leaves a margin to the day that the manual promises.
	roundTime      = 20 * time.Hour
	minListedFiles = 256 // a backup lists at least so many, on average
	dirFiles       = 16  // the request for a directory counts as so many files
	maxFresh       = 256 // of its new files a backup looks for; the others wait for the listing
)

// AllowRollingCheck allows this Writer to look at only a part of the files. It may then build on a
// file that was lost in the last roundTime. Call it before Repair.
func (w *Writer) AllowRollingCheck() { w.mayRoll = w.rolling != nil }

// seemsUnchanged continues the rolling check, unless the Writer has committed its snapshot.
func (w *Writer) seemsUnchanged(ctx context.Context) (bool, error) {
	repo := w.repo
	h := w.health
	check := w.rolling
	if err := h.readNotes(ctx, repo); err != nil {
		return false, err
	}
	snapshots := repo.Snapshots()
	if h.noted || check.packs != repo.packs.Load() || len(snapshots) == 0 ||
		h.inventory.name != check.inventory.name || h.inventory.stamp != check.inventory.stamp {
		return false, nil
	}
	sought := repo.takeFresh()
	if !w.committed {
		if same, err := w.checkNextDirs(ctx); err != nil || !same {
			return false, err
		}
		sought = slices.Concat(sought, snapshots[0].files, snapshots[len(snapshots)-1].files)
	}
	sought = slices.DeleteFunc(sought, func(f file) bool { return h.damaged[f.name] })
	err := each(ctx, sought, func(ctx context.Context, f file) error {
		return repo.readAt(ctx, f, make([]byte, 1), f.size-1)
	})
	if err != nil {
		return false, unlessDamage(err)
	}
	heads, err := repo.listHeaders(ctx)
	h.sum = repo.expected.Load()
	return err == nil && slices.Equal(heads, repo.heads), err
}

// checkNextDirs reports whether the next directories are as expected.
func (w *Writer) checkNextDirs(ctx context.Context) (same bool, _ error) {
	check, expected := w.rolling, w.repo.tallies()
	dirs := slices.Sorted(maps.Keys(expected))
	round := float64(total(expected).files + dirFiles*len(dirs))
	// The monotonic clock stands still while a machine sleeps.
	passed := max(time.Since(check.last), time.Since(check.last.Round(0)))
	check.credit = min(check.credit, 0) + max(minListedFiles, round*float64(passed)/float64(roundTime))
	check.last = time.Now()
	next, _ := slices.BinarySearch(dirs, check.at+"\x00")
	for _, dir := range slices.Concat(dirs[next:], dirs[:next]) {
		if check.credit <= 0 {
			break
		}
		found, err := w.repo.tallyOf(ctx, dir)
		if err != nil || found.sum != expected[dir].sum || found.archived {
			return false, err
		}
		check.at = dir
		check.credit -= float64(found.files + dirFiles)
		check.newest = newer(check.newest, found.newest)
		if dir == dirs[len(dirs)-1] { // rule 4
			w.health.since = check.begun
			check.begun = check.newest.touched
		}
	}
	return true, nil
}

// tallyOf lists one of the directories of tallies.
func (r *Repository) tallyOf(ctx context.Context, dir string) (t tally, _ error) {
	err := r.scan(ctx, dir, func(f file) error {
		var counts bool
		switch dir {
		case headerDir:
			counts = true
		case snapshotsDir:
			counts = len(snapshotNames([]file{f})) > 0
		case path.Dir(f.name):
			_, counts = parsePack(f)
		}
		if counts {
			t = t.with(f)
		}
		return nil
	})
	return t, err
}

func (r *Repository) noteFresh(f file) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if f.term() != 0 && len(r.fresh) < maxFresh {
		r.fresh = append(r.fresh, f)
	}
}

// takeFresh returns files that snapshots need, and that were written since the last call.
func (r *Repository) takeFresh() (files []file) {
	r.mu.Lock()
	defer r.mu.Unlock()
	files = r.fresh
	r.fresh = nil
	return files
}
