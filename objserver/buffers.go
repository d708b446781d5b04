package objserver

import (
	"sync"
	"sync/atomic"

	"ostor/internal/base/frames"
	"ostor/pools"
)

const (
	// bigBuffer is 1 MiB. With writes of 512 or 256 KiB, a large PUT costs more CPU time.
	bigBuffer   = frames.Size
	smallBuffer = pools.ChunkBytes
)

// buffers provides buffers for payloads. They have 1 MiB until the budget is used up, and 64 KiB
// after that. So no call waits for the buffer of another call, whose client may be slow.
type buffers struct {
	left     atomic.Int64 // how many more big buffers the budget allows
	reserved int64        // how many big buffers are reserved for calls that have no buffer yet
	small    sync.Pool
}

// newBuffers returns a provider of buffers. Its big buffers of 1 MiB take at most budget bytes in
// total, but one of them is always allowed. A quarter of the big buffers is reserved for calls that
// have no buffer yet.
func newBuffers(budget int64) *buffers {
	b := &buffers{reserved: budget / bigBuffer / 4}
	b.left.Store(max(1, budget/bigBuffer))
	b.small.New = func() any {
		p := make([]byte, smallBuffer)
		return &p
	}
	return b
}

// get returns a buffer for up to n bytes. The buffer may be shorter than n, but has at least 64
// KiB.
func (b *buffers) get(n int64) *[]byte {
	if n > smallBuffer {
		const keepNone = 0 // a call's first buffer may be one of the reserved ones
		if p := b.tryBig(keepNone); p != nil {
			return p
		}
	}
	return b.small.Get().(*[]byte)
}

// trySpare returns a further buffer of 1 MiB for a call that has one already. It returns nil if the
// budget has none to spare.
func (b *buffers) trySpare() *[]byte { return b.tryBig(b.reserved) }

// tryBig returns a buffer of 1 MiB. It returns nil if fewer than keep buffers would be left in the
// budget, or if there is no memory.
func (b *buffers) tryBig(keep int64) *[]byte {
	// Take one buffer from the budget first, and give it back if no buffer is handed out.
	if b.left.Add(-1) >= keep {
		if f := frames.Alloc(); f != nil {
			return new(f[:])
		}
	}
	b.left.Add(1)
	return nil
}

// detach hands a buffer of 1 MiB over to the caller, who must free it. The buffer then does not
// count against the budget.
func (b *buffers) detach(p *[]byte) *frames.Frame {
	b.left.Add(1)
	return (*frames.Frame)(*p)
}

// put gives back a buffer from get, trySpare or tryBig.
func (b *buffers) put(p *[]byte) {
	if len(*p) == smallBuffer {
		b.small.Put(p)
		return
	}
	frames.Free((*frames.Frame)(*p))
	b.left.Add(1)
}
