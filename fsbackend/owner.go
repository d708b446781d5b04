package fsbackend

import (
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

// inheritOwner calls chown for a new file or directory, if it must get the owner of the FS's root
// directory. A file system without owners refuses that, and needs no change.
func (o *osFS) inheritOwner(chown func(user, group int) error) {
	if os.Geteuid() != 0 {
		return
	}
	var st unix.Stat_t
	if err := unix.Fstat(int(o.root.Fd()), &st); err == nil && st.Uid != 0 {
		_ = chown(int(st.Uid), int(st.Gid))
	}
}
