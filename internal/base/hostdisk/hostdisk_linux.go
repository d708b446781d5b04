package hostdisk

import (
	"os"

	"golang.org/x/sys/unix"
)

// CreateUnnamed creates a file in a directory that disappears when it is closed.
func CreateUnnamed(dir string) (*os.File, error) {
	if f, err := os.OpenFile(dir, os.O_RDWR|os.O_EXCL|unix.O_TMPFILE, 0o600); err == nil {
		return f, nil
	}
	return createUnlinked(dir) // not all file systems have O_TMPFILE
}

func isMemory(st *unix.Statfs_t) bool {
	kind := uint32(st.Type)
	return kind == unix.TMPFS_MAGIC || kind == unix.RAMFS_MAGIC
}
