package backup

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"ostor/backups"
	"ostor/daemon"
	"ostor/fsbackend"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/names"
	"ostor/internal/backup/repository"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// PrepareDir prepares the directory for a new repository. It creates a missing directory, and
// refuses one that has other files. It does nothing for a bucket, or if the repository exists.
func (b *Backup) PrepareDir(ctx context.Context, say, warn func(string)) error {
	dir, isDir := b.Backend.(backend.Dir)
	if !isDir || repository.Exists(ctx, dir) {
		return nil
	}
	entries, err := os.ReadDir(string(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return b.makeDir(string(dir), say, warn)
	}
	if err != nil || !slices.ContainsFunc(entries, IsForeign) {
		return err
	}
	if remains, err := repository.HasRemains(ctx, dir); remains || err != nil {
		// The files are the remains of a former repository. Do not refuse them here, because the
		// backup will refuse them with better advice.
		return err
	}
	return fault.New(fault.Exists, "%s has other files: name a new directory, such as %s", dir,
		filepath.Join(string(dir), "ostor"))
}

// RunChecked is like [Backup.Run], but first checks a repository's directory: it must be outside of
// the store, and its file system must be mounted.
func (b *Backup) RunChecked(ctx context.Context, keepSince time.Time) (Report, error) {
	dir, isDir := b.Backend.(backend.Dir)
	if isDir {
		isNew := !repository.Exists(ctx, dir)
		if err := b.checkDir(string(dir), isNew); err != nil {
			return Report{}, err
		}
	}
	r, err := b.Run(ctx, keepSince)
	// Remember the directory's file system, so that a later backup notices if it is not mounted.
	if isDir && r.Snapshot != nil {
		names.RememberDir(b.Env, string(dir))
	}
	return r, err
}

// checkDir refuses a directory that is inside the store, or that has no repository (empty) and
// whose file system seems not to be mounted.
func (b *Backup) checkDir(dir string, empty bool) error {
	err := names.CheckDir(b.Env, dir, empty)
	if fault.KindOf(err) == fault.Unavailable { // the directory's file system is not mounted
		return goneError{err}
	}
	return err
}

// makeDir creates the directory of a new repository. A missing directory can also mean that its
// disk is not mounted, and backups would then fill the disk below the mount point. So makeDir
// creates only the last element of the path, and nothing in a directory that looks like an unused
// mount point.
func (b *Backup) makeDir(dir string, say, warn func(string)) error {
	// Refuse a directory inside the store, or on a file system that seems not to be mounted.
	// "empty" says that the directory has no repository.
	const empty = true
	if err := b.checkDir(dir, empty); err != nil {
		return err
	}
	// If this host remembers backups in the directory, only the operator may decide to begin afresh
	// there.
	known, err := daemon.KnowsBackupDir(b.Env.Config, dir)
	if err != nil {
		return err
	}
	if known && !b.mayBeginAfresh() {
		return goneError{fault.New(fault.Precondition, "%s had snapshots, and is gone: is its disk mounted? To begin "+
			"afresh there, add --new-repository", dir)}
	}
	parent := filepath.Dir(dir)
	entries, err := os.ReadDir(parent)
	// An empty directory on the same device as its own parent may be a mount point without its
	// disk.
	isUnusedMountPoint := err == nil && len(entries) == 0 && sameDevice(parent, filepath.Dir(parent))
	if errors.Is(err, fs.ErrNotExist) || isUnusedMountPoint {
		return fault.New(fault.NotFound, "%s is missing or empty: is its disk mounted? If the repository belongs "+
			"there, run mkdir -p %s", parent, cli.Quote(dir))
	}
	if err := daemon.MakeDir(dir); err != nil {
		return err
	}
	say(escape.Sprintf("made the directory %s", dir))
	if sameDevice(dir, b.Env.Path) {
		warn("it is on the file system of the store, so the loss of that disk takes both")
	}
	return nil
}

// IsForeign reports whether an entry in a directory for backups belongs to somebody else. Name
// backups are not foreign, and neither is what a file system or an interrupted first backup leaves.
func IsForeign(e fs.DirEntry) bool {
	return !backups.IsOwn(e) && !fsbackend.IsClutter(e.Name()) &&
		!slices.Contains([]string{"lost+found", "lock", "locks", "header", backend.Unfinished}, e.Name())
}

// IsNewDir reports whether a directory does not exist, and this host has never made backups to it.
func IsNewDir(c daemon.Config, dir string) bool {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	known, err := daemon.KnowsBackupDir(c, dir)
	return err == nil && !known
}

// sameDevice reports whether two paths exist and are on the same file system.
func sameDevice(a, b string) bool {
	var first, second unix.Stat_t
	return unix.Stat(a, &first) == nil && unix.Stat(b, &second) == nil && first.Dev == second.Dev
}
