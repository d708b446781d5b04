package schedule_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ostor"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/backup"
	"ostor/internal/backup/backend"
)

// TestAnotherRepositoryAtTheSamePath swaps the disk between two starts. The last backup and the
// last verification of the first disk do not count for the second one.
func TestAnotherRepositoryAtTheSamePath(t *testing.T) {
	no := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	run, err := os.MkdirTemp("", "run") // short enough for sockets
	no(err)
	t.Cleanup(func() { _ = os.RemoveAll(run) })
	c, dir, other := daemon.Defaults(), t.TempDir(), t.TempDir()
	c.Local, c.Run, c.BackupDir, c.BackupEvery = t.TempDir(), run, t.TempDir(), time.Hour
	e, err := daemon.OpenEnv(c, dir, slog.New(slog.DiscardHandler))
	no(err)
	serveUntil := func(verified func() time.Time) {
		t.Helper()
		s, err := ostor.Start(t.Context(), ostor.Options{Dir: dir, Config: &c})
		no(err)
		for patience := time.Now().Add(2 * time.Minute); verified().IsZero(); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(patience) {
				t.Error("the repository gets no backup, or no verification")
				break
			}
		}
		no(s.Close())
	}
	serveUntil(func() time.Time {
		state, err := discovery.ReadBackups(e.FS)
		no(err)
		return state.Verified
	})

	byHand := backup.Backup{Env: e, Backend: backend.Dir(other), Rate: backup.Unlimited}
	r, err := byHand.Run(t.Context(), time.Time{})
	no(err)
	no(e.FS.Remove(discovery.BackupsDir + "/catalog." + r.Repository)) // that backup was long ago
	no(errors.Join(os.Rename(c.BackupDir, filepath.Join(t.TempDir(), "first")), os.Rename(other, c.BackupDir)))
	serveUntil(func() time.Time {
		last, err := discovery.LastVerification(e.FS, r.Repository)
		no(err)
		return last
	})
}
