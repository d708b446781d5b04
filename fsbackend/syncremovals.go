package fsbackend

import (
	"errors"
	"io/fs"
)

// SyncRemovals is SyncDir after files were removed from the directory of a generation. It returns
// nil when the directory is gone: several packages have files in it, and package store removes it
// as soon as the last of them is removed.
func SyncRemovals(fsys FS, dir string) error {
	if err := fsys.SyncDir(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
