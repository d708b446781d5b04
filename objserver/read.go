package objserver

import (
	"context"
	"encoding/binary"
	"io"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/base/checksum"
	"ostor/internal/base/verified"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/trace"
	"ostor/pools"
)

// ReadObject implements cluster.ObjectServer.
func (s *Server) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	if err := ctx.Err(); err != nil {
		return err
	}
	err := s.readStored(ctx, id, offset, length, w)
	if err != nil && s.repairs.isOn() {
		// If the read has met damage, continue it with bytes from a backup.
		err = s.repairs.readOn(ctx, id, offset, length, w, err)
	}
	if fault.KindOf(err) == fault.Corrupt {
		s.n.corrupt.Add(1)
	}
	return err
}

// readStored is ReadObject without repairs.
func (s *Server) readStored(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	var loc location
	pin, err := s.locate(ctx, &loc, id, offset, length)
	defer s.unpin(pin)
	if err != nil {
		return err
	}
	s.n.reads.Add(1)

	// The payload of a small object may still be in the engine, waiting for the sweep.
	if loc.pending != nil {
		payload, err := loadPayload(loc.pending, id, loc.head)
		if err != nil {
			return err
		}
		return s.write(w, payload.Range(int(offset), int(length)))
	}

	// Otherwise read the blocks. If one cannot be read, add to the error where the read has
	// stopped, so that a repair can continue it.
	r := s.rangeReader(&loc, length)
	r.trace(ctx)
	defer r.io.End()
	err = r.run(ctx, w, s.interrupted)
	if r.failed {
		return s.unreadable(&loc, r.sent, err)
	}
	return err
}

// StatObject implements cluster.ObjectServer.
func (s *Server) StatObject(ctx context.Context, id cluster.ObjectID) (cluster.ObjectInfo, error) {
	if err := s.enter(); err != nil {
		return cluster.ObjectInfo{}, err
	}
	defer s.leave()
	if err := ctx.Err(); err != nil {
		return cluster.ObjectInfo{}, err
	}
	return s.stat(id)
}

// stat returns the size and checksum of an object, or fault.NotFound.
func (s *Server) stat(id cluster.ObjectID) (info cluster.ObjectInfo, err error) {
	err = s.store.View(func(sn *store.Snapshot) error {
		h, _, ok, err := loadExisting(sn, id)
		if err == nil && !ok {
			err = errNotFound(id)
		}
		info = h.info()
		return err
	})
	return info, err
}

// Objects calls fn for every object whose id is greater than after, in the order of the ids, until
// fn returns false. It passes the size and the creation time (Unix time in ms). All objects are
// from one durable state.
func (s *Server) Objects(ctx context.Context, after cluster.ObjectID,
	fn func(id cluster.ObjectID, size, createdMs int64) bool) error {
	return s.eachHead(ctx, after, func(id cluster.ObjectID, h *head) bool {
		// Skip the deleted objects that are only kept for their clones.
		return h.Sharing == isDeleted || fn(id, h.info().Size, h.CreatedMs)
	})
}

// eachHead is like Objects, and also passes deleted objects whose blocks clones need.
func (s *Server) eachHead(ctx context.Context, after cluster.ObjectID,
	fn func(id cluster.ObjectID, h *head) bool) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	return s.store.View(func(sn *store.Snapshot) error {
		// Start behind all records of the given id. The keys of its continuations have two more
		// bytes than the key of its object record, so three bytes 0xff skip them.
		it := sn.Iter(append(appendObjectKey(nil, after), 0xff, 0xff, 0xff), []byte{prefixObject + 1})
		defer it.Close()
		for it.Next() {
			if err := s.interrupted(ctx); err != nil {
				return err
			}
			if len(it.Key()) != objectKeyBytes { // skip continuations
				continue
			}
			h, _, err := decodeHead(it.Value())
			if err != nil {
				return err
			}
			if !fn(cluster.ObjectID(it.Key()[1:]), &h) {
				return nil
			}
		}
		return it.Err()
	})
}

// EachObject calls fn for every object, on all processors at the same time.
func (s *Server) EachObject(ctx context.Context, fn func(id cluster.ObjectID, size int64) error) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	return s.store.View(func(sn *store.Snapshot) error {
		const onePerProcessor = 0
		return sn.EachRange(ctx, []byte{prefixObject}, []byte{prefixObject + 1}, onePerProcessor,
			func(ctx context.Context, it *store.Iter) error {
				for it.Next() {
					if err := s.interrupted(ctx); err != nil {
						return err
					}
					if len(it.Key()) != objectKeyBytes { // skip continuations
						continue
					}
					h, _, err := decodeHead(it.Value())
					if err == nil && h.Sharing != isDeleted {
						err = fn(cluster.ObjectID(it.Key()[1:]), h.info().Size)
					}
					if err != nil {
						return err
					}
				}
				return nil
			})
	})
}

func errNotFound(id cluster.ObjectID) error {
	return fault.New(fault.NotFound, "objserver: no object %v", id)
}

// location says where the bytes of a range of an object are: in blocks, or in a payload that the
// engine keeps until the sweep.
type location struct {
	info cluster.ObjectInfo // describes the object that was looked up

	// The other fields are about the object that owns the blocks. For a clone, that is its origin.
	id      cluster.ObjectID
	offset  int64 // where the range begins in the object that owns the blocks
	head    head
	pending []byte         // the payload if it waits for the sweep, or nil if it is in blocks
	extents extentIterator // yields the object's extents, from one at or before the range
}

// find fills in the location of a range. It returns fault.NotFound when the object does not exist,
// and fault.Invalid when it does not have the range. If the object is a clone, find only sets info
// and head, and findInOrigin must follow.
func (l *location) find(g getter, id cluster.ObjectID, offset, length int64) error {
	h, inline, ok, err := loadExisting(g, id)
	if err != nil {
		return err
	}
	if !ok {
		return errNotFound(id)
	}
	l.head = h
	l.info = h.info()
	if size := l.info.Size; offset < 0 || length < 1 || offset >= size || length > size-offset {
		return fault.New(fault.Invalid, "objserver: object %v has %d bytes, but %d bytes at offset %d were requested",
			id, size, length, offset)
	}
	if h.Sharing == isClone {
		return nil
	}
	return l.findBlocks(g, id, h, inline, offset, length)
}

// findInOrigin fills in the location of a range of a clone, in the blocks of its origin. The caller
// has pinned the origin.
func (l *location) findInOrigin(g getter, id cluster.ObjectID, offset, length int64) error {
	// Look up the clone again, because it may have been deleted before its origin was pinned.
	err := l.find(g, id, offset, length)
	if err != nil || l.head.Sharing != isClone {
		return err
	}
	// o says which object is the origin, and which range of its bytes the clone has. An origin is
	// never a clone itself.
	o := l.head.Origin
	h, inline, ok, err := loadHead(g, o.Object)
	hasRange := ok && h.Sharing != isClone && o.Offset+o.Size <= h.Size
	if err == nil && !hasRange {
		err = fault.New(fault.Corrupt, "object %v does not have the bytes %d+%d of its clone %v",
			o.Object, o.Offset, o.Size, id)
	}
	if err != nil {
		return err
	}
	return l.findBlocks(g, o.Object, h, inline, o.Offset+offset, length)
}

// findBlocks fills in the location of a range of the object id, which owns its blocks and so is not
// a clone. h is the head of its record, and inline is the rest of that record.
func (l *location) findBlocks(
	g getter, id cluster.ObjectID, h head, inline []byte, offset, length int64,
) (err error) {
	l.id = id
	l.offset = offset
	l.head = h
	l.extents = extentIterator{size: h.Size, b: inline}

	// The extents of a large object are in further records, its continuations. Load only those that
	// cover the range.
	if n := h.continuations(); n > 0 {
		var first int
		first, l.extents.offset = h.continuationOf(offset)
		last, _ := h.continuationOf(offset + length - 1)
		l.extents.more, err = loadContinuations(g, id, first, min(last, n-1))
		return err
	}
	if h.Small { // the payload may still wait for the sweep
		l.pending, err = loadPending(g, id, inline)
	}
	return err
}

// pin keeps the blocks of an object from being reused, and those of its origin if it is a clone.
type pin struct {
	id, origin             cluster.ObjectID
	readers, originReaders *readerGroup
}

// locate pins an object, and finds a range of it. The caller passes the pin to unpin when it has
// read the bytes, also after an error.
func (s *Server) locate(ctx context.Context, loc *location, id cluster.ObjectID, offset, length int64) (
	p pin, err error) {
	p.id = id
	p.readers = s.pins.acquire(id) // pin before reading the record, so that its blocks stay valid
	err = s.store.ViewFor(ctx, func(sn *store.Snapshot) error { return loc.find(sn, id, offset, length) })
	// The bytes of a clone are in the blocks of its origin, so pin that too, and look there.
	if err == nil && loc.head.Sharing == isClone {
		p.origin = loc.head.Origin.Object
		p.originReaders = s.pins.acquire(p.origin)
		err = s.store.ViewFor(ctx, func(sn *store.Snapshot) error { return loc.findInOrigin(sn, id, offset, length) })
	}
	return p, err
}

// unpin releases a pin that locate has returned.
func (s *Server) unpin(p pin) {
	s.pins.release(p.id, p.readers)
	if p.originReaders != nil {
		s.pins.release(p.origin, p.originReaders)
	}
}

// loadPending returns the payload of a small object that the engine keeps until the sweep, or nil
// when the payload is in its blocks. inline has the encoded extents of the object.
func loadPending(g getter, id cluster.ObjectID, inline []byte) ([]byte, error) {
	if len(inline) < extentBytes {
		return nil, fault.New(fault.Corrupt, "object %v: %d bytes of extents", id, len(inline))
	}
	var key [payloadKeyBytes]byte
	generation := binary.LittleEndian.Uint64(inline) // an extent begins with the generation of its file
	v, ok, err := g.Get(appendPayloadKey(key[:0], generation, id))
	if err != nil || !ok {
		return nil, err
	}
	return v, nil
}

// loadPayload verifies a payload that waits for the sweep against the size and checksum of its
// object, and returns the verified bytes.
func loadPayload(payload []byte, id cluster.ObjectID, h head) (verified.Bytes, error) {
	data, wrong := verified.Whole(payload, h.CRC)
	if wrong != nil || int64(len(payload)) != h.Size {
		return verified.Bytes{}, fault.New(fault.Corrupt,
			"objserver: pending payload of object %v has %d bytes with crc %08x, want %d bytes with crc %08x",
			id, len(payload), checksum.CRC32C(payload), h.Size, h.CRC)
	}
	return data, nil
}

// verifyPayload returns fault.Corrupt unless a payload has the size and checksum in its object's
// head.
func verifyPayload(payload []byte, id cluster.ObjectID, h head) error {
	_, err := loadPayload(payload, id, h)
	return err
}

// reader reads the blocks of objects.
type reader struct {
	blocks blockReader
	bufs   *buffers
	cache  *ReadCache
	mount  *mountSpeed

	timeout time.Duration // how long a read waits for a piece; 0 = for ever
	wasSlow atomic.Bool   // the last large read has waited for the mount
	reading backlog

	readBytes, cachedBytes atomic.Int64
}

// blockReader is a *pools.Pools or a *pools.Reader.
type blockReader interface {
	LoadBy(first fsbackend.ReadFunc, a pools.Addr, o cluster.ObjectID, off int64, b, crcs []byte) (
		verified.Bytes, error)
}

// write writes b to a client. It is the only way out for the bytes of an object.
func (r *reader) write(w io.Writer, b verified.Bytes) error {
	n, err := w.Write(b.Data())
	r.readBytes.Add(int64(n))
	if err == nil && n < b.Len() {
		err = io.ErrShortWrite
	}
	return err
}

// piece is a read of some whole chunks of one block.
type piece struct {
	addr   pools.Addr
	off    int64 // where the piece begins in the block; a multiple of ChunkBytes
	length int
	crcs   []byte
	// The field "take" is the number of bytes that the client wants. They begin "skip" bytes into
	// the piece.
	skip, take int
	cache      pools.Cache
	inSpan     *spanRead // set if the piece is one of several that ceph-fuse should see in order
}

// rangeReader writes one range of an object to a client.
type rangeReader struct {
	source
	head    head
	extents extentIterator
	current extent
	at, end int64 // the part of the range that is not fetched yet, as offsets in the object
	sent    int64 // the offset in the object up to which the method "run" has written the range
	// The method "run" has stopped because it could not read a block, and not because of the
	// client.
	failed bool

	span      *span         // on ceph-fuse, the adjacent blocks that are being read in order; or nil
	lastWrite time.Duration // how long the client took to accept the last piece
}

// source is the part of a rangeReader that its goroutines need.
type source struct {
	*reader
	id cluster.ObjectID
	io *trace.IO // records the reads in the request's trace; nil if there is no trace
}

// trace lets the trace of a request show the reads of blocks. The caller must end r.io.
func (r *rangeReader) trace(ctx context.Context) { r.io = trace.Of(ctx).IO("read pool files") }

// rangeReader returns a reader for length bytes, beginning at loc.
func (r *reader) rangeReader(loc *location, length int64) rangeReader {
	return rangeReader{
		source: source{reader: r, id: loc.id}, head: loc.head, extents: loc.extents,
		at: loc.offset, end: loc.offset + length,
	}
}

// findExtent advances r.current to the extent that has the next byte to read, the one at r.at.
func (r *rangeReader) findExtent() error {
	for r.at >= r.current.Offset+r.current.Length {
		e, ok, err := r.extents.next()
		if err != nil {
			return fault.Wrap(fault.KindOf(err), err, "object %v", r.id)
		}
		if !ok {
			return fault.New(fault.Corrupt, "object %v: no extent has byte %d", r.id, r.at)
		}
		r.current = e
	}
	if r.current.isFreed() {
		return fault.New(fault.Corrupt, "object %v: the block with byte %d was freed", r.id, r.at)
	}
	return nil
}

// next returns the next piece of the range, which lies within one frame. The piece has at most
// limit bytes. limit must be a multiple of ChunkBytes.
func (r *rangeReader) next(limit int64) (p piece, err error) {
	if err := r.findExtent(); err != nil {
		return p, err
	}

	// These are offsets in the block. The client wants the bytes from begin to stop.
	begin := r.at - r.current.Offset
	// Round begin down to the start of its frame.
	frameBegin := begin &^ (frameBytes - 1)
	frameEnd := min(frameBegin+frameBytes, r.current.Length)
	stop := min(r.end-r.current.Offset, frameEnd)

	// Only whole chunks can be verified, so round both ends outwards. Then p.skip and p.take say
	// which bytes of the piece the client wants.
	p.addr = r.current.Addr
	p.off = begin &^ (pools.ChunkBytes - 1)
	chunksEnd := min((stop+pools.ChunkBytes-1)&^(pools.ChunkBytes-1), frameEnd)
	p.length = int(min(chunksEnd-p.off, limit))
	p.crcs = r.current.CRCs[p.off/pools.ChunkBytes*4:] // each chunk has a checksum of 4 bytes
	p.skip = int(begin - p.off)
	p.take = int(min(stop, p.off+int64(p.length)) - begin)
	r.at += int64(p.take)
	return p, nil
}
