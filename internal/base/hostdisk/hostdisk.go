// Package hostdisk reads the figures of a file system that this host has mounted, and makes
// temporary files on it. No other package interprets the fields of statfs, or st_blocks.
package hostdisk

import (
	"errors"
	"math"
	"math/bits"
	"os"

	"golang.org/x/sys/unix"
)

// MaxBytes is the largest size that this package reports. Some file systems without a limit claim
// more, and callers must be able to add to a size.
const MaxBytes = 1 << 62

// Disk describes a file system.
type Disk struct {
	// Size is the capacity in bytes, or 0 if the file system reports none. In that case nothing
	// suggests that a write would fail, so Free is MaxBytes, unless the file system is in memory.
	Size        int64
	Free        int64  // bytes that any user can still write
	FreeForRoot int64  // like Free, but includes the blocks that the file system keeps for root
	FreeFiles   uint64 // inodes; math.MaxUint64 if the file system has no such limit
	IsMemory    bool
	Overwrites  Overwrites
}

// Overwrites says whether a file system overwrites bytes in place, or writes the new bytes
// elsewhere.
type Overwrites uint8

const (
	// Unknown is for all network and FUSE mounts, and for other types that are not listed here.
	Unknown Overwrites = iota
	// InPlace is for ext4, XFS, tmpfs and overlays.
	InPlace
	// CopyOnWrite is for btrfs, ZFS and bcachefs. They need free space even to overwrite.
	CopyOnWrite
)

// Of describes the file system of a directory.
func Of(dir string) (Disk, error) {
	disk, err := read(func(st *unix.Statfs_t) error { return unix.Statfs(dir, st) })
	if err != nil {
		return Disk{}, &os.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return disk, nil
}

// OfDescriptor describes the file system of an open file or directory.
func OfDescriptor(fd int) (Disk, error) {
	disk, err := read(func(st *unix.Statfs_t) error { return unix.Fstatfs(fd, st) })
	return disk, os.NewSyscallError("fstatfs", err)
}

// read calls statfs and describes its result. It retries when a signal interrupts the call, which
// can happen on FUSE and NFS.
func read(statfs func(*unix.Statfs_t) error) (Disk, error) {
	var st unix.Statfs_t
	err := statfs(&st)
	for err == unix.EINTR {
		err = statfs(&st)
	}
	if err != nil {
		return Disk{}, err
	}
	return describe(&st), nil
}

// describe interprets the fields of statfs. They are unsigned, but file systems put -1 into a field
// that they do not define, and BSD servers report negative free space once root's blocks are in
// use.
func describe(st *unix.Statfs_t) Disk {
	disk := Disk{FreeFiles: st.Ffree, IsMemory: isMemory(st), Overwrites: overwrites(st)}
	if int64(st.Files) <= 0 || int64(st.Ffree) < 0 {
		disk.FreeFiles = math.MaxUint64 // the file system reports no limit on inodes
	}
	unit := blockBytes(st)
	disk.Size = bytesOf(int64(st.Blocks), unit)
	if disk.Size == 0 {
		// If the file system reports no size, its space counts as unlimited, unless it is a file
		// system in memory.
		if !disk.IsMemory {
			disk.Free = MaxBytes
			disk.FreeForRoot = MaxBytes
		}
		return disk
	}

	// Make the figures consistent: Free <= FreeForRoot <= Size.
	disk.Free = min(bytesOf(int64(st.Bavail), unit), disk.Size)
	disk.FreeForRoot = max(min(bytesOf(int64(st.Bfree), unit), disk.Size), disk.Free)
	return disk
}

// Allocated returns the bytes that a file occupies, given st_blocks of stat. That field counts
// units of 512 bytes on every file system. st_blksize is only a hint for the size of writes.
func Allocated(blocks int64) int64 { return bytesOf(blocks, 512) }

// bytesOf returns blocks times unit, but at most MaxBytes. A negative argument counts as 0.
func bytesOf(blocks, unit int64) int64 {
	if blocks <= 0 || unit <= 0 {
		return 0
	}
	high, low := bits.Mul64(uint64(blocks), uint64(unit))
	if high != 0 || low > MaxBytes {
		return MaxBytes
	}
	return int64(low)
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
