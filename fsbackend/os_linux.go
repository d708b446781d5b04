package fsbackend

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// openDirFlags are the flags for opening a directory only to reach the names in it.
const openDirFlags = unix.O_PATH | unix.O_DIRECTORY

// checkMount returns the additional flags with which files of this mount must be opened for
// writing, so that a lost write is always reported.
//
// GlusterFS needs O_DSYNC, with which a write waits for the servers. Without that flag, GlusterFS
// answers a write before its servers have the bytes. If the quota is full by then, only the next
// sync of the file reports the loss, whichever descriptor it uses. So when another program closes
// the same file at that moment, that program gets the error. The writer's fdatasync then returns
// success although the bytes are lost. This happened for 2 of 25 writes with four readers.
func checkMount(_ int, kind string) (writeFlags int, err error) {
	if kind == "fuse.glusterfs" {
		return unix.O_DSYNC, nil
	}
	return 0, nil
}

func (f *osHandle) Datasync() error { return f.call("fdatasync", unix.Fdatasync) }

// allocate reserves space for a range of the file, and extends the file if the range ends beyond
// its end.
func allocate(fd int, off, length int64) error { return fallocate(fd, 0, off, length) }

func punchHole(fd int, off, length int64) error {
	return fallocate(fd, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, length)
}

// fallocate calls fallocate(2), and turns EPERM into ENOTSUP, because a seccomp filter forbids the
// call with EPERM. An immutable file gives EPERM too. That error is not hidden for long: callers
// fall back to writes, which such a file also refuses.
func fallocate(fd int, mode uint32, off, length int64) error {
	err := unix.Fallocate(fd, mode, off, length)
	if err == unix.EPERM {
		return unix.ENOTSUP
	}
	return err
}

// dropCache removes a range of the file from the kernel's page cache. Pages that are in use stay.
func dropCache(fd int, off, length int64) error {
	return unix.Fadvise(fd, off, length, unix.FADV_DONTNEED)
}

// openDirect opens the file of descriptor fd a second time, with O_DIRECT. It opens the descriptor
// in /proc, so that no name is looked up again.
func openDirect(_ *osHandle, fd int) (int, error) {
	mode, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
	if err != nil {
		return -1, err
	}
	// The new descriptor keeps the access mode and the O_DSYNC flag of fd.
	mode = mode&(unix.O_ACCMODE|unix.O_DSYNC) | unix.O_DIRECT | unix.O_CLOEXEC
	return unix.Open(fmt.Sprintf("/proc/self/fd/%d", fd), mode, 0)
}

// bypassPageCache keeps a file of ceph-fuse out of the kernel's cache, by setting O_DIRECT on the
// open descriptor. ceph-fuse goes on using its own cache, because it looks only at the flags with
// which the file was opened. On FUSE, O_DIRECT does not require aligned I/O.
func bypassPageCache(fd int) error {
	_, err := unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_DIRECT)
	return err
}
