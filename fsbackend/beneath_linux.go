package fsbackend

import (
	"strings"

	"golang.org/x/sys/unix"
)

// chooseOpener returns the best way to open names below the directory root: openat2 if it works,
// and otherwise one openat for each part of the name. Linux has openat2 since version 5.6, and
// gVisor does not have it. The seccomp filters of older container runtimes, and of systemd's
// RestrictSUIDSGID, answer it with ENOSYS or EPERM.
//
// The choice is made once. A later EPERM could also mean that one file is forbidden.
func chooseOpener(root int) opener {
	// Try openat2 once, on the root directory itself.
	fd, err := retryInterrupted(func() (int, error) { return openAtOnce(root, ".", openDirFlags, 0) })
	if err != nil {
		return openInSteps
	}
	_ = unix.Close(fd)
	return openAtOnce
}

// openAtOnce is an opener that resolves the whole name in one system call, openat2.
func openAtOnce(root int, name string, flags int, mode uint32) (int, error) {
	return unix.Openat2(root, name, &unix.OpenHow{
		Flags:   uint64(flags | unix.O_CLOEXEC | unix.O_NOFOLLOW),
		Mode:    uint64(mode),
		Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_MAGICLINKS,
	})
}

// openInSteps is an opener that opens the parts of the name one by one, each relative to the
// descriptor of its parent. No part is looked up twice, so a link that replaces a directory
// meanwhile is not followed. os.Root cannot do this job, because it follows links that stay below
// its root.
func openInSteps(root int, name string, flags int, mode uint32) (int, error) {
	part, rest, more := strings.Cut(name, "/")
	if !more {
		return unix.Openat(root, part, flags|unix.O_CLOEXEC|unix.O_NOFOLLOW, mode)
	}
	dir, err := unix.Openat(root, part, openDirFlags|unix.O_CLOEXEC|unix.O_NOFOLLOW, 0)
	if err == unix.ENOTDIR && isLink(root, part) {
		// Report a link as openat2 does. Callers would take ENOTDIR to mean a stray file.
		err = unix.ELOOP
	}
	if err != nil {
		return -1, err
	}
	defer func() { _ = unix.Close(dir) }()
	return openInSteps(dir, rest, flags, mode)
}

// isLink reports whether name is a symbolic link in the directory with the descriptor dir.
func isLink(dir int, name string) bool {
	var st unix.Stat_t
	if unix.Fstatat(dir, name, &st, unix.AT_SYMLINK_NOFOLLOW) != nil {
		return false
	}
	return st.Mode&unix.S_IFMT == unix.S_IFLNK
}
