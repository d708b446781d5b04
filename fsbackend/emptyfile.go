package fsbackend

import (
	"errors"
	"io/fs"
	"path"
)

// EnsureEmptyFile creates an empty file, and makes its name durable. The file may exist already.
// Such a file records a fact by its name alone.
func EnsureEmptyFile(fsys FS, name string) error {
	f, err := fsys.Create(name)
	if err == nil {
		err = errors.Join(f.Sync(), f.Close())
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}

	// Sync the directory even if the file has existed, because the process that created it may have
	// been interrupted before its own sync.
	dir := path.Dir(name)
	if dir == "." {
		dir = "" // the name of the root in an FS
	}
	return fsys.SyncDir(dir)
}
