package fsbackend

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"ostor/internal/base/hostdisk"
	"ostor/internal/base/mountinfo"
	"ostor/internal/fault"
)

// osFS is an FS on a directory of the operating system.
type osFS struct {
	// root stays open, so that the FS keeps its directory even if the path is renamed or another
	// mount covers it.
	root *os.File
	path string
	kind string // the type of the file system; see TypeOf

	openBeneath opener
	writeFlags  int // open flags for writing; see checkMount

	// staleAfterDirect is set when a buffered read did not see a direct write of this process. From
	// then on, all writes are buffered.
	staleAfterDirect atomic.Bool
}

// opener opens a name below the directory root. It follows no symbolic link in any part of the
// name. The name is valid, so it has no ".." parts and cannot leave root.
type opener func(root int, name string, flags int, mode uint32) (int, error)

// NewOS returns the FS whose root is an existing directory. The path of the root may lead through
// symbolic links. Below the root, links are never followed.
//
// NewOS returns fs.ErrNotExist when there is no such directory, and syscall.ENOTDIR when root is
// something else. On macOS it needs version 11 and a local disk.
//
// The FS holds a descriptor of the root, so the file system cannot be unmounted. The descriptor is
// closed by the garbage collector, or by Close: the FS is an io.Closer.
func NewOS(root string) (FS, error) {
	fd, err := retryInterrupted(func() (int, error) {
		return unix.Open(root, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	})
	if err != nil {
		return nil, pathError("open", root, err)
	}
	o := &osFS{root: os.NewFile(uintptr(fd), root), path: root, openBeneath: chooseOpener(fd),
		kind: mountinfo.OfDescriptor(fd).Type}

	// Some mounts are refused, and some need additional flags to write safely.
	syncFlags, err := checkMount(fd, o.kind)
	if err != nil {
		return nil, pathError("use", root, err)
	}
	o.writeFlags = unix.O_RDWR | syncFlags

	// Check that the opener works on this directory.
	probe, err := o.openat("", openDirFlags, 0)
	if err != nil {
		return nil, pathError("open", root, err)
	}
	_ = unix.Close(probe)
	return o, nil
}

// TypeOf returns the type of the file system at a path, as in /proc/self/mountinfo. It returns ""
// when the type is unknown, which it always is on macOS.
func TypeOf(path string) string { return mountinfo.Of(path).Type }

// ValidName reports whether name is a valid name in an FS: "" for the root, or a slash-separated
// relative path without NUL bytes and without empty, "." or ".." parts.
func ValidName(name string) bool {
	if name == "" {
		return true // "" is the root directory.
	}
	return name != "." && fs.ValidPath(name) && strings.IndexByte(name, 0) < 0
}

// retryInterrupted repeats a system call while signals interrupt it.
func retryInterrupted[T any](call func() (T, error)) (T, error) {
	for {
		v, err := call()
		if err != unix.EINTR {
			return v, err
		}
	}
}

// retry is retryInterrupted for a system call that returns only an error.
func retry(call func() error) error {
	_, err := retryInterrupted(func() (struct{}, error) { return struct{}{}, call() })
	return err
}

// pathError adds the operation and the name to err. If err has an operation and a name already,
// they are replaced. A full disk becomes fault.NoSpace, and a missing feature fault.NotSupported.
func pathError(op, name string, err error) error {
	if err == nil {
		return nil
	}
	var pe *fs.PathError
	if errors.As(err, &pe) {
		err = pe.Err
	}
	pe = &fs.PathError{Op: op, Path: name, Err: err}
	switch {
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		return &fault.Error{Kind: fault.NoSpace, Err: pe}
	case errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.ENOTSUP), errors.Is(err, unix.ENOSYS):
		return &fault.Error{Kind: fault.NotSupported, Err: pe}
	}
	return pe
}

// openat opens name below the root, without following symbolic links. The caller closes the
// descriptor.
func (o *osFS) openat(name string, flags int, mode uint32) (int, error) {
	if !ValidName(name) {
		return -1, unix.EINVAL
	}
	if name == "" {
		name = "."
	}
	// Keep the garbage collector from closing the root's descriptor during the call.
	defer runtime.KeepAlive(o)
	return retryInterrupted(func() (int, error) { return o.openBeneath(int(o.root.Fd()), name, flags, mode) })
}

// inParent calls do with a descriptor of the directory that holds name, and the last part of name.
func (o *osFS) inParent(name string, do func(dirfd int, base string) error) error {
	if name == "" || !ValidName(name) {
		return unix.EINVAL
	}
	dir, base := path.Split(name)
	fd, err := o.openat(strings.TrimSuffix(dir, "/"), openDirFlags, 0)
	if err != nil {
		return err
	}
	err = retry(func() error { return do(fd, base) })
	_ = unix.Close(fd)
	return err
}

// Create implements FS. If this process runs as root, the file gets the owner of the FS's root
// directory.
func (o *osFS) Create(name string) (File, error) {
	if name == "" {
		return nil, pathError("create", name, unix.EINVAL)
	}
	var fd int
	create := func() (err error) {
		fd, err = o.openat(name, o.writeFlags|unix.O_CREAT|unix.O_EXCL, 0o600)
		return err
	}
	chown := func(user, group int) error { return unix.Fchown(fd, user, group) }
	err := o.createForOwner(create, chown)
	if err != nil {
		return nil, pathError("create", name, err)
	}
	const writable = true
	return newOSFile(o.newHandle(fd, name, writable))
}

// Open opens an existing file for reading and writing.
func (o *osFS) Open(name string) (File, error) { return newOSFile(o.open(name, true)) }

// OpenRead opens an existing file for reading only.
func (o *osFS) OpenRead(name string) (File, error) { return newOSFile(o.open(name, false)) }

// open opens a regular file. It opens without blocking and then checks the type. So it refuses a
// FIFO or a device that somebody put there, and never waits for it.
func (o *osFS) open(name string, writable bool) (*osHandle, error) {
	flags := unix.O_RDONLY
	if writable {
		flags = o.writeFlags
	}
	fd, err := o.openat(name, flags|unix.O_NONBLOCK|unix.O_NOCTTY, 0)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	var st unix.Stat_t
	err = retry(func() error { return unix.Fstat(fd, &st) })
	if err == nil {
		switch st.Mode & unix.S_IFMT {
		case unix.S_IFREG:
			_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, 0) // clears O_NONBLOCK
		case unix.S_IFDIR:
			err = unix.EISDIR
		default:
			err = unix.EINVAL
		}
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, pathError("open", name, err)
	}
	return o.newHandle(fd, name, writable)
}

func (o *osFS) Rename(from, to string) error {
	err := o.inParent(from, func(fromDir int, fromBase string) error {
		return o.inParent(to, func(toDir int, toBase string) error {
			return unix.Renameat(fromDir, fromBase, toDir, toBase)
		})
	})
	return pathError("rename to "+to+" of", from, err)
}

func (o *osFS) Remove(name string) error {
	err := o.inParent(name, func(dir int, base string) error {
		// Try to remove the name as a file first.
		err := unix.Unlinkat(dir, base, 0)
		if err != unix.EISDIR && err != unix.EPERM {
			return err
		}
		// The name may be a directory, for which Linux returns EISDIR and macOS EPERM. If it turns
		// out not to be a directory, the first error is the right one.
		if e := unix.Unlinkat(dir, base, unix.AT_REMOVEDIR); e != unix.ENOTDIR {
			return e
		}
		return err
	})
	return pathError("remove", name, err)
}

func (o *osFS) MkdirAll(name string) error {
	if !ValidName(name) {
		return pathError("mkdir", name, unix.EINVAL)
	}
	if name != "" { // "" is the root, which always exists.
		err := o.mkdir(name)
		if parent := path.Dir(name); err != nil && parent != "." {
			// A parent may be missing. Make the parents, and try again.
			if err := o.MkdirAll(parent); err != nil {
				return err
			}
			err = o.mkdir(name)
		}
		if err != nil {
			return pathError("mkdir", name, err)
		}
	}

	// mkdir accepts any existing name. Opening the name fails unless it is a directory.
	fd, err := o.openat(name, openDirFlags, 0)
	if err != nil {
		return pathError("mkdir", name, err)
	}
	_ = unix.Close(fd)
	return nil
}

// mkdir makes one directory, unless the name exists.
func (o *osFS) mkdir(name string) error {
	return o.inParent(name, func(dir int, base string) error {
		create := func() error { return unix.Mkdirat(dir, base, 0o700) }
		chown := func(user, group int) error { return unix.Fchownat(dir, base, user, group, unix.AT_SYMLINK_NOFOLLOW) }
		err := o.createForOwner(create, chown)
		if err != unix.EEXIST {
			return err
		}
		// The directory exists. A process of root may have made it without changing its owner yet,
		// or may have been killed before that step. So finish the change of owner here.
		if user, group, ok := o.heir(); ok {
			_ = giveEmptyDir(dir, base, user, group)
		}
		return nil
	})
}

func (o *osFS) List(dir string) ([]string, error) {
	d, err := o.openDir(dir)
	if err != nil {
		return nil, pathError("list", dir, err)
	}
	names, err := d.Readdirnames(-1)
	_ = d.Close()
	if err != nil {
		return nil, pathError("list", dir, err)
	}
	slices.Sort(names)
	return names, nil
}

func (o *osFS) openDir(dir string) (*os.File, error) {
	fd, err := o.openat(dir, unix.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), dir), nil
}

func (o *osFS) Stat(name string) (Info, error) {
	var st unix.Stat_t
	var err error
	if name == "" {
		// "" is the root, which has no parent in the FS. KeepAlive keeps the garbage collector from
		// closing the root's descriptor during the call.
		err = retry(func() error { return unix.Fstat(int(o.root.Fd()), &st) })
		runtime.KeepAlive(o)
	} else {
		err = o.inParent(name, func(dir int, base string) error {
			return unix.Fstatat(dir, base, &st, unix.AT_SYMLINK_NOFOLLOW)
		})
	}
	if err != nil {
		return Info{}, pathError("stat", name, err)
	}
	kind := st.Mode & unix.S_IFMT
	in := Info{Size: st.Size, Dir: kind == unix.S_IFDIR, Link: kind == unix.S_IFLNK,
		Alloc: hostdisk.Allocated(st.Blocks)}
	if in.Dir {
		in.Size = 0
	}
	return in, nil
}

func (o *osFS) SyncDir(dir string) error {
	d, err := o.openDir(dir)
	if err != nil {
		return pathError("sync directory", dir, err)
	}
	err = d.Sync()
	_ = d.Close()
	return pathError("sync directory", dir, err)
}

// Close closes the descriptor of the root. Open files continue to work.
func (o *osFS) Close() error { return pathError("close", o.path, o.root.Close()) }

func (o *osFS) String() string { return fmt.Sprintf("directory %s", o.path) }
