package fsbackend

import (
	"errors"

	"golang.org/x/sys/unix"
)

// NextHole returns where the first hole at or after an offset begins. The end of the file counts as
// a hole. Holes within a file are found only on a local disk, because elsewhere each call could
// cost a round trip. A hole is no proof of damage, because a file system may store zeros as a hole.
func NextHole(file File, off int64) (int64, error) {
	// Strip all wrappers, because only a file of the operating system can seek a hole.
	for {
		wrapper, wraps := file.(interface{ Unwrap() File })
		if !wraps {
			break
		}
		file = wrapper.Unwrap()
	}
	if f, ok := file.(*osFile); ok {
		if hole, known := f.seekHole(off); known {
			return hole, nil
		}
	}
	// The holes within the file are unknown, so report its end.
	size, err := file.Size()
	return max(size, off), err
}

// seekHole asks the kernel for the first hole at or after off. The result "known" is false if the
// file is not on a local disk, or if the call fails. The call moves the descriptor's offset, which
// is harmless because no other operation uses that offset.
func (f *osFile) seekHole(off int64) (hole int64, known bool) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	if mount := f.h.fs; !OnLocalDisk(mount) {
		return 0, false
	}
	err := f.h.call("seek", func(fd int) (err error) {
		hole, err = unix.Seek(fd, off, unix.SEEK_HOLE)
		if errors.Is(err, unix.ENXIO) { // The file ends before off.
			hole = off
			err = nil
		}
		return err
	})
	return hole, err == nil
}
