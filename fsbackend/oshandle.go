package fsbackend

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"ostor/internal/fault"
)

// osHandle holds the descriptors of an open file. Each descriptor is wrapped in an os.File, whose
// Close waits for the calls in progress. So no call can use a descriptor number that the kernel has
// reused for another file.
type osHandle struct {
	fs       *osFS
	f        *os.File
	raw      syscall.RawConn
	name     string
	writable bool
	direct   directFile
}

// newHandle wraps the open descriptor fd in a handle. It closes fd if that fails.
func (o *osFS) newHandle(fd int, name string, writable bool) (*osHandle, error) {
	f := os.NewFile(uintptr(fd), name)
	raw, err := f.SyscallConn()
	if err == nil && o.kind == cephFUSE {
		err = bypassPageCache(fd)
	}
	if err != nil {
		_ = f.Close()
		return nil, pathError("open", name, err)
	}
	return &osHandle{fs: o, f: f, raw: raw, name: name, writable: writable}, nil
}

// call runs a system call on the descriptor, and repeats it if a signal interrupts it. op names the
// operation in errors.
func (f *osHandle) call(op string, do func(fd int) error) error {
	var err error
	controlErr := f.raw.Control(func(fd uintptr) {
		err = retry(func() error { return do(int(fd)) })
	})
	if controlErr != nil { // Control fails only if the file is closed.
		err = fs.ErrClosed
	}
	return pathError(op, f.name, err)
}

func (f *osHandle) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.f.ReadAt(p, off)
	var pe *fs.PathError
	if err != nil && errors.As(err, &pe) { // io.EOF is returned unchanged
		err = pathError("read", f.name, err)
	}
	return n, err
}

func (f *osHandle) WriteAt(p []byte, off int64) (int, error) {
	// Record how far the file may reach, so that direct writes know whether they append.
	f.direct.grow(off + int64(len(p)))
	n, err := f.f.WriteAt(p, off)
	return n, pathError("write", f.name, err)
}

func (f *osHandle) Sync() error { return pathError("fsync", f.name, f.f.Sync()) }

func (f *osHandle) Size() (int64, error) {
	var st unix.Stat_t
	err := f.call("stat", func(fd int) error { return unix.Fstat(fd, &st) })
	return st.Size, err
}

func (f *osHandle) Truncate(size int64) error {
	// Record how far the file may reach, so that direct writes know whether they append.
	f.direct.grow(size)
	return f.call("truncate", func(fd int) error { return unix.Ftruncate(fd, size) })
}

func (f *osHandle) Allocate(off, length int64) error {
	// Record how far the file may reach, so that direct writes know whether they append.
	f.direct.grow(off + length)
	return f.call("allocate", func(fd int) error { return allocate(fd, off, length) })
}

func (f *osHandle) PunchHole(off, length int64) error {
	return f.call("punch hole", func(fd int) error { return punchHole(fd, off, length) })
}

// Lock uses flock(2). Such a lock belongs to the open file, not to the process. FUSE servers and
// network file systems pass it on when they can.
func (f *osHandle) Lock() error {
	err := f.call("lock", func(fd int) error { return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) })
	if errors.Is(err, unix.EWOULDBLOCK) {
		// Another open file holds the lock.
		return fault.Wrap(fault.Exists, err, "")
	}
	return err
}

func (f *osHandle) Close() error {
	f.direct.close()
	return pathError("close", f.name, f.f.Close())
}
