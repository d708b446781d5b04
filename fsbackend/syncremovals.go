package fsbackend

import (
	"errors"
	"io/fs"

	"ostor/internal/base/together"
)

// SyncDirs is SyncDir for several directories at the same time.
func SyncDirs(fsys FS, dirs ...string) error {
	concurrency := len(dirs)
	return together.Each(len(dirs), concurrency, func(i int) error { return fsys.SyncDir(dirs[i]) })
}

// SyncRemovals makes the removal of files from a generation's directory durable. Unlike SyncDir, it
// returns nil if the directory is gone. That can happen because several packages have files in the
// directory, and package store removes it as soon as it is empty.
func SyncRemovals(fsys FS, dir string) error {
	if err := fsys.SyncDir(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
