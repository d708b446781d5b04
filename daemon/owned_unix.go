package daemon

import (
	"io/fs"
	"os"
	"os/user"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// userOf returns the user that owns a file, -1 if that is not known.
func userOf(st fs.FileInfo) int {
	if s, ok := st.Sys().(*syscall.Stat_t); ok {
		return int(s.Uid)
	}
	return -1
}

// ownerOf returns the id of the user that owns the file at path, or -1 if that is not known.
func ownerOf(path string) int {
	st, err := os.Stat(path)
	if err != nil {
		return -1
	}
	return userOf(st)
}

// mayCreateIn reports whether this user may create files in a directory.
func mayCreateIn(dir string) bool { return unix.Access(dir, unix.W_OK|unix.X_OK) == nil }

// serviceUser returns the id of the user ostor, as whom the systemd units in contrib run the
// services. It returns -1 if this host has no such user.
func serviceUser() int {
	u, err := user.Lookup("ostor")
	if err != nil {
		return -1
	}
	id, err := strconv.Atoi(u.Uid)
	if err != nil {
		return -1
	}
	return id
}
