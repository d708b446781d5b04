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
// Each file has a timer, which closes the file when it is too old for reuse, unless a body is using
// it. Spool.mu is not held during I/O.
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
	// maxMemoryBody is the size above which a body is kept in a file, if a file is available. It
	// covers the usual sizes of parts. One larger body would take the memory of many such parts.
	maxMemoryBody = 32 << 20
	// warnEvery is the least time between two warnings about lost copies.
	warnEvery = time.Hour
)

// Options configure a [Spool].
type Options struct {
	// Memory bounds the copies in memory, in bytes. Each body may use another 256 KiB, because its
	// reader would otherwise need a buffer of that size.
	Memory int64
	Dir    string       // the directory for files; if it is "", no files are used
	Logger *slog.Logger // required
	Lost   func()       // is called for each body that loses its copy; required
	// Uses is called with each change of the memory that counts against Memory. It may be nil.
	Uses func(change int64)
}

// Spool manages the memory and the disk space for the copies of bodies. It is safe for concurrent
// use.
type Spool struct {
	opts     Options
	disk     func() (hostdisk.Disk, error) // describes the disk of Options.Dir
	inMemory atomic.Int64                  // the bytes of all buffers that count against Options.Memory
	inFiles  atomic.Int64                  // the bytes of all files
	warned   atomic.Int64                  // time of the last warning, in seconds since 1970

	mu     sync.Mutex
	spares []*space // the files that no body uses at the moment
}

// New returns a Spool. It does not access the directory until a body needs a file.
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
	size  int64 // the expected size of src
	err   error // the error that ended src, io.EOF included, or the error from reading the copy
	read  int64 // bytes that src has returned
	at    int64 // bytes that Read has returned since the last Rewind

	// The copy consists of the fields "full", "file" and "last", in this order.
	full [][]byte // filled buffers; all have frames.Size bytes, but the first may be smaller
	file *file    // nil if no part of the copy is on the disk
	last []byte   // the buffer that is being filled; nil before the first byte
	used int      // how many bytes of b.last are filled

	loans loans

	noFile error // why the body could not get a file; nil if it has one, or has not tried
	lost   bool  // the copy was given up or freed
}

// Keep returns a reader of src that keeps a copy of what it reads. src has size bytes. The caller
// must close the reader.
func (s *Spool) Keep(src io.Reader, size int64) *Body {
	return &Body{spool: s, src: src, size: size}
}

// Read implements io.Reader.
func (b *Body) Read(p []byte) (int, error) {
	if err := b.Err(); err != nil {
		return 0, err
	}

	// After a Rewind, read from the copy until it is used up.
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

	// Read from the source, and add the bytes to the copy.
	if b.err != nil {
		return 0, b.err
	}
	room := b.AvailableBuffer()
	n, err := b.src.Read(p[:min(len(p), len(room))])
	b.used += copy(room, p[:n]) // costs nothing if the caller got p from AvailableBuffer
	b.read += int64(n)
	b.at = b.read
	b.err = err
	return n, err
}

// AvailableBuffer implements cluster.BufferedBody. It returns the free rest of the buffer that is
// being filled. It returns nil while the copy is being read again, and after the source has ended.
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

// putAside moves the bytes of the full buffer b.last to the copy, and leaves an empty buffer in
// b.last.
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

// keepInMemory appends the full buffer b.last to b.full, and puts a new buffer in its place. It
// returns false if the copy has a file, or if there is no memory.
func (b *Body) keepInMemory() bool {
	// A large body goes to a file if it can get one, to leave the memory to smaller bodies.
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

// keepInFile appends the bytes of b.last to the body's file. If that fails, it gives up the copy.
func (b *Body) keepInFile() {
	b.openFile()
	if b.file == nil {
		b.lose(fmt.Errorf("no memory and no file: %w", b.noFile))
	} else if err := b.file.append(b.last); err != nil {
		b.lose(err)
	}
}

// openFile tries to get a file for the body, but only once. It stores the result in b.file or
// b.noFile.
func (b *Body) openFile() {
	if b.file == nil && b.noFile == nil {
		b.file, b.noFile = b.spool.newFile(b.size - b.fullBytes())
	}
}

// fullBytes returns how many bytes of the copy are in the buffers b.full, which come before the
// file. Only the first buffer can be smaller than frames.Size.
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

// lose gives up the copy of the body. It logs the reason, but the spool logs at most one such
// warning in warnEvery.
func (b *Body) lose(why error) {
	const sound = false // do not reuse the file, which may have failed
	b.free(sound)
	s := b.spool
	s.opts.Lost()
	now := time.Now().Unix()
	last := s.warned.Load()
	if now-last >= int64(warnEvery/time.Second) && s.warned.CompareAndSwap(last, now) {
		s.opts.Logger.Warn("cannot keep a copy of an upload, so it fails if its object server does",
			slog.String("directory", s.opts.Dir), slog.Any(logkey.Error, why))
	}
}

// free frees the memory and the file of the copy. It keeps b.last, because the reader may be using
// that buffer. sound says that nothing has failed, so that the file can be reused.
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

// readCopy reads the bytes of the copy at the offset b.at. They are in one of the copy's four
// sections: the first full buffer, the further full buffers, the file, or the last buffer.
func (b *Body) readCopy(p []byte) (int, error) {
	inMemory := b.fullBytes()
	beforeLast := b.read - int64(b.used)
	switch {
	case b.at < inMemory && b.at < int64(len(b.full[0])):
		return copy(p, b.full[0][b.at:]), nil
	case b.at < inMemory:
		// Every full buffer after the first has frames.Size bytes, so a division finds the buffer
		// and the offset in it.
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
	const sound = true // the file may be reused
	b.free(sound)
	b.freeBuffer(b.last, b.read)
	b.freeBuffer(b.loans.previous, b.loans.previousEnd)
	b.last = nil
	b.loans.previous = nil
	b.err = errClosed
}
