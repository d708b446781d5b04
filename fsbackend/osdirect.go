package fsbackend

import (
	"bytes"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// directFile is a second descriptor of a file, for direct I/O. It is opened when it is first
// needed. When the mount does not support it, all I/O goes through the cache.
type directFile struct {
	mu       sync.Mutex // serialises the changes of the field open
	open     atomic.Pointer[os.File]
	disabled atomic.Bool // The file is closed, or the mount does not support direct I/O.
	visible  atomic.Bool // A buffered read has seen a direct write of this file.

	// These two fields tell whether a write appends. end is the furthest offset up to which this
	// handle has written, allocated or truncated the file. sawEnd is set once a read has hit the
	// end of the file. From then on, the file is known to be no longer than end, so a write at or
	// after end appends.
	sawEnd atomic.Bool
	end    atomic.Int64
}

// grow raises d.end to end, unless it is higher already. It returns the previous value.
func (d *directFile) grow(end int64) (before int64) {
	for {
		before = d.end.Load()
		if before >= end || d.end.CompareAndSwap(before, end) {
			return before
		}
	}
}

// WriteDirectAt implements [DirectWriter]. In two cases it falls back to buffered writes for good:
//
//   - The mount refuses a direct write (EINVAL).
//   - The cache does not show a direct write. Later buffered reads on the same host could return
//     the old bytes forever.
func (f *osHandle) WriteDirectAt(p []byte, off int64) (int, error) {
	// Write through the cache if p is not aligned, or if direct writes are unsafe on this mount.
	if !isAligned(p, off) || f.fs.kind == cephFUSE || f.fs.staleAfterDirect.Load() {
		return f.WriteAt(p, off)
	}
	d := f.direct.get(f)
	if d == nil { // The file has no descriptor for direct I/O.
		return f.WriteAt(p, off)
	}
	// Check that the cache shows direct writes, unless a buffered read has seen one already. An
	// appending write needs no check, because the cache has no old bytes for its range. The file is
	// known to be no longer than endBefore only once a read has hit its end (sawEnd).
	endBefore := f.direct.grow(off + int64(len(p)))
	appends := endBefore <= off && f.direct.sawEnd.Load()
	if !appends && !f.direct.visible.Load() {
		return f.writeDirectChecked(d, p, off)
	}
	return f.writeDirect(d, p, off)
}

// writeDirect writes p through the descriptor d. If the mount refuses that, or d is closed, it
// disables direct I/O for the file and writes through the cache.
func (f *osHandle) writeDirect(d *os.File, p []byte, off int64) (int, error) {
	n, err := d.WriteAt(p, off)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, os.ErrClosed) {
		f.direct.disabled.Store(true)
		return f.WriteAt(p, off) // Write all of p again, even if a part has been written.
	}
	return n, pathError("write", f.name, err)
}

// writeDirectChecked writes p and checks that the cache shows it. It reads the first page before
// the write, so that the page is cached, and again after it. If the second read returns the old
// bytes, it writes p again through the cache.
//
// The check proves nothing if the write is beyond the end of the file, or does not change the first
// page. Then the next write is checked too. Writes that are known to append are not checked,
// because each check costs a round trip.
func (f *osHandle) writeDirectChecked(d *os.File, p []byte, off int64) (int, error) {
	var before, after [DirectAlign]byte
	// Read the first page, so that it is cached. If that fails, or if the page has the new bytes
	// already, write without the check.
	if _, err := f.f.ReadAt(before[:], off); err != nil || bytes.Equal(before[:], p[:DirectAlign]) {
		if errors.Is(err, io.EOF) {
			f.direct.sawEnd.Store(true)
		}
		return f.writeDirect(d, p, off)
	}
	n, err := f.writeDirect(d, p, off)
	if err != nil {
		return n, err
	}

	// Read the page through the cache again. It must have the new bytes.
	if _, err := f.f.ReadAt(after[:], off); err == nil && bytes.Equal(after[:], p[:DirectAlign]) {
		f.direct.visible.Store(true)
		return n, nil
	}

	// The cache has not shown the write. Make all further writes on this mount buffered, and repeat
	// this one through the cache.
	f.fs.staleAfterDirect.Store(true)
	return f.WriteAt(p, off)
}

// ReadDirectAt implements [DirectReader]. It reads through the cache if p or off is not aligned, or
// if the file has no descriptor for direct I/O.
func (f *osHandle) ReadDirectAt(p []byte, off int64) (int, error) {
	if !isAligned(p, off) {
		return f.ReadAt(p, off)
	}
	d := f.direct.get(f)
	if d == nil {
		return f.ReadAt(p, off)
	}
	n, err := readAtLeast(d, p, off, len(p))
	switch {
	case errors.Is(err, unix.EINVAL) || errors.Is(err, os.ErrClosed):
		// The mount refuses direct reads, or the descriptor is closed. Use the cache from here on.
		f.direct.disabled.Store(true)
		return f.ReadAt(p, off)
	case err == nil && n < len(p):
		return n, io.EOF
	}
	return n, pathError("read", f.name, err)
}

// uncachedBufferBytes is the size of the aligned buffers of ReadUncachedAt.
const uncachedBufferBytes = 1 << 20

var uncachedBuffers = sync.Pool{New: func() any {
	b := AlignedBuffer(uncachedBufferBytes)
	return &b
}}

// ReadUncachedAt reads through the descriptor for direct I/O. On a FUSE or network mount, this asks
// the servers: it bypasses the page cache of the kernel and the cache of the mount's own process.
// When there is no such descriptor, it drops the pages from the kernel's cache and reads as usual.
func (f *osHandle) ReadUncachedAt(p []byte, off int64) (n int, err error) {
	if off < 0 || len(p) == 0 {
		return f.ReadAt(p, off)
	}
	// Drop the cached pages in any case, so that later buffered reads see the storage too. The
	// range is widened to whole pages.
	from := off &^ (DirectAlign - 1)
	length := (off + int64(len(p)) - from + DirectAlign - 1) &^ (DirectAlign - 1)
	_ = f.call("drop cache", func(fd int) error { return dropCache(fd, from, length) })
	d := f.direct.get(f)
	if d == nil {
		return f.ReadAt(p, off)
	}

	// Direct reads must be aligned, but p and off need not be. So read whole pages into an aligned
	// buffer, and copy the wanted bytes from there.
	buf := uncachedBuffers.Get().(*[]byte)
	defer uncachedBuffers.Put(buf)
	for n < len(p) {
		at := off + int64(n)
		skip := int(at % DirectAlign)
		want := min(len(p)-n, uncachedBufferBytes-skip)
		wholePages := (skip + want + DirectAlign - 1) / DirectAlign * DirectAlign
		b := (*buf)[:wholePages]
		got, err := readAtLeast(d, b, at-int64(skip), skip+want)
		if errors.Is(err, unix.EINVAL) {
			// The mount refuses direct reads, so use the cache from here on.
			f.direct.disabled.Store(true)
			return f.ReadAt(p, off)
		}
		if err != nil {
			return n, pathError("read uncached", f.name, err)
		}
		// Leave out the bytes that were read only for alignment.
		n += copy(p[n:n+want], b[min(skip, got):got])
		if got < skip+want {
			return n, io.EOF
		}
	}
	return n, nil
}

// readAtLeast reads into b until it has want bytes or the file ends. os.File.ReadAt would try to
// fill b, which costs another round trip for every small file.
func readAtLeast(f *os.File, b []byte, off int64, want int) (n int, err error) {
	raw, err := f.SyscallConn()
	if err != nil {
		return 0, err
	}
	controlErr := raw.Control(func(fd uintptr) {
		for n < want {
			var got int
			got, err = retryInterrupted(func() (int, error) { return unix.Pread(int(fd), b[n:], off+int64(n)) })
			if err != nil || got == 0 {
				return
			}
			n += got
			if n%DirectAlign != 0 {
				// A read that stops within a page has hit the end of the file. Another direct read
				// from that offset would not be aligned.
				return
			}
		}
	})
	if controlErr != nil { // Control fails only if the file is closed.
		return 0, os.ErrClosed
	}
	return n, err
}

// get returns the descriptor for direct I/O, which it opens on the first call. It returns nil if
// the file is closed, or if the mount does not support direct I/O.
func (d *directFile) get(f *osHandle) *os.File {
	if d.disabled.Load() {
		return nil
	}
	if h := d.open.Load(); h != nil {
		return h
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	// Check again, because another goroutine may have opened or closed the descriptor meanwhile.
	if h := d.open.Load(); h != nil || d.disabled.Load() {
		return h
	}
	direct := -1
	err := f.call("open direct", func(fd int) (err error) {
		direct, err = openDirect(f, fd)
		return err
	})
	if err != nil {
		d.disabled.Store(true)
		return nil
	}
	h := os.NewFile(uintptr(direct), f.name)
	d.open.Store(h)
	return h
}

// close closes the descriptor for direct I/O, and keeps it from being opened again.
func (d *directFile) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.disabled.Store(true)
	if h := d.open.Swap(nil); h != nil {
		_ = h.Close()
	}
}
