package fsbackend

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// The services of a cluster need not run as root, but administrators run commands as root. What
// root makes in a directory of another user therefore goes to that user. Otherwise the services
// could not read it.

// InheritOwner gives path, and everything below it, the owner of the directory that path is in. It
// does nothing unless this process runs as root.
//
// That owner may change the directory meanwhile. With os.Root, a link that they put there does not
// give them files outside of it.
func InheritOwner(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	dir, err := os.OpenRoot(filepath.Dir(path))
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	user, group, err := owner(dir, ".")
	if err != nil || user == 0 {
		return err
	}
	return fs.WalkDir(dir.FS(), filepath.Base(path), func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		now, _, err := owner(dir, name)
		if err != nil || now == user { // on some mounts, all files have one owner that cannot change
			return err
		}
		return dir.Lchown(name, user, group)
	})
}

func owner(dir *os.Root, name string) (user, group int, err error) {
	info, err := dir.Lstat(name)
	if err != nil {
		return 0, 0, err
	}
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid), nil
}

// MakeHostDir makes one directory (0700) outside the mount, and fails like os.Mkdir. Under root,
// the directory appears with the owner of its parent.
func MakeHostDir(path string) error {
	path = filepath.Clean(path)
	var st unix.Stat_t
	if os.Geteuid() != 0 || unix.Stat(filepath.Dir(path), &st) != nil || st.Uid == 0 {
		return os.Mkdir(path, 0o700)
	}
	// The owner may be unable to reach the parent by its path.
	parent, err := unix.Open(filepath.Dir(path), openDirFlags|unix.O_CLOEXEC, 0)
	if err != nil {
		return &fs.PathError{Op: "mkdir", Path: path, Err: err}
	}
	defer func() { _ = unix.Close(parent) }()
	return createFor(int(st.Uid), int(st.Gid), func() error {
		if err := retry(func() error { return unix.Mkdirat(parent, filepath.Base(path), 0o700) }); err != nil {
			return &fs.PathError{Op: "mkdir", Path: path, Err: err}
		}
		return nil
	}, func() error { return InheritOwner(path) })
}

// createForOwner creates a file or directory that must get the owner of the FS's root directory. A
// file system without owners refuses chown, and needs no change.
func (o *osFS) createForOwner(create func() error, chown func(user, group int) error) error {
	var st unix.Stat_t
	if os.Geteuid() != 0 || unix.Fstat(int(o.root.Fd()), &st) != nil || st.Uid == 0 {
		return create()
	}
	return createFor(int(st.Uid), int(st.Gid), create, func() error {
		_ = chown(int(st.Uid), int(st.Gid))
		return nil
	})
}

// createFor lets root create a name as another user, so that no kill can leave the name with root.
// Where only root may create it, as on a FUSE mount that admits nobody else, it takes two steps.
func createFor(user, group int, create, giveAway func() error) error {
	if err := asUser(user, group, create); err == nil || errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := create(); err != nil {
		return err
	}
	return giveAway()
}
