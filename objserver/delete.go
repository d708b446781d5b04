package objserver

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// The limits of one transaction, so that other transactions do not have to wait long.
const (
	deleteBatch   = 128  // the most objects that one transaction deletes
	deleteExtents = 2048 // a transaction that has freed this many blocks deletes no further object
)

// deletedObject is an object that a transaction has deleted.
type deletedObject struct {
	id      cluster.ObjectID
	size    int64
	trashed bool           // the object was in the trash
	freed   [2]freedBlocks // blocks of the object itself, and of its origin if it was a clone
}

// DeleteObjects implements cluster.ObjectServer.
func (s *Server) DeleteObjects(ctx context.Context, ids []cluster.ObjectID) error {
	return s.deleteObjects(ctx, ids, nil, nil)
}

// deleteObjects deletes objects. If mayDelete is not nil, it is called in the transaction for each
// object, and decides whether the object is deleted. If onDeleted is not nil, it is called for each
// deleted object.
func (s *Server) deleteObjects(ctx context.Context, ids []cluster.ObjectID,
	mayDelete func(*store.Tx, cluster.ObjectID) (bool, error), onDeleted func(deletedObject)) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	// Sort the ids, because neighbouring ids share tree pages and regions.
	if len(ids) > 1 {
		ids = slices.Clone(ids)
		slices.SortFunc(ids, compareIDs)
		ids = slices.Compact(ids)
	}
	var damaged error
	for len(ids) > 0 {
		if err := s.interrupted(ctx); err != nil {
			return err
		}
		n, bad, err := s.deleteSome(ctx, ids[:min(len(ids), deleteBatch)], mayDelete, onDeleted)
		if err != nil {
			return err
		}
		// Objects with damaged records stay. The others are deleted before that damage is reported.
		damaged = errors.Join(damaged, bad)
		ids = ids[n:]
	}
	return fault.Wrap(fault.Corrupt, damaged, "objserver: delete")
}

// deleteSome deletes the first objects of ids in one transaction. It returns the number of ids that
// are done, at least 1.
//
// damaged has the errors of objects whose records are damaged. They are not deleted, because their
// blocks are not known.
func (s *Server) deleteSome(ctx context.Context, ids []cluster.ObjectID,
	mayDelete func(*store.Tx, cluster.ObjectID) (bool, error),
	onDeleted func(deletedObject)) (n int, damaged, err error) {
	var gone []deletedObject
	// notInUse counts the blocks of deleted objects that their region records did not show as in
	// use.
	var notInUse int
	wait, err := s.store.Submit(func(tx *store.Tx) error {
		tx.Frees() // the transaction frees space, so it is accepted on a full disk
		batch := newRegionBatch(s.pools, tx)
		blocks := 0
		// The engine may run this function several times, so drop the results of an earlier run.
		gone = nil
		damaged = nil
		for n = 0; n < len(ids) && blocks < deleteExtents; n++ {
			if mayDelete != nil {
				if ok, err := mayDelete(tx, ids[n]); err != nil {
					return err
				} else if !ok {
					continue
				}
			}
			deleted, ok, err := s.deleteOne(tx, batch, ids[n])
			switch {
			case fault.KindOf(err) == fault.Corrupt:
				damaged = errors.Join(damaged, err)
			case err != nil:
				return err
			case ok:
				gone = append(gone, deleted)
				// The field freed has the object's own blocks, and those of its origin.
				blocks += len(deleted.freed[0].addrs) + len(deleted.freed[1].addrs)
			}
		}
		batch.flush()
		notInUse = batch.notInUse
		return nil
	})
	if err == nil {
		err = wait(context.WithoutCancel(ctx))
	}
	if err != nil {
		return 0, nil, err
	}
	if notInUse > 0 {
		s.log.Error("deleted objects had blocks that were not in use", logkey.Count, notInUse)
	}

	// Now the blocks may be reused: the batch is durable, and the store has checked the lease after
	// that.
	for _, deleted := range gone {
		s.objects.Add(-1)
		if deleted.trashed {
			s.trashed.Add(-1)
			s.trashedBytes.Add(-deleted.size)
		}
		for _, f := range deleted.freed {
			if len(f.addrs) > 0 {
				s.pins.afterReaders(f.owner, func() { s.pools.Free(f.addrs...) })
			}
			s.liveBytes.Add(-f.bytes)
		}
		if onDeleted != nil {
			onDeleted(deleted)
		}
	}
	s.n.deletes.Add(int64(len(gone)))
	return n, damaged, nil
}

// deleteOne removes the records of an object. When it returns fault.Corrupt, it has changed
// nothing.
func (s *Server) deleteOne(tx *store.Tx, batch *regionBatch,
	id cluster.ObjectID) (r deletedObject, ok bool, err error) {
	const ownBlocks, originBlocks = 0, 1 // the indexes of r.freed
	// 1. Read everything. If a page of the tree is damaged, the object must stay as it is, because
	// the caller will try again.
	o, ok, err := loadRecord(tx, id)
	if err != nil || !ok || o.head.Sharing == isDeleted {
		return r, false, err
	}
	r.id = id
	r.size = o.head.info().Size
	list, err := o.extents()
	if err != nil {
		return r, false, err
	}
	pending, err := pendingKey(tx, &o)
	if err != nil {
		return r, false, err
	}
	r.trashed, err = s.isTrashed(tx, id)
	if err != nil {
		return r, false, err
	}

	// 2. Remove a clone from the records of its origin, or read the clones record of an origin.
	//    removeClone also reads everything before it changes anything.
	var c clones
	switch o.head.Sharing {
	case isClone:
		r.freed[originBlocks], err = removeClone(tx, batch, id, o.head.Origin)
	case isOrigin:
		c, err = loadClones(tx, id, o.head)
	}
	if err != nil {
		return r, false, err
	}

	// 3. Delete the object. No error is fault.Corrupt from here on.
	if pending != nil {
		tx.Delete(pending)
	}
	if r.trashed {
		tx.Delete(appendTrashKey(nil, id))
	}
	shared := o.head.Sharing // o.free may change this field
	r.freed[ownBlocks], err = o.free(tx, batch, list, c)

	// Clones save less space after this deletion. Subtract the object's size, less the bytes in the
	// shared blocks that the deletion has freed.
	switch shared {
	case isClone:
		s.space.shared.Change(tx, r.freed[originBlocks].bytes-r.size)
	case isOrigin:
		s.space.shared.Change(tx, r.freed[ownBlocks].bytes-r.size)
	}
	return r, err == nil, err
}

// pendingKey returns the key under which the engine keeps the payload of a small object until the
// sweep. It returns nil if the payload is in blocks.
func pendingKey(g getter, o *objectRecord) ([]byte, error) {
	if !o.head.Small || o.head.continuations() > 0 {
		return nil, nil
	}
	v, err := loadPending(g, o.id, o.extentData[0])
	if err != nil || v == nil {
		return nil, err
	}
	// The key contains the generation of the object's first block.
	e, _, err := decodeExtent(o.extentData[0], o.head.Size)
	if err != nil {
		return nil, fault.Wrap(fault.KindOf(err), err, "object %v", o.id)
	}
	return appendPayloadKey(nil, e.Addr.Generation, o.id), nil
}

func compareIDs(a, b cluster.ObjectID) int { return bytes.Compare(a[:], b[:]) }
