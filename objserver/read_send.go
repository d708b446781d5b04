package objserver

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"ostor/internal/base/readahead"
	"ostor/internal/base/verified"
	"ostor/internal/fault"
	"ostor/pools"
)

// Pieces of minFrameBytes or more are read past the page cache, which saves one copy of two. Only
// those that were read before go through it, unless the mount is a fast disk (mountSpeed) or
// ceph-fuse (read_span.go).

// pieceBytes is how many bytes are read from the page cache, verified and written at a time while
// the mount is fast. They stay in the second-level cache of the processor between these steps.
// Smaller pieces, and pieces of 1 MiB that other goroutines read ahead, both cost more CPU time.
const pieceBytes = 6 * pools.ChunkBytes

// fetch is a part of the range on its way to the client.
type fetch struct {
	skip, take int // as in piece

	// The bytes are in one of these.
	buf   *[]byte
	frame *frame

	span    *span           // that the read is in, or nil
	fills   bool            // the frame is new, and the read fills it
	result  readResult      // has only the bytes for a frame that was cached
	running chan readResult // has the result instead if another goroutine reads; capacity 1
}

type readResult struct {
	data verified.Bytes
	took time.Duration
	err  error
}

// run writes the range to w. While the bytes come from memory, it reads one piece after the other.
// When the mount is slower than the client, other goroutines read the next pieces, as far as the
// window and the spare buffers reach. It calls interrupted between pieces, whose error ends it.
func (r *rangeReader) run(ctx context.Context, w io.Writer, interrupted func(context.Context) error) error {
	var window readahead.Window
	if r.end-r.at > smallBuffer {
		r.mount.transfers.Add(1)
		defer r.mount.transfers.Add(-1)
		window = readahead.Of(ctx)
		if r.wasSlow.Load() {
			window = max(window, readahead.Start)
		}
	}
	queue := make([]fetch, 0, 1)
	defer func() { r.abandon(queue) }()
	r.sent = r.at
	for first := true; ; first = false {
		for r.at < r.end && (len(queue) == 0 || r.mayReadAhead(window)) {
			f, ok, err := r.begin(window >= pieceBytes, len(queue) > 0)
			if err != nil {
				return err
			}
			if !ok {
				break
			}
			queue = append(queue, f)
		}
		f := &queue[0]
		if err := r.await(f); err != nil {
			r.failed = true
			return err
		}
		begin := time.Now()
		if err := r.write(w, f.result.data.Range(f.skip, f.take)); err != nil {
			return err
		}
		r.sent += int64(f.take)
		if r.sent == r.end {
			return nil
		}
		r.lastWrite = time.Since(begin)
		if !first || window <= readahead.Start { // the first write of a later part waits for its turn
			window.Observe(f.take, f.result.took, r.lastWrite)
		}
		r.release(f)
		r.leaveSpan(f.span)
		queue = slices.Delete(queue, 0, 1)
		if err := interrupted(ctx); err != nil {
			return err
		}
	}
}

func (r *rangeReader) mayReadAhead(window readahead.Window) bool {
	if r.span != nil {
		window = min(window, readahead.Start) // ceph-fuse reads ahead itself
	}
	return r.at-r.sent < int64(window) && r.reading.hasRoom()
}

// begin fetches the next bytes of the range. With overlap it does not wait for the mount. ahead
// says that other fetches come first: then ok is false if there is no spare buffer.
func (r *rangeReader) begin(overlap, ahead bool) (f fetch, ok bool, err error) {
	if err := r.findExtent(); err != nil {
		return f, false, err
	}
	f = r.cached()
	if f.frame != nil {
		return f, true, nil
	}
	if !ahead {
		f.buf = r.bufs.get(r.end - r.at&^(pools.ChunkBytes-1))
	} else {
		f.buf = r.bufs.trySpare()
		if f.buf == nil {
			return f, false, nil
		}
	}
	b := *f.buf
	elsewhere := overlap || ahead || r.timeout > 0
	cache := pools.Cached
	if skip, length := r.restOfFrame(); len(b) == frameBytes && min(length, r.end-r.at) >= minFrameBytes {
		key := r.frameKey(r.at - skip)
		again := r.cache.seenBefore(key)
		if !again || r.mount.isFast() || r.mount.cephFUSE != nil {
			cache = pools.Direct
		}
		// On ceph-fuse only a repeated read gets a frame, whose new memory costs processor time.
		if skip == 0 && length <= r.end-r.at && (again || r.mount.cephFUSE == nil) {
			f.frame = r.cache.admit(key, again)
		}
	}
	if f.frame != nil {
		f.frame.memory = r.bufs.detach(f.buf)
		f.buf = nil
		f.fills = true
	} else if cache == pools.Cached && !elsewhere {
		b = b[:min(len(b), pieceBytes)]
	}
	at := r.at
	p, err := r.next(int64(len(b)))
	if err != nil {
		r.release(&f)
		return f, false, err
	}
	f.skip = p.skip
	f.take = p.take
	p.cache = cache
	p.inSpan = r.joinSpan(at - int64(p.skip))
	if p.inSpan != nil {
		f.span = p.inSpan.span
	}
	if elsewhere {
		f.running = make(chan readResult, 1)
		r.reading.begin(p.length)
		go r.readElsewhere(p, b, f.running)
	} else {
		f.result = r.readPiece(p, b)
	}
	return f, true, nil
}

// cached takes the next bytes of the range from the cache, if it has their frame.
func (r *rangeReader) cached() fetch {
	if r.head.Size < minFrameBytes {
		return fetch{}
	}
	skip, _ := r.restOfFrame()
	f := r.cache.get(r.frameKey(r.at - skip))
	if f == nil {
		return fetch{}
	}
	// The janitor may have moved the object to blocks of other sizes since the frame was kept.
	if skip >= int64(f.data.Len()) {
		r.cache.release(f)
		return fetch{}
	}
	take := min(int64(f.data.Len())-skip, r.end-r.at)
	r.at += take
	r.cachedBytes.Add(take)
	return fetch{skip: int(skip), take: int(take), frame: f, result: readResult{data: f.data}}
}

// restOfFrame returns how many bytes of the current frame come before the next byte, and how many
// are left.
func (r *rangeReader) restOfFrame() (before, left int64) {
	at := r.at - r.current.Offset
	before = at % frameBytes
	return before, min(frameBytes-before, r.current.Length-at)
}

func (r *rangeReader) frameKey(offset int64) frameKey {
	return frameKey{object: r.id, created: r.head.CreatedMs, size: r.head.Size, crc: r.head.CRC, offset: offset}
}

// readPiece reads a piece into the start of b, and verifies it.
func (s source) readPiece(p piece, b []byte) readResult {
	read := p.cache.ReadFunc()
	if p.inSpan != nil {
		read = p.inSpan.readAt
		p.inSpan.wait()
		defer close(p.inSpan.done)
	} else if p.cache == pools.Cached && s.mount.cephFUSE != nil {
		read = readBackwards
	}
	begin := time.Now()
	if p.cache == pools.Direct {
		s.mount.begin(begin)
	}
	data, err := s.blocks.LoadBy(read, p.addr, s.id, p.off, b[:p.length], p.crcs)
	if p.cache == pools.Direct {
		s.mount.end(p.length)
	}
	s.io.Add(begin, p.length)
	took := s.mount.latency(time.Since(begin))
	if p.length > smallBuffer {
		s.wasSlow.Store(took >= readahead.Slow)
	}
	return readResult{data, took, err}
}

func (s source) readElsewhere(p piece, b []byte, done chan<- readResult) {
	result := s.readPiece(p, b)
	s.reading.end(p.length)
	done <- result
}

// errNoAnswer says that the mount does not answer. A caller of the server knows it as a timeout.
var errNoAnswer = fault.Wrap(fault.Unavailable, os.ErrDeadlineExceeded, "objserver: read: the mount does not answer")

// await waits until the bytes of a fetch are verified.
func (r *reader) await(f *fetch) error {
	if f.running != nil {
		var late <-chan time.Time
		if r.timeout > 0 && len(f.running) == 0 {
			timer := time.NewTimer(r.timeout)
			defer timer.Stop()
			late = timer.C
		}
		select {
		case f.result = <-f.running:
			f.running = nil
		case <-late:
			return errNoAnswer
		}
	}
	if f.result.err != nil {
		return fmt.Errorf("objserver: read: %w", f.result.err)
	}
	if f.fills {
		r.cache.keep(f.frame, f.result.data)
	}
	return nil
}

// release gives the memory of a fetch back when its read has ended.
func (r *reader) release(f *fetch) {
	if f.running != nil {
		<-f.running
	}
	if f.frame != nil {
		r.cache.release(f.frame)
	} else {
		r.bufs.put(f.buf)
	}
}

func (r *rangeReader) abandon(queue []fetch) {
	for _, f := range queue {
		if f.running != nil && r.timeout > 0 {
			go func(r *reader, f fetch) { r.release(&f) }(r.reader, f) // ends when the mount answers
		} else {
			r.release(&f)
		}
		r.leaveSpan(f.span)
	}
	r.leaveSpan(r.span)
	r.span = nil
}
