package fsbackend

import (
	"errors"
	"io/fs"

	"ostor/internal/base/together"
)

// SyncDirs is SyncDir for several directories at the same time.
func SyncDirs(fsys FS, dirs ...string) error {
	return together.Each(len(dirs), len(dirs), func(i int) error { return fsys.SyncDir(dirs[i]) })
}

// SyncRemovals is SyncDir after files were removed from the directory of a generation. It returns
// nil when the directory is gone: several packages have files in it, and package store removes it
// as soon as the last of them is removed.
func SyncRemovals(fsys FS, dir string) error {
	if err := fsys.SyncDir(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
