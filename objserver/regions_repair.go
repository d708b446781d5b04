package objserver

import (
	"cmp"
	"context"
	"slices"

	"ostor/fsbackend/store"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/pools"
)

// repairBatch is the number of region records that are written in one batch.
const repairBatch = 256

// RepairRegions corrects the region records that do not match the object records, and returns their
// number. Blocks that belong to no object become free, and blocks that belong to one are in use.
//
// No other call may run at the same time. The caller must then close the server and open it again,
// because the pools in memory may be wrong about which blocks are free.
//
// When an object record cannot be decoded, its blocks are not known. Then RepairRegions changes
// nothing and returns fault.Corrupt, or fault.NotSupported for a record of a newer ostor.
func (s *Server) RepairRegions(ctx context.Context) (n int, err error) {
	if err := s.enter(); err != nil {
		return 0, err
	}
	defer s.leave()
	// Take the janitor's lock, which is a channel, so that the janitor unlinks no file with blocks
	// in use.
	s.janitorMu <- struct{}{}
	defer func() { <-s.janitorMu }()
	changes, err := s.wrongRegions(ctx)
	if err != nil {
		return 0, err
	}
	for some := range slices.Chunk(changes, repairBatch) {
		err := s.store.Update(ctx, func(tx *store.Tx) error {
			for _, c := range some {
				if key := appendRegionKey(nil, c.id); c.want != nil {
					tx.Put(key, c.want.Append(nil))
				} else {
					tx.Delete(key)
				}
			}
			return nil
		})
		if err != nil {
			return n, err
		}
		n += len(some)
		s.log.Warn("repaired region records", logkey.Count, len(some))
	}
	return n, nil
}

// CheckRegions returns an error unless the region records match the object records.
func (s *Server) CheckRegions(ctx context.Context) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	changes, err := s.wrongRegions(ctx)
	if err == nil && len(changes) > 0 {
		return fault.New(fault.Corrupt, "objserver: %d region records are wrong", len(changes))
	}
	return err
}

// regionChange is the correction of a region record. If want is nil, the record is to be deleted.
type regionChange struct {
	id   pools.RegionID
	want *pools.RegionRecord
}

// wrongRegions returns the corrections of all region records that do not match the object records.
func (s *Server) wrongRegions(ctx context.Context) (changes []regionChange, err error) {
	err = s.store.View(func(sn *store.Snapshot) error {
		// Compute from the object records what the region records should be. Give up if the records
		// are damaged, or if a newer ostor has written some of them, which c.newer reports.
		c := &checker{s: s, sn: sn, regions: newRegionSums(s.pools)}
		if err := c.checkObjects(ctx); err != nil || c.newer != nil {
			return cmp.Or(c.newer, err)
		}
		for _, err := range c.problems {
			if fault.KindOf(err) == fault.Corrupt {
				return fault.Wrap(fault.Corrupt, err, "objserver: repair")
			}
		}

		// Compare the computed records with the stored ones. A correction with a nil record removes
		// the stored one. The regions that remain in the map "missing" have no stored record.
		missing := c.regions.regions
		var failed error
		for id, got := range regionRecords(sn, &failed) {
			var want *pools.RegionRecord
			if sum := missing[id]; sum != nil {
				want = &sum.record
			}
			delete(missing, id)
			if want == nil || !equalRecords(got, *want) {
				changes = append(changes, regionChange{id, want})
			}
		}
		for id, sum := range missing {
			changes = append(changes, regionChange{id, &sum.record})
		}
		return failed
	})
	return changes, err
}
