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
//  1. A rolling check continues only from a finished backup of this process, and only while the
//     inventory of that backup is the newest.
//
//     Why: a write that has failed may have happened, and another backup may have removed packs.
//
//  2. Each backup checks that these files exist: the headers, the oldest and the newest snapshot,
//     and the backup's own new files.
//
//     Why the oldest: if another process was killed during a prune, it has written no inventory.
//     But it has removed the oldest snapshot first.
//
//  3. A prune never relies on a rolling check, and lists all files.
//
//     Why: it must not remove an old snapshot in favour of a newer one that has lost a pack.
//
//  4. The time of the last check (health.since) advances only after a whole round through the
//     directories. It becomes the time at which that round began.
//
//     Why: a file may have been touched just after it was listed, and must then be read.

// rollingCheck is the state of the rolling check, which one backup hands to the next backup of the
// same process.
type rollingCheck struct {
	packs     *packList // the list of packs that the checks compare with
	inventory file      // the inventory that the last backup has written

	at     string    // the directory that was listed last
	last   time.Time // when the latest listing of a directory was made
	credit float64   // how many more files may be listed; negative after a large directory
	newest file      // the newest file that any listing has shown
	begun  int64     // when this round through the directories began, in ns by the backend's clock
}

const (
	// roundTime is the time in which the rolling check reaches all directories. It leaves a margin,
	// because the manual promises a day.
	roundTime = 20 * time.Hour

	minListedFiles = 256 // each backup lists at least this many files, on average
	dirFiles       = 16  // the cost of a request to list a directory, as a number of listed files

	// maxFresh is how many of its new files a backup probes. The others are checked when their
	// directory is listed.
	maxFresh = 256
)

// AllowRollingCheck allows this Writer to check only a part of the files. It may then build on a
// file that was lost within the last roundTime. Call it before Repair.
func (w *Writer) AllowRollingCheck() { w.mayRoll = w.rolling != nil }

// seemsUnchanged makes one step of the rolling check, and reports whether it has found everything
// as expected. Once the Writer has committed its snapshot, it lists no further directories, and
// checks only the new files and the headers.
func (w *Writer) seemsUnchanged(ctx context.Context) (bool, error) {
	repo := w.repo
	h := w.health
	check := w.rolling
	if err := h.readNotes(ctx, repo); err != nil {
		return false, err
	}
	snapshots := repo.Snapshots()
	// Give up if damage was reported, or if the state is not the one that the last backup has left.
	if h.mustVerify {
		return false, nil
	}
	samePackList := check.packs == repo.packs.Load()
	sameInventory := h.inventory.name == check.inventory.name && h.inventory.stamp == check.inventory.stamp
	if !samePackList || !sameInventory || len(snapshots) == 0 {
		return false, nil
	}

	// Probe the new files, and the oldest and newest snapshot, by reading their last byte.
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
	// The headers must be unchanged too. The next inventory gets the checksum over all files that
	// the repository is expected to have.
	heads, err := repo.listHeaders(ctx)
	h.sum = repo.expected.Load()
	return err == nil && slices.Equal(heads, repo.heads), err
}

// checkNextDirs lists the next few directories, and reports whether they are as expected. It lists
// enough files to reach all directories within roundTime.
func (w *Writer) checkNextDirs(ctx context.Context) (same bool, _ error) {
	check := w.rolling
	expected := w.repo.tallies()
	dirs := slices.Sorted(maps.Keys(expected))

	// Add to the credit, which is how many files may be listed. "round" is the cost of listing
	// everything, where each directory counts as dirFiles further files. A round is spread over
	// roundTime, so add the share for the time since the last call. Unused credit expires, but a
	// debt stays.
	round := float64(total(expected).files + dirFiles*len(dirs))
	// Ask the wall clock too, because the monotonic clock stops while a machine sleeps.
	passed := max(time.Since(check.last), time.Since(check.last.Round(0)))
	earned := max(minListedFiles, round*float64(passed)/float64(roundTime))
	debt := min(check.credit, 0)
	check.credit = debt + earned
	check.last = time.Now()

	// Continue after the directory that was listed last, and wrap around at the end.
	next, _ := slices.BinarySearch(dirs, check.at+"\x00")
	for _, dir := range slices.Concat(dirs[next:], dirs[:next]) {
		if check.credit <= 0 {
			break
		}
		// Compare a summary of the directory's files with the expected one.
		found, err := w.repo.tallyOf(ctx, dir)
		if err != nil || found.sum != expected[dir].sum || found.archived {
			return false, err
		}
		check.at = dir
		check.credit -= float64(found.files + dirFiles)
		check.newest = newer(check.newest, found.newest)
		// After the last directory a round is complete. Files that are older than its beginning are
		// then known to be intact.
		if dir == dirs[len(dirs)-1] {
			w.health.since = check.begun
			check.begun = check.newest.touched
		}
	}
	return true, nil
}

// tallyOf lists one directory and returns its tally. It counts the same kinds of files as
// Repository.tallies does.
func (r *Repository) tallyOf(ctx context.Context, dir string) (t tally, _ error) {
	err := r.scan(ctx, dir, func(f file) error {
		var counts bool
		switch dir {
		case headerDir:
			counts = true
		case snapshotsDir:
			counts = len(snapshotNames([]file{f})) > 0
		case path.Dir(f.name):
			// This is a directory of packs, and the file is directly in it.
			_, counts = parsePack(f)
		}
		if counts {
			t = t.with(f)
		}
		return nil
	})
	return t, err
}

// noteFresh remembers a newly written header, snapshot or pack, so that the rolling check probes
// it.
func (r *Repository) noteFresh(f file) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if f.term() != 0 && len(r.fresh) < maxFresh {
		r.fresh = append(r.fresh, f)
	}
}

// takeFresh returns the headers, snapshots and packs that were written since the last call, up to
// maxFresh of them.
func (r *Repository) takeFresh() (files []file) {
	r.mu.Lock()
	defer r.mu.Unlock()
	files = r.fresh
	r.fresh = nil
	return files
}
