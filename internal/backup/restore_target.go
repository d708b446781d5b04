package backup

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/backup/repository"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// target is the directory into which a whole store is restored. Its marker is made first and
// removed last, and keeps services from starting. So all that a directory with a marker has of a
// store is from a restore, and may be removed.
//
// The marker gets the plan of the restore: its repository, its snapshot and the numbers of servers.
// A restore continues only if it finds its own plan there. Any other begins anew, because it would
// mix two snapshots.
type target struct {
	dir       string
	marker    *os.File // locked
	plan      string   // is in the marker once the volumes exist
	continues bool
	made      bool // the directory did not exist
}

var (
	mainDirs  = []string{"volumes", "services", "control"} // each store has all; Docker has volumes too
	storeDirs = slices.Concat(mainDirs, logDirs)
)

// CheckTarget returns fault.Exists unless a directory is empty, missing or an unfinished restore.
// The directories of the host may lie in it, and what the survivors of a lost store have written.
func CheckTarget(dir string, c daemon.Config) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	allowed := []string{formerLogs}
	if wasEmptied(dir, c) {
		allowed = append(allowed, storeDirs...)
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == discovery.UnfinishedRestore }) {
		allowed = slices.Concat(allowed, []string{discovery.UnfinishedRestore}, storeDirs)
	}
	for _, path := range [...]string{c.Local, c.Run} {
		name, below := daemon.NameBelow(dir, path)
		if first, _, _ := strings.Cut(name, "/"); below && !slices.Contains(storeDirs, first) {
			allowed = append(allowed, first)
		}
	}
	for _, e := range entries {
		if !slices.Contains(allowed, e.Name()) && !fsbackend.IsClutter(e.Name()) {
			return fault.New(fault.Exists, "%s is not empty: it has %q. Restore the whole store into an empty or new "+
				"directory, or one bucket into the running store with --bucket", dir, e.Name())
		}
	}
	return nil
}

// checkOutside refuses a directory in the folders of the repository or of a store. Their owners
// remove files there, and take foreign ones for damage.
func checkOutside(dir, repo string) error {
	isInside := func(name string) bool { return parse.IsBelow(dir, filepath.Join(repo, name)) }
	if filepath.IsAbs(repo) && slices.ContainsFunc(repository.Dirs(), isInside) {
		return fault.New(fault.Invalid, "%s is in the repository: restore into a directory outside of it", dir)
	}
	path, err := parse.RealPath(dir)
	if err != nil {
		return err
	}
	for ; path != "/"; path = filepath.Dir(path) {
		store := filepath.Dir(path)
		lacks := func(name string) bool {
			_, err := os.Stat(filepath.Join(store, name))
			return err != nil
		}
		if slices.Contains(storeDirs, filepath.Base(path)) && !slices.ContainsFunc(mainDirs, lacks) {
			return fault.New(fault.Invalid, "%s is in the store %s: restore into a directory outside of it", dir, store)
		}
	}
	return nil
}

// claimTarget makes and locks the marker. It is durable before anything else is written, so that a
// power cut leaves no part of a store without it.
func claimTarget(ctx context.Context, to *NewStore, plan string) (_ *target, err error) {
	dir := to.Dir
	c := to.Config
	if err := CheckTarget(dir, c); err != nil {
		return nil, err
	}
	if err := daemon.CheckRestoreMount(c, dir); err != nil {
		return nil, err
	}
	_, err = os.Stat(dir)
	t := &target{dir: dir, plan: plan, made: errors.Is(err, fs.ErrNotExist)}
	if err := daemon.MakeRestoreDir(dir); err != nil {
		return nil, err
	}
	name := filepath.Join(dir, discovery.UnfinishedRestore)
	err = fsbackend.MakeHostFile(name)
	begun := errors.Is(err, fs.ErrExist)
	if err != nil && !begun {
		return nil, err
	}
	t.marker, err = os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			t.close()
		}
	}()
	locking := syscall.Flock(int(t.marker.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if err := checkAlone(dir, locking, begun && !c.Takeover); err != nil {
		return nil, err
	}
	before, err := io.ReadAll(t.marker)
	if err != nil {
		return nil, err
	}
	if err := fsbackend.InheritOwner(name); err != nil {
		return nil, err
	}
	if err := fsbackend.SyncHostDir(dir); err != nil {
		return nil, err
	}
	t.continues = string(before) == plan
	if t.continues {
		return t, nil
	}
	// On a shared file system, the survivors on other hosts may not have written anything yet.
	if !t.made && (wasEmptied(dir, c) || len(before) == 0 && daemon.SchemeOf(dir) != "file") {
		if err := t.outlastSurvivors(ctx, to); err != nil {
			return nil, err
		}
	}
	return t, t.clear()
}

// checkAlone refuses a restore that could disturb another one. locking is the result of locking the
// marker. Without locks, only the operator knows whether the restore that made the marker has
// ended.
func checkAlone(dir string, locking error, otherMayRun bool) error {
	switch {
	case errors.Is(locking, syscall.EWOULDBLOCK):
		return fault.New(fault.Busy, "another restore into %s is running", dir)
	case locking != nil && otherMayRun:
		return fault.New(fault.Busy, "another restore into %s has begun, and the file system has no locks (%v). If "+
			"that restore has ended, add --takeover", dir, locking)
	}
	return nil
}

// clear removes what a restore has made. The plan goes first: if a kill left it beside half of the
// files, the next restore would continue with them.
func (t *target) clear() error {
	if err := t.marker.Truncate(0); err != nil {
		return err
	}
	if err := t.marker.Sync(); err != nil {
		return err
	}
	for _, name := range storeDirs {
		if err := os.RemoveAll(filepath.Join(t.dir, name)); err != nil {
			return err
		}
	}
	return fsbackend.SyncHostDir(t.dir)
}

// laidOut lets the next restore with the same plan continue.
func (t *target) laidOut() error {
	if _, err := t.marker.WriteAt([]byte(t.plan), 0); err != nil {
		return err
	}
	return t.marker.Sync()
}

// finish lets services start.
func (t *target) finish() error {
	if err := os.Remove(t.marker.Name()); err != nil {
		return err
	}
	return fsbackend.SyncHostDir(t.dir)
}

// abandon leaves the directory as it was before the restore.
func (t *target) abandon() error {
	if err := t.clear(); err != nil {
		return err
	}
	err := t.finish()
	if t.made {
		_ = os.Remove(t.dir) // unless the directories of the host are in it
	}
	return err
}

func (t *target) close() { _ = t.marker.Close() }
