//go:build linux

package soak

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"ostor/internal/testkit/must"
)

// accident is the loss of files or names with which a round of the test ends, together with its
// repair. The repairs follow docs/reference/repair.md.
type accident struct {
	name   string
	happen func(u *run, t *testing.T)
}

var noAccident = accident{"no-accident", func(*run, *testing.T) {}}

// loseTree kills the store under load, and runs fsck. Then it deletes the B-tree files of an object
// server, which have its records of objects, and lets fsck rebuild them.
var loseTree = accident{"lose-tree", func(u *run, t *testing.T) {
	u.underLoad(t, func() {
		u.awaitWrites(t, 60)
		u.processes.EndAll(syscall.SIGKILL)
	})
	if err := u.ctl(t.Context(), "fsck"); err != nil {
		t.Error(err)
	}
	server := pick(u.r, u.descriptor().Class(0)...).String()
	trees, err := filepath.Glob(filepath.Join(u.first.Dir, "services", server, "gen", "*", "tree-*"))
	must.Succeed(t, err)
	for _, tree := range trees {
		must.Succeed(t, os.Remove(tree))
	}
	if err := u.ctl(t.Context(), "fsck", "--rebuild", "--object-server", server); err != nil {
		t.Error(err)
	}
	u.processes.StartAll()
	u.check(t)
}}

// loseNameServer deletes the directory of a name server, and restores that server from the last
// name backup.
var loseNameServer = accident{"lose-name-server", func(u *run, t *testing.T) {
	u.processes.EndAll(syscall.SIGKILL)
	server := pick(u.r, u.descriptor().Names...).String()
	must.Succeed(t, os.RemoveAll(filepath.Join(u.first.Dir, "services", server)))
	u.restore(t, someKeys, "--service", server)
}}

// returnToBackup rolls all name servers back to the last name backup.
var returnToBackup = accident{"return-to-backup", func(u *run, t *testing.T) {
	u.processes.EndAll(syscall.SIGTERM)
	u.restore(t, allKeys, "--all")
}}

// restore restores names from the last name backup, starts the store, and checks it. args choose
// the name servers to restore. The parameter "which" says whether that affects all keys, or only
// some.
func (u *run) restore(t *testing.T, which extent, args ...string) {
	must.Succeed(t, u.ctl(t.Context(), append([]string{"restore", "--backup-dir", u.path("backups")}, args...)...))

	// Accept the exit code 1. fsck exits with it if the restore has brought back the names of
	// objects that clients have deleted since the backup, and whose bytes are gone.
	err := u.ctl(t.Context(), "fsck", "--rebuild")
	exit, exited := errors.AsType[*exec.ExitError](err)
	foundLosses := exited && exit.ExitCode() == 1
	if err != nil && !foundLosses {
		t.Fatal(err)
	}
	must.Succeed(t, u.ctl(t.Context(), "confirm-names"))
	u.processes.StartAll()
	for _, c := range u.clients {
		c.returnTo(u.backup, which)
	}
	u.check(t)
}

// makeBackup makes a name backup of all name servers, and retries until it succeeds.
func (u *run) makeBackup(t *testing.T) {
	wait.For(t, "a backup", func() error { return u.backUp(t) })
}

// tryBackup tries once to make a name backup, and only logs a failure.
func (u *run) tryBackup(t *testing.T) {
	if err := u.backUp(t); err != nil {
		t.Logf("no backup: %v", err)
	}
}

// backUp makes one name backup of the running store. It records when the backup ran, and whether it
// has failed.
func (u *run) backUp(t *testing.T) error {
	must.Succeed(t, os.MkdirAll(u.path("backups"), 0o700))
	from := u.clock.now()
	err := u.ctl(t.Context(), "backup", "--all", "--running", "--backup-dir", u.path("backups"))
	u.backup = period{from, u.clock.now()}
	u.backupFailed = err != nil
	return err
}
