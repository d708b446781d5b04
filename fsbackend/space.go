package fsbackend

import (
	"os"
	"runtime"

	"ostor/internal/base/hostdisk"
)

// Space says how much room a file system has. The numbers are stale at once, and ignore some
// quotas. So use them only as a hint that a write is not worth trying, or that space should be
// saved.
type Space struct {
	FreeBytes uint64 // the bytes that this process may use
	FreeFiles uint64 // inodes; math.MaxUint64 if the file system has no such limit

	// Local is set for a local file system that overwrites bytes in place: ext4, XFS, tmpfs and
	// overlays. Its locks work, and it never performs a write after the writing process has ended.
	Local bool

	// CopyOnWrite is set instead of Local for a local file system that needs free space even to
	// overwrite bytes: btrfs, ZFS and bcachefs. Its locks and writes are as reliable as with Local.
	// Space that it has just freed may be missing from FreeBytes for half a minute.
	CopyOnWrite bool
}

// OfThisKernel reports whether the file system is known to be local, so that no other host can use
// it. It returns false for all network and FUSE mounts.
func (s Space) OfThisKernel() bool { return s.Local || s.CopyOnWrite }

// SpaceOf returns the free space of the file system that fsys is on. ok is false if that is
// unknown.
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

// Space returns the free space of the file system. [SpaceOf] calls it.
func (o *osFS) Space() (Space, bool) {
	defer runtime.KeepAlive(o)
	disk, err := hostdisk.OfDescriptor(int(o.root.Fd()))
	if err != nil || disk.Size == 0 {
		return Space{}, false
	}
	s := Space{FreeBytes: uint64(disk.Free), FreeFiles: disk.FreeFiles}
	// On 9p, statfs shows the type of the server's file system, which would be mistaken for a local
	// one. So set neither Local nor CopyOnWrite.
	if o.kind == "9p" {
		return s, true
	}
	s.Local = disk.Overwrites == hostdisk.InPlace
	s.CopyOnWrite = disk.Overwrites == hostdisk.CopyOnWrite
	if s.Local && os.Geteuid() == 0 { // ext4 reserves some blocks for root.
		s.FreeBytes = uint64(disk.FreeForRoot)
	}
	return s, true
}

// overwriteBytes is the space that large allocations must leave free on a copy-on-write file
// system. Such a file system needs free space even to overwrite the bytes of a log.
const overwriteBytes = 1 << 20

// HasNoRoomFor reports whether an allocation of the given size would fail for lack of space. It
// judges only local file systems, and returns false for all others.
//
// Call it before a large allocation that is retried often. A failing allocation occupies the last
// free bytes for a moment, which makes smaller writes fail too.
func HasNoRoomFor(fsys FS, bytes int64) bool {
	s, ok := SpaceOf(fsys)
	switch {
	case !ok:
		return false
	case s.CopyOnWrite && bytes > overwriteBytes:
		// A large allocation must leave room for overwriting. A small one is never refused here,
		// because it may fit into space that was just freed and that FreeBytes does not show yet.
		return s.FreeBytes < uint64(bytes+overwriteBytes)
	}
	return s.Local && s.FreeBytes < uint64(bytes)
}
