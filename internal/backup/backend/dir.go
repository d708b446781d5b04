package backend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ostor/fsbackend"
	"ostor/internal/base/stall"
	"ostor/internal/fault"
)

// Dir is a backend in a directory of this host. If the process runs as root, new files get the
// owner of the directory.
type Dir string

// String implements Backend.
func (d Dir) String() string { return string(d) }

func (d Dir) path(name string) string { return filepath.Join(string(d), name) }

// Write implements Backend. It needs no hard links, which some disks for backups lack.
func (d Dir) Write(ctx context.Context, name string, data []byte) (Stamp, error) {
	if err := ctx.Err(); err != nil {
		return "", err
	}
	if err := d.write(name, data); err != nil {
		return "", d.explain(err)
	}
	// Take the stamp after the rename, because a rename changes the ctime.
	f, err := d.stat(name)
	return f.Stamp, d.explain(err)
}

// write fills a temporary file and renames it, so that a kill leaves no half file under a name that
// readers trust. The next backup removes the temporary files that a kill leaves in Unfinished.
func (d Dir) write(name string, data []byte) error {
	for _, dir := range [...]string{Unfinished, path.Dir(name)} {
		if err := d.makeDir(dir); err != nil {
			return err
		}
	}
	f, err := os.CreateTemp(d.path(Unfinished), "*.part")
	if err != nil {
		return err
	}
	err = fill(f, data)
	if err == nil {
		err = os.Rename(f.Name(), d.path(name))
	}
	if err != nil {
		// If the removal fails, the next backup removes the file.
		_ = os.Remove(f.Name())
		return err
	}
	// Sync all parent directories, because whoever has created them may not have synced them yet.
	for dir := name; dir != "." && err == nil; {
		dir = path.Dir(dir)
		err = fsbackend.SyncHostDir(d.path(dir))
	}
	return err
}

// fill writes data to a new file, gives it the owner of its directory, and syncs and closes it.
func fill(f *os.File, data []byte) error {
	err := stall.WithFile(f, func() error {
		if _, err := f.Write(data); err != nil {
			return err
		}
		if err := fsbackend.InheritOwner(f.Name()); err != nil {
			return err
		}
		return f.Sync()
	})
	return errors.Join(err, f.Close())
}

// makeDir creates a directory below d, with its parents. It never creates d itself, because d's
// file system may not be mounted. The backup would then fill the disk below the mount point, and
// disappear with the next mount.
func (d Dir) makeDir(dir string) error {
	_, err := os.Stat(d.path(dir))
	// "." is d itself, which must exist already.
	if dir == "." {
		return err
	}
	if err != nil {
		if err := d.makeDir(path.Dir(dir)); err != nil {
			return err
		}
		if err := fsbackend.MakeHostDir(d.path(dir)); !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	// A killed process may have left the directory owned by root. Give it its proper owner, or the
	// files that root puts there would belong to root too.
	return fsbackend.FinishHostDir(d.path(dir))
}

// ReadAt implements Backend.
func (d Dir) ReadAt(ctx context.Context, name string, p []byte, offset int64) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	f, err := os.Open(d.path(name))
	if err != nil {
		return d.explain(err)
	}
	defer f.Close()
	err = stall.WithFile(f, func() error {
		_, err := f.ReadAt(p, offset)
		return err
	})
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.EIO) {
		return fault.Wrap(fault.Corrupt, err, "%s is too short or unreadable", f.Name())
	}
	return d.explain(err)
}

// List implements Backend. It skips a file that is removed while it works.
func (d Dir) List(ctx context.Context, dir string) ([]File, error) { return collect(ctx, d, dir) }

// scan calls fn for each file below dir. It reads each directory in batches to bound the memory,
// which fs.WalkDir does not.
func (d Dir) scan(ctx context.Context, dir string, fn func(File) error) error {
	open, err := os.OpenFile(d.path(dir), os.O_RDONLY|unix.O_DIRECTORY, 0)
	if errors.Is(err, syscall.ENOTDIR) {
		return d.scanFile(ctx, dir, fn)
	}
	if err != nil {
		return d.unlessRemoved(ctx, err)
	}
	defer open.Close()
	for {
		entries, err := open.ReadDir(1024)
		for _, e := range entries {
			// Descend into a directory, and report anything else as a file.
			scan := d.scanFile
			if e.IsDir() {
				scan = d.scan
			}
			if err := scan(ctx, path.Join(dir, e.Name()), fn); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			return ctx.Err()
		}
		if err != nil {
			return d.unlessRemoved(ctx, err)
		}
	}
}

// scanFile calls fn for one file, unless the file was removed meanwhile.
func (d Dir) scanFile(ctx context.Context, name string, fn func(File) error) error {
	f, err := d.stat(name)
	if err != nil || ctx.Err() != nil {
		return d.unlessRemoved(ctx, err)
	}
	return fn(f)
}

// unlessRemoved returns the error of a listing as a fault of the right kind. It ignores an error
// that only says that a file or directory was removed meanwhile.
func (d Dir) unlessRemoved(ctx context.Context, err error) error {
	err = d.explain(err)
	if err == nil || fault.KindOf(err) == fault.NotFound {
		return ctx.Err()
	}
	return err
}

// stat returns a file's entry for a listing. The stamp leaves out the inode number, because some
// file systems change that at each mount. It includes the ctime, because a program can set the
// mtime back.
func (d Dir) stat(name string) (File, error) {
	var st unix.Stat_t
	err := unix.Lstat(d.path(name), &st)
	for errors.Is(err, unix.EINTR) { // FUSE and CIFS can interrupt the call
		err = unix.Lstat(d.path(name), &st)
	}
	if err != nil {
		return File{}, &fs.PathError{Op: "lstat", Path: d.path(name), Err: err}
	}
	return File{Name: name, Size: st.Size, Modified: time.Unix(st.Mtim.Unix()), Touched: time.Unix(st.Ctim.Unix()),
		Stamp: Stamp(fmt.Sprintf("%d-%d", st.Mtim.Nano(), st.Ctim.Nano()))}, nil
}

// Remove implements Backend.
func (d Dir) Remove(ctx context.Context, name string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	err := os.Remove(d.path(name))
	if err == nil {
		err = fsbackend.SyncHostDir(d.path(path.Dir(name)))
	}
	err = d.explain(err)
	if fault.KindOf(err) == fault.NotFound {
		return nil
	}
	return err
}

// explain wraps an error in a fault of the right kind. It checks the directory d first. If d is
// missing, every file seems to be missing too, but none must count as lost (guarantee 2 of the
// package).
func (d Dir) explain(err error) error {
	if err == nil {
		return nil
	}
	info, statErr := os.Stat(string(d))
	switch {
	case errors.Is(statErr, fs.ErrNotExist):
		return fault.New(fault.Unavailable, "the directory %s does not exist: mount its file system, or make it", d)
	case statErr == nil && !info.IsDir():
		return fault.New(fault.Invalid, "%s is not a directory", d)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fault.Wrap(fault.NoSpace, err, "%s is full", d)
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return fault.Wrap(fault.Denied, err, "cannot use %s", d)
	case errors.Is(err, fs.ErrNotExist):
		return fault.Wrap(fault.NotFound, err, "a file of the backups is missing")
	}
	return fault.Wrap(fault.Unavailable, err, "cannot use %s", d)
}
