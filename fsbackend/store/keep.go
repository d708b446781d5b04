package store

import (
	"path"

	"ostor/fsbackend"
)

// KeepName is an empty file in a service's directory. While it exists, nothing of earlier
// generations is removed: neither logs and trees nor files of other packages. A rebuild creates it
// when it had to leave something out, because a later try or another host may be able to read more.
// AcceptLoss removes it.
const KeepName = "keep-old-generations"

// KeepOld creates the file KeepName, durably.
func KeepOld(fsys fsbackend.FS, dir string) error {
	return fsbackend.EnsureEmptyFile(fsys, path.Join(dir, KeepName))
}

// KeepsOld reports whether the file KeepName exists.
func KeepsOld(fsys fsbackend.FS, dir string) (bool, error) {
	return fsbackend.Exists(fsys, path.Join(dir, KeepName))
}
