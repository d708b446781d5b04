package nameserver

import (
	"context"
	"encoding/binary"
	"slices"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// RefuseGuards implements [cluster.NameServer].
//
// A link enters the tables only as a guard. From there it moves to a version or a part, and then to
// the garbage queue, each time atomically. So if guards are refused, and one state of the store has
// no link to the object server, then no later state has such a link.
func (s *Server) RefuseGuards(ctx context.Context, server cluster.ServiceID, epoch cluster.Epoch,
	order cluster.GuardOrder) (use cluster.ServerUse, err error) {
	// With no ids and the limit 0, this checks only that server is an object server.
	if err := checkObjectsOf(server, nil, 0); err != nil {
		return use, err
	}
	if order > cluster.GuardsEnded {
		return use, fault.New(fault.Invalid, "order %d about guards is not known", order)
	}
	if err := s.Unconfirmed(); err != nil {
		return use, err
	}
	// 1. Refuse new guards. This batch comes after the batches of all guards that were accepted
	// before.
	if err := s.orderGuards(ctx, server, guardOrder{epoch, order}); err != nil {
		return use, err
	}
	// 2. End the guards that exist.
	if order == cluster.GuardsEnded {
		if err := s.endGuardsOf(ctx, server); err != nil {
			return use, err
		}
	}
	// 3. Report what still refers to the object server.
	err = s.view(func(snap *store.Snapshot) error {
		if _, err := requireCompleteIndex(snap); err != nil {
			return err
		}
		for _, found := range [...]struct {
			prefix []byte
			use    cluster.ServerUse
		}{
			{table.LinkPrefix(table.TagGuard, server), cluster.UsedByGuards},
			{table.LinkPrefix(table.TagLink, server), cluster.UsedByLinks},
			{table.GarbagePrefix(server), cluster.UsedByLinks},
		} {
			empty, err := isEmpty(snap, found.prefix)
			if err != nil {
				return err
			}
			if !empty {
				use |= found.use
			}
		}
		return nil
	})
	return use, err
}

// endGuardsOf ends all guards for an object server.
func (s *Server) endGuardsOf(ctx context.Context, server cluster.ServiceID) error {
	var links []cluster.Link
	err := s.view(func(snap *store.Snapshot) error {
		return scan(snap, table.LinkPrefix(table.TagGuard, server), func(k, _ []byte) error {
			l, ok := table.LinkOfKey(k)
			if !ok {
				return table.ErrMalformed
			}
			links = append(links, l)
			return nil
		})
	})
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(links, guardBatch) {
		// Guards of keys that have moved are left out. They end at the other name server.
		if err := s.endGuards(ctx, batch, allGuardsHere); err != nil {
			return err
		}
	}
	return nil
}

// guardOrder is the value of table.TagRefused. It says whether guards for an object server are
// allowed. epoch is the epoch of the discovery.Volume on which this instruction is based.
type guardOrder struct {
	epoch cluster.Epoch
	order cluster.GuardOrder
}

const (
	refusedKeyBytes = 1 + 8     // the tag, and the id of the object server
	guardOrderBytes = 1 + 1 + 8 // the format, the order, and the epoch
)

func (o guardOrder) encode() []byte {
	return binary.LittleEndian.AppendUint64([]byte{table.FormatRefused, byte(o.order)}, uint64(o.epoch))
}

func decodeGuardOrder(b []byte) (guardOrder, error) {
	if len(b) != guardOrderBytes || b[0] != table.FormatRefused || b[1] > byte(cluster.GuardsEnded) {
		return guardOrder{}, fault.Undecodable("an order about guards", b, table.FormatRefused)
	}
	return guardOrder{cluster.Epoch(binary.LittleEndian.Uint64(b[2:])), cluster.GuardOrder(b[1])}, nil
}

// orderGuards stores whether guards for an object server are allowed. It returns fault.Stale if the
// stored order has a later epoch.
func (s *Server) orderGuards(ctx context.Context, server cluster.ServiceID, o guardOrder) error {
	key := table.RefusedKey(server)
	return s.store.Update(ctx, func(tx *store.Tx) error {
		v, ok, err := tx.Get(key)
		if err != nil {
			return err
		}
		if ok {
			old, err := decodeGuardOrder(v)
			if err != nil {
				return err
			}
			if old.epoch > o.epoch {
				return fault.New(fault.Stale, "the volume has changed: there is an order about object server %s of "+
					"epoch %d, this one is of epoch %d", server, old.epoch, o.epoch)
			}
		}
		// Frees lets the batch be accepted on a full disk.
		tx.Frees()
		tx.Put(key, o.encode())
		s.refused.add(server) // note in memory that TagRefused has an entry for this object server
		return nil
	})
}

// checkRefused returns fault.GuardGone when guards for an object server are refused.
func (s *Server) checkRefused(r reader, server cluster.ServiceID) error {
	if !s.refused.mayHave(server) {
		return nil
	}
	v, ok, err := r.Get(table.RefusedKey(server))
	if err != nil || !ok {
		return err
	}
	o, err := decodeGuardOrder(v)
	if err != nil || o.order == cluster.GuardsAllowed {
		return err
	}
	return errRemoved(server)
}

func errRemoved(server cluster.ServiceID) error {
	return fault.New(fault.GuardGone, "object server %s is removed: write the object to another one", server)
}

// refusedIndex has the object servers that may have an entry in table.TagRefused, so that most
// guards need not read that table. A server is added before its entry is stored, and never removed.
type refusedIndex = growingSet[cluster.ServiceID]

// loadRefused fills the refusedIndex from the store.
func (s *Server) loadRefused() error {
	return s.view(func(snap *store.Snapshot) error {
		return scan(snap, []byte{table.TagRefused}, func(k, _ []byte) error {
			if len(k) != refusedKeyBytes {
				return table.ErrMalformed
			}
			s.refused.add(cluster.ServiceID(binary.BigEndian.Uint64(k[1:])))
			return nil
		})
	})
}
