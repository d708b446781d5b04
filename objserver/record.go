package objserver

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

const (
	recordVersion  = 1
	stripedVersion = 2 // the version of a record whose blocks follow pools.SplitStriped
	hollowVersion  = 3 // the version of a record that may have hollow blocks

	headBytes   = 32
	extentBytes = 20 // the size of an extent without its checksums, which take 4 bytes for each chunk

	extentAddrBytes = 16 // the length of an extent's address, without the pool

	// continuationExtents is how many extents one record holds. An object with more has them in
	// further records, its continuations. With their checksums, 60 full blocks of 8 MiB take 31,920
	// bytes. That fits a value of the engine, and a read of a huge object only needs some of its
	// continuations.
	continuationExtents = 60

	maxExtents = cluster.MaxStoredBytes/pools.MaxBlockBytes + 3

	flagSmall   = 1 // the payload was committed with the record, and may not be in its blocks yet
	flagEarly   = 2 // the headers of a striped object's blocks may be missing (head.Early)
	flagStriped = 4 // the object is striped; only records of hollowVersion have this flag

	extentOffHollow = 17 // the offset of the hollow flag in an encoded extent
)

// The offsets of the fields in the encoded head, the fixed part of an object record.
const (
	headOffVersion = 0
	headOffFlags   = 1
	headOffSharing = 2
	headOffZero    = 3
	headOffCRC     = 4
	headOffSize    = 8
	headOffCreated = 16
	headOffExtents = 24
	headOffZero2   = 28
)

// These constants do not compile when the fields do not fill a head exactly, or when a continuation
// can be too large for a value of the store.
const (
	_ = uint(headOffZero2 + 4 - headBytes)
	_ = uint(headBytes - (headOffZero2 + 4))
	_ = uint(64<<10 - headBytes - continuationExtents*(extentBytes+4*pools.MaxBlockBytes/pools.ChunkBytes))
)

// head is the fixed part of an object record.
type head struct {
	// Small says that the payload was committed together with the record. The sweep writes such a
	// payload to its blocks later.
	Small     bool
	CRC       uint32
	Size      int64
	CreatedMs int64 // when the object was created, as Unix time in milliseconds
	Extents   int

	Striped bool // the last bytes are spread over blocks in different files
	// Early says that the record was committed while the headers of the blocks were being written.
	// So the headers may be missing if the object was never acknowledged.
	Early bool
	// Hollow says that some extents may be hollow. The record then gets hollowVersion, so that
	// releases that do not know hollow blocks refuse to read it.
	Hollow bool

	Sharing sharing
	Origin  origin // set only for a clone
}

// info returns the size and checksum of the bytes that clients read. For a clone these come from
// h.Origin, because h.Size and h.CRC describe the clone's own small payload.
func (h *head) info() cluster.ObjectInfo {
	if h.Sharing == isClone {
		return cluster.ObjectInfo{Size: h.Origin.Size, CRC32C: h.Origin.CRC}
	}
	return cluster.ObjectInfo{Size: h.Size, CRC32C: h.CRC}
}

// split returns the pool of each block of the object, in order.
func (h *head) split() []pools.Pool {
	if h.Striped {
		return pools.SplitStriped(nil, h.Size)
	}
	return pools.Split(nil, h.Size)
}

// continuationOf is for an object whose extents fill several records, its continuations. It returns
// the number of the continuation that covers the byte at offset. begin is the offset in the object
// at which the extents of that continuation begin.
func (h *head) continuationOf(offset int64) (n int, begin int64) {
	at := int64(0)
	for i, k := range h.split() {
		if i%continuationExtents == 0 {
			n = i / continuationExtents
			begin = at
		}
		at += k.BlockBytes()
		if at > offset {
			break
		}
	}
	return n, begin
}

// continuations returns the number of further records that hold the object's extents. It is 0 if
// they are few enough to follow the head in the object record itself.
func (h head) continuations() int {
	if h.Extents <= continuationExtents {
		return 0
	}
	return (h.Extents + continuationExtents - 1) / continuationExtents
}

// append appends the encoded head to b, followed by the origin if the object is a clone.
func (h head) append(b []byte) []byte {
	// Use the lowest version that can express the head, so that older releases can read it if
	// possible. Small and Early are never both set.
	version := byte(recordVersion)
	flags := byte(0)
	if h.Striped {
		version = stripedVersion
	}
	if h.Small {
		flags = flagSmall
	}
	if h.Early {
		flags = flagEarly
	}
	// The version for hollow blocks cannot also say that the object is striped, so a flag says
	// that.
	if h.Hollow {
		version = hollowVersion
		if h.Striped {
			flags |= flagStriped
		}
	}
	le := binary.LittleEndian
	// The zero byte here, and the four zero bytes below, are padding.
	b = append(b, version, flags, byte(h.Sharing), 0)
	b = le.AppendUint32(b, h.CRC)
	b = le.AppendUint64(b, uint64(h.Size))
	b = le.AppendUint64(b, uint64(h.CreatedMs))
	b = le.AppendUint32(b, uint32(h.Extents))
	b = append(b, 0, 0, 0, 0)
	if h.Sharing == isClone {
		b = h.Origin.append(b)
	}
	return b
}

// decodeHead decodes the head of an object record. The result "rest" is the remainder of b, without
// the origin of a clone.
func decodeHead(b []byte) (h head, rest []byte, err error) {
	if len(b) < headBytes || b[headOffVersion] < recordVersion || b[headOffVersion] > hollowVersion {
		return h, nil, fault.Undecodable("the object record", b, hollowVersion)
	}
	le := binary.LittleEndian

	// Version 2 means that the object is striped. In version 3, which is for hollow blocks,
	// flagStriped says so.
	hollow := b[headOffVersion] == hollowVersion
	striped := b[headOffVersion] == stripedVersion
	if hollow {
		striped = b[headOffFlags]&flagStriped != 0
	}

	// If the record has a flag that this release does not know for its kind of record, a newer
	// release must have written it.
	knownFlags := byte(flagSmall)
	mostExtents := int(maxExtents)
	if striped {
		knownFlags = flagEarly
		mostExtents += pools.MaxStripes
	}
	if hollow {
		knownFlags |= flagStriped
	}
	if b[headOffFlags]&^knownFlags != 0 {
		return h, nil, fault.Wrap(fault.NotSupported, fault.ErrNewer, "the object record has the flags %#x",
			b[headOffFlags])
	}
	h = head{
		Small:     b[headOffFlags]&flagSmall != 0,
		CRC:       le.Uint32(b[headOffCRC:]),
		Size:      int64(le.Uint64(b[headOffSize:])),
		CreatedMs: int64(le.Uint64(b[headOffCreated:])),
		Extents:   int(le.Uint32(b[headOffExtents:])),
		Striped:   striped,
		Early:     b[headOffFlags]&flagEarly != 0,
		Hollow:    hollow,
		Sharing:   sharing(b[headOffSharing]),
	}
	rest = b[headBytes:]
	if h.Sharing == isClone {
		h.Origin, rest, err = decodeOrigin(rest)
		if err != nil {
			return h, nil, err
		}
	}

	// Validate the fields. isDeleted is the highest valid value of Sharing, and the padding must be
	// zero. Extents must follow the head exactly if there are no continuations.
	fieldsOK := h.Sharing <= isDeleted && b[headOffZero] == 0 && le.Uint32(b[headOffZero2:]) == 0
	sizeOK := 1 <= h.Size && h.Size <= cluster.MaxStoredBytes && 1 <= h.Extents && h.Extents <= mostExtents
	extentsFollow := len(rest) > 0
	if !fieldsOK || !sizeOK || extentsFollow != (h.continuations() == 0) {
		return h, nil, fault.New(fault.Corrupt,
			"object record says %d bytes in %d extents, and has %d bytes behind the head",
			h.Size, h.Extents, len(rest))
	}
	return h, rest, nil
}

// extent is one block of an object.
type extent struct {
	Addr   pools.Addr
	Offset int64  // where the block's payload begins in the object
	Length int64  // the length of the block's payload
	CRCs   []byte // the checksums of the chunks, 4 bytes each, little endian; a slice of the record
	Hollow bool   // the payload has zeros for some bytes that no clone needs (repair_copies.go)
}

// isFreed reports whether the block was freed, because the object was deleted and no clone needs
// the block. A freed block has the file number 0, and real file numbers begin at 1.
func (e *extent) isFreed() bool { return e.Addr.Number == 0 }

// appendExtent appends the fixed part of an extent: the address, a cleared hollow flag, and two
// bytes of padding. The checksums must follow.
func appendExtent(b []byte, a pools.Addr) []byte {
	b = binary.LittleEndian.AppendUint64(b, a.Generation)
	b = binary.LittleEndian.AppendUint32(b, a.Number)
	b = binary.LittleEndian.AppendUint32(b, a.Block)
	return append(b, byte(a.Pool), 0, 0, 0)
}

// decodeExtent decodes the extent at the start of b. The parameter "left" is the size of the object
// without the extents before this one.
func decodeExtent(b []byte, left int64) (e extent, rest []byte, err error) {
	// The layout is: generation (8 bytes), file number (4), block (4), pool (1), hollow flag (1),
	// zeros (2), and a checksum of 4 bytes for each chunk.
	if len(b) < extentBytes || b[16] >= pools.PoolCount || b[extentOffHollow] > 1 || b[18]|b[19] != 0 {
		return e, nil, fault.New(fault.Corrupt, "extent is invalid, or has only %d bytes", len(b))
	}
	le := binary.LittleEndian
	e.Addr = pools.Addr{
		FileID: pools.FileID{Generation: le.Uint64(b), Pool: pools.Pool(b[16]), Number: le.Uint32(b[8:])},
		Block:  le.Uint32(b[12:]),
	}
	e.Length = min(left, e.Addr.Pool.BlockBytes())
	e.Hollow = b[extentOffHollow] == 1
	n := 4 * pools.Chunks(e.Length)
	if n == 0 || len(b) < extentBytes+n {
		return e, nil, fault.New(fault.Corrupt, "extent has %d bytes of checksums instead of %d", len(b)-extentBytes, n)
	}
	e.CRCs = b[extentBytes : extentBytes+n : extentBytes+n]
	return e, b[extentBytes+n:], nil
}

// extentIterator yields the extents of an object in order. It starts at the first extent, or at the
// first one of a continuation.
type extentIterator struct {
	size   int64    // the size of the object
	offset int64    // where the next extent begins in the object
	b      []byte   // the remaining extents of the present record or continuation
	more   [][]byte // the encoded extents of the continuations that are still to come
}

// next returns the next extent. ok is false at the end.
func (x *extentIterator) next() (e extent, ok bool, err error) {
	for len(x.b) == 0 && len(x.more) > 0 {
		x.b = x.more[0]
		x.more = x.more[1:]
	}
	if len(x.b) == 0 {
		return e, false, nil
	}
	e, x.b, err = decodeExtent(x.b, x.size-x.offset)
	if err != nil {
		return e, false, err
	}
	e.Offset = x.offset
	x.offset += e.Length
	return e, true, nil
}

// getter reads records. It is a transaction or a snapshot of the store.
type getter interface {
	Get(key []byte) (value []byte, ok bool, err error)
}

// objectRecord is a whole object record, with its continuations.
type objectRecord struct {
	id   cluster.ObjectID
	head head
	// The encoded extents. There is either one slice, with the bytes behind the head in the record,
	// or one slice for each continuation.
	extentData [][]byte
}

// loadHead reads the fixed part of an object's record. ok is false when the object does not exist.
// inline is the remainder of the record: the encoded extents, unless they are so many that they
// have records of their own.
func loadHead(g getter, id cluster.ObjectID) (h head, inline []byte, ok bool, err error) {
	var key [objectKeyBytes]byte
	v, ok, err := g.Get(appendObjectKey(key[:0], id))
	if err != nil || !ok {
		return h, nil, false, err
	}
	h, inline, err = decodeHead(v)
	if err != nil {
		return h, nil, false, fault.Wrap(fault.KindOf(err), err, "object %v", id)
	}
	return h, inline, true, nil
}

// loadExisting is loadHead, but ok is also false when the object was deleted, and only clones need
// its record.
func loadExisting(g getter, id cluster.ObjectID) (h head, inline []byte, ok bool, err error) {
	h, inline, ok, err = loadHead(g, id)
	return h, inline, ok && h.Sharing != isDeleted, err
}

// loadContinuations reads the records with the extents of a large object, from number first up to
// and including number last.
func loadContinuations(g getter, id cluster.ObjectID, first, last int) (parts [][]byte, err error) {
	var key [continuationKeyBytes]byte
	for n := first; n <= last; n++ {
		v, ok, err := g.Get(appendContinuationKey(key[:0], id, n))
		if err != nil {
			return nil, err
		}
		if !ok || len(v) == 0 {
			return nil, fault.New(fault.Corrupt, "object %v: continuation %d is missing", id, n)
		}
		parts = append(parts, v)
	}
	return parts, nil
}

// loadRecord reads a whole object record. ok is false when the object does not exist.
func loadRecord(g getter, id cluster.ObjectID) (o objectRecord, ok bool, err error) {
	h, inline, ok, err := loadHead(g, id)
	if err != nil || !ok {
		return o, false, err
	}
	o = objectRecord{id, h, [][]byte{inline}}
	if n := h.continuations(); n > 0 {
		o.extentData, err = loadContinuations(g, id, 0, n-1)
		if err != nil {
			return o, false, err
		}
	}
	return o, true, nil
}

// extents returns all extents. It returns fault.Corrupt when they do not match the head.
func (o *objectRecord) extents() (list []extent, err error) {
	list = make([]extent, 0, o.head.Extents)
	x := extentIterator{size: o.head.Size, more: o.extentData}
	for {
		e, ok, err := x.next()
		if err != nil {
			return nil, fault.Wrap(fault.KindOf(err), err, "object %v", o.id)
		}
		if !ok {
			break
		}
		list = append(list, e)
	}
	if x.offset != o.head.Size || len(list) != o.head.Extents {
		return nil, fault.New(fault.Corrupt,
			"object %v: %d extents hold %d bytes, but the head says %d extents and %d bytes",
			o.id, len(list), x.offset, o.head.Extents, o.head.Size)
	}
	return list, nil
}

// recordBuilder builds an object record. The caller adds each block with addBlock, followed by the
// checksums of its chunks with addChecksum.
type recordBuilder struct {
	head    head
	addrs   []pools.Addr // blocks, in the order of the object
	extents []byte       // encoded extents
	starts  []int        // the offset of each extent in the field "extents"

	// source is the object from which a clone is made. It must still exist at the commit. It is
	// zero if there is no such object.
	source cluster.ObjectID
}

// newRecordBuilder begins the record of an object that has size bytes in the given number of
// extents. small says that the payload is committed with the record.
func newRecordBuilder(size int64, small bool, now time.Time, extents int) *recordBuilder {
	// Each chunk has a checksum of 4 bytes, and each extent may end with a partial chunk.
	encodedBytes := extents*extentBytes + 4*(int(size/pools.ChunkBytes)+extents)
	rec := &recordBuilder{head: head{Small: small, Size: size, CreatedMs: now.UnixMilli(), Extents: extents}}
	rec.addrs = make([]pools.Addr, 0, extents)
	rec.starts = make([]int, 0, extents)
	rec.extents = make([]byte, 0, encodedBytes)
	return rec
}

// addBlock begins the next extent.
func (rec *recordBuilder) addBlock(a pools.Addr) {
	rec.addrs = append(rec.addrs, a)
	rec.starts = append(rec.starts, len(rec.extents))
	rec.extents = appendExtent(rec.extents, a)
}

// addExtent adds a block that is already written, with its address, checksums and hollow flag.
func (rec *recordBuilder) addExtent(e extent) {
	rec.addBlock(e.Addr)
	if e.Hollow {
		// Set the flag in the extent that addBlock has just appended.
		rec.extents[len(rec.extents)-extentBytes+extentOffHollow] = 1
		rec.head.Hollow = true
	}
	rec.extents = append(rec.extents, e.CRCs...)
}

// addChecksum adds the checksum of the next chunk of the present extent.
func (rec *recordBuilder) addChecksum(crc uint32) {
	rec.extents = binary.LittleEndian.AppendUint32(rec.extents, crc)
}

// put writes the record and its continuations.
func (rec *recordBuilder) put(tx putter, id cluster.ObjectID) {
	// Key and value share one allocation. A few extents follow the head in the same value.
	b := make([]byte, 0, objectKeyBytes+headBytes+len(rec.extents))
	b = appendObjectKey(b, id)
	b = rec.head.append(b)
	if rec.head.continuations() == 0 {
		b = append(b, rec.extents...)
	}
	tx.Put(b[:objectKeyBytes:objectKeyBytes], b[objectKeyBytes:])

	// More extents go into further records, with continuationExtents in each.
	for n := range rec.head.continuations() {
		from, to := rec.starts[n*continuationExtents], len(rec.extents)
		if (n+1)*continuationExtents < len(rec.starts) {
			to = rec.starts[(n+1)*continuationExtents]
		}
		tx.Put(appendContinuationKey(nil, id, n), rec.extents[from:to:to])
	}
}

// putter reads and writes records. It is a transaction of the store.
type putter interface {
	getter
	Put(key, value []byte)
	Delete(key []byte)
}

// putHead writes the head, and the extents if there are no continuations.
func (o *objectRecord) putHead(tx putter) {
	v := o.head.append(nil)
	if o.head.continuations() == 0 {
		v = append(v, o.extentData[0]...)
	}
	tx.Put(appendObjectKey(nil, o.id), v)
}

// remove deletes the record and its continuations.
func (o *objectRecord) remove(tx putter) {
	tx.Delete(appendObjectKey(nil, o.id))
	for n := range o.head.continuations() {
		tx.Delete(appendContinuationKey(nil, o.id, n))
	}
}

// countedAt reports whether the region record of block i counts the object. An object is counted in
// the region of its first block, unless it was deleted.
func (o *objectRecord) countedAt(i int) bool { return i == 0 && o.head.Sharing != isDeleted }

// equal reports whether two records of the same object are equal.
func (o *objectRecord) equal(p *objectRecord) bool {
	return o.head == p.head && slices.EqualFunc(o.extentData, p.extentData, bytes.Equal)
}

// addPayload adds the checksums of the next bytes of the last block. It continues crc, the checksum
// of the block so far, and returns it.
func (rec *recordBuilder) addPayload(crc uint32, data []byte) uint32 {
	for c := range slices.Chunk(data, pools.ChunkBytes) {
		sum := checksum.CRC32C(c)
		rec.addChecksum(sum)
		crc = pools.AppendChunkCRC(crc, sum, c)
		rec.head.CRC = pools.AppendChunkCRC(rec.head.CRC, sum, c)
	}
	return crc
}
