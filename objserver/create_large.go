package objserver

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/trace"
	"ostor/pools"
)

const (
	// flushBytes is how much of a large object is written before a sync in the background. So the
	// last sync has little left to do, and the log of the store does not wait behind gigabytes of
	// dirty pages.
	flushBytes = 32 << 20

	maxWrites = 96 // the most writes that one upload runs at the same time
)

// createLarge writes the payload to blocks while it arrives, and commits the record after that.
func (s *Server) createLarge(ctx context.Context, id cluster.ObjectID, size int64,
	body io.Reader) (cluster.ObjectInfo, error) {
	// commitNew decides whether there is room and whether the id is new. Check both here as well,
	// so that the client does not send gigabytes in vain.
	if err := s.store.Room(); err != nil {
		return cluster.ObjectInfo{}, err
	}
	if err := s.checkNew(ctx, id); err != nil {
		return cluster.ObjectInfo{}, err
	}
	if s.isMedium(size) {
		const keepNone = 0 // this call may take the last buffer of the budget
		if buf := s.bufs.tryBig(keepNone); buf != nil {
			return s.createMedium(ctx, id, size, body, buf)
		}
	}

	// Decide how the object is split into blocks. A striped object ends in blocks of different
	// files, which are written at the same time.
	shape := head{Size: size, Striped: size >= minStriped && s.stripes.payOff()}
	split := shape.split()
	const pending = false // the payload is not committed with the record
	rec := newRecordBuilder(size, pending, time.Now(), len(split))
	rec.head.Striped = shape.Striped
	w := &largeWriter{s: s, rec: rec, out: s.pools.NewWriter(), id: id, left: size,
		io: trace.Of(ctx).IO("write pool files")}
	// In the end, subtract the bytes that flushIfDue has counted as arriving.
	defer func() { s.space.arriving.Add(w.left - size) }()

	// Write the blocks. commitEarly writes the headers of a striped object later.
	headers, err := w.write(ctx, split, body)
	if err == nil && !shape.Striped {
		err = w.out.WriteHeaders(headers)
	}

	// Wait for the writes even after an error, so that none reaches a block that is free again.
	waitErr := w.waitAll()
	err = cmp.Or(err, waitErr)
	w.io.End()

	// Make the blocks durable.
	_, sync := trace.Start(ctx, "sync pool files")
	if err == nil {
		err = w.out.Sync()
	}
	if w.flush != nil { // a background sync may still be running
		<-w.flush
	}
	sync.End(err)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		s.pools.Free(rec.addrs...)
		// On a full disk, only the blocks of deleted objects are free, and their sizes may suit
		// only one way of splitting. So let the next uploads try the other way.
		if size >= minStriped && errors.Is(err, fault.NoSpace) {
			s.stripes.foundNoRoom(shape.Striped)
		}
		return cluster.ObjectInfo{}, err
	}

	// Commit the record. The time of the fastest write tells s.stripes how slow the mount is. If
	// stripes have just become worthwhile, create files for the next uploads.
	if s.stripes.observe(time.Duration(w.fastest.Load())) {
		s.pools.Spread(pools.StripePool)
	}
	if shape.Striped {
		return s.commitEarly(ctx, w, headers)
	}
	return s.commitNew(ctx, id, rec, nil)
}

// largeWriter writes the payload of one large object to blocks.
type largeWriter struct {
	s     *Server
	rec   *recordBuilder
	out   *pools.Writer
	id    cluster.ObjectID
	left  int64           // bytes whose write has not begun
	dirty int64           // bytes written since the last background sync began
	flush <-chan struct{} // closed when the last background sync has ended; nil if there was none
	io    *trace.IO       // records the writes in the request's trace; nil if there is no trace

	fastest atomic.Int64 // duration of the fastest write of a whole big buffer; 0 if there was none

	running int        // the number of writes in other goroutines
	ended   chan error // gets the results of background writes; nil until the first one starts
}

// write writes the body to new blocks, one in each pool of split, and returns their headers. Some
// writes may still be running when it returns.
func (w *largeWriter) write(ctx context.Context, split []pools.Pool, body io.Reader) ([]pools.BlockHeader, error) {
	headers := make([]pools.BlockHeader, len(split))
	size := w.rec.head.Size
	done := int64(0)
	for i, pool := range split {
		addr, started, err := w.reserve(pool)
		if err != nil {
			return nil, err
		}
		w.rec.addBlock(addr)
		length := min(size-done, pool.BlockBytes())
		crc, err := w.writeBlock(ctx, addr, length, body)
		started() // tell the pools that all writes of the block have been started
		if err != nil {
			return nil, err
		}
		headers[i] = pools.BlockHeader{Addr: addr, Header: pools.Header{
			Object: w.id, SizeBytes: size, Offset: done, Part: uint32(i), Length: uint32(length), CRC: crc}}
		done += length
	}
	return headers, expectEnd(body)
}

// mountFlushes reports whether the mount is ceph-fuse. There a write only copies to a bounded
// cache, which the mount flushes by itself. Sequential writes then reach Ceph's servers in the
// largest pieces, and an early sync would split these pieces. Uploads still need different files,
// because a sync blocks the writes of its file.
func (w *largeWriter) mountFlushes() bool { return w.s.mount.cephFUSE != nil }

// reserve reserves a block of pool k. Where writes would queue up in one file, it spreads large
// blocks over several files. The caller calls started when it has started all writes of the block.
func (w *largeWriter) reserve(k pools.Pool) (a pools.Addr, started func(), err error) {
	writesQueueUp := w.s.writes.slow() || w.mountFlushes()
	if k.BlockBytes() >= bigBuffer && writesQueueUp {
		return w.s.pools.ReserveApart(k)
	}
	a, err = w.s.pools.Reserve(k)
	return a, func() {}, err
}

// writeBlock fills one block from body, and returns the checksum of the block's payload.
func (w *largeWriter) writeBlock(ctx context.Context, a pools.Addr, length int64,
	body io.Reader) (crc uint32, err error) {
	for off := int64(0); off < length; {
		if err := w.s.interrupted(ctx); err != nil {
			return 0, err
		}
		buf, err := w.nextBuffer(length - off)
		if err != nil {
			return 0, err
		}
		b := (*buf)[:min(int64(len(*buf)), length-off)]
		if err := readBody(body, b); err != nil {
			w.s.bufs.put(buf)
			return 0, err
		}
		crc = w.rec.addPayload(crc, b)
		// writePiece takes over the buffer, and gives it back when the write has ended.
		if err := w.writePiece(a, off, buf, len(b)); err != nil {
			return 0, err
		}
		off += int64(len(b))
		w.flushIfDue(len(b))
	}
	return crc, nil
}

// nextBuffer returns a buffer for up to n bytes. It waits only for writes of this upload.
func (w *largeWriter) nextBuffer(n int64) (*[]byte, error) {
	// While writes of this upload are running, take a further buffer only if another concurrent
	// write is allowed. Otherwise wait for a write to end, which gives its buffer back.
	for w.running > 0 {
		// The channel w.ended has the results of the writes that have ended, until waitOne takes
		// them.
		noneHasEnded := len(w.ended) == 0
		if noneHasEnded && w.running < maxWrites && w.s.writing.hasRoom() {
			if buf := w.s.bufs.trySpare(); buf != nil {
				return buf, nil
			}
		}
		if err := w.waitOne(); err != nil {
			return nil, err
		}
	}
	return w.s.bufs.get(n), nil
}

// writePiece writes the first n bytes of buf at the offset off of a block, and then gives buf back.
// On a slow mount it only starts the write, and waitOne returns the result.
func (w *largeWriter) writePiece(a pools.Addr, off int64, buf *[]byte, n int) error {
	begun := time.Now()
	// written runs after the write. It records the duration, from which the server learns how fast
	// its mount is, and gives the buffer back.
	written := func() {
		w.io.Add(begun, n)
		took := time.Since(begun)
		w.s.writes.observe(took)
		// w.fastest is the shortest time in which a full buffer was written, in nanoseconds, or 0
		// before the first such write.
		fastest := w.fastest.Load()
		isFastest := fastest == 0 || int64(took) < fastest
		if n == bigBuffer && isFastest {
			w.fastest.Store(max(int64(took), 1)) // concurrent writes race here, which does no harm
		}
		w.s.bufs.put(buf)
	}

	// Write in this goroutine if the mount is fast, or only copies to a cache of its own.
	if !w.s.writes.slow() || w.mountFlushes() {
		defer written()
		return w.out.WriteBlock(a, off, (*buf)[:n])
	}

	// Otherwise write in the background.
	if w.ended == nil {
		w.ended = make(chan error, maxWrites)
	}
	w.running++
	w.s.writing.begin(n)
	w.out.StartBlock(a, off, (*buf)[:n], func(err error) {
		written()
		w.s.writing.end(n)
		w.ended <- err
	})
	return nil
}

// waitOne waits until one of the background writes has ended, and returns its error.
func (w *largeWriter) waitOne() error {
	w.running--
	return <-w.ended
}

// waitAll waits until all background writes have ended, and returns the first error.
func (w *largeWriter) waitAll() (first error) {
	for w.running > 0 {
		if err := w.waitOne(); first == nil {
			first = err
		}
	}
	return first
}

// flushIfDue counts n written bytes. It starts a sync in the background when flushBytes have been
// written since the last flush, and that flush has ended. It starts none within the last 8 MiB of
// the object, where a flush would only delay the final sync.
func (w *largeWriter) flushIfDue(n int) {
	w.dirty += int64(n)
	w.left -= int64(n)
	w.s.space.arriving.Add(int64(n))
	if w.dirty < flushBytes || w.left < pools.MaxBlockBytes || w.mountFlushes() {
		return
	}
	if w.flush != nil {
		select {
		case <-w.flush:
		default: // the previous sync is still running
			return
		}
	}
	w.dirty = 0
	w.flush = w.out.Flush()
}
