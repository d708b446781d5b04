package fsbackend

import (
	"errors"

	"golang.org/x/sys/unix"

	"ostor/internal/fault"
)

// openDirFlags are the flags for opening a directory only to reach the names in it.
const openDirFlags = unix.O_RDONLY | unix.O_DIRECTORY

// chooseOpener always returns the same opener on macOS. It uses O_NOFOLLOW_ANY, which needs macOS
// 11.
func chooseOpener(int) opener {
	return func(root int, name string, flags int, mode uint32) (int, error) {
		return unix.Openat(root, name, flags|unix.O_CLOEXEC|unix.O_NOFOLLOW_ANY, mode)
	}
}

// checkMount refuses network file systems. Their caches cannot be bypassed on macOS, so
// ReadUncachedAt could return old bytes of a file that another host has written. Local disks need
// no additional open flags for writing, so writeFlags is always 0.
func checkMount(root int, _ string) (writeFlags int, err error) {
	var st unix.Statfs_t
	if err := retry(func() error { return unix.Fstatfs(root, &st) }); err != nil {
		return 0, err
	}
	if st.Flags&unix.MNT_LOCAL == 0 {
		return 0, fault.New(fault.NotSupported,
			"this is a network file system: on macOS, ostor can only use local disks")
	}
	return 0, nil
}

// Datasync calls Sync, because os.File.Sync uses fcntl(F_FULLFSYNC) on macOS. A plain fsync(2)
// would leave the bytes in the disk's cache, where a power failure can destroy them.
func (f *osHandle) Datasync() error { return f.Sync() }

// allocate is not supported. F_PREALLOCATE does not extend the file, and ftruncate(2) would cut off
// bytes that another goroutine appends at the same time.
func allocate(int, int64, int64) error { return unix.ENOTSUP }

// punchHole frees a range, which must consist of whole blocks of the file system. It passes an
// Fstore_t where F_PUNCHHOLE expects an fpunchhole_t. That works because the first four fields of
// Fstore_t have the layout of fpunchhole_t: flags, reserved, offset and length.
func punchHole(fd int, off, length int64) error {
	return unix.FcntlFstore(uintptr(fd), unix.F_PUNCHHOLE, &unix.Fstore_t{Offset: off, Length: length})
}

// dropCache does nothing. The cache of a local disk is always current.
func dropCache(int, int64, int64) error { return nil }

// openDirect opens the file of descriptor fd a second time and turns off caching for the new
// descriptor (F_NOCACHE). It opens the file by name, and fails when the name leads to another file.
func openDirect(f *osHandle, fd int) (int, error) {
	// Open the name again, with the same access mode.
	flags := unix.O_RDONLY
	if f.writable {
		flags = f.fs.writeFlags
	}
	direct, err := f.fs.openat(f.name, flags|unix.O_NONBLOCK, 0)
	if err != nil {
		return -1, err
	}

	// Check that the name still leads to the same file. If so, turn off caching.
	var want, got unix.Stat_t
	err = unix.Fstat(fd, &want)
	if err == nil {
		err = unix.Fstat(direct, &got)
	}
	sameFile := want.Dev == got.Dev && want.Ino == got.Ino
	if err == nil && !sameFile {
		err = unix.ESTALE
	}
	if err == nil {
		_, err = unix.FcntlInt(uintptr(direct), unix.F_NOCACHE, 1)
	}
	if err != nil {
		_ = unix.Close(direct)
		return -1, err
	}
	return direct, nil
}

// asUser would create a file or directory with the ids of another user, but that is not supported
// on macOS. There, root creates the name as itself, and then changes its owner.
func asUser(int, int, func() error) error { return errors.ErrUnsupported }

// bypassPageCache is never called on macOS. Only mounts of ceph-fuse need it, and checkMount
// refuses such mounts.
func bypassPageCache(int) error { return unix.ENOTSUP }
