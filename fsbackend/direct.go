package fsbackend

import (
	"slices"
	"strings"
	"unsafe"
)

// DirectAlign is the alignment in bytes that direct I/O needs for memory, offset and length. It is
// enough for every file system we tested.
const DirectAlign = 4096

// DirectWriter is a file that supports direct writes, which bypass the page cache. Use
// [WriteDirectAt], which works for all files.
type DirectWriter interface {
	// WriteDirectAt is like WriteAt. Bytes that are not aligned go through the page cache.
	WriteDirectAt(p []byte, off int64) (n int, err error)
}

// WriteDirectAt is f.WriteAt for large pieces that will not be read again soon. It makes the same
// promises as WriteAt. When the file and the mount support it, the bytes go to the disk without a
// copy in the page cache.
//
// Copying into fresh pages is most of the CPU time of a large buffered write: on ext4, 16 MiB in
// pieces of 1 MiB cost 19 to 29 ms of CPU buffered and 2 ms direct. Direct writes are faster from
// about 128 KiB on. p should come from [AlignedBuffer].
func WriteDirectAt(f File, p []byte, off int64) (n int, err error) {
	if d, ok := f.(DirectWriter); ok {
		return d.WriteDirectAt(p, off)
	}
	return f.WriteAt(p, off)
}

// DirectReader is a file that supports direct reads, which bypass the page cache. Use
// [ReadDirectAt], which works for all files.
type DirectReader interface {
	// ReadDirectAt is like ReadAt. Bytes that are not aligned go through the page cache.
	ReadDirectAt(p []byte, off int64) (n int, err error)
}

// ReadDirectAt is f.ReadAt for large pieces that will not be read again soon. It makes the same
// promises as ReadAt. When the file and the mount support it, the bytes neither come from the page
// cache nor stay there, which saves a copy and fresh pages. p should come from [AlignedBuffer].
func ReadDirectAt(f File, p []byte, off int64) (n int, err error) {
	if d, ok := f.(DirectReader); ok {
		return d.ReadDirectAt(p, off)
	}
	return f.ReadAt(p, off)
}

// OnLocalDisk reports whether fsys is known to be on a block device of this host.
func OnLocalDisk(fsys FS) bool {
	mount := osOf(fsys)
	return mount != nil && slices.Contains([]string{"ext4", "xfs", "btrfs", "f2fs", "overlay"}, mount.kind)
}

// QueuesWrites reports whether a file of fsys takes only one write or sync at a time. That is true
// of FUSE mounts, because Linux holds the inode's lock until the FUSE server answers. An FS that
// has its own method QueuesWrites gives the answer itself.
func QueuesWrites(fsys FS) bool {
	if f, ok := fsys.(interface{ QueuesWrites() bool }); ok {
		return f.QueuesWrites()
	}
	mount := osOf(fsys)
	return mount != nil && strings.HasPrefix(mount.kind, "fuse")
}

// CacheHidesDirectWrites reports whether a buffered read on this mount has returned old bytes after
// a direct write of the same host. Once that has happened, all writes are buffered. The first
// direct write of a file checks for this fault, so the answer is only meaningful after a direct
// write.
func CacheHidesDirectWrites(fsys FS) bool {
	mount := osOf(fsys)
	return mount != nil && mount.staleAfterDirect.Load()
}

// osOf returns the FS of the operating system that fsys is or wraps, or nil.
func osOf(fsys FS) *osFS {
	for {
		switch f := fsys.(type) {
		case *osFS:
			return f
		case interface{ Unwrap() FS }:
			fsys = f.Unwrap()
		default:
			return nil
		}
	}
}

// AlignedBuffer returns n zero bytes whose address is a multiple of DirectAlign.
func AlignedBuffer(n int) []byte {
	// Allocate more than needed, and skip the bytes before the first aligned address.
	b := make([]byte, n+DirectAlign)
	pastBoundary := int(uintptr(unsafe.Pointer(unsafe.SliceData(b))) % DirectAlign)
	skip := (DirectAlign - pastBoundary) % DirectAlign
	return b[skip : skip+n : skip+n]
}

// isAligned reports whether direct I/O can use p at off.
func isAligned(p []byte, off int64) bool {
	address := uintptr(unsafe.Pointer(unsafe.SliceData(p)))
	return len(p) > 0 && address%DirectAlign == 0 && off%DirectAlign == 0 && len(p)%DirectAlign == 0
}
