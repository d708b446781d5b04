package spool

import (
	"sync"

	"ostor/internal/base/frames"
)

// A body has two kinds of buffers. Frames count against the memory of the spool, and the reader can
// lend them to the socket of an object server on this host, which saves a copy. A chunk is smaller,
// cannot be lent, and is always available.

var chunks = sync.Pool{New: func() any { return new([chunkBytes]byte) }}

// frame allocates a frame. It returns nil if the spool would then have more than limit bytes in
// memory.
func (s *Spool) frame(limit int64) []byte {
	if !take(&s.inMemory, frames.Size, limit) {
		return nil
	}
	// Report the use before allocating. Others may free a frame in response, and Alloc can then
	// reuse it.
	s.opts.Uses(frames.Size)
	f := frames.Alloc()
	if f == nil {
		s.uncountFrame()
		return nil
	}
	return f[:]
}

func (s *Spool) uncountFrame() {
	s.inMemory.Add(-frames.Size)
	s.opts.Uses(-frames.Size)
}

// firstBuffer returns a buffer for reading from the source, for which a chunk is good enough. It
// returns a frame only if half of the spool's memory stays free, so that many small or slow bodies
// leave room for the copies of others.
func (s *Spool) firstBuffer() []byte {
	if f := s.frame(s.opts.Memory / 2); f != nil {
		return f
	}
	return chunks.Get().(*[chunkBytes]byte)[:]
}

// loans says which frames of a body a socket may still refer to.
type loans struct {
	delivered int64 // bytes of the body that the peer has read

	// abandoned is set once the body was rewound. The socket of the failed attempt may refer to its
	// frames for ever.
	abandoned bool

	// A body that is kept in a file alternates between two frames, because the peer is still
	// reading one while the other is filled. previous is the frame that is not being filled, or
	// nil.
	previous    []byte
	previousEnd int64 // the offset in the body at which the bytes in previous end
}

// Delivered implements cluster.BufferedBody.
func (b *Body) Delivered(unread int) { b.loans.delivered = b.at - int64(unread) }

// regain takes a buffer back from the socket if the peer has read all of it, and reports whether
// the buffer may be overwritten. end is the offset in the body at which the buffer's bytes end.
func (b *Body) regain(buffer []byte, end int64) bool {
	if len(buffer) != frames.Size {
		return true
	}
	f := (*frames.Frame)(buffer)
	if !b.loans.abandoned && end <= b.loans.delivered {
		frames.Regain(f)
	}
	return !frames.IsLent(f)
}

// makeLastWritable replaces b.last by a new buffer if a socket may still refer to it.
func (b *Body) makeLastWritable() {
	if b.regain(b.last, b.read) {
		return
	}
	b.freeBuffer(b.loans.previous, b.loans.previousEnd)
	b.loans.previous = b.last
	b.loans.previousEnd = b.read
	b.last = b.spool.firstBuffer()
}

// freeBuffer frees a buffer, which may be nil. end is the offset in the body at which the buffer's
// bytes end. If a frame is still lent to a socket, the socket keeps its pages.
func (b *Body) freeBuffer(buffer []byte, end int64) {
	switch len(buffer) {
	case chunkBytes:
		chunks.Put((*[chunkBytes]byte)(buffer))
	case frames.Size:
		b.regain(buffer, end)
		frames.Free((*frames.Frame)(buffer))
		b.spool.uncountFrame()
	}
}
