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

// target is the directory into which a whole store is restored. The restore creates a marker file
// in it first, and removes that file last. The marker keeps services from starting. So in a
// directory with a marker, all files of a store come from a restore, and may be removed.
//
// The marker gets the plan of the restore: its repository, its snapshot and the numbers of servers.
// A restore continues only if it finds its own plan there. Any other restore starts over, because
// it would otherwise mix two snapshots.
type target struct {
	dir       string
	marker    *os.File // the marker file, which is locked while this restore runs
	plan      string   // identifies this restore; it is written to the marker once the volumes exist
	continues bool     // the marker had the same plan, so an interrupted restore is continued
	made      bool     // this restore has created the directory
}

var (
	// Every store has all directories in mainDirs. A single one of them does not prove that there
	// is a store: Docker has a directory "volumes" too.
	mainDirs  = []string{"volumes", "services", "control"}
	storeDirs = slices.Concat(mainDirs, logDirs)
)

// CheckTarget returns fault.Exists unless a directory is empty, is missing, or has an unfinished
// restore. The directory may also contain the local directories of this host, and what the
// surviving processes of a lost store have written.
func CheckTarget(dir string, c daemon.Config) error {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	// Collect the names of the files that are allowed in the directory.
	allowed := []string{formerLogs}
	if wasEmptied(dir, c) {
		allowed = append(allowed, storeDirs...)
	}
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == discovery.UnfinishedRestore }) {
		allowed = slices.Concat(allowed, []string{discovery.UnfinishedRestore}, storeDirs)
	}
	// The directory may contain this host's local directories, unless they are inside one of the
	// store's own folders.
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

// checkOutside refuses to restore into a directory that is inside the folders of the repository or
// of a store. Backups and servers remove files there, and take foreign files for damage.
func checkOutside(dir, repo string) error {
	isInside := func(name string) bool { return parse.IsBelow(dir, filepath.Join(repo, name)) }
	if filepath.IsAbs(repo) && slices.ContainsFunc(repository.Dirs(), isInside) {
		return fault.New(fault.Invalid, "%s is in the repository: restore into a directory outside of it", dir)
	}

	// Walk up from dir. Refuse it if it is in a folder such as "volumes" whose parent is a store.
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
		// A directory counts as a store if it has all of mainDirs.
		if slices.Contains(storeDirs, filepath.Base(path)) && !slices.ContainsFunc(mainDirs, lacks) {
			return fault.New(fault.Invalid, "%s is in the store %s: restore into a directory outside of it", dir, store)
		}
	}
	return nil
}

// claimTarget creates and locks the marker file of an unfinished restore in the target directory.
// The marker is durable before anything else is written, so that a power cut never leaves a partly
// restored store without its marker. "plan" is a text that names the repository, the snapshot and
// the numbers of servers. An interrupted restore is continued only if its marker has the same text.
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
	// t.made records that this restore creates the directory.
	t := &target{dir: dir, plan: plan, made: errors.Is(err, fs.ErrNotExist)}
	if err := daemon.MakeRestoreDir(dir); err != nil {
		return nil, err
	}

	// Create the marker, unless another restore has begun here, and lock it.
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
	lockErr := syscall.Flock(int(t.marker.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	// If the file system has no locks, the restore that has made the marker may still be running.
	// With --takeover, the operator says that it has ended.
	otherMayRun := begun && !c.Takeover
	if err := checkAlone(dir, lockErr, otherMayRun); err != nil {
		return nil, err
	}
	earlierPlan, err := io.ReadAll(t.marker)
	if err != nil {
		return nil, err
	}
	if err := fsbackend.InheritOwner(name); err != nil {
		return nil, err
	}
	if err := fsbackend.SyncHostDir(dir); err != nil {
		return nil, err
	}

	// Continue an interrupted restore with the same plan. Otherwise wait until the processes of a
	// former store have exited, and remove what was left.
	t.continues = string(earlierPlan) == plan
	if t.continues {
		return t, nil
	}
	hadPlan := len(earlierPlan) > 0
	if !t.made && mayHaveSurvivors(dir, c, hadPlan) {
		if err := t.awaitSurvivors(ctx, to); err != nil {
			return nil, err
		}
	}
	return t, t.clear()
}

// mayHaveSurvivors reports whether processes of a former store may still use dir, the target
// directory of a restore.
//
// hadPlan says that an earlier restore into dir got far enough to create the volumes, and to write
// its plan (a text that identifies the restore) to the marker file discovery.UnfinishedRestore.
func mayHaveSurvivors(dir string, c daemon.Config, hadPlan bool) bool {
	if wasEmptied(dir, c) {
		return true
	}
	// On a shared file system, whose scheme is not "file", the former store may have processes on
	// other hosts that have not written anything since its files were lost. If an earlier restore
	// has written its plan, that restore has waited for these processes already.
	return !hadPlan && daemon.SchemeOf(dir) != "file"
}

// checkAlone refuses a restore that could disturb another restore. The parameter "locking" is the
// error from the attempt to lock the marker file of an unfinished restore. If the file system has
// no locks, only the operator knows whether the restore that made the marker has ended. otherMayRun
// says that the marker existed already, and that the operator has not given --takeover.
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

// clear removes all that a restore has created, except the marker file of the unfinished restore.
// It first erases the plan in that file, which identifies the restore. If the process were killed
// and left the plan beside half of the files, the next restore would continue with these files.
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

// laidOut records that the volumes of the new store exist. It writes t.plan, which identifies this
// restore, to the marker file of the unfinished restore. From then on, a restore with the same plan
// continues instead of starting over.
func (t *target) laidOut() error {
	if _, err := t.marker.WriteAt([]byte(t.plan), 0); err != nil {
		return err
	}
	return t.marker.Sync()
}

// finish removes the marker file of the unfinished restore, so that the services of the store can
// start.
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
		// Ignore the error. The removal fails if this host's local directories are inside, and then
		// the directory should stay.
		_ = os.Remove(t.dir)
	}
	return err
}

func (t *target) close() { _ = t.marker.Close() }
