package fsbackend

import (
	"errors"
	"io"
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
	return giveTree(dir, filepath.Base(path), user, group)
}

// GiveDir gives a directory to a user, with all that is below some of its names. The directory
// comes last, so its owner shows that the rest is done.
func GiveDir(path string, names []string, user int) error {
	dir, err := os.OpenRoot(path)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	for _, name := range names {
		if err := giveTree(dir, name, user, -1); err != nil {
			return err
		}
	}
	if now, _, err := owner(dir, "."); err != nil || now == user {
		return err
	}
	return dir.Lchown(".", user, -1)
}

// giveTree skips files that are gone, because services may run.
func giveTree(dir *os.Root, top string, user, group int) error {
	return fs.WalkDir(dir.FS(), top, func(name string, _ fs.DirEntry, err error) error {
		now := user
		if err == nil {
			now, _, err = owner(dir, name)
		}
		if err == nil && now != user { // on some mounts, all files have one owner that cannot change
			err = dir.Lchown(name, user, group)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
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
	return makeOnHost("mkdir", path, func(dir int, name string) error { return unix.Mkdirat(dir, name, 0o700) })
}

// MakeHostFile is MakeHostDir for an empty file (0600).
func MakeHostFile(path string) error {
	return makeOnHost("create", path, func(dir int, name string) error {
		fd, err := unix.Openat(dir, name, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, 0o600)
		if err != nil {
			return err
		}
		return unix.Close(fd)
	})
}

// OpenHostFile opens a file outside the mount for reading and writing. It makes a missing one with
// MakeHostFile, and takes the second step if the file's creator was killed before it.
func OpenHostFile(path string) (*os.File, error) {
	if err := MakeHostFile(path); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0) // refuses a directory, whose files must not be given away
	if err != nil {
		return nil, err
	}
	if err := InheritOwner(path); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

func makeOnHost(op, path string, makeAt func(dir int, name string) error) error {
	path = filepath.Clean(path)
	create := func(dir int, name string) error {
		if err := retry(func() error { return makeAt(dir, name) }); err != nil {
			return &fs.PathError{Op: op, Path: path, Err: err}
		}
		return nil
	}
	user, group, ok := heirIn(filepath.Dir(path))
	if !ok {
		return create(unix.AT_FDCWD, path)
	}
	// The owner may be unable to reach the parent by its path.
	parent, err := unix.Open(filepath.Dir(path), openDirFlags|unix.O_CLOEXEC, 0)
	if err != nil {
		return &fs.PathError{Op: op, Path: path, Err: err}
	}
	defer func() { _ = unix.Close(parent) }()
	return createFor(user, group, func() error { return create(parent, filepath.Base(path)) },
		func() error { return InheritOwner(path) })
}

// heirIn returns who gets what this process makes in dir, if that is another user.
func heirIn(dir string) (user, group int, ok bool) {
	var st unix.Stat_t
	if os.Geteuid() != 0 || unix.Stat(dir, &st) != nil {
		return 0, 0, false
	}
	return int(st.Uid), int(st.Gid), st.Uid != 0
}

// FinishHostDir takes the second step of a MakeHostDir that was killed, or that another process is
// still in. Call it before the first use of a directory that only ostor makes.
func FinishHostDir(path string) error {
	user, group, ok := heirIn(filepath.Dir(path))
	if !ok {
		return nil
	}
	if err := giveEmptyDir(unix.AT_FDCWD, path, user, group); err != nil {
		return &fs.PathError{Op: "chown", Path: path, Err: err}
	}
	return nil
}

// giveEmptyDir gives a directory of root to a user if it is empty, and leaves all else alone. The
// user could remove and make such a directory, so they gain nothing by renaming one to this name.
func giveEmptyDir(dir int, name string, user, group int) error {
	fd, err := retryInterrupted(func() (int, error) {
		return unix.Openat(dir, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	})
	if err != nil {
		return nil //nolint:nilerr // a link, or the caller's next step meets the error
	}
	f := os.NewFile(uintptr(fd), name)
	defer func() { _ = f.Close() }()
	var st unix.Stat_t
	if err := retry(func() error { return unix.Fstat(fd, &st) }); err != nil || st.Uid != 0 {
		return err
	}
	if _, err := f.Readdirnames(1); !errors.Is(err, io.EOF) {
		return err
	}
	return retry(func() error { return unix.Fchown(fd, user, group) })
}

// createForOwner creates a file or directory that must get the owner of the FS's root directory. A
// file system without owners refuses chown, and needs no change.
func (o *osFS) createForOwner(create func() error, chown func(user, group int) error) error {
	user, group, ok := o.heir()
	if !ok {
		return create()
	}
	return createFor(user, group, create, func() error {
		_ = chown(user, group)
		return nil
	})
}

// heir is heirIn for the FS's root directory.
func (o *osFS) heir() (user, group int, ok bool) {
	var st unix.Stat_t
	if os.Geteuid() != 0 || unix.Fstat(int(o.root.Fd()), &st) != nil {
		return 0, 0, false
	}
	return int(st.Uid), int(st.Gid), st.Uid != 0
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
