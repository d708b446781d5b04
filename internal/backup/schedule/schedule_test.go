package schedule_test

import (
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
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/storetest"
)

// TestAnotherRepositoryAtTheSamePath swaps the disk between two starts. The last backup and the
// last verification of the first disk do not count for the second one.
func TestAnotherRepositoryAtTheSamePath(t *testing.T) {
	dir := t.TempDir()
	other := t.TempDir()
	c := storetest.Config(t)
	c.BackupDir = t.TempDir()
	c.BackupEvery = time.Hour
	e, err := daemon.OpenEnv(c, dir, slog.New(slog.DiscardHandler))
	must.Succeed(t, err)
	// serveUntil runs the store until the function "verified" returns a time that is not zero,
	// which shows that the schedule has made a backup and verified it.
	serveUntil := func(verified func() time.Time) {
		t.Helper()
		s, err := ostor.Start(t.Context(), ostor.Options{Dir: dir, Config: &c})
		must.Succeed(t, err)
		for deadline := time.Now().Add(2 * time.Minute); verified().IsZero(); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Error("the repository gets no backup, or no verification")
				break
			}
		}
		must.Succeed(t, s.Close())
	}
	serveUntil(func() time.Time {
		state, err := discovery.ReadBackups(e.FS)
		must.Succeed(t, err)
		return state.Verified
	})

	// Make another repository by hand, and move it to the schedule's path.
	byHand := backup.Backup{Env: e, Backend: backend.Dir(other), Rate: backup.Unlimited}
	r, err := byHand.Run(t.Context(), time.Time{})
	must.Succeed(t, err)
	// Remove the catalog, as if that backup had been made long ago.
	must.Succeed(t, e.FS.Remove(discovery.BackupsDir+"/catalog."+r.Repository))
	must.Succeed(t, os.Rename(c.BackupDir, filepath.Join(t.TempDir(), "first")))
	must.Succeed(t, os.Rename(other, c.BackupDir))
	serveUntil(func() time.Time {
		last, err := discovery.LastVerification(e.FS, r.Repository)
		must.Succeed(t, err)
		return last
	})
}
