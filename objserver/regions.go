package objserver

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"maps"
	"slices"
	"sync"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// regionBatch collects the changes of region records in one transaction, so that each record is
// read and written once.
type regionBatch struct {
	pools   *pools.Pools
	tx      putter
	entries []regionEntry
	room    [4]regionEntry // the initial storage of entries, which saves an allocation
	// The number of blocks that were to be freed, but whose region record is damaged or says that
	// they are free already.
	notInUse int
}

type regionEntry struct {
	id     pools.RegionID
	record pools.RegionRecord
	stored bool // the region had a record before this transaction
}

func newRegionBatch(p *pools.Pools, tx putter) *regionBatch {
	b := &regionBatch{pools: p, tx: tx}
	b.entries = b.room[:0]
	return b
}

// entry returns the batch's copy of the record of a block's region, and the number of the block in
// the region.
func (b *regionBatch) entry(a pools.Addr) (*regionEntry, uint32, error) {
	id, bit, err := b.pools.Region(a)
	if err != nil {
		return nil, 0, err
	}
	for i := len(b.entries) - 1; i >= 0; i-- {
		if b.entries[i].id == id {
			return &b.entries[i], bit, nil
		}
	}

	// The batch does not have the region yet. Read its record, or begin an empty one.
	var key [regionKeyBytes]byte
	v, ok, err := b.tx.Get(appendRegionKey(key[:0], id))
	if err != nil {
		return nil, 0, err
	}
	e := regionEntry{id: id, stored: ok}
	if ok {
		e.record, err = pools.DecodeRegionRecord(v)
		if err != nil {
			return nil, 0, fault.Wrap(fault.Corrupt, err, "region %v/%d", id.FileID, id.Region)
		}
		e.record.Mask = bytes.Clone(e.record.Mask) // the copy will be changed
	} else {
		e.record, err = b.pools.NewRecord(id)
		if err != nil {
			return nil, 0, err
		}
	}
	b.entries = append(b.entries, e)
	return &b.entries[len(b.entries)-1], bit, nil
}

// add marks a block as in use, with length bytes of payload. The parameter "first" says that it is
// the first block of its object. add returns fault.Internal when the block is in use already.
func (b *regionBatch) add(a pools.Addr, length int64, first bool) error {
	e, bit, err := b.entry(a)
	if err != nil {
		return err
	}
	// The mask has one bit for each block of the region. A bit beyond the mask is an error too.
	if e.record.Has(bit) || int(bit/8) >= len(e.record.Mask) {
		return fault.New(fault.Internal, "block %v is in use already", a)
	}
	e.record.Mask[bit/8] |= 1 << (bit % 8)
	e.record.LiveBytes += uint64(length)
	if first {
		e.record.Objects++
	}
	return nil
}

// inUse reports whether a block is in use. It returns false if its region record cannot be read.
func (b *regionBatch) inUse(a pools.Addr) bool {
	e, bit, err := b.entry(a)
	return err == nil && e.record.Has(bit)
}

// remove marks a block as not in use, and reports whether it was in use. length is the size of its
// payload. The parameter "first" says that the region record counts the block's object.
//
// If the block was not in use, or if its region record is damaged, the caller must not free it.
// remove then only increments b.notInUse and returns no error, so that the object can still be
// deleted. Check reports such blocks. Errors are never fault.Corrupt.
func (b *regionBatch) remove(a pools.Addr, length int64, first bool) (removed bool, err error) {
	e, bit, err := b.entry(a)
	switch {
	case fault.KindOf(err) == fault.Corrupt:
		b.notInUse++
		return false, nil
	case err != nil:
		return false, err
	case !e.record.Has(bit):
		b.notInUse++
		return false, nil
	}
	e.record.Mask[bit/8] &^= 1 << (bit % 8)
	e.record.LiveBytes -= min(e.record.LiveBytes, uint64(length))
	if first {
		e.record.Objects -= min(e.record.Objects, 1)
	}
	return true, nil
}

// uncount subtracts a deleted object from the number of objects in the region of its first block a.
// The block stays in use. Like remove, uncount only increments b.notInUse if the region record is
// damaged.
func (b *regionBatch) uncount(a pools.Addr) error {
	e, _, err := b.entry(a)
	if fault.KindOf(err) == fault.Corrupt {
		b.notInUse++
		return nil
	}
	if err == nil {
		// Subtract one, but do not go below zero.
		e.record.Objects -= min(e.record.Objects, 1)
	}
	return err
}

// flush writes the changed region records to the transaction. It deletes those of regions that have
// no block in use any more.
func (b *regionBatch) flush() {
	for i := range b.entries {
		e := &b.entries[i]
		switch {
		case e.record.Used() > 0:
			// Key and value share one allocation.
			const fixedBytes = 13 // the size of a region record without its mask
			buf := make([]byte, 0, regionKeyBytes+fixedBytes+len(e.record.Mask))
			buf = appendRegionKey(buf, e.id)
			buf = e.record.Append(buf)
			b.tx.Put(buf[:regionKeyBytes:regionKeyBytes], buf[regionKeyBytes:])
		case e.stored:
			b.tx.Delete(appendRegionKey(nil, e.id))
		}
	}
}

// regionSums computes from the extents of all objects what the region records should be. It also
// sums up hashes of the headers that the blocks should have, for a comparison with the files. A
// region needs about 300 bytes, and two bits for each block. regionSums is safe for concurrent use.
type regionSums struct {
	pools pools.Layout
	seed  maphash.Seed

	mu      sync.RWMutex
	regions map[pools.RegionID]*regionSum
}

// regionSum is what the object records say about one region.
type regionSum struct {
	mu     sync.Mutex
	first  uint32 // the number of the region's first block in its file
	record pools.RegionRecord
	// headers is the sum of the hashes of the headers that the blocks should have.
	headers uint64
	// pending has a bit for each block whose payload and header are not written yet. It is nil if
	// there is no such block.
	pending []byte
}

func newRegionSums(p *pools.Pools) *regionSums {
	return &regionSums{pools: p, seed: maphash.MakeSeed(), regions: make(map[pools.RegionID]*regionSum)}
}

// region returns the sum of a region, and adds an empty one if there is none yet.
func (r *regionSums) region(id pools.RegionID) (*regionSum, error) {
	r.mu.RLock()
	sum := r.regions[id]
	r.mu.RUnlock()
	if sum != nil {
		return sum, nil
	}
	empty, err := r.pools.NewRecord(id)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.regions[id] == nil {
		r.regions[id] = &regionSum{record: empty}
	}
	return r.regions[id], nil
}

// add adds an extent of an object. The parameter "first" says that the region record counts the
// object. The parameter "want" is the header that the block should have, or nil if it has none yet.
// add returns fault.Corrupt when the block does not exist, or when it belongs to another object,
// too.
func (r *regionSums) add(id cluster.ObjectID, first bool, e extent, want *pools.Header) error {
	region, bit, err := r.pools.Region(e.Addr)
	if err != nil {
		return err
	}
	sum, err := r.region(region)
	if err != nil {
		return err
	}
	hash := uint64(0)
	if want != nil {
		hash = r.hashHeader(e.Addr, want)
	}
	sum.mu.Lock()
	defer sum.mu.Unlock()
	// Add the hash even if the block belongs to two objects, so that the comparison with the file
	// fails, and the region is examined.
	sum.headers += hash
	record := &sum.record
	if int(bit/8) >= len(record.Mask) || record.Has(bit) {
		return fault.New(fault.Corrupt, "objserver: block %v of object %v also belongs to another object", e.Addr, id)
	}

	// Enter the block into the record that the region should have.
	sum.first = e.Addr.Block - bit
	record.Mask[bit/8] |= 1 << (bit % 8)
	record.LiveBytes += uint64(e.Length)
	if first {
		record.Objects++
	}
	// The mask sum.pending marks the blocks that have no header yet.
	if want == nil {
		if sum.pending == nil {
			sum.pending = make([]byte, len(record.Mask))
		}
		sum.pending[bit/8] |= 1 << (bit % 8)
	}
	return nil
}

// ids returns the regions that have blocks in use, in the order of their records.
func (r *regionSums) ids() []pools.RegionID {
	return slices.SortedFunc(maps.Keys(r.regions), func(a, b pools.RegionID) int {
		return bytes.Compare(appendRegionKey(nil, a), appendRegionKey(nil, b))
	})
}

// written returns the blocks of a region that should have a header and a payload, in order.
func (r *regionSum) written(id pools.RegionID) (blocks []pools.Addr) {
	n := uint32(len(r.record.Mask)) * 8
	for i := range n {
		if r.record.Has(i) && !r.isPending(i) {
			blocks = append(blocks, pools.Addr{FileID: id.FileID, Block: r.first + i})
		}
	}
	return blocks
}

// isPending reports whether the payload of a block is not written yet.
func (r *regionSum) isPending(bit uint32) bool {
	return int(bit/8) < len(r.pending) && r.pending[bit/8]&(1<<(bit%8)) != 0
}

// hashHeader returns a hash of all fields of a block's header, and of the block's number.
func (r *regionSums) hashHeader(a pools.Addr, h *pools.Header) uint64 {
	// The object id takes the first 16 bytes, and the other fields follow without gaps.
	var b [64]byte
	copy(b[:], h.Object[:])
	le := binary.LittleEndian
	le.PutUint64(b[16:], uint64(h.SizeBytes))
	le.PutUint64(b[24:], uint64(h.Offset))
	le.PutUint32(b[32:], h.Part)
	le.PutUint32(b[36:], h.Length)
	le.PutUint32(b[40:], h.CRC)
	le.PutUint32(b[44:], a.Block)
	if h.Hollow {
		b[48] = 1
	}
	return maphash.Bytes(r.seed, b[:49])
}

func equalRecords(a, b pools.RegionRecord) bool {
	return bytes.Equal(a.Mask, b.Mask) && a.Objects == b.Objects && a.LiveBytes == b.LiveBytes
}
