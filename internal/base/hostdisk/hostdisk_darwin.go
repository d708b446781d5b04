package hostdisk

import (
	"os"

	"golang.org/x/sys/unix"
)

// CreateUnnamed creates a file in a directory that disappears when it is closed.
func CreateUnnamed(dir string) (*os.File, error) { return createUnlinked(dir) }

func isMemory(st *unix.Statfs_t) bool { return unix.ByteSliceToString(st.Fstypename[:]) == "tmpfs" }
