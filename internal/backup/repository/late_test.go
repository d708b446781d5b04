package repository

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"ostor/internal/backup/backend"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// landFailed applies the writes and removals that the backend has answered with an error, as if
// they happened late.
func (m *memory) landFailed() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, do := range m.failed {
		do()
	}
	m.failed = nil
}

// notices returns the files in the backend that announce pending removals of packs.
func (s *site) notices() []string {
	names, _ := s.below(locksDir + "/" + noticeStem)
	return names
}

// reclaim acts like a backup whose snapshot did not fit. It writes the store's contents to the
// backend be, commits nothing, and calls Reclaim.
func (s *site) reclaim(be backend.Backend) error {
	ctx := s.Context()
	l, err := TakeLock(ctx, s.backend, 1, s.local, func(error) {})
	if err != nil {
		return err
	}
	defer l.Release(ctx)
	repo := s.open()
	repo.backend = be
	w, err := repo.NewWriter(ctx, l)
	if err != nil {
		return err
	}
	for _, content := range s.now {
		if _, err := w.Put(sourceIDOf(content), []byte(content)); err != nil {
			return errors.Join(err, w.Flush())
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	_, err = w.Reclaim(ctx)
	return err
}

// TestFailedChangesLandLate checks that failed writes and removals harm no snapshot if they happen
// late. The backend fails from the nth change of a prune or a reclaim on, for each n. The store
// then gets back all contents that were about to be removed, and the failed changes happen after
// some later backups.
func TestFailedChangesLandLate(t *testing.T) {
	t.Parallel()
	for name, step := range map[string]func(*site) error{
		"prune":   func(s *site) error { return s.backup(0) },
		"reclaim": func(s *site) error { return s.reclaim(s.backend) },
	} {
		t.Run(name, func(t *testing.T) {
			base := newSite(t)
			// The prune will rewrite the first of these packs, and remove the later ones.
			for range 3 {
				base.churn(12, 12)
				must.Succeed(base, base.backup(keepAll))
			}
			base.now["stays"] = "in the last pack"
			base.churn(6, 12)
			must.Succeed(base, base.backup(keepAll))
			base.now = state{"stays": base.now["stays"], "new": "in no snapshot"}

			// Run the step again and again, and let the backend accept one more change each time
			// before it fails. Stop when the step succeeds.
			try := longtest.Sample(t, 12)
			for changes, failed := 0, true; failed; changes++ {
				for delay := range 4 {
					if !try() {
						continue
					}
					s := base.clone()
					s.backend.changes = changes
					failed = step(s) != nil
					s.backend.changes = -1
					s.goOnUntilLanded(delay, fmt.Sprintf("change %d lands after %d backups", changes+1, delay))
				}
			}
		})
	}
}

// goOnUntilLanded puts all earlier contents into the store again, and makes as many backups as the
// parameter "delay" says. The third backup, if there is one, prunes. goOnUntilLanded then lets the
// failed writes and removals take effect. It checks that the snapshots can be restored, and that a
// final prune leaves no file that announces removals.
func (s *site) goOnUntilLanded(delay int, when string) {
	for i, old := range s.states {
		for key, content := range old {
			s.now[fmt.Sprint("again", i, key)] = content
		}
	}
	s.now["again"] = s.now["new"]
	for _, keep := range []int{keepAll, keepAll, 2}[:delay] {
		must.Succeed(s, s.backup(keep))
	}
	saved := s.open().Snapshots()
	s.backend.landFailed()
	repo := s.open()
	// The oldest snapshot may be gone, because one of the late changes was its removal by a prune.
	if !slices.ContainsFunc(repo.Snapshots(), saved[0].is) {
		saved = saved[1:]
	}
	if !s.restores(repo, saved) {
		s.Fatalf("%s: a snapshot differs", when)
	}
	// Skip the verification if the late change was the second copy of a snapshot that has just
	// expired. That looks like damage (late_snapshots.go).
	oldest, err := repo.Snapshot(s.Context(), saved[0])
	must.Succeed(s, err)
	if repo.Snapshots()[0].ID != oldest.Follows {
		s.wantIntact(when)
	}
	must.Succeed(s, s.backup(0))
	s.wantIntact(when + ", after a prune")
	if left := s.notices(); len(left) > 0 {
		s.Fatalf("%s: %q is left after a prune", when, left)
	}
}

// TestNoticeKeepsNeededContents checks that a notice, the file that announces pending removals of
// packs, does not make a backup store again what the snapshots still need.
func TestNoticeKeepsNeededContents(t *testing.T) {
	s := newSite(t)
	s.churn(20, 20)
	must.Succeed(t, s.backup(keepAll))
	before, _ := s.below(contents.dir())
	// Write an empty notice, and then back up a second name for each content.
	_, err := s.backend.Write(t.Context(), s.open().newFile(locksDir, noticeStem).name, nil)
	must.Succeed(t, err)
	for key, content := range maps.Clone(s.now) {
		s.now["copy of "+key] = content
	}
	must.Succeed(t, s.backup(keepAll))
	if after, _ := s.below(contents.dir()); !slices.Equal(after, before) {
		t.Errorf("the packs are %q, want %q", after, before)
	}
}

// noRoomForNotices is a backend that is so full that it refuses an empty file.
type noRoomForNotices struct{ *memory }

func (b noRoomForNotices) Write(ctx context.Context, name string, data []byte) (backend.Stamp, error) {
	if strings.HasPrefix(name, locksDir) {
		return "", fault.New(fault.NoSpace, "full")
	}
	return b.memory.Write(ctx, name, data)
}

// TestRemovalsNeedNoRoom checks that Reclaim removes packs even if the backend is too full for the
// empty file that announces these removals.
func TestRemovalsNeedNoRoom(t *testing.T) {
	s := newSite(t)
	must.Succeed(t, s.backup(keepAll))
	s.now["new"] = "in no snapshot"
	must.Succeed(t, s.reclaim(noRoomForNotices{s.backend}))
	if left, _ := s.below(contents.dir()); len(left) > 0 {
		t.Errorf("%q is left", left)
	}
}

// TestOnlyStraysAreIgnored removes the names of a snapshot that has only one copy. That counts as
// damage, unless the snapshot has appeared late, after the next snapshot was made.
func TestOnlyStraysAreIgnored(t *testing.T) {
	for _, late := range []bool{false, true} {
		t.Run(fmt.Sprint("late ", late), func(t *testing.T) {
			s := newSite(t)
			s.now["a"] = "first"
			must.Succeed(t, s.backup(keepAll))
			kept, _ := s.below(names.dir())
			s.now["b"] = "second"
			must.Succeed(t, s.backup(keepAll))
			packs, _ := s.below(names.dir())
			files := s.open().Snapshots()[1].files
			text := s.backend.files[files[0].name]
			// For a late snapshot, hide both copies while the next snapshot is made.
			if late {
				delete(s.backend.files, files[0].name)
				delete(s.backend.files, files[1].name)
			}
			must.Succeed(t, s.backup(keepAll))
			// Leave the second snapshot with one copy.
			s.backend.files[files[0].name] = text
			delete(s.backend.files, files[1].name)
			if n := len(s.open().Snapshots()); n != 3 {
				t.Fatalf("%d snapshots while all can be restored", n)
			}

			// Remove the packs of names that the second backup has written.
			for _, name := range packs {
				if !slices.Contains(kept, name) {
					delete(s.backend.files, name)
				}
			}
			// Verify all contents.
			if f := s.verify(1); f.Clean() != late {
				t.Fatalf("broken: %v", f.Broken)
			}
			if late {
				must.Succeed(t, s.backup(keepAll))
				if _, stays := s.backend.files[files[0].name]; stays {
					t.Error("a backup has left the stray")
				}
			}
		})
	}
}
