package hostdisk

import (
	"os"

	"golang.org/x/sys/unix"
)

// CreateUnnamed creates a file without a name in dir. The file disappears when it is closed.
func CreateUnnamed(dir string) (*os.File, error) { return createUnlinked(dir) }

func isMemory(st *unix.Statfs_t) bool { return unix.ByteSliceToString(st.Fstypename[:]) == "tmpfs" }

// blockBytes returns the unit of the block counts. On macOS that is f_bsize, and the best size for
// transfers is f_iosize.
func blockBytes(st *unix.Statfs_t) int64 { return int64(st.Bsize) }

// overwrites returns Unknown, because the file systems of macOS are not classified.
func overwrites(*unix.Statfs_t) Overwrites { return Unknown }
