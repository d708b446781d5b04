// Package spool keeps a copy of the bodies that a gateway sends to object servers, so that it can
// send them again when a server fails. The client sends them only once.
//
// A copy is in memory, in a file without a name, or begins in memory and continues in a file.
//
// # Guarantees
//
//   - Memory and disk space are bounded. A body for which there is no room, or whose file fails or
//     is too slow, is read as usual. It only cannot be read again.
//   - A body whose file was damaged never ends with io.EOF.
//   - No file outlasts its process.
//   - Bytes that were lent to a socket do not change before its peer has read them.
//
// # Goroutines and locks
//
// Each file has a timer, which closes it if no body uses it then. Spool.mu is not held during I/O.
package spool

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/base/frames"
	"ostor/internal/base/hostdisk"
	"ostor/internal/observe/logkey"
)

const (
	// chunkBytes is the size of a data message of package rpc.
	chunkBytes = 256 << 10
	// maxMemoryBody is the size up to which a body is kept in memory, if it could have a file. It
	// covers the usual parts. Larger bodies would take the memory from many of these.
	maxMemoryBody = 32 << 20
	// warnEvery is the least time between two warnings about lost copies.
	warnEvery = time.Hour
)

// Options configure a [Spool].
type Options struct {
	// Memory bounds the copies in memory, in bytes. A body may have 256 KiB more, in place of the
	// buffer of its reader.
	Memory int64
	Dir    string       // for files; "" = there are none
	Logger *slog.Logger // required
	Lost   func()       // is called for each body that loses its copy; required
	// Uses is told each change of the memory that counts against Memory. nil = nobody is.
	Uses func(change int64)
}

// Spool has the room for copies. It is safe for concurrent use.
type Spool struct {
	opts     Options
	disk     func() (hostdisk.Disk, error) // of Dir
	inMemory atomic.Int64                  // bytes
	inFiles  atomic.Int64                  // bytes
	warned   atomic.Int64                  // time of the last warning, in seconds since 1970

	mu     sync.Mutex
	spares []*space // files between two bodies
}

// New returns a Spool. It does not look at the directory yet.
func New(o Options) *Spool {
	if o.Uses == nil {
		o.Uses = func(int64) {}
	}
	return &Spool{opts: o, disk: func() (hostdisk.Disk, error) { return hostdisk.Of(o.Dir) }}
}

// Body reads a source and keeps what it has read. It is not safe for concurrent use.
type Body struct {
	spool *Spool
	src   io.Reader
	size  int64 // that src is expected to have
	err   error // with which src has ended, also io.EOF; or why the copy cannot be read
	read  int64 // bytes that src has returned
	at    int64 // bytes that Read has returned since the last Rewind

	// The copy consists of these three, in this order.
	full [][]byte // a chunk or a frame, and then frames
	file *file    // nil = none
	last []byte   // a chunk or a frame; nil before the first byte
	used int      // bytes of last

	loans loans

	noFile error // why the body cannot have a file; nil = it can, or has not tried
	lost   bool  // there is no copy
}

// Keep returns a reader of src, which has size bytes. The caller must close it.
func (s *Spool) Keep(src io.Reader, size int64) *Body {
	return &Body{spool: s, src: src, size: size}
}

// Read implements io.Reader.
func (b *Body) Read(p []byte) (int, error) {
	if err := b.Err(); err != nil {
		return 0, err
	}
	if b.at < b.read {
		n, err := b.readCopy(p)
		if err != nil {
			b.err = err
			b.lose(err)
			return 0, err
		}
		b.at += int64(n)
		return n, nil
	}
	if b.err != nil {
		return 0, b.err
	}
	room := b.AvailableBuffer()
	n, err := b.src.Read(p[:min(len(p), len(room))])
	b.used += copy(room, p[:n]) // costs nothing if p is room
	b.read += int64(n)
	b.at = b.read
	b.err = err
	return n, err
}

// AvailableBuffer implements cluster.BufferedBody.
func (b *Body) AvailableBuffer() []byte {
	if b.at < b.read || b.err != nil {
		return nil
	}
	if b.last != nil && b.used == len(b.last) {
		b.putAside()
	}
	if b.last == nil {
		b.last = b.spool.firstBuffer()
	}
	return b.last[b.used:]
}

// putAside empties last, which is full.
func (b *Body) putAside() {
	b.used = 0
	if !b.lost {
		if b.keepInMemory() {
			return
		}
		b.keepInFile()
	}
	b.makeLastWritable()
}

// keepInMemory adds last to full and replaces it, if the copy should and can be in memory.
func (b *Body) keepInMemory() bool {
	if b.size > maxMemoryBody {
		b.openFile()
	}
	if b.file != nil {
		return false
	}
	next := b.spool.frame(b.spool.opts.Memory)
	if next == nil {
		return false
	}
	b.full = append(b.full, b.last)
	b.last = next
	return true
}

// keepInFile adds the bytes of last to the file, or gives up the copy.
func (b *Body) keepInFile() {
	b.openFile()
	if b.file == nil {
		b.lose(fmt.Errorf("no memory and no file: %w", b.noFile))
	} else if err := b.file.append(b.last); err != nil {
		b.lose(err)
	}
}

// openFile sets file or noFile, unless one of them is set.
func (b *Body) openFile() {
	if b.file == nil && b.noFile == nil {
		b.file, b.noFile = b.spool.newFile(b.size - b.fullBytes())
	}
}

// fullBytes returns the bytes of the copy that come before the file.
func (b *Body) fullBytes() int64 {
	if len(b.full) == 0 {
		return 0
	}
	return int64(len(b.full[0])) + int64(len(b.full)-1)*frames.Size
}

// take adds n to used, unless that would exceed limit.
func take(used *atomic.Int64, n, limit int64) bool {
	if used.Add(n) > limit {
		used.Add(-n)
		return false
	}
	return true
}

// lose gives up the copy.
func (b *Body) lose(why error) {
	b.free(false)
	s := b.spool
	s.opts.Lost()
	now := time.Now().Unix()
	last := s.warned.Load()
	if now-last >= int64(warnEvery/time.Second) && s.warned.CompareAndSwap(last, now) {
		s.opts.Logger.Warn("cannot keep a copy of an upload, so it fails if its object server does",
			slog.String("directory", s.opts.Dir), slog.Any(logkey.Error, why))
	}
}

// free gives back the room of the copy. last stays, because the reader may be using it. sound says
// that nothing has failed.
func (b *Body) free(sound bool) {
	for _, c := range b.full {
		b.freeBuffer(c, b.read)
	}
	if b.file != nil {
		b.file.close(sound)
	}
	b.full = nil
	b.file = nil
	b.lost = true
}

// readCopy reads the bytes of the copy at b.at.
func (b *Body) readCopy(p []byte) (int, error) {
	inMemory := b.fullBytes()
	beforeLast := b.read - int64(b.used)
	switch {
	case b.at < inMemory && b.at < int64(len(b.full[0])):
		return copy(p, b.full[0][b.at:]), nil
	case b.at < inMemory:
		inFrames := b.at - int64(len(b.full[0]))
		return copy(p, b.full[1+inFrames/frames.Size][inFrames%frames.Size:]), nil
	case b.at < beforeLast:
		return b.file.readAt(p, b.at-inMemory)
	}
	return copy(p, b.last[b.at-beforeLast:b.used]), nil
}

// Rewind makes Read begin again at the first byte. It returns false if that is not possible, or if
// the body has failed.
func (b *Body) Rewind() bool {
	if b.lost || b.Err() != nil {
		return false
	}
	b.at = 0
	b.loans.abandoned = true
	return true
}

// Err returns the error with which the body has failed, or nil.
func (b *Body) Err() error {
	if b.err == io.EOF {
		return nil
	}
	return b.err
}

// HasCopy implements cluster.KeptBody.
func (b *Body) HasCopy() bool { return !b.lost }

// HasFile reports whether the copy has a file. Then [Body.Close] can take some time.
func (b *Body) HasFile() bool { return b.file != nil }

var errClosed = errors.New("spool: the body is closed")

// Close frees the copy. It does not close the source.
func (b *Body) Close() {
	b.free(true)
	b.freeBuffer(b.last, b.read)
	b.freeBuffer(b.loans.previous, b.loans.previousEnd)
	b.last = nil
	b.loans.previous = nil
	b.err = errClosed
}
