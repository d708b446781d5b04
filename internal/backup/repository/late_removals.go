package repository

import (
	"context"
	"strings"
	"sync"

	"ostor/internal/fault"
)

// The removal of a pack may still happen at any later time if it has failed, or if its process was
// killed (package fsbackend, "Failed calls"). By itself that does no harm, because no name is used
// twice and no snapshot needed the pack. But the pack is still listed, so a later backup could find
// a content in it, and rely on it again. These rules prevent that.
//
//  1. A Writer leaves a notice in the backend before it removes packs. It takes the notice back
//     when the backend has answered all of these removals.
//
//     Why before: after a failure the backend may take nothing more, and after a kill nobody is
//     left to write it.
//
//  2. While there is a notice, a backup uses an older content again only if a snapshot needs it.
//
//     Why that is safe: a pack is removed only when other packs have all that the snapshots need.
//
//  3. The notice is removed when no pack is left whose removal could be pending. Such a pack is
//     either needed by no snapshot, or overlaps other packs, as it does after a rewrite.
//
//  4. A backend that is too full for a notice gets it as soon as a removal has made room.
//
//     Why: removing packs must work on a full backend.

// noticeStem begins the name of a notice, an empty file which says that removals of packs may be
// pending. Notices are in the directory of the locks, because it exists, and because access keys
// that may not remove backups may still remove files there. The name of a notice is longer than the
// name of a lock, so no release mistakes a notice for a lock.
const noticeStem = "removing"

// removals is what a Writer knows about removals of packs that have failed and may still happen.
type removals struct {
	earlier []file // the notices of pending removals that earlier Writers have left
	// The removals in the earlier notices can hit only blobs whose serial (see Ref) is lower than
	// the field before. The field is 0 if there are no such notices.
	before uint64

	// live returns the live set of all snapshots. It computes the set at its first call.
	live func() (*liveSet, error)

	mu sync.Mutex // held while the notice is written
	// notice is the file in which this Writer announces its removals. Its name is empty if there is
	// no such file.
	notice file
	failed bool // a removal by this Writer has failed, and may still happen
}

// readNotices finds the notices of earlier Writers, which are files that say that a removal of
// packs may still be pending.
func (w *Writer) readNotices(ctx context.Context) error {
	files, err := w.repo.list(ctx, locksDir)
	if err != nil {
		return err
	}
	r := &w.removals
	for _, f := range files {
		if strings.HasPrefix(f.name, locksDir+"/"+noticeStem+".") {
			r.earlier = append(r.earlier, f)
			r.before = max(r.before, f.serial)
		}
	}
	// Compute the live set only if somebody asks for it, because that reads all names.
	r.live = sync.OnceValues(func() (*liveSet, error) {
		return w.repo.mark(ctx, w.repo.Snapshots(), func(*Entry) error { return nil })
	})
	return nil
}

// mayReuse reports whether a new snapshot may refer to a stored content. If a pending removal could
// hit the content, it may do so only if a snapshot already needs that content (rule 2 above).
func (r *removals) mayReuse(ref Ref) (bool, error) {
	if ref.serial() >= r.before {
		return true, nil
	}
	set, err := r.live()
	if err != nil {
		return false, err
	}
	return set.live.Has(ref), nil
}

// removePacks removes packs. It first writes a notice, a file that warns later backups that these
// removals may be pending. All removals of packs must go through it, and the calling step must end
// with endRemovals.
func (w *Writer) removePacks(ctx context.Context, packs []pack) error {
	return each(ctx, packs, func(ctx context.Context, p pack) error {
		if err := w.leaveNotice(ctx); err != nil {
			return err
		}
		err := w.remove(ctx, p.file)
		// Unless the backend has refused it, a failed removal may still happen later.
		if err != nil && fault.KindOf(err) != fault.Denied {
			w.removals.mu.Lock()
			w.removals.failed = true
			w.removals.mu.Unlock()
		}
		return err
	})
}

// leaveNotice writes the file that announces this Writer's removals of packs, unless it exists
// already. If the backend is too full for that file, that is no error, and the next call tries
// again.
func (w *Writer) leaveNotice(ctx context.Context) error {
	r := &w.removals
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.notice.name != "" {
		return nil
	}
	notice := w.repo.newFile(locksDir, noticeStem)
	err := w.repo.write(ctx, &notice, nil)
	if fault.KindOf(err) == fault.NoSpace {
		return nil
	}
	if err == nil {
		r.notice = notice
	}
	return err
}

// endRemovals removes the notice with which this Writer has announced its removals of packs, unless
// one of them has failed and may still happen. It ignores errors, because a notice that stays by
// mistake only costs time.
func (w *Writer) endRemovals(ctx context.Context) {
	r := &w.removals
	if r.failed {
		// Write the notice now, in case the backend had no room for it before. It covers all older
		// blobs, so it replaces the notices of earlier Writers.
		if w.leaveNotice(ctx) == nil && r.notice.name != "" {
			_ = w.remove(ctx, r.earlier...)
		}
		return
	}
	if r.notice.name != "" {
		_ = w.remove(ctx, r.notice)
		// Do not reuse the notice even if its removal has failed, because that removal may still
		// happen.
		r.notice = file{}
	}
}

// mayBePending reports whether a removal by an earlier Writer may still hit a pack in a group of
// overlapping packs. That is possible only for a pack of contents that is older than the notice of
// these removals. The pack must also overlap another, as after a rewrite, or be needed by no
// snapshot.
func (r *removals) mayBePending(group []pack, live *RefSet) bool {
	p := group[0]
	if p.first.kind() != contents || p.first.serial() >= r.before {
		return false
	}
	return len(group) > 1 || isEmpty(live.between(p.first, p.last, nil))
}

// clearNotices removes the files with which earlier Writers have announced removals, once no pack
// is left whose removal could be pending. set must be the live set of all snapshots.
func (w *Writer) clearNotices(ctx context.Context, set *liveSet) error {
	r := &w.removals
	if len(r.earlier) == 0 {
		return nil
	}
	if err := w.repo.refreshPacks(ctx); err != nil {
		return err
	}
	for group := range w.repo.packs.Load().groups(contents) {
		if r.mayBePending(group, set.live) {
			return nil
		}
	}
	if err := w.tidy(ctx, r.earlier...); err != nil {
		return err
	}
	r.earlier = nil
	r.before = 0
	return nil
}
