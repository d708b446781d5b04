package fsbackend

import (
	"strings"

	"golang.org/x/sys/unix"
)

// chooseOpener returns the best way to open names below the directory root. Linux has openat2 since
// version 5.6, and gVisor does not have it. Seccomp filters answer it with ENOSYS or EPERM: the
// filters of older container runtimes, and of systemd's RestrictSUIDSGID.
//
// The choice is made once, because a later EPERM can be the answer for one file.
func chooseOpener(root int) opener {
	fd, err := retryInterrupted(func() (int, error) { return openAtOnce(root, ".", openDirFlags, 0) })
	if err != nil {
		return openInSteps
	}
	_ = unix.Close(fd)
	return openAtOnce
}

// openAtOnce is an opener with one system call.
func openAtOnce(root int, name string, flags int, mode uint32) (int, error) {
	return unix.Openat2(root, name, &unix.OpenHow{
		Flags:   uint64(flags | unix.O_CLOEXEC | unix.O_NOFOLLOW),
		Mode:    uint64(mode),
		Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_MAGICLINKS,
	})
}

// openInSteps is an opener that opens each part of the name in the descriptor of the part before
// it. No part is looked up twice, so a link that replaces a directory meanwhile is not followed.
// os.Root does not serve here: it follows links that stay below its root.
func openInSteps(root int, name string, flags int, mode uint32) (int, error) {
	part, rest, more := strings.Cut(name, "/")
	if !more {
		return unix.Openat(root, part, flags|unix.O_CLOEXEC|unix.O_NOFOLLOW, mode)
	}
	dir, err := unix.Openat(root, part, openDirFlags|unix.O_CLOEXEC|unix.O_NOFOLLOW, 0)
	if err == unix.ENOTDIR && isLink(root, part) {
		err = unix.ELOOP // as openat2 says; callers take ENOTDIR for a stray file
	}
	if err != nil {
		return -1, err
	}
	defer func() { _ = unix.Close(dir) }()
	return openInSteps(dir, rest, flags, mode)
}

func isLink(dir int, name string) bool {
	var st unix.Stat_t
	return unix.Fstatat(dir, name, &st, unix.AT_SYMLINK_NOFOLLOW) == nil && st.Mode&unix.S_IFMT == unix.S_IFLNK
}
