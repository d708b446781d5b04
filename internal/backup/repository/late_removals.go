package repository

import (
	"context"
	"strings"
	"sync"

	"ostor/internal/fault"
)

// A removal that has failed, or whose process was killed, may still happen at any later time
// (package fsbackend, "Failed calls"). No name is used twice, and no snapshot needed the pack. But
// the pack is still listed, so a later backup could find a content in it, and rely on it again.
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
//  3. The notice goes when no pack is left that it can be about. Those are the packs that no
//     snapshot needs, and the packs that overlap others, as they do after a rewrite.
//
//  4. A backend that is too full for a notice gets it as soon as a removal has made room.
//
//     Why: removing packs must work on a full backend.

// noticeStem names the notices, which are empty files beside the locks. That directory exists, and
// keys that may not remove backups may remove files there. The names are longer than those of
// locks, so no release takes one for a lock.
const noticeStem = "removing"

// removals is what a Writer knows about removals of packs that are in doubt.
type removals struct {
	earlier []file                   // the notices of earlier Writers
	before  uint64                   // they are about blobs with lower serials; 0 = there are none
	live    func() (*liveSet, error) // reads the snapshots when it is first called

	mu     sync.Mutex // held while the notice is written
	notice file       // of this Writer; no name = there is none
	failed bool       // one of its removals may still happen
}

// readNotices finds the notices of earlier Writers.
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
	r.live = sync.OnceValues(func() (*liveSet, error) {
		return w.repo.mark(ctx, w.repo.Snapshots(), func(*Entry) error { return nil })
	})
	return nil
}

// mayReuse reports whether a new snapshot may refer to a stored content (rule 2).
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

// removePacks is the only way in which packs are removed. The step that calls it ends with
// endRemovals.
func (w *Writer) removePacks(ctx context.Context, packs []pack) error {
	return each(ctx, packs, func(ctx context.Context, p pack) error {
		if err := w.leaveNotice(ctx); err != nil {
			return err
		}
		err := w.remove(ctx, p.file)
		if err != nil && fault.KindOf(err) != fault.Denied {
			w.removals.mu.Lock()
			w.removals.failed = true
			w.removals.mu.Unlock()
		}
		return err
	})
}

// leaveNotice writes the notice of this Writer, unless it exists or has no room (rules 1 and 4).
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

// endRemovals takes the notice of this Writer back, unless a removal is in doubt. A notice that
// stays by mistake only costs time, so errors are ignored.
func (w *Writer) endRemovals(ctx context.Context) {
	r := &w.removals
	if r.failed {
		// The notice may have had no room before. It is about all older blobs, so it replaces the
		// earlier ones.
		if w.leaveNotice(ctx) == nil && r.notice.name != "" {
			_ = w.remove(ctx, r.earlier...)
		}
		return
	}
	if r.notice.name != "" {
		_ = w.remove(ctx, r.notice)
		r.notice = file{} // Its removal may be in doubt too.
	}
}

// suspects reports whether a notice of an earlier Writer can be about a pack of a group (rule 3).
func (r *removals) suspects(group []pack, live *RefSet) bool {
	p := group[0]
	if p.first.kind() != contents || p.first.serial() >= r.before {
		return false
	}
	return len(group) > 1 || isEmpty(live.between(p.first, p.last, nil))
}

// settle removes the notices of earlier Writers if their packs are gone. m has all snapshots.
func (w *Writer) settle(ctx context.Context, set *liveSet) error {
	r := &w.removals
	if len(r.earlier) == 0 {
		return nil
	}
	if err := w.repo.refreshPacks(ctx); err != nil {
		return err
	}
	for group := range w.repo.packs.Load().groups(contents) {
		if r.suspects(group, set.live) {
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
