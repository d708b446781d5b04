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

// Pieces of minFrameBytes or more are read with direct I/O, which saves one of two copies. Only a
// piece that was read before goes through the page cache. On a fast disk (mountSpeed) and on
// ceph-fuse (read_span.go), even such a piece is read directly.

// pieceBytes is how many bytes are read from the page cache, verified and written at a time while
// the mount is fast. They stay in the second-level cache of the processor between these steps.
// Smaller pieces cost more CPU time, and so do pieces of 1 MiB that other goroutines read ahead.
const pieceBytes = 6 * pools.ChunkBytes

// fetch is a part of the range on its way to the client.
type fetch struct {
	// The field "take" is the number of bytes that the client wants. They begin "skip" bytes into
	// the result.
	skip, take int

	// The bytes are either in buf or in frame.
	buf   *[]byte
	frame *frame

	span   *span      // on ceph-fuse, the adjacent blocks that are being read in order; or nil
	fills  bool       // the read fills a new frame for the read cache
	result readResult // for a frame from the read cache, only result.data is set
	// The channel "running" gets the result if the read runs in another goroutine. Its capacity is
	// 1.
	running chan readResult
}

type readResult struct {
	data verified.Bytes
	took time.Duration
	err  error
}

// run writes the range to w. While the bytes come from memory, it reads one piece after the other.
// When the mount is slower than the client, other goroutines read the next pieces, as far as the
// read-ahead window and the spare buffers allow. It calls interrupted between pieces, and stops if
// that returns an error.
func (r *rangeReader) run(ctx context.Context, w io.Writer, interrupted func(context.Context) error) error {
	// Only a large range reads ahead. It begins with the read-ahead window that ctx carries. If the
	// last large read had to wait for the mount, the window is at least readahead.Start.
	var window readahead.Window
	if r.end-r.at > smallBuffer {
		r.mount.transfers.Add(1)
		defer r.mount.transfers.Add(-1)
		window = readahead.Of(ctx)
		if r.wasSlow.Load() {
			window = max(window, readahead.Start)
		}
	}
	queue := make([]fetch, 0, 1) // the fetches that have begun and are not sent yet, the oldest first
	defer func() { r.abandon(queue) }()
	r.sent = r.at
	for first := true; ; first = false {
		// Begin one fetch, or as many as may be read ahead.
		for r.at < r.end {
			ahead := len(queue) > 0
			if ahead && !r.mayReadAhead(window) {
				break
			}
			overlap := window >= pieceBytes
			f, ok, err := r.begin(overlap, ahead)
			if err != nil {
				return err
			}
			if !ok {
				break
			}
			queue = append(queue, f)
		}

		// Send the oldest fetch to the client.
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

		// Adapt the read-ahead window to the client's speed. Skip that for the first write of a
		// read that has begun with a large window. Such a read serves a later part of a download,
		// and its first write waits for the earlier parts, so it does not show the client's speed.
		r.lastWrite = time.Since(begin)
		if !first || window <= readahead.Start {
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

// mayReadAhead reports whether another piece may be fetched before the earlier ones are sent. The
// bytes that are not sent yet must be fewer than the window, and the mount must not be overloaded.
func (r *rangeReader) mayReadAhead(window readahead.Window) bool {
	if r.span != nil {
		window = min(window, readahead.Start) // ceph-fuse reads ahead itself
	}
	return r.at-r.sent < int64(window) && r.reading.hasRoom()
}

// begin fetches the next bytes of the range. If overlap is set, another goroutine reads them, so
// that begin does not wait for the mount. The parameter "ahead" says that earlier fetches are still
// queued. In that case another goroutine does the read as well, and ok is false if there is no
// spare buffer.
func (r *rangeReader) begin(overlap, ahead bool) (f fetch, ok bool, err error) {
	if err := r.findExtent(); err != nil {
		return f, false, err
	}
	f = r.cached()
	if f.frame != nil {
		return f, true, nil
	}

	// Get a buffer. A fetch that reads ahead takes one only if the budget can spare it.
	if !ahead {
		// Reads begin at the start of a chunk, so round r.at down.
		chunkBegin := r.at &^ (pools.ChunkBytes - 1)
		f.buf = r.bufs.get(r.end - chunkBegin)
	} else {
		f.buf = r.bufs.trySpare()
		if f.buf == nil {
			return f, false, nil
		}
	}
	b := *f.buf
	inBackground := overlap || ahead || r.timeout > 0

	// Decide whether to read past the page cache, and whether the read cache gets the frame. Both
	// apply only if the buffer has the size of a frame, and enough of the frame is wanted. "skip"
	// bytes of the current frame lie before r.at, and "length" bytes from there on.
	cache := pools.Cached
	if skip, length := r.restOfFrame(); len(b) == frameBytes && min(length, r.end-r.at) >= minFrameBytes {
		key := r.frameKey(r.at - skip)
		readBefore := r.cache.seenBefore(key)
		// Use the page cache only for a repeated read on a mount that is neither fast nor
		// ceph-fuse.
		if !readBefore || r.mount.isFast() || r.mount.cephFUSE != nil {
			cache = pools.Direct
		}
		// On ceph-fuse, cache a frame only at its second read, because new memory costs CPU time.
		readsWholeFrame := skip == 0 && length <= r.end-r.at
		worthCaching := readBefore || r.mount.cephFUSE == nil
		if readsWholeFrame && worthCaching {
			f.frame = r.cache.admit(key, readBefore)
		}
	}

	// A new frame takes over the buffer. A read that this goroutine does from the page cache is
	// kept short, so that its bytes stay in the processor's cache.
	if f.frame != nil {
		f.frame.memory = r.bufs.detach(f.buf)
		f.buf = nil
		f.fills = true
	} else if cache == pools.Cached && !inBackground {
		b = b[:min(len(b), pieceBytes)]
	}

	// Read the piece, or start a goroutine that reads it.
	at := r.at
	p, err := r.next(int64(len(b)))
	if err != nil {
		r.release(&f)
		return f, false, err
	}
	f.skip = p.skip
	f.take = p.take
	p.cache = cache
	// A span is a row of adjacent blocks that ceph-fuse reads ahead. The result is nil if the piece
	// belongs to none.
	p.inSpan = r.joinSpan(at - int64(p.skip))
	if p.inSpan != nil {
		f.span = p.inSpan.span
	}
	if inBackground {
		f.running = make(chan readResult, 1)
		r.reading.begin(p.length)
		go r.readInBackground(p, b, f.running)
	} else {
		f.result = r.readPiece(p, b)
	}
	return f, true, nil
}

// cached takes the next bytes of the range from the read cache. If the cache lacks their frame, it
// returns a zero fetch.
func (r *rangeReader) cached() fetch {
	if r.head.Size < minFrameBytes {
		return fetch{}
	}
	skip, _ := r.restOfFrame()
	f := r.cache.get(r.frameKey(r.at - skip))
	if f == nil {
		return fetch{}
	}
	// The janitor may have moved the object to blocks of other sizes since the frame was cached.
	// The frame may then be too short to have the next byte.
	if skip >= int64(f.data.Len()) {
		r.cache.release(f)
		return fetch{}
	}
	take := min(int64(f.data.Len())-skip, r.end-r.at)
	r.at += take
	r.cachedBytes.Add(take)
	return fetch{skip: int(skip), take: int(take), frame: f, result: readResult{data: f.data}}
}

// restOfFrame returns how many bytes of the current frame lie before r.at, and how many lie from
// there to the frame's end.
func (r *rangeReader) restOfFrame() (before, left int64) {
	at := r.at - r.current.Offset
	before = at % frameBytes
	return before, min(frameBytes-before, r.current.Length-at)
}

// frameKey returns the cache key of the frame that begins at an offset of the object.
func (r *rangeReader) frameKey(offset int64) frameKey {
	return frameKey{object: r.id, created: r.head.CreatedMs, size: r.head.Size, crc: r.head.CRC, offset: offset}
}

// readPiece reads a piece into the start of b, and verifies it.
func (s source) readPiece(p piece, b []byte) readResult {
	// Choose how to read. On ceph-fuse, the pieces of a span, a row of adjacent blocks, are read in
	// order, so that ceph-fuse reads ahead. Other reads through the page cache go backwards, so
	// that ceph-fuse does not read ahead.
	read := p.cache.ReadFunc()
	if p.inSpan != nil {
		read = p.inSpan.readAt
		// The method "wait" keeps the order of the span's pieces, and closing "done" lets the next
		// piece go on.
		p.inSpan.wait()
		defer close(p.inSpan.done)
	} else if p.cache == pools.Cached && s.mount.cephFUSE != nil {
		read = readBackwards
	}

	// Read, and measure the speed of direct reads.
	begin := time.Now()
	if p.cache == pools.Direct {
		s.mount.begin(begin)
	}
	data, err := s.blocks.LoadBy(read, p.addr, s.id, p.off, b[:p.length], p.crcs)
	if p.cache == pools.Direct {
		s.mount.end(p.length)
	}
	s.io.Add(begin, p.length)

	// Remember whether large reads wait for the mount, so that the next download reads ahead at
	// once.
	took := s.mount.latency(time.Since(begin))
	if p.length > smallBuffer {
		s.wasSlow.Store(took >= readahead.Slow)
	}
	return readResult{data, took, err}
}

// readInBackground is readPiece for a goroutine of its own. It sends the result to done.
func (s source) readInBackground(p piece, b []byte, done chan<- readResult) {
	result := s.readPiece(p, b)
	s.reading.end(p.length)
	done <- result
}

// errNoAnswer says that the mount does not answer. It wraps os.ErrDeadlineExceeded, so that callers
// treat it like a timeout of the server.
var errNoAnswer = fault.Wrap(fault.Unavailable, os.ErrDeadlineExceeded, "objserver: read: the mount does not answer")

// await waits until the bytes of a fetch are read and verified. If they fill a new frame, it adds
// that to the read cache. It returns errNoAnswer if the read takes longer than r.timeout.
func (r *reader) await(f *fetch) error {
	// f.running is the channel on which a read in the background delivers its result. It is nil if
	// f.result is known already.
	if f.running != nil {
		var late <-chan time.Time // stays nil, and never fires, if no timeout is needed
		// No timer is needed if the result is already in the channel.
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

// release waits until the read of a fetch has ended, and then gives its memory back.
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

// abandon releases the fetches that are still queued when run returns. If reads have a timeout, it
// does not wait for the running ones, because the mount may hang.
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
