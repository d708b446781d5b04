package hostdisk

import (
	"os"

	"golang.org/x/sys/unix"
)

// CreateUnnamed creates a file without a name in dir. The file disappears when it is closed.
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

// blockBytes returns the unit of the block counts, which is f_frsize. f_bsize is the best size for
// transfers, and is 256 times as large on virtiofs. f_bsize is the unit only if f_frsize is not
// set.
func blockBytes(st *unix.Statfs_t) int64 {
	if st.Frsize > 0 {
		return int64(st.Frsize) //nolint:unconvert // other processors have another type
	}
	return int64(st.Bsize) //nolint:unconvert // other processors have another type
}

// zfsMagic is f_type of OpenZFS, which is no part of Linux.
const zfsMagic = 0x2fc12fc1

// overwrites tells from the type of a file system whether it overwrites bytes in place.
func overwrites(st *unix.Statfs_t) Overwrites {
	switch uint32(st.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC:
		return InPlace
	case unix.BTRFS_SUPER_MAGIC, unix.BCACHEFS_SUPER_MAGIC, zfsMagic:
		return CopyOnWrite
	}
	return Unknown
}
