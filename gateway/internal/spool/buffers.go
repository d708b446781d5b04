package spool

import (
	"sync"

	"ostor/internal/base/frames"
)

// A body has two kinds of buffers. Frames count against the memory of the spool, and the reader can
// lend them to the socket of an object server on this host, which saves a copy. A chunk is smaller,
// cannot be lent, and is always available.

var chunks = sync.Pool{New: func() any { return new([chunkBytes]byte) }}

// frame returns a frame, or nil if the spool would have more than limit bytes then.
func (s *Spool) frame(limit int64) []byte {
	if !take(&s.inMemory, frames.Size, limit) {
		return nil
	}
	s.opts.Uses(frames.Size) // first, because a frame that others give up can be this one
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

// firstBuffer returns a buffer that the copy could do without. It is a frame only if half of the
// memory stays free, so that many small or slow bodies leave room for the copies of others.
func (s *Spool) firstBuffer() []byte {
	if f := s.frame(s.opts.Memory / 2); f != nil {
		return f
	}
	return chunks.Get().(*[chunkBytes]byte)[:]
}

// loans says which frames of a body a socket may still refer to.
type loans struct {
	delivered int64 // bytes of the body that the peer has read
	abandoned bool  // an earlier socket may keep its frames for ever

	// A body in a file fills two frames in turns, because the peer is still reading one of them.
	previous    []byte // nil = none
	previousEnd int64  // in the body
}

// Delivered implements cluster.BufferedBody.
func (b *Body) Delivered(unread int) { b.loans.delivered = b.at - int64(unread) }

// regain reports whether a buffer may be overwritten. Its bytes end at an offset of the body.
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

// makeLastWritable replaces last if a socket may still refer to it.
func (b *Body) makeLastWritable() {
	if b.regain(b.last, b.read) {
		return
	}
	b.freeBuffer(b.loans.previous, b.loans.previousEnd)
	b.loans.previous = b.last
	b.loans.previousEnd = b.read
	b.last = b.spool.firstBuffer()
}

// freeBuffer frees a buffer whose bytes end at an offset of the body. It ignores nil. A frame that
// is still lent leaves its pages to the socket.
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
