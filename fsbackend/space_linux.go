package fsbackend

import (
	"math"
	"runtime"

	"golang.org/x/sys/unix"
)

// Space is for [SpaceOf].
func (o *osFS) Space() (Space, bool) {
	defer runtime.KeepAlive(o)
	var st unix.Statfs_t
	if err := retry(func() error { return unix.Fstatfs(int(o.root.Fd()), &st) }); err != nil || st.Blocks == 0 {
		return Space{}, false
	}
	s := Space{FreeBytes: st.Bavail * uint64(st.Bsize), FreeFiles: st.Ffree}
	if st.Files == 0 {
		s.FreeFiles = math.MaxUint64
	}
	switch st.Type {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.TMPFS_MAGIC, unix.OVERLAYFS_SUPER_MAGIC:
		s.Local = true
		if st.Bfree > st.Bavail && unix.Geteuid() == 0 { // ext4 keeps some blocks for root
			s.FreeBytes = st.Bfree * uint64(st.Bsize)
		}
	}
	return s, true
}
