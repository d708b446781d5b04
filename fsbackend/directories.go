package fsbackend

import (
	"context"
	"errors"
	"io/fs"
	"path"
)

// ListIfExists is FS.List, but it returns no names and no error for a directory that is missing.
func ListIfExists(fsys FS, dir string) ([]string, error) {
	names, err := fsys.List(dir)
	return names, unlessMissing(err)
}

// RemoveIfExists is FS.Remove, but it returns no error for a name that is missing.
func RemoveIfExists(fsys FS, name string) error {
	return unlessMissing(fsys.Remove(name))
}

// RemoveAll removes a file, or a directory with all that is in it. The name need not exist. The
// removal is durable after a SyncDir of the directory that had the name.
func RemoveAll(ctx context.Context, fsys FS, name string) error {
	info, err := fsys.Stat(name)
	if err != nil {
		return unlessMissing(err)
	}
	// Empty a directory first.
	if info.Dir && !info.Link {
		names, err := ListIfExists(fsys, name)
		if err != nil {
			return err
		}
		for _, base := range names {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := RemoveAll(ctx, fsys, path.Join(name, base)); err != nil {
				return err
			}
		}
	}
	return RemoveIfExists(fsys, name)
}

// unlessMissing returns nil if err says that a name does not exist, and otherwise err.
func unlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
