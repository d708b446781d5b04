package fsbackend

import (
	"errors"
	"io/fs"
)

// Touch modifies a directory without changing its contents: it creates an empty file with the given
// name, and removes it again. Several callers may use the same name. A crash can leave the empty
// file behind.
func Touch(fsys FS, name string) error {
	f, err := fsys.Create(name)
	if err == nil {
		err = f.Close()
	}
	// If the file exists, another caller has created it, or a crash has left it behind.
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return RemoveIfExists(fsys, name)
}
