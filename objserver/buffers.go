package objserver

import (
	"sync"
	"sync/atomic"

	"ostor/internal/base/frames"
	"ostor/pools"
)

const (
	bigBuffer   = frames.Size // writes of 512 or 256 KiB cost a large PUT more CPU time
	smallBuffer = pools.ChunkBytes
)

// buffers provides buffers for payloads. They have 1 MiB until the budget is used up, and 64 KiB
// after that. So no call waits for the buffer of another call, whose client may be slow.
type buffers struct {
	left     atomic.Int64 // rest of the budget, in big buffers
	reserved int64        // of these, for calls that have no buffer yet
	small    sync.Pool
}

func newBuffers(budget int64) *buffers {
	b := &buffers{reserved: budget / bigBuffer / 4}
	b.left.Store(max(1, budget/bigBuffer))
	b.small.New = func() any {
		p := make([]byte, smallBuffer)
		return &p
	}
	return b
}

// get returns a buffer for up to n bytes. It may be shorter than n, but has at least min(n, 64
// KiB).
func (b *buffers) get(n int64) *[]byte {
	if n > smallBuffer {
		if p := b.tryBig(0); p != nil {
			return p
		}
	}
	return b.small.Get().(*[]byte)
}

// trySpare returns a further buffer of 1 MiB for a call that has some already, or nil.
func (b *buffers) trySpare() *[]byte { return b.tryBig(b.reserved) }

// tryBig returns a buffer of 1 MiB, or nil when fewer than keep would be left.
func (b *buffers) tryBig(keep int64) *[]byte {
	if b.left.Add(-1) >= keep {
		if f := frames.Alloc(); f != nil {
			return new(f[:])
		}
	}
	b.left.Add(1)
	return nil
}

// detach takes a buffer of 1 MiB out of the budget. The caller frees it.
func (b *buffers) detach(p *[]byte) *frames.Frame {
	b.left.Add(1)
	return (*frames.Frame)(*p)
}

func (b *buffers) put(p *[]byte) {
	if len(*p) == smallBuffer {
		b.small.Put(p)
		return
	}
	frames.Free((*frames.Frame)(*p))
	b.left.Add(1)
}
