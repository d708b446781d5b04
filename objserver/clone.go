package objserver

import (
	"bytes"
	"context"
	"encoding/binary"
	"math"
	"slices"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// A clone is an object that has the bytes of a range of another object, its origin. They share the
// blocks of the origin. Invariants:
//
//  1. Blocks belong to the origin. Only its record has their addresses, and their headers have its
//     id. So whoever moves, verifies or counts blocks needs to know nothing about clones.
//  2. The clones record of an origin says how many clones need each block. It changes in the same
//     batch as the clones.
//  3. When an origin is deleted, its record stays as long as a clone needs one of its blocks. Each
//     block that no clone needs is freed at once.
//  4. An origin is never a clone. The clone of a clone gets the same origin.
//  5. Whoever reads a clone pins its origin, and looks up the clone again after that.
//  6. A clone has one small block of its own, which says where its bytes are. Only a rebuild reads
//     it.
//  7. The source from which a clone is made must exist when the clone is committed. So a new clone
//     never gets bytes of a deleted origin that no other clone needs, and a repair may leave these
//     bytes out (repair_copies.go).
//
// A clone refers to a range of bytes, so it need not copy the blocks that it covers only in part.

// minShared is the smallest length at which a clone shares blocks. A shorter range is copied,
// because the clone's own block would need as much space as the copy.
const minShared = pools.MinBlockBytes + 1

// sharing says how an object shares blocks.
type sharing uint8

const (
	notShared sharing = iota
	isClone           // the object's bytes are in the blocks of its origin
	isOrigin          // the object is the origin of clones, which need some of its blocks
	isDeleted         // the object was deleted, but clones still need some of its blocks
)

// origin says where the bytes of a clone are. It is stored twice: in the clone's record, and as the
// payload of the clone's own block.
type origin struct {
	Object cluster.ObjectID
	Offset int64  // where the clone's bytes begin in the origin
	Size   int64  // the size of the clone
	CRC    uint32 // CRC32C of the clone's bytes
}

const (
	originMagic = "ostorCLN"
	originBytes = 48
)

// append appends the encoding of o to b. It has originBytes bytes, and ends with 4 bytes of
// padding.
func (o origin) append(b []byte) []byte {
	b = append(append(b, originMagic...), o.Object[:]...)
	b = binary.LittleEndian.AppendUint64(b, uint64(o.Offset))
	b = binary.LittleEndian.AppendUint64(b, uint64(o.Size))
	b = binary.LittleEndian.AppendUint32(b, o.CRC)
	return append(b, 0, 0, 0, 0)
}

// decodeOrigin decodes the origin at the start of b.
func decodeOrigin(b []byte) (o origin, rest []byte, err error) {
	// The layout is: magic (8 bytes), object id (16), offset (8), size (8), checksum (4), zeros
	// (4).
	if len(b) < originBytes || string(b[:8]) != originMagic || [4]byte(b[44:]) != [4]byte{} {
		return o, nil, fault.New(fault.Corrupt, "the origin of a clone is invalid, or has only %d bytes", len(b))
	}
	le := binary.LittleEndian
	o = origin{Object: cluster.ObjectID(b[8:]), Offset: int64(le.Uint64(b[24:])), Size: int64(le.Uint64(b[32:])),
		CRC: le.Uint32(b[40:])}
	if o.Object.IsZero() || o.Offset < 0 || o.Size < minShared || o.Size > cluster.MaxPutBytes-o.Offset {
		return o, nil, fault.New(fault.Corrupt, "a clone has the invalid range %d+%d of object %v",
			o.Offset, o.Size, o.Object)
	}
	return o, b[originBytes:], nil
}

// blocks returns the indexes [first, end) of the origin's blocks that the clone needs. h is the
// origin's head.
func (o origin) blocks(h head) (first, end int) {
	pos := int64(0) // an offset in the origin: the start of block i, and then its end
	for i, pool := range h.split() {
		if pos < o.Offset+o.Size { // the block begins before the clone ends
			end = i + 1
		}
		pos += pool.BlockBytes()
		if pos <= o.Offset { // the block ends before the clone begins
			first = i + 1
		}
	}
	return first, end
}

// clones is the clones record of an origin. It counts the clones that share the origin's blocks.
type clones struct {
	total uint32
	needs []uint32 // how many clones need each block
}

const clonesVersion = 1

// encode returns the stored form of the record: the version, the total, and the count of each
// block, in 4 bytes each.
func (c *clones) encode() []byte {
	b := binary.LittleEndian.AppendUint32([]byte{clonesVersion, 0, 0, 0}, c.total)
	for _, n := range c.needs {
		b = binary.LittleEndian.AppendUint32(b, n)
	}
	return b
}

// decodeClones decodes a clones record: the version, the total number of clones, and the count of
// each block, in 4 bytes each.
func decodeClones(v []byte) (c clones, err error) {
	// The version is one byte, followed by three zero bytes.
	if len(v) < 8 || len(v)%4 != 0 || [4]byte(v) != [4]byte{clonesVersion} {
		return c, fault.Undecodable("the clones record", v, clonesVersion)
	}
	c.total = binary.LittleEndian.Uint32(v[4:])
	for v = v[8:]; len(v) > 0; v = v[4:] {
		c.needs = append(c.needs, binary.LittleEndian.Uint32(v))
	}
	return c, nil
}

// add counts one clone more (n = 1) or one less (n = -1). That clone needs the blocks [first, end).
// If the record does not allow that, add changes nothing and returns fault.Corrupt.
func (c *clones) add(first, end int, n int32) error {
	total := int64(c.total) + int64(n)
	totalFits := 0 <= total && total <= math.MaxUint32
	blocksExist := 0 <= first && first < end && end <= len(c.needs)
	ok := totalFits && blocksExist
	// No block's count of clones may become negative.
	for i := first; ok && i < end; i++ {
		ok = int64(c.needs[i])+int64(n) >= 0
	}
	if !ok {
		return fault.New(fault.Corrupt, "clones record with %d clones does not fit blocks %d to %d",
			c.total, first, end)
	}
	c.total = uint32(total)
	for i := first; i < end; i++ {
		// For n = -1, the unsigned addition wraps around, and so subtracts one.
		c.needs[i] += uint32(n)
	}
	return nil
}

// loadClones reads the clones record of the object id, whose head is h. An object without clones
// has no such record, and gets one whose counts are all zero.
func loadClones(g getter, id cluster.ObjectID, h head) (c clones, err error) {
	if h.Sharing == notShared {
		return clones{needs: make([]uint32, h.Extents)}, nil
	}
	v, ok, err := g.Get(appendClonesKey(nil, id))
	if err != nil {
		return c, err
	}
	if !ok {
		return c, fault.New(fault.Corrupt, "object %v has clones, but no clones record", id)
	}
	c, err = decodeClones(v)
	if err == nil && len(c.needs) != h.Extents {
		err = fault.New(fault.Corrupt, "it has %d blocks instead of %d", len(c.needs), h.Extents)
	}
	return c, fault.Wrap(fault.KindOf(err), err, "clones of object %v", id)
}

// CloneObject implements cluster.ObjectServer.
func (s *Server) CloneObject(ctx context.Context, id, from cluster.ObjectID, offset, length int64) (
	cluster.ObjectInfo, error) {
	if err := s.enter(); err != nil {
		return cluster.ObjectInfo{}, err
	}
	defer s.leave()
	if err := ctx.Err(); err != nil {
		return cluster.ObjectInfo{}, err
	}
	if id.IsZero() {
		return cluster.ObjectInfo{}, fault.New(fault.Invalid, "objserver: a clone of object %v has no id", from)
	}

	// 1. Find the bytes, and pin their blocks until this call returns. If the source is a clone
	// itself, loc describes the blocks of its origin. Copy the bytes instead of sharing blocks if
	// there are few. Also copy the bytes of a small object, because they may not be in its blocks
	// yet.
	var loc location
	pin, err := s.locate(ctx, &loc, from, offset, length)
	defer s.unpin(pin)
	if err != nil {
		return cluster.ObjectInfo{}, err
	}
	if length < minShared || length <= s.opts.SmallBytes || loc.head.Small {
		var b bytes.Buffer
		if err := s.ReadObject(ctx, from, offset, length, &b); err != nil {
			return cluster.ObjectInfo{}, err
		}
		return s.CreateObject(ctx, id, length, &b)
	}

	// 2. Compute their checksum, unless they are the whole source, whose checksum is known.
	o := origin{Object: loc.id, Offset: loc.offset, Size: length, CRC: loc.info.CRC32C}
	if length < loc.info.Size {
		o.CRC, err = s.rangeCRC(ctx, &loc, length)
		if err != nil {
			return cluster.ObjectInfo{}, err
		}
	}

	// 3. Create the clone.
	info, err := s.commitClone(ctx, id, from, o, time.Now())
	if err == nil {
		s.n.clones.Add(1)
	}
	return info, err
}

// commitClone creates the clone id with the bytes that o describes. The parameter "from" is the
// clone's source, and commitClone fails if that object does not exist. A rebuild passes a zero id
// as the source, which skips that check.
func (s *Server) commitClone(ctx context.Context, id, from cluster.ObjectID, o origin, created time.Time) (
	cluster.ObjectInfo, error) {
	// The clone is stored as a small object, whose payload is the encoded description o.
	data := o.append(nil)
	rec, err := s.buildSmall(data, created)
	if err != nil {
		return cluster.ObjectInfo{}, err
	}
	rec.head.Sharing = isClone
	rec.head.Origin = o
	rec.source = from
	return s.commitNew(ctx, id, rec, data)
}

// rangeCRC returns the CRC32C of length bytes at loc, which must not be in a pending payload. It
// reads at most the first and the last chunk, and takes the checksums of whole chunks from the
// record.
func (s *Server) rangeCRC(ctx context.Context, loc *location, length int64) (crc uint32, err error) {
	buf := s.bufs.get(pools.ChunkBytes)
	defer s.bufs.put(buf)
	for r := s.rangeReader(loc, length); r.at < r.end; {
		p, err := r.next(pools.ChunkBytes)
		if err != nil {
			return 0, err
		}
		// p describes one chunk. p.take of its p.length bytes are in the range, after the first
		// p.skip.
		sum := binary.LittleEndian.Uint32(p.crcs)
		if p.take < p.length { // the range has only a part of this chunk, so read that part
			if err := s.interrupted(ctx); err != nil {
				return 0, err
			}
			chunk, err := s.pools.Load(pools.Cached, p.addr, r.id, p.off, (*buf)[:p.length], p.crcs)
			if err != nil {
				return 0, err
			}
			sum = chunk.Range(p.skip, p.take).CRC32C()
		}
		crc = pools.JoinCRC(crc, sum, int64(p.take))
	}
	return crc, nil
}

// addClone enters the new clone id into the records of its origin. The parameter "from" is the
// object from which the clone is made, its source. addClone returns fault.NotFound when the source
// is gone, or the origin does not have the bytes any more.
func addClone(tx putter, id, from cluster.ObjectID, o origin) error {
	// The value "sources" lists the clones from which the new one descends. It is stored under the
	// new clone's key below.
	sources, err := sourcesOf(tx, from)
	if err != nil {
		return err
	}
	h, inline, ok, err := loadHead(tx, o.Object)
	if err != nil {
		return err
	}
	// The origin may have been deleted, and its id may since have been used for another object. A
	// clone, a small object or one that is too short cannot be the origin.
	if !ok || h.Sharing == isClone || h.Small || o.Offset+o.Size > h.Size {
		return errNotFound(o.Object)
	}
	c, err := loadClones(tx, o.Object, h)
	if err != nil {
		return err
	}
	first, end := o.blocks(h)
	// If the origin was deleted, each block that no clone needed is freed, so a new clone cannot
	// share it.
	if h.Sharing == isDeleted && slices.Contains(c.needs[first:end], 0) {
		return errNotFound(o.Object)
	}

	// Count the clone, list it under the origin, and mark the origin as shared.
	if err := c.add(first, end, 1); err != nil {
		return err
	}
	tx.Put(appendClonesKey(nil, o.Object), c.encode())
	tx.Put(appendCloneKey(nil, o.Object, id), sources)
	if h.Sharing == notShared {
		h.Sharing = isOrigin
		(&objectRecord{o.Object, h, [][]byte{inline}}).putHead(tx)
	}
	return nil
}

// removeClone removes a clone from the records of its origin. If the origin was deleted, it frees
// the blocks that only this clone needed. When it returns fault.Corrupt, it has changed nothing.
func removeClone(tx putter, batch *regionBatch, id cluster.ObjectID, o origin) (freed freedBlocks, err error) {
	// Load the head of the origin's record. The result "inline" is the rest of that record, which
	// has the extents unless they are in continuations.
	h, inline, ok, err := loadHead(tx, o.Object)
	if err == nil && !ok {
		err = fault.New(fault.Corrupt, "clone %v has no origin %v", id, o.Object)
	}
	if err != nil {
		return freed, err
	}

	// Subtract the clone from the counts of the blocks that it needs.
	c, err := loadClones(tx, o.Object, h)
	if err != nil {
		return freed, err
	}
	first, end := o.blocks(h)
	if err := c.add(first, end, -1); err != nil {
		return freed, err
	}

	// If blocks of a deleted origin become free, load its whole record for their addresses.
	record := objectRecord{o.Object, h, [][]byte{inline}}
	var list []extent
	// A count of 0 means that no clone needs the block any more.
	frees := h.Sharing == isDeleted && slices.Contains(c.needs[first:end], 0)
	if frees {
		record, _, err = loadRecord(tx, o.Object)
		if err != nil {
			return freed, err
		}
		list, err = record.extents()
		if err != nil {
			return freed, err
		}
	}

	// The changes begin here. No later error may be fault.Corrupt, because that error tells the
	// caller that nothing has changed.
	tx.Delete(appendCloneKey(nil, o.Object, id))
	if c.total > 0 {
		tx.Put(appendClonesKey(nil, o.Object), c.encode())
	} else {
		tx.Delete(appendClonesKey(nil, o.Object))
	}
	if frees {
		return record.free(tx, batch, list, c)
	}
	// If the last clone is gone, mark the origin as not shared. The origin still exists, because a
	// deleted one would have had blocks to free above.
	if c.total == 0 {
		record.head.Sharing = notShared
		record.putHead(tx)
	}
	return freed, nil
}

// freedBlocks are the blocks that a transaction has taken away from an object.
type freedBlocks struct {
	owner cluster.ObjectID
	addrs []pools.Addr
	bytes int64 // the payload in these blocks
}

// free frees the blocks of a deleted object that no clone needs, and removes its record when there
// are no clones. Errors are never fault.Corrupt.
func (o *objectRecord) free(tx putter, batch *regionBatch, list []extent, c clones) (freed freedBlocks, err error) {
	freed = freedBlocks{owner: o.id, addrs: make([]pools.Addr, 0, len(list))}
	for i, e := range list {
		if e.isFreed() {
			continue
		}
		// c.total is the number of clones, and c.needs[i] the number of those that need block i.
		if c.total > 0 && c.needs[i] > 0 {
			// The block stays for the clones, but its region must not count the deleted object.
			if o.countedAt(i) {
				if err := batch.uncount(e.Addr); err != nil {
					return freed, err
				}
			}
			continue
		}
		// Mark the block as not in use in its region record. If ok is false, the record did not
		// show the block as in use, and the block must not be freed.
		ok, err := batch.remove(e.Addr, e.Length, o.countedAt(i))
		if err != nil {
			return freed, err
		}
		if ok {
			freed.addrs = append(freed.addrs, e.Addr)
		}
		freed.bytes += e.Length
	}
	if c.total == 0 {
		o.remove(tx)
	} else {
		o.putDeleted(tx, list, c.needs)
	}
	return freed, nil
}

// putDeleted writes the record of a deleted object that has clones. It removes the addresses of the
// blocks that no clone needs.
func (o *objectRecord) putDeleted(tx putter, list []extent, needs []uint32) {
	// Walk through the encoded extents in all parts of the record. list[0] and needs[0] always
	// belong to the extent at the offset at. An address of zeros marks a block as freed.
	for n, part := range o.extentData {
		changed := bytes.Clone(part)
		at := 0
		for ; at < len(part); list, needs = list[1:], needs[1:] {
			if needs[0] == 0 {
				clear(changed[at : at+extentAddrBytes])
			}
			at += extentBytes + len(list[0].CRCs)
		}
		// Without continuations, the extents are stored behind the head, and putHead writes them.
		if o.head.continuations() == 0 {
			o.extentData = [][]byte{changed}
		} else if !bytes.Equal(changed, part) {
			tx.Put(appendContinuationKey(nil, o.id, n), changed)
		}
	}
	o.head.Sharing = isDeleted
	o.putHead(tx)
}

// clonesOf returns up to 1000 clones of an object.
func (s *Server) clonesOf(id cluster.ObjectID) (clones []cluster.ObjectID, err error) {
	err = s.store.View(func(sn *store.Snapshot) error {
		return eachClone(sn, id, func(clone cluster.ObjectID) bool {
			clones = append(clones, clone)
			return len(clones) < 1000
		})
	})
	return clones, err
}

// eachClone calls fn for the clones of an object until fn returns false.
func eachClone(sn *store.Snapshot, origin cluster.ObjectID, fn func(cluster.ObjectID) bool) error {
	// The upper bound is exclusive, so a zero byte is appended to the highest possible key.
	lo := appendCloneKey(nil, origin, cluster.ObjectID{})
	hi := append(appendCloneKey(nil, origin, lastObject), 0)
	it := sn.Iter(lo, hi)
	defer it.Close()
	// Each key ends with the id of a clone.
	for it.Next() && fn(cluster.ObjectID(it.Key()[clonesKeyBytes:])) {
	}
	return it.Err()
}
