package nameserver

import (
	"context"
	"fmt"
	"sync"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// HoldBucket implements [cluster.NameServer].
func (s *Server) HoldBucket(ctx context.Context, id cluster.BucketID, epoch cluster.Epoch) error {
	return s.closeBucket(ctx, id, table.Seal{State: table.Closed, Epoch: epoch})
}

// SealBucket implements [cluster.NameServer]. The bucket disappears for clients at once. The
// collector removes its content in batches, and continues after a restart.
func (s *Server) SealBucket(ctx context.Context, id cluster.BucketID, epoch cluster.Epoch, force bool) error {
	if force {
		return s.closeBucket(ctx, id, table.Seal{State: table.SealedForced, Epoch: epoch})
	}
	return s.closeBucket(ctx, id, table.Seal{State: table.SealedEmpty, Epoch: epoch})
}

// closeBucket closes or seals a bucket, as want says. A closed bucket can become sealed, but a
// sealed bucket keeps its state.
func (s *Server) closeBucket(ctx context.Context, id cluster.BucketID, want table.Seal) error {
	if err := checkBucketID(id); err != nil {
		return err
	}
	// The index in memory must know the bucket before any reader can see the stored state.
	s.seals.add(id)
	return s.store.Update(ctx, func(tx *store.Tx) error {
		old, err := getSeal(tx, id)
		if err != nil {
			return err
		}
		next := table.Seal{State: want.State, Epoch: max(want.Epoch, old.Epoch)}
		switch {
		// This request is late: the deletion that it belongs to was given up.
		case old.State == table.Unsealed && want.Epoch <= old.Epoch:
			return fault.New(fault.Stale, "bucket %s was unsealed for epoch %d, so it cannot be sealed for epoch %d",
				id, old.Epoch, want.Epoch)
		case old.Sealed():
			next.State = old.State
		// The bucket is still open, so check whether its content allows the deletion.
		case old.State != table.Closed:
			if err := s.checkContent(tx, id, want.State == table.SealedForced); err != nil {
				return err
			}
		}
		if next == old {
			return nil
		}
		tx.Frees() // accept the batch even on a full disk
		tx.Put(table.SealKey(id), next.Encode())

		// Once the deletion is certain, the content is garbage and no longer counts as usage.
		newlySealed := next.Sealed() && !old.Sealed()
		if !newlySealed {
			return nil
		}
		if err := s.enqueueBucket(tx, id); err != nil {
			return err
		}
		return s.dropUsage(tx, id)
	})
}

// enqueueBucket makes the content of a sealed bucket garbage. If the bucket still has versions, a
// download of one of them may have just begun. Then the garbage delay applies, so that the gateway
// has time to report that download.
func (s *Server) enqueueBucket(tx *store.Tx, id cluster.BucketID) error {
	empty, err := isEmpty(tx, table.AppendBucketPrefix(nil, table.TagHead, id))
	if err != nil {
		return err
	}
	g := table.Garbage{Kind: table.GarbageBucket, Source: table.FromVersion, Due: s.now(), Bucket: id}
	if !empty {
		g.Due += s.delayMs()
	}
	s.enqueue(tx, manyLinks, g)
	return nil
}

// checkContent looks for content of a bucket before it is sealed. It returns fault.NotEmpty when
// the bucket has objects here, unless force is set. It ignores what has moved to another name
// server. It returns fault.Busy while objects or uploads of the bucket are moving.
func (s *Server) checkContent(tx *store.Tx, bucket cluster.BucketID, force bool) error {
	st := s.slots.state.Load() // nil if no slot has ever moved to or from this server
	moving := false
	if st != nil {
		all := st.placement.SlotsOf(bucket)
		moving = all.Overlaps(&st.moving)
	}
	// A key with noncurrent versions has a current one (invariant 1 of check.go), so it is enough
	// to look for heads.
	for _, tag := range [...]byte{table.TagHead, table.TagUpload} {
		// Uploads never make a bucket count as not empty, and with force its objects do not either.
		// Such entries need to be read only to find out whether they are moving.
		mustBeEmpty := tag == table.TagHead && !force
		if !moving && !mustBeEmpty {
			return nil
		}
		prefix := table.AppendBucketPrefix(nil, tag, bucket)
		it := tx.Iter(prefix, table.Successor(prefix))
		defer it.Close()
		// Skip the entries of slots that have moved away, but only up to skipLimit. st.closed has
		// the slots for which this server refuses requests.
		for skipped := 0; it.Next(); skipped++ {
			// If no slot has ever moved, every entry belongs to this server.
			if st == nil {
				return errNotEmpty(bucket)
			}
			_, key, _, ok := table.SplitName(it.Key())
			if !ok {
				return table.ErrMalformed
			}
			slot := st.slotOf(bucket, key)
			switch {
			case st.moving.Has(slot) || skipped == skipLimit:
				return fault.New(fault.Busy,
					"keys of bucket %s are moving to another name server: try again later", bucket)
			case mustBeEmpty && !st.closed.Has(slot):
				return errNotEmpty(bucket)
			}
		}
		if err := it.Err(); err != nil {
			return err
		}
	}
	return nil
}

func errNotEmpty(bucket cluster.BucketID) error {
	return fault.New(fault.NotEmpty, "bucket %s is not empty", bucket)
}

// isEmpty reports whether no store key begins with prefix.
func isEmpty(r reader, prefix []byte) (bool, error) {
	it := r.Iter(prefix, table.Successor(prefix))
	defer it.Close()
	found := it.Next()
	return !found, it.Err()
}

// UnsealBucket implements [cluster.NameServer]. It opens a bucket again whose deletion was given
// up. First it removes the remaining content of a sealed bucket, such as aborted uploads, which
// would otherwise appear again. Then it stores that requests to close or seal the bucket are
// refused for epoch and earlier epochs. Without that, a delayed SealBucket would close the bucket
// for good.
func (s *Server) UnsealBucket(ctx context.Context, id cluster.BucketID, epoch cluster.Epoch) error {
	if err := checkBucketID(id); err != nil {
		return err
	}
	return repeat(ctx, s, wipeProgress{}, func(tx *store.Tx, at wipeProgress) (wipeProgress, bool, error) {
		old, err := getSeal(tx, id)
		if err != nil {
			return at, false, err
		}
		if old.State != table.NeverSealed && old.Epoch > epoch {
			return at, true, nil // a later attempt to delete the bucket stays in force, so this call is done
		}
		// Remove one batch of the content. repeat calls this function again until none is left.
		if old.Sealed() {
			// unsealWipes selects all tables except that of the queued changes, which must still be
			// delivered.
			if next, done, err := s.wipeBucket(tx, id, unsealWipes, at); err != nil || !done {
				return next, false, err
			}
		}
		tx.Put(table.SealKey(id), table.Seal{State: table.Unsealed, Epoch: epoch}.Encode())
		return at, true, nil
	})
}

// checkNotSealed returns fault.NoBucket if the bucket is closed or sealed in the state that r
// shows.
func (s *Server) checkNotSealed(r reader, id cluster.BucketID) error {
	seal, err := s.sealOf(r, id)
	if err != nil {
		return err
	}
	if seal.Sealed() || seal.State == table.Closed {
		return fault.New(fault.NoBucket, "bucket %s is being deleted", id)
	}
	return nil
}

// sealOf returns whether a bucket is closed or sealed for its deletion, like getSeal. It asks the
// index in memory first, so for most buckets it reads nothing from the store.
func (s *Server) sealOf(r reader, id cluster.BucketID) (table.Seal, error) {
	if !s.seals.mayHave(id) {
		return table.Seal{State: table.NeverSealed}, nil
	}
	return getSeal(r, id)
}

// sealIndex is the set of buckets that may be sealed. Because of it, most requests need not read
// the seal table.
//
// A bucket is added before its seal is stored, and stays after the seal was taken back. So when a
// reader takes its snapshot first, and then does not find the bucket here, the snapshot has no seal
// for it.
type sealIndex = growingSet[cluster.BucketID]

// growingSet is a set to which ids can only be added. It is safe for concurrent use.
type growingSet[ID comparable] struct {
	mu  sync.RWMutex
	ids map[ID]struct{}
}

func (x *growingSet[ID]) add(id ID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.ids == nil {
		x.ids = make(map[ID]struct{})
	}
	x.ids[id] = struct{}{}
}

func (x *growingSet[ID]) mayHave(id ID) bool {
	x.mu.RLock()
	defer x.mu.RUnlock()
	_, ok := x.ids[id]
	return ok
}

// getSeal reads the record that says whether a bucket is closed or sealed for its deletion. The
// state is table.NeverSealed when there is no such record.
func getSeal(r reader, id cluster.BucketID) (table.Seal, error) {
	b, ok, err := r.Get(table.SealKey(id))
	if err != nil || !ok {
		return table.Seal{State: table.NeverSealed}, err
	}
	v, err := table.DecodeSeal(b)
	if err != nil {
		return v, fmt.Errorf("nameserver: bucket %s: %w", id, err)
	}
	return v, nil
}
