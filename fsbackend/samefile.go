package fsbackend

import "golang.org/x/sys/unix"

// SameFile reports whether two open files of one FS are the same file, and not just files with the
// same name. It returns true if their FS cannot tell files apart.
//
// Another implementation of File can take part by having a method Identity() any. A File that wraps
// another File needs a method Unwrap() File.
func SameFile(a, b File) (bool, error) {
	first, err := identityOf(a)
	if err != nil {
		return false, err
	}
	second, err := identityOf(b)
	if err != nil {
		return false, err
	}
	return first == second, nil
}

// identityOf returns a value that differs between different files while they are open. It returns
// nil if the implementation has no such value.
func identityOf(file File) (any, error) {
	for {
		switch f := file.(type) {
		case *osFile:
			return f.inode()
		case interface{ Identity() any }:
			return f.Identity(), nil
		case interface{ Unwrap() File }:
			file = f.Unwrap()
		default:
			return nil, nil
		}
	}
}

// inode returns the numbers of the device and the inode. The kernel does not reuse them while the
// file is open.
func (f *osFile) inode() ([2]uint64, error) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	var st unix.Stat_t
	err := f.h.call("stat", func(fd int) error { return unix.Fstat(fd, &st) })
	return [2]uint64{uint64(st.Dev), st.Ino}, err //nolint:unconvert // macOS has another type
}
