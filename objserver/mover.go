package objserver

import (
	"context"
	"errors"
	"slices"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// The limits of one batch of moves. They also limit how long other transactions wait.
const (
	moveObjects = 256 // the most objects in a batch
	// The most blocks that the objects of one batch may have, including the blocks that are not
	// moved.
	moveExtents = 2048
)

// errNoRoom says that there is no free block to move to.
var errNoRoom = errors.New("objserver: no free block to move to")

// relocation says which blocks are moved, and where to.
type relocation struct {
	shouldMove     func(pools.Addr) bool
	reserve        func(pools.Pool) (pools.Addr, error) // returns a block to move to, or errNoRoom
	includePending bool                                 // also move objects that the sweep has not written yet
}

// movedObject is an object of which some blocks are moved.
type movedObject struct {
	objectRecord
	pending []byte // the payload if the sweep has not written it to blocks yet, or else nil
	list    []extent
	to      []pools.Addr // the new address of each extent, or zero if the extent stays
	skip    bool         // the object stays, because there is no room, a block is damaged, or it has changed
}

// movedBlock is one block of an object that is moved. i is its index among the object's extents.
type movedBlock struct {
	*movedObject
	i int
}

// from returns the extent of the block as it is before the move.
func (b movedBlock) from() extent { return b.list[b.i] }

// header returns the header of the new block.
func (b movedBlock) header() pools.BlockHeader {
	return pools.BlockHeader{Addr: b.to[b.i], Header: expectedHeader(&b.objectRecord, b.i, b.from())}
}

// move copies blocks of objects to new blocks, and changes the records of the objects. It moves the
// blocks that the relocation selects, which are the blocks of one region or pending payloads. The
// ids must be different.
//
// The blocks of many objects are copied together, with one sync for each file and one transaction.
// A crash loses nothing: the copies are durable before the records refer to them, and the old
// blocks are freed after that.
//
// It leaves out objects that are deleted meanwhile, and those with a damaged block, which the scrub
// reports. It stops with errNoRoom when there is no free block for some of the objects.
func (s *Server) move(ctx context.Context, ids []cluster.ObjectID, to relocation) error {
	for len(ids) > 0 {
		if err := s.interrupted(ctx); err != nil {
			return err
		}
		n, err := s.moveSome(ctx, ids[:min(len(ids), moveObjects)], to)
		if err != nil {
			return err
		}
		ids = ids[n:]
	}
	return nil
}

// moveSome moves one batch from the start of ids, and returns how many ids it has dealt with.
func (s *Server) moveSome(ctx context.Context, ids []cluster.ObjectID, to relocation) (n int, err error) {
	// 1. Pin the objects, and read their records.
	for _, id := range ids {
		pin := s.pins.acquire(id)
		defer s.pins.release(id, pin)
	}
	objects, n, err := s.loadObjects(ids, to.includePending)
	if err != nil {
		return 0, err
	}

	// 2. Choose the blocks, in the order of their addresses, and find free ones for them.
	var blocks []movedBlock
	for _, o := range objects {
		for i, e := range o.list {
			if !e.isFreed() && to.shouldMove(e.Addr) {
				blocks = append(blocks, movedBlock{o, i})
			}
		}
	}
	slices.SortFunc(blocks, func(a, b movedBlock) int { return a.from().Addr.Compare(b.from().Addr) })
	var reserved []pools.Addr
	// The variable "full" keeps errNoRoom, which is returned only after the other objects have
	// moved.
	var full error
	for _, b := range blocks {
		a, err := to.reserve(b.from().Addr.Pool)
		if errors.Is(err, errNoRoom) {
			b.skip = true // the block's whole object stays where it is
			full = err
			continue
		}
		if err != nil {
			s.pools.Free(reserved...)
			return 0, err
		}
		b.to[b.i] = a
		reserved = append(reserved, a)
	}

	// 3. Copy them.
	if err := s.copyBlocks(ctx, blocks); err != nil {
		s.pools.Free(reserved...)
		return 0, err
	}

	// 4. Change the records, and free the blocks that are not needed any more.
	if err := s.commitMoves(ctx, objects, reserved); err != nil {
		return 0, err
	}
	for _, o := range objects {
		o.release(s)
	}
	return n, full
}

// loadObjects reads the records of objects from the start of ids, until they have more than
// moveExtents blocks. n is the number of ids that it has dealt with. It leaves out objects that do
// not exist or have a damaged record. Unless includePending is set, it also leaves out those that
// the sweep has not written yet.
func (s *Server) loadObjects(ids []cluster.ObjectID, includePending bool) (objects []*movedObject, n int, err error) {
	err = s.store.View(func(sn *store.Snapshot) error {
		extents := 0
		for _, id := range ids {
			record, ok, err := loadRecord(sn, id)
			if err != nil && fault.KindOf(err) != fault.Corrupt {
				return err
			}
			if err != nil || !ok {
				n++
				continue
			}
			o := &movedObject{objectRecord: record}
			extents += o.head.Extents
			if extents > moveExtents && n > 0 { // the first object is taken whatever its size
				return nil
			}
			n++

			// The payload of a small object may still be in the engine, waiting for the sweep.
			if o.head.Small && o.head.continuations() == 0 {
				o.pending, err = loadPending(sn, id, o.extentData[0])
				if err != nil {
					return err
				}
			}
			o.list, err = o.extents()
			skipPending := o.pending != nil && !includePending
			if err != nil || skipPending {
				continue
			}
			// o.to will get the new address of each extent that is moved.
			o.to = make([]pools.Addr, len(o.list))
			objects = append(objects, o)
		}
		return nil
	})
	return objects, n, err
}

// copyBlocks copies blocks, and makes the copies durable. The blocks are sorted by their addresses.
func (s *Server) copyBlocks(ctx context.Context, blocks []movedBlock) error {
	buf := s.bufs.get(bigBuffer)
	defer s.bufs.put(buf)
	out := s.pools.NewWriter()
	var (
		pending []pools.Payload
		stored  []pools.Stored
		which   []movedBlock // the blocks that "stored" describes, in the same order
		headers []pools.BlockHeader
	)

	// Copy the blocks that do not fit into buf one by one, and collect the others. b.skip is set if
	// the block's object stays where it is.
	for _, b := range blocks {
		e := b.from()
		switch {
		case b.skip:
		case b.pending != nil: // the payload is in memory, so there is nothing to read
			data := b.pending[e.Offset:][:e.Length]
			pending = append(pending, pools.Payload{Data: data, BlockHeader: b.header()})
		case e.Length <= int64(len(*buf)):
			stored = append(stored, pools.Stored{Addr: e.Addr, Object: b.id, Length: e.Length, CRCs: e.CRCs})
			which = append(which, b)
		default:
			err := s.copyLarge(ctx, b, *buf, out)
			// A damaged block is skipped, and does not stop the move.
			b.skip = fault.KindOf(err) == fault.Corrupt
			if b.skip {
				continue
			}
			if err != nil {
				return err
			}
			headers = append(headers, b.header())
		}
	}

	// Copy the smaller blocks, several with each read.
	err := s.pools.ReadBlocks(stored, *buf, func(int) error { return s.interrupted(ctx) },
		func(run []pools.Loaded) error {
			items := make([]pools.Payload, 0, len(run))
			for _, l := range run {
				b := which[l.Index]
				if l.Err != nil && fault.KindOf(l.Err) != fault.Corrupt {
					return l.Err
				}
				if l.Err != nil {
					b.skip = true
					continue
				}
				items = append(items, pools.Payload{Data: l.Verified.Data(), BlockHeader: b.header()})
			}
			return out.WritePayloads(ctx, items)
		})
	if err != nil {
		return err
	}

	// Write the payloads from memory and the headers of the large blocks, and sync everything.
	if err := out.WritePayloads(ctx, pending); err != nil {
		return err
	}
	if err := out.WriteHeaders(headers); err != nil {
		return err
	}
	return out.Sync()
}

// copyLarge copies the payload of a block that is larger than buf, and verifies it on the way.
func (s *Server) copyLarge(ctx context.Context, b movedBlock, buf []byte, out *pools.Writer) error {
	e := b.from()
	for off := int64(0); off < e.Length; off += int64(len(buf)) {
		if err := s.interrupted(ctx); err != nil {
			return err
		}
		// e.CRCs has 4 bytes for each chunk.
		piece, err := s.pools.Load(pools.Cached, e.Addr, b.id, off, buf[:min(int64(len(buf)), e.Length-off)],
			e.CRCs[off/pools.ChunkBytes*4:])
		if err != nil {
			return err
		}
		if err := out.WriteBlock(b.to[b.i], off, piece.Data()); err != nil {
			return err
		}
	}
	return nil
}

// commitMoves writes the new addresses to the records of objects. It skips the objects whose
// records have changed since they were read. After an error it frees the reserved blocks, unless
// the transaction may have reached the log.
func (s *Server) commitMoves(ctx context.Context, objects []*movedObject, reserved []pools.Addr) error {
	copied := slices.DeleteFunc(slices.Clone(objects), func(o *movedObject) bool { return o.skip || !o.moves() })
	return s.commitBlocks(ctx, func() { s.pools.Free(reserved...) }, func(tx *store.Tx) error {
		tx.Frees() // accept this on a full disk, because it frees more space than it takes
		batch := newRegionBatch(s.pools, tx)
		for _, o := range copied {
			// Skip an object that was deleted or changed since its blocks were copied.
			current, ok, err := loadRecord(tx, o.id)
			if err != nil {
				return err
			}
			o.skip = !ok || !current.equal(&o.objectRecord)
			if o.skip {
				continue
			}

			// Also skip the object unless its region records show each block that moves as in use.
			// A zero o.to[i] means that block i stays.
			for i, e := range o.list {
				if o.to[i] != (pools.Addr{}) && !batch.inUse(e.Addr) {
					// The region record is damaged, which Check reports, or it cannot be read now.
					// A later move tries again.
					o.skip = true
				}
			}
			if o.skip {
				continue
			}

			// In the region records, replace each old block by its new one.
			for i, e := range o.list {
				if o.to[i] == (pools.Addr{}) {
					continue
				}
				if _, err := batch.remove(e.Addr, e.Length, o.countedAt(i)); err != nil {
					return err
				}
				if err := batch.add(o.to[i], e.Length, o.countedAt(i)); err != nil {
					return err
				}
			}

			// If the payload was waiting for the sweep, it is in blocks now. Drop the engine's
			// copy.
			pending, err := pendingKey(tx, &current)
			if err != nil {
				return err
			}
			if pending != nil {
				tx.Delete(pending)
			}
			o.relocated().put(tx, o.id)
		}
		batch.flush()
		return nil
	})
}

// moves reports whether a block of the object has a new address.
func (o *movedObject) moves() bool {
	return slices.ContainsFunc(o.to, func(a pools.Addr) bool { return a != pools.Addr{} })
}

// relocated returns the record with the new addresses.
func (o *movedObject) relocated() *recordBuilder {
	rec := &recordBuilder{head: o.head}
	for i, e := range o.list {
		if o.to[i] != (pools.Addr{}) {
			e.Addr = o.to[i]
		}
		rec.addExtent(e)
	}
	return rec
}

// release frees the blocks that are not needed after commitMoves: the old ones when nobody reads
// them any more, or the new ones if the object was skipped.
func (o *movedObject) release(s *Server) {
	var unused []pools.Addr
	// o.to has the new address of each block that was to move, and zero for the others. If the move
	// has happened, the unused block is the old one.
	for i, a := range o.to {
		if a != (pools.Addr{}) && !o.skip {
			a = o.list[i].Addr
		}
		if a != (pools.Addr{}) {
			unused = append(unused, a)
		}
	}
	if o.skip {
		s.pools.Free(unused...)
		return
	}
	if len(unused) > 0 {
		s.n.moved.Add(1)
		s.pins.afterReaders(o.id, func() { s.pools.Free(unused...) })
	}
}
