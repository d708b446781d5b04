package fsbackend

import "unsafe"

// DirectAlign is the alignment in bytes that direct I/O needs for memory, offset and length. It is
// enough for every file system we tested.
const DirectAlign = 4096

// DirectWriter is a file that supports direct writes, which bypass the page cache. Use
// [WriteDirectAt], which works for all files.
type DirectWriter interface {
	// WriteDirectAt is like WriteAt. Bytes that are not aligned go through the page cache.
	WriteDirectAt(p []byte, off int64) (n int, err error)
}

// WriteDirectAt is f.WriteAt for large pieces that will not be read again soon. It promises the
// same. When the file and the mount support it, the bytes go to the disk without a copy in the page
// cache.
//
// Copying into fresh pages is most of the CPU time of a large buffered write: on ext4, 16 MiB in
// pieces of 1 MiB cost 19 to 29 ms of CPU buffered and 2 ms direct. Direct writes
// are faster from about 128 KiB on. p should come from [AlignedBuffer].
func WriteDirectAt(f File, p []byte, off int64) (n int, err error) {
	if d, ok := f.(DirectWriter); ok {
		return d.WriteDirectAt(p, off)
	}
	return f.WriteAt(p, off)
}

// CacheHidesDirectWrites reports whether a buffered read on this mount returned old bytes after a
// direct write of the same host. Since then, all writes are buffered. The first direct write of a
// file checks this, so call CacheHidesDirectWrites after one.
func CacheHidesDirectWrites(fsys FS) bool {
	for {
		switch f := fsys.(type) {
		case *osFS:
			return f.staleAfterDirect.Load()
		case interface{ Unwrap() FS }:
			fsys = f.Unwrap()
		default:
			return false
		}
	}
}

// AlignedBuffer returns n zero bytes whose address is a multiple of DirectAlign.
func AlignedBuffer(n int) []byte {
	b := make([]byte, n+DirectAlign)
	skip := (DirectAlign - int(uintptr(unsafe.Pointer(unsafe.SliceData(b)))%DirectAlign)) % DirectAlign
	return b[skip : skip+n : skip+n]
}

// isAligned reports whether direct I/O can use p at off.
func isAligned(p []byte, off int64) bool {
	return len(p) > 0 && uintptr(unsafe.Pointer(unsafe.SliceData(p)))%DirectAlign == 0 && off%DirectAlign == 0 &&
		len(p)%DirectAlign == 0
}
