package inspect

import (
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"ostor/fsbackend"
)

// An inspection bypasses the page cache, because the services may write the files on other hosts. A
// cached read could then be stale. It could also hang for ever: ceph-fuse 16 keeps a page locked
// while it reads it, and if another host writes the file meanwhile, ceph-fuse waits for that same
// page before it answers the read.

// openDir returns the files below a directory, for reading only.
func openDir(path string) (*uncachedFS, error) {
	osfs, err := fsbackend.NewOS(path)
	if err != nil {
		return nil, err
	}
	return &uncachedFS{osfs}, nil
}

// uncachedFS is a directory whose files are read without the page cache.
type uncachedFS struct {
	fsbackend.FS
}

// Close closes the descriptor of the directory.
func (u *uncachedFS) Close() error { return u.FS.(io.Closer).Close() }

// OpenRead opens a file whose reads bypass the page cache.
func (u *uncachedFS) OpenRead(name string) (fsbackend.File, error) {
	f, err := u.FS.OpenRead(name)
	if err != nil {
		return nil, err
	}
	return &uncachedFile{File: f, next: -1}, nil
}

// sequentialBytes is how much is read ahead when a read begins where the last one ended.
const sequentialBytes = 256 << 10

// uncachedFile reads without the page cache, and buffers the last piece that it has read. It is
// safe for concurrent use.
type uncachedFile struct {
	fsbackend.File

	mu   sync.Mutex
	have []byte // the piece of the file that was read last
	at   int64  // the file offset of the bytes that were read last
	next int64  // where the last ReadAt ended, or -1 before the first one
}

// inspectedBytes counts what was read from all files.
var inspectedBytes atomic.Int64

// ReadUncachedAt reads from the file, and counts the bytes in inspectedBytes.
func (f *uncachedFile) ReadUncachedAt(p []byte, off int64) (n int, err error) {
	n, err = f.File.ReadUncachedAt(p, off)
	inspectedBytes.Add(int64(n))
	return n, err
}

// ReadAt copies from the buffered piece, and reads another piece whenever the wanted bytes are
// outside of it.
func (f *uncachedFile) ReadAt(p []byte, off int64) (n int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for n < len(p) && err == nil {
		at := off + int64(n)
		if at < f.at || at >= f.at+int64(len(f.have)) {
			err = f.fill(at, len(p)-n)
			if len(f.have) == 0 {
				return n, err
			}
			// If fill has read some bytes before an error, use them. The next call of fill meets
			// the error again.
			err = nil
		}
		n += copy(p[n:], f.have[at-f.at:])
	}
	f.next = off + int64(n)
	return n, nil
}

// fill replaces the buffer with want bytes from offset off. It reads ahead if the file is being
// read sequentially.
func (f *uncachedFile) fill(off int64, want int) error {
	if off == f.next {
		want = max(want, sequentialBytes)
	}
	f.at = off
	f.have = slices.Grow(f.have[:0], want)[:want]
	n, err := f.ReadUncachedAt(f.have, off)
	f.have = f.have[:n]
	return err
}
