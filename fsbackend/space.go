package fsbackend

import (
	"os"
	"runtime"

	"ostor/internal/base/hostdisk"
)

// Space says how much room a file system has. It is old as soon as it is known, and leaves out some
// quotas. So it can only tell that a write is not worth trying, or that space should be saved.
type Space struct {
	FreeBytes uint64 // for this process
	FreeFiles uint64 // inodes; math.MaxUint64 if the file system has no such limit

	// Local is set for a file system of this kernel that overwrites bytes in place: ext4, XFS,
	// tmpfs and overlays. Its locks work, and it performs no write of a process after the end of
	// that process.
	Local bool

	// CopyOnWrite is set in place of Local for a file system of this kernel that needs free space
	// even to overwrite bytes: btrfs, ZFS and bcachefs. Its locks and writes are as reliable. Space
	// that it has just freed may be missing from FreeBytes for half a minute.
	CopyOnWrite bool
}

// OfThisKernel reports whether the file system is known to belong to this host alone. That is not
// so for any network or FUSE mount.
func (s Space) OfThisKernel() bool { return s.Local || s.CopyOnWrite }

// SpaceOf returns the room of the file system below fsys. ok is false if it does not say.
func SpaceOf(fsys FS) (s Space, ok bool) {
	for {
		switch f := fsys.(type) {
		case interface{ Space() (Space, bool) }:
			return f.Space()
		case interface{ Unwrap() FS }:
			fsys = f.Unwrap()
		default:
			return Space{}, false
		}
	}
}

// Space is for [SpaceOf].
func (o *osFS) Space() (Space, bool) {
	defer runtime.KeepAlive(o)
	disk, err := hostdisk.OfDescriptor(int(o.root.Fd()))
	if err != nil || disk.Size == 0 {
		return Space{}, false
	}
	s := Space{FreeBytes: uint64(disk.Free), FreeFiles: disk.FreeFiles}
	if o.kind == "9p" { // its statfs shows the type of the server's file system
		return s, true
	}
	s.Local = disk.Overwrites == hostdisk.InPlace
	s.CopyOnWrite = disk.Overwrites == hostdisk.CopyOnWrite
	if s.Local && os.Geteuid() == 0 { // ext4 keeps some blocks for root
		s.FreeBytes = uint64(disk.FreeForRoot)
	}
	return s, true
}

// overwriteBytes is what large allocations leave free on a file system that copies on write, so
// that logs can go on.
const overwriteBytes = 1 << 20

// Lacks reports whether a local file system has no room for so many new bytes. Ask before a large
// allocation that is tried again and again: while it fails, it takes the last bytes from smaller
// writes.
func Lacks(fsys FS, bytes int64) bool {
	s, ok := SpaceOf(fsys)
	switch {
	case !ok:
		return false
	case s.CopyOnWrite && bytes > overwriteBytes: // a smaller one may fit into space that was just freed
		return s.FreeBytes < uint64(bytes+overwriteBytes)
	}
	return s.Local && s.FreeBytes < uint64(bytes)
}
