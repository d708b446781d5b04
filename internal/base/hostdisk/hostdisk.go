// Package hostdisk makes temporary files on a disk of this host, and tells whether it has room.
package hostdisk

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// Disk describes a file system.
type Disk struct {
	Free     int64 // bytes
	IsMemory bool
}

// Of describes the file system of a directory.
func Of(dir string) (Disk, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return Disk{}, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return Disk{Free: int64(st.Bavail * uint64(st.Bsize)), IsMemory: isMemory(&st)}, nil
}

// createUnlinked creates a file and removes its name.
func createUnlinked(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, "unnamed-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
