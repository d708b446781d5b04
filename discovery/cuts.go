package discovery

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

var errNoCuts = fault.New(fault.NotSupported, "the name server takes no part in backups with contents")

// Cutter returns the interface through which a backup takes a cut from a name server.
func (t *Topology) Cutter(id cluster.ServiceID) (cluster.Cutter, error) {
	s, err := t.nameServer(id)
	if err != nil {
		return nil, err
	}
	if c, ok := s.(cluster.Cutter); ok {
		return c, nil
	}
	return nil, errNoCuts
}

// RestoreItem calls [cluster.ItemRestorer] at the name server that has the item's key.
func (t *Topology) RestoreItem(ctx context.Context, bucket cluster.BucketID, key string, item cluster.CutItem) error {
	slot := t.view.Load().volume.BucketSlots.SlotOf(bucket, key)
	return t.slots[slot].do(ctx, func(s cluster.Keys) error {
		if r, ok := s.(cluster.ItemRestorer); ok {
			return r.RestoreItem(ctx, item)
		}
		return errNoCuts
	})
}
