package spool

import (
	"sync"

	"ostor/internal/base/frames"
)

// A body has two kinds of buffers. Frames, the large buffers of package frames, count against the
// memory of the spool. The reader can lend their pages to the socket of an object server on this
// host, which saves a copy. A chunk is smaller, cannot be lent, and is always available.

var chunks = sync.Pool{New: func() any { return new([chunkBytes]byte) }}

// frame allocates a buffer of package frames, and counts it against the spool's memory. It returns
// nil if the spool would then have more than limit bytes in memory.
func (s *Spool) frame(limit int64) []byte {
	if !take(&s.inMemory, frames.Size, limit) {
		return nil
	}
	// Report the use before allocating. Other users of the memory may free a buffer in response,
	// and Alloc can then reuse it.
	s.opts.Uses(frames.Size)
	f := frames.Alloc()
	if f == nil {
		s.uncountFrame()
		return nil
	}
	return f[:]
}

// uncountFrame takes one buffer of package frames off the memory that the spool uses.
func (s *Spool) uncountFrame() {
	s.inMemory.Add(-frames.Size)
	s.opts.Uses(-frames.Size)
}

// firstBuffer returns a buffer for reading from the source. It returns a large buffer of package
// frames only if half of the spool's memory stays free, so that many small or slow bodies leave
// room for the copies of others. Otherwise it returns a smaller, pooled buffer, which does not
// count against the memory.
func (s *Spool) firstBuffer() []byte {
	if f := s.frame(s.opts.Memory / 2); f != nil {
		return f
	}
	return chunks.Get().(*[chunkBytes]byte)[:]
}

// loans tracks which buffers of a body a socket may still refer to, because their pages were lent
// to it instead of being copied.
type loans struct {
	delivered int64 // how many bytes of the body the object server has read

	// abandoned is set once the body was rewound. The socket of the failed attempt may refer to the
	// body's buffers for ever.
	abandoned bool

	// A body that is kept in a file alternates between two buffers, because the object server is
	// still reading one while the other is filled. previous is the buffer that is not being filled,
	// or nil.
	previous    []byte
	previousEnd int64 // the offset in the body at which the bytes in previous end
}

// Delivered implements cluster.BufferedBody. unread is how many bytes are still in the socket.
func (b *Body) Delivered(unread int) { b.loans.delivered = b.at - int64(unread) }

// regain reports whether a buffer may be overwritten. If its pages were lent to a socket, regain
// takes them back, provided that the object server has read them all. end is the offset in the body
// at which the buffer's bytes end.
func (b *Body) regain(buffer []byte, end int64) bool {
	if len(buffer) != frames.Size {
		return true // smaller buffers are never lent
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
	// Keep the old buffer until the next swap, so that the object server has time to read it.
	b.freeBuffer(b.loans.previous, b.loans.previousEnd)
	b.loans.previous = b.last
	b.loans.previousEnd = b.read
	b.last = b.spool.firstBuffer()
}

// freeBuffer frees a buffer, which may be nil. end is the offset in the body at which the buffer's
// bytes end. If the buffer's pages are still lent to a socket, the socket keeps them.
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
