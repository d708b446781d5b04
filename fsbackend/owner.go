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

// The services of a cluster need not run as root, but administrators run commands as root. So a
// file or directory that root makes in a directory of another user gets that user as its owner.
// Otherwise the services could not read it.
//
// Where it can, root creates the name as that user. Elsewhere it takes two steps: it creates the
// name as root, and then changes the owner. A process can be killed between these steps.

// InheritOwner gives path, and everything below it, the owner of the directory that path is in. It
// does nothing unless this process runs as root.
//
// That owner may change the directory meanwhile. InheritOwner uses os.Root, so that the owner
// cannot obtain files outside of the directory by planting a symbolic link.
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
	if err != nil || user == 0 { // If the directory belongs to root, there is nothing to change.
		return err
	}
	return giveTree(dir, filepath.Base(path), user, group)
}

// ChownDir makes user the owner of the directory path, and of the trees with the given names in it.
// The directory itself changes its owner last, so its owner shows whether the work is complete.
func ChownDir(path string, names []string, user int) error {
	dir, err := os.OpenRoot(path)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	const keepGroup = -1
	for _, name := range names {
		if err := giveTree(dir, name, user, keepGroup); err != nil {
			return err
		}
	}
	if current, _, err := owner(dir, "."); err != nil || current == user {
		return err
	}
	return dir.Lchown(".", user, keepGroup)
}

// giveTree changes the owner of top and of everything below it. It skips files that disappear
// meanwhile, because services may be running.
func giveTree(dir *os.Root, top string, user, group int) error {
	return fs.WalkDir(dir.FS(), top, func(name string, _ fs.DirEntry, err error) error {
		current := user
		if err == nil {
			current, _, err = owner(dir, name)
		}
		// Skip files that have the right owner. On some mounts, all files have the same owner,
		// which cannot be changed.
		if err == nil && current != user {
			err = dir.Lchown(name, user, group)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

// owner returns the user and group ids of a name in dir. It does not follow a symbolic link.
func owner(dir *os.Root, name string) (user, group int, err error) {
	info, err := dir.Lstat(name)
	if err != nil {
		return 0, 0, err
	}
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid), nil
}

// MakeHostDir makes one directory (0700) outside the mount, and fails like os.Mkdir. If this
// process runs as root, the directory gets the owner of its parent.
func MakeHostDir(path string) error {
	return makeOnHost("mkdir", path, func(dir int, name string) error { return unix.Mkdirat(dir, name, 0o700) })
}

// MakeHostFile makes an empty file (0600) outside the mount, and fails if the name exists. If this
// process runs as root, the file gets the owner of its directory.
func MakeHostFile(path string) error {
	return makeOnHost("create", path, func(dir int, name string) error {
		fd, err := unix.Openat(dir, name, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, 0o600)
		if err != nil {
			return err
		}
		return unix.Close(fd)
	})
}

// OpenHostFile opens a file outside the mount for reading and writing. It creates a missing file
// with MakeHostFile. If this process runs as root, it also gives an existing file the owner of its
// directory, because the file's creator may have been killed before it did that.
func OpenHostFile(path string) (*os.File, error) {
	if err := MakeHostFile(path); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	// Open the file before changing its owner, because the open fails for a directory. InheritOwner
	// would change the owner of a directory's contents too.
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	if err := InheritOwner(path); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// makeOnHost creates path by calling makeAt. If this process runs as root, the new name gets the
// owner of its parent. op names the operation in errors.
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
		// No change of owner is needed.
		return create(unix.AT_FDCWD, path)
	}
	// Open the parent directory while still acting as the user root, because the new owner may not
	// be allowed to reach it by its path.
	parent, err := unix.Open(filepath.Dir(path), openDirFlags|unix.O_CLOEXEC, 0)
	if err != nil {
		return &fs.PathError{Op: op, Path: path, Err: err}
	}
	defer func() { _ = unix.Close(parent) }()
	createInParent := func() error { return create(parent, filepath.Base(path)) }
	chown := func() error { return InheritOwner(path) }
	return createFor(user, group, createInParent, chown)
}

// heirIn returns the owner that new names in dir must get, which is the owner of dir. ok is true
// only if this process runs as root and dir belongs to another user.
func heirIn(dir string) (user, group int, ok bool) {
	var st unix.Stat_t
	if os.Geteuid() != 0 || unix.Stat(dir, &st) != nil {
		return 0, 0, false
	}
	return int(st.Uid), int(st.Gid), st.Uid != 0
}

// FinishHostDir gives a directory the owner of its parent, if the directory is empty and belongs to
// the user root. That completes a MakeHostDir that has created the directory as root, but was
// killed before it changed the owner, or is still running in another process. Call it before the
// first use of a directory that only ostor makes.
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

// giveEmptyDir makes user the owner of name if that is an empty directory that belongs to root. It
// leaves anything else alone. This is safe even if the user has renamed one of root's directories
// to this name, because the user could have replaced an empty directory with a new one anyway.
func giveEmptyDir(dir int, name string, user, group int) error {
	fd, err := retryInterrupted(func() (int, error) {
		return unix.Openat(dir, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	})
	if err != nil {
		// Ignore the error. Either the name is a symbolic link, which must be left alone, or the
		// caller's next step fails too.
		return nil //nolint:nilerr // a link, or the caller's next step meets the error
	}
	f := os.NewFile(uintptr(fd), name)
	defer func() { _ = f.Close() }()

	// Stop unless the directory belongs to root.
	var st unix.Stat_t
	if err := retry(func() error { return unix.Fstat(fd, &st) }); err != nil || st.Uid != 0 {
		return err
	}
	// Stop unless the directory is empty, in which case reading a name returns io.EOF.
	if _, err := f.Readdirnames(1); !errors.Is(err, io.EOF) {
		return err
	}
	return retry(func() error { return unix.Fchown(fd, user, group) })
}

// createForOwner calls create, and makes sure that the new file or directory gets the owner of the
// FS's root directory. It ignores an error of chown: a file system without owners refuses chown,
// and needs no change.
func (o *osFS) createForOwner(create func() error, chown func(user, group int) error) error {
	user, group, ok := o.heir()
	if !ok {
		// No change of owner is needed.
		return create()
	}
	return createFor(user, group, create, func() error {
		_ = chown(user, group)
		return nil
	})
}

// heir returns the owner that new names in this FS must get, which is the owner of the FS's root
// directory. ok is true only if this process runs as root and that directory belongs to another
// user.
func (o *osFS) heir() (user, group int, ok bool) {
	var st unix.Stat_t
	if os.Geteuid() != 0 || unix.Fstat(int(o.root.Fd()), &st) != nil {
		return 0, 0, false
	}
	return int(st.Uid), int(st.Gid), st.Uid != 0
}

// createFor lets root call create as another user, so that the name never belongs to root, even if
// the process is killed. Where only root may create the name, as on a FUSE mount that admits nobody
// else, createFor calls create as root, and then giveAway to change the owner.
func createFor(user, group int, create, giveAway func() error) error {
	if err := asUser(user, group, create); err == nil || errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := create(); err != nil {
		return err
	}
	return giveAway()
}
