package backups

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// flip changes one bit in the middle of a file.
func flip(name string) error {
	b, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	b[len(b)/2] ^= 1
	return os.WriteFile(name, b, 0o600)
}

// harms has the ways in which the tests damage a file, by their names.
var harms = map[string]func(string) error{"flipped": flip, "removed": os.Remove,
	"truncated": func(name string) error { return os.Truncate(name, 1000) }}

// runAfter is like run, but calls step before each backup of a name server, once the base of that
// backup is chosen.
func (v *volume) runAfter(keep time.Duration, step func() error) (Report, error) {
	return Run(v.Context(), v.path, Source{
		Volume: func() (discovery.Volume, error) { return v.desc, nil },
		Keys:   v.keys,
		Now:    func() time.Time { return v.now },
		Backup: func(ctx context.Context, id cluster.ServiceID, base nameserver.BackupID, w io.Writer) error {
			if err := step(); err != nil {
				return err
			}
			_, err := v.servers.Name(id).BackupSince(ctx, id, base, w)
			return err
		},
	}, v.now.Add(-keep), func(int) {})
}

// TestSuccessCanBeRestored damages the full backup on which a running backup builds. It checks that
// the run notices that and makes a new full backup, so that its success can be restored.
func TestSuccessCanBeRestored(t *testing.T) {
	t.Parallel()
	for what, harm := range harms {
		v := newVolume(t, 1)
		id := v.desc.Names[0]
		first := v.mustRun().Point.Files[0].Path
		v.now = v.now.Add(time.Hour)
		v.mustRun()
		v.change(id, 5, 5)
		v.now = v.now.Add(time.Hour)
		// Damage the full backup once, after the third run has chosen the base on which it builds.
		harmed := false
		r, err := v.runAfter(day, func() error {
			if harmed {
				return nil
			}
			harmed = true
			return harm(first)
		})
		if err != nil || r.Point.Files[0].Base != (nameserver.BackupID{}) {
			t.Fatalf("%s: the run does not back up all names: %v", what, err)
		}
		if _, states, err := v.open().All(v.now.Add(day)); err != nil || v.restored(states[0]) != v.state(id) {
			t.Errorf("%s: %v", what, err)
		}
		// The first two points depend on the damaged file, and the new one does not.
		if p := v.open().Survey(); p[0].Files[0].Err == nil || p[1].Files[0].Err == nil || p[2].Files[0].Err != nil {
			t.Errorf("%s: the survey is %+v", what, p)
		}
	}
}

// TestFilesVanishDuringRun removes files of the directory while a backup runs, and checks that the
// run does not report success.
func TestFilesVanishDuringRun(t *testing.T) {
	t.Parallel()
	for _, pattern := range []string{"*", "cluster.key", unfinished + "/*"} {
		v := newVolume(t, 1)
		v.mustRun()
		_, err := v.runAfter(day, func() error {
			names, err := filepath.Glob(filepath.Join(v.path, pattern))
			for _, name := range names {
				err = errors.Join(err, os.RemoveAll(name))
			}
			return err
		})
		if err == nil {
			t.Errorf("the run succeeds without %s", pattern)
		}
	}
}

// TestOwnerCanFollowRoot checks that during a run of root, the lock file and the unfinished
// directory belong to the owner of the backups. If root's run is killed, the owner's next run can
// then take the lock and remove what is left.
func TestOwnerCanFollowRoot(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const user = 4711
	v := newVolume(t, 1)
	if err := os.Chown(v.path, user, user); err != nil {
		t.Fatal(err)
	}
	if _, err := v.runAfter(day, func() error {
		for _, name := range []string{lockName, unfinished} {
			var st syscall.Stat_t
			if err := syscall.Stat(filepath.Join(v.path, name), &st); err != nil || st.Uid != user {
				t.Errorf("during the run, %s belongs to %d: %v", name, st.Uid, err)
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
}

// TestLastGoodBackupStays checks that a run on a full disk does not prune the oldest backup while
// it is the only intact one.
func TestLastGoodBackupStays(t *testing.T) {
	t.Parallel()
	for what, harm := range harms {
		v := newVolume(t, 1)
		want := v.state(v.desc.Names[0])
		first := v.mustRun().Point
		// Make two later backups, and damage both.
		for range 2 {
			v.now = v.now.Add(8 * day) // After more than a week, the next backup is a full one.
			if err := harm(v.mustRun().Point.Files[0].Path); err != nil {
				t.Fatal(err)
			}
		}

		// Fill the disk when all three backups have expired. The first must stay, because only it
		// is intact.
		v.now = v.now.Add(8 * day)
		// This run fails with a full disk, and is to keep the backups for only one day.
		_, err := v.runAfter(day, func() error { return &fs.PathError{Op: "write", Path: "x", Err: syscall.ENOSPC} })
		if !errors.Is(err, fault.NoSpace) {
			t.Errorf("%s: %v", what, err)
		}
		if _, states, err := v.open().All(first.Time); err != nil || v.restored(states[0]) != want {
			t.Errorf("%s: %v", what, err)
		}

		// Once there are good backups again, the old ones go.
		for range 2 {
			v.now = v.now.Add(day)
			if _, err := v.run(t.Context(), 20*time.Hour); err != nil {
				t.Fatal(err)
			}
		}
		if n := len(v.open().Points()); n != 2 {
			t.Errorf("%s: %d backups are left after two good ones", what, n)
		}
	}
}
