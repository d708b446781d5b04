package miniodrive

import (
	"io"
	"io/fs"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// rawFile is an open file or directory. An os.File would take twice as many system calls, and these
// limit how fast small objects are read.
type rawFile struct {
	fd   int
	name string // for errors
}

// openRaw opens path for reading, relative to the directory with the descriptor at. name is the
// path to show in errors.
func openRaw(at int, path, name string, flags int) (rawFile, error) {
	for {
		fd, err := unix.Openat(at, path, unix.O_RDONLY|unix.O_CLOEXEC|flags, 0)
		if err == nil {
			return rawFile{fd, name}, nil
		}
		if err != unix.EINTR {
			return rawFile{}, &fs.PathError{Op: "open", Path: name, Err: err}
		}
	}
}

func (f rawFile) close() { _ = unix.Close(f.fd) } // closing a read-only file loses nothing

// ReadAt implements io.ReaderAt.
func (f rawFile) ReadAt(p []byte, offset int64) (n int, err error) {
	for n < len(p) {
		switch got, err := unix.Pread(f.fd, p[n:], offset+int64(n)); {
		case err == unix.EINTR:
		case err != nil:
			return n, &fs.PathError{Op: "read", Path: f.name, Err: err}
		case got == 0:
			return n, io.EOF
		default:
			n += got
		}
	}
	return n, nil
}

// hasOthers reports whether the directory f has an entry that isKnown rejects.
func (f rawFile) hasOthers(isKnown func(name string) bool) (bool, error) {
	buf := buffers.Get().(*[firstRead]byte)
	defer buffers.Put(buf)
	for {
		switch n, err := unix.ReadDirent(f.fd, buf[:]); {
		case err == unix.EINTR:
		case err != nil:
			return false, &fs.PathError{Op: "read", Path: f.name, Err: err}
		case n == 0:
			return false, nil
		default:
			_, _, names := unix.ParseDirent(buf[:n], -1, nil) // -1 asks for all names
			if slices.ContainsFunc(names, func(name string) bool { return !isKnown(name) }) {
				return true, nil
			}
		}
	}
}

var buffers = sync.Pool{New: func() any { return new([firstRead]byte) }}
