package objserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/trace"
	"ostor/pools"
)

// flushBytes is how much of a large object is written before a sync in the background. So the last
// sync has little left to do, and the log of the store does not wait behind gigabytes of dirty
// pages.
const flushBytes = 32 << 20

// CreateObject implements cluster.ObjectServer.
func (s *Server) CreateObject(ctx context.Context, id cluster.ObjectID, size int64,
	body io.Reader) (cluster.ObjectInfo, error) {
	if err := s.enter(); err != nil {
		return cluster.ObjectInfo{}, err
	}
	defer s.leave()
	if id.IsZero() || size < 1 || size > cluster.MaxStoredBytes {
		return cluster.ObjectInfo{}, fault.New(fault.Invalid, "objserver: create object %v of %d bytes", id, size)
	}
	var info cluster.ObjectInfo
	var err error
	if size <= s.opts.SmallBytes {
		info, err = s.createSmall(ctx, id, size, body)
	} else {
		info, err = s.createLarge(ctx, id, size, body)
	}
	if err != nil {
		if errors.Is(err, fault.NoSpace) && s.trashed.Load() > 0 {
			s.askTrash(s.outOfSpace)
		}
		return cluster.ObjectInfo{}, err
	}
	s.n.creates.Add(1)
	s.n.createdBytes.Add(size)
	return info, nil
}

// createSmall commits the payload together with the record. The store keeps data until the next
// sweep, so the payload is copied only once.
func (s *Server) createSmall(ctx context.Context, id cluster.ObjectID, size int64,
	body io.Reader) (cluster.ObjectInfo, error) {
	data := make([]byte, size)
	if err := readBody(body, data); err != nil {
		return cluster.ObjectInfo{}, err
	}
	if err := expectEnd(body); err != nil {
		return cluster.ObjectInfo{}, err
	}
	if err := ctx.Err(); err != nil {
		return cluster.ObjectInfo{}, err
	}
	rec, err := s.buildSmall(data, time.Now())
	if err != nil {
		return cluster.ObjectInfo{}, err
	}
	return s.commitNew(ctx, id, rec, data)
}

// buildSmall reserves blocks for a pending payload, and returns the record of its object.
func (s *Server) buildSmall(data []byte, created time.Time) (*recordBuilder, error) {
	size := int64(len(data))
	var room [4]pools.Pool
	split := pools.Split(room[:0], size)
	rec := newRecordBuilder(size, true, created, len(split))
	for rest := data; len(rest) > 0; {
		k := split[len(rec.addrs)]
		a, err := s.pools.Reserve(k)
		if err != nil {
			s.pools.Free(rec.addrs...)
			return nil, err
		}
		rec.addBlock(a)
		block := rest[:min(int64(len(rest)), k.BlockBytes())]
		rest = rest[len(block):]
		for len(block) > 0 {
			c := block[:min(len(block), pools.ChunkBytes)]
			block = block[len(c):]
			crc := checksum.CRC32C(c)
			rec.addChecksum(crc)
			rec.head.CRC = pools.AppendChunkCRC(rec.head.CRC, crc, c)
		}
	}
	return rec, nil
}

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
	split := pools.Split(nil, size)
	rec := newRecordBuilder(size, false, time.Now(), len(split))
	w := &largeWriter{s: s, rec: rec, out: s.pools.NewWriter(), id: id, io: trace.Of(ctx).IO("write pool files")}
	err := w.write(ctx, split, size, body)
	w.io.End()
	if err == nil {
		err = expectEnd(body)
	}
	_, sync := trace.Start(ctx, "sync pool files")
	if e := w.finish(err == nil); err == nil {
		err = e
	}
	sync.End(err)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		s.pools.Free(rec.addrs...)
		return cluster.ObjectInfo{}, err
	}
	return s.commitNew(ctx, id, rec, nil)
}

// largeWriter writes the payload of one large object to blocks.
type largeWriter struct {
	s       *Server
	rec     *recordBuilder
	out     *pools.Writer
	id      cluster.ObjectID
	headers []pools.BlockHeader
	dirty   int64           // bytes since the last flush
	flush   <-chan struct{} // closed when the last flush has ended. nil if there was none.
	io      *trace.IO       // writes of blocks, for the trace of the request; nil = there is none
}

func (w *largeWriter) write(ctx context.Context, split []pools.Pool, size int64, body io.Reader) error {
	buf := w.s.bufs.get(size)
	defer w.s.bufs.put(buf)
	var done int64
	for i, k := range split {
		a, err := w.s.pools.Reserve(k)
		if err != nil {
			return err
		}
		w.rec.addBlock(a)
		length := min(size-done, k.BlockBytes())
		crc, err := w.writeBlock(ctx, a, *buf, length, body)
		if err != nil {
			return err
		}
		w.headers = append(w.headers, pools.BlockHeader{Addr: a, Header: pools.Header{
			Object: w.id, SizeBytes: size, Offset: done, Part: uint32(i), Length: uint32(length), CRC: crc}})
		done += length
	}
	return nil
}

// writeBlock fills one block from body, and returns the checksum of the block's payload.
func (w *largeWriter) writeBlock(ctx context.Context, a pools.Addr, buf []byte, length int64,
	body io.Reader) (crc uint32, err error) {
	for off := int64(0); off < length; {
		if err := w.s.interrupted(ctx); err != nil {
			return 0, err
		}
		b := buf[:min(int64(len(buf)), length-off)]
		if err := readBody(body, b); err != nil {
			return 0, err
		}
		for at := 0; at < len(b); at += pools.ChunkBytes {
			c := b[at:min(at+pools.ChunkBytes, len(b))]
			sum := checksum.CRC32C(c)
			w.rec.addChecksum(sum)
			crc = pools.AppendChunkCRC(crc, sum, c)
			w.rec.head.CRC = pools.AppendChunkCRC(w.rec.head.CRC, sum, c)
		}
		begin := w.io.Now()
		if err := w.out.WriteBlock(a, off, b); err != nil {
			return 0, err
		}
		w.io.Add(begin, len(b))
		off += int64(len(b))
		w.flushIfDue(len(b))
	}
	return crc, nil
}

// flushIfDue counts n written bytes. It starts a sync in the background when there are enough of
// them and the last flush has ended.
func (w *largeWriter) flushIfDue(n int) {
	w.dirty += int64(n)
	if w.dirty < flushBytes {
		return
	}
	if w.flush != nil {
		select {
		case <-w.flush:
		default:
			return
		}
	}
	w.dirty = 0
	w.flush = w.out.Flush()
}

// finish waits for the last flush. If ok is set, it writes the headers and makes everything
// durable.
func (w *largeWriter) finish(ok bool) error {
	if w.flush != nil {
		<-w.flush
	}
	if !ok {
		return nil
	}
	if err := w.out.WriteHeaders(w.headers); err != nil {
		return err
	}
	return w.out.Sync()
}

// interrupted returns an error when a long call should stop, because ctx has ended or the server is
// closing.
func (s *Server) interrupted(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if s.closing.Err() != nil {
		return fault.New(fault.Unavailable, "objserver: closing")
	}
	return nil
}

// checkNew returns fault.Exists when the object exists.
func (s *Server) checkNew(ctx context.Context, id cluster.ObjectID) error {
	return s.store.ViewFor(ctx, func(sn *store.Snapshot) error {
		_, _, ok, err := loadHead(sn, id)
		if err == nil && ok {
			err = errExists(id)
		}
		return err
	})
}

func errExists(id cluster.ObjectID) error {
	return fault.New(fault.Exists, "objserver: object %v exists", id)
}

// commitNew commits the record of a new object. Its blocks are reserved. data is the payload, which
// becomes pending, or nil when the payload is durable in the blocks.
//
// After an error the blocks are free again, unless the store has failed and the object may exist.
func (s *Server) commitNew(ctx context.Context, id cluster.ObjectID, rec *recordBuilder,
	data []byte) (cluster.ObjectInfo, error) {
	err := s.commitBlocks(ctx, rec.addrs, func(tx *store.Tx) error {
		_, _, ok, err := loadHead(tx, id)
		if err != nil {
			return err
		}
		if ok {
			return errExists(id)
		}
		batch := newRegionBatch(s.pools, tx)
		left := rec.head.Size
		for i, a := range rec.addrs {
			n := min(left, a.Pool.BlockBytes())
			if err := batch.add(a, n, i == 0); err != nil {
				return err
			}
			left -= n
		}
		batch.flush()
		if rec.head.Sharing == isClone {
			if err := addClone(tx, id, rec.head.Origin); err != nil {
				return err
			}
		}
		rec.put(tx, id)
		if data != nil {
			tx.Put(appendPayloadKey(make([]byte, 0, payloadKeyBytes), s.home, id), data)
		}
		return nil
	})
	if err != nil {
		return cluster.ObjectInfo{}, err
	}
	s.objects.Add(1)
	s.liveBytes.Add(rec.head.Size)
	return rec.head.info(), nil
}

// commitBlocks commits a batch in which records refer to reserved blocks for the first time. After
// an error it frees the blocks, unless the batch may be in the log. Then they must stay busy.
func (s *Server) commitBlocks(ctx context.Context, addrs []pools.Addr, fn func(*store.Tx) error) error {
	mayBeLogged := false
	wait, err := s.store.Submit(func(tx *store.Tx) error {
		err := fn(tx)
		mayBeLogged = err == nil
		return err
	})
	if err == nil {
		err = wait(context.WithoutCancel(ctx)) // the outcome must be known, even if ctx ends
	} else {
		mayBeLogged = s.store.Err() != nil // if the store still works, it has refused the batch
	}
	if err != nil && !mayBeLogged {
		s.pools.Free(addrs...)
	}
	return err
}

// readBody fills b. It returns fault.Truncated when the body ends before that.
func readBody(body io.Reader, b []byte) error {
	n, err := io.ReadFull(body, b)
	switch {
	case err == nil:
		return nil
	case err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF):
		return fault.Wrap(fault.Truncated, io.ErrUnexpectedEOF,
			"objserver: the body is at least %d bytes too short", len(b)-n)
	}
	return fmt.Errorf("objserver: read body: %w", err)
}

// expectEnd returns fault.Invalid when the body has more bytes.
func expectEnd(body io.Reader) error {
	var b [1]byte
	for range 100 {
		switch n, err := body.Read(b[:]); {
		case n > 0:
			return fault.New(fault.Invalid, "objserver: the body is longer than announced")
		case err == io.EOF:
			return nil
		case err != nil:
			return fmt.Errorf("objserver: read body: %w", err)
		}
	}
	return fmt.Errorf("objserver: read body: %w", io.ErrNoProgress)
}
