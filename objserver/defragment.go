package objserver

import (
	"context"
	"errors"
	"slices"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/pools"
)

// A region is stuck if the janitor could not empty it, because a block is damaged, or an object is
// being read or is not written yet. The janitor then skips the region for a time, which begins at
// minStuck and doubles up to maxStuck.
const (
	minStuck = 5 * time.Second
	maxStuck = 10 * time.Minute
)

// stuckRegion is a region that could not be emptied.
type stuckRegion struct {
	until time.Time     // when the janitor may try to empty the region again
	wait  time.Duration // the length of the present pause between two attempts
	due   bool          // forgetStuck has already reported that the pause is over
}

// defragment moves all objects out of two sparse regions, so that their space can be given back:
// one of an earlier generation, and one of the home generation. It returns false if there is no
// such region. Other calls are not blocked.
func (s *Server) defragment(ctx context.Context) (found bool, err error) {
	foundOld, err := s.emptyOldRegion(ctx)
	if err != nil && !errors.Is(err, fault.NoSpace) {
		return false, err
	}
	// Emptying a region of the home generation needs only free blocks of existing files. So try it
	// even if the file system is full, where it can make room.
	foundHome, homeErr := s.emptyHomeRegion(ctx)
	// The error of the home region replaces the earlier one only if there was such a region.
	if foundHome {
		err = homeErr
	}
	return foundOld || foundHome, err
}

// emptyHomeRegion moves the objects of one region of the home generation to free blocks at lower
// addresses. Successive calls go through the pools in round-robin order.
func (s *Server) emptyHomeRegion(ctx context.Context) (found bool, err error) {
	for range pools.PoolCount {
		pool := s.janitor.next
		s.janitor.next = (pool + 1) % pools.PoolCount
		region, busy, ok := s.pools.BeginDrain(pool, s.isStuck)
		if !ok {
			continue
		}
		err := s.emptyRegion(ctx, region, busy, func(pools.Pool) (pools.Addr, error) {
			a, ok := s.pools.ReserveBefore(region)
			if !ok {
				return a, errNoRoom
			}
			return a, nil
		})
		s.pools.EndDrain(region)
		// If a region of small blocks could not be emptied, their payloads may still wait for the
		// sweep. Write them, so that the next attempt can move them.
		if err == nil && s.isStuck(region) && pool.BlockBytes() <= MaxSmallBytes {
			err = s.sweepForMove(ctx)
		}
		return true, err
	}
	return false, nil
}

// sweepForMove makes a checkpoint, unless it has made one recently. The checkpoint writes the
// pending payloads to their blocks. Before that, these blocks have no header that names their
// object. So the janitor cannot move them, and one such block can keep a whole file from shrinking.
func (s *Server) sweepForMove(ctx context.Context) error {
	if time.Since(s.janitor.swept) < 2*minStuck {
		return nil
	}
	s.janitor.swept = time.Now()
	return s.store.Checkpoint(ctx)
}

// emptyOldRegion empties a region of an earlier generation, into files of the home generation.
func (s *Server) emptyOldRegion(ctx context.Context) (found bool, err error) {
	j := &s.janitor
	// j.old is the queue of regions to empty. Refill it, without those on which an attempt has
	// failed lately.
	if len(j.old) == 0 {
		j.old = slices.DeleteFunc(s.pools.OldRegions(), s.isStuck)
	}
	for len(j.old) > 0 {
		region := j.old[0]
		j.old = j.old[1:]
		if busy := s.pools.BusyIn(region); len(busy) > 0 {
			return true, s.emptyRegion(ctx, region, busy, s.pools.Reserve)
		}
	}
	return false, nil
}

// emptyRegion moves the objects in some busy blocks of a region to other blocks, which reserve
// returns. Blocks that cannot be read stay.
func (s *Server) emptyRegion(ctx context.Context, region pools.RegionID, busy []pools.Addr,
	reserve func(pools.Pool) (pools.Addr, error)) error {
	// The headers of the blocks say which objects they belong to.
	headers, err := s.pools.ReadHeaders(busy, func(int) error { return s.interrupted(ctx) })
	if err != nil {
		return err
	}
	var ids []cluster.ObjectID
	for _, h := range headers {
		if !h.Object.IsZero() {
			ids = append(ids, h.Object)
		}
	}
	slices.SortFunc(ids, compareIDs)

	// Move only those blocks of the objects that are in the list busy, which is sorted.
	err = s.move(ctx, slices.Compact(ids), relocation{reserve: reserve, shouldMove: func(a pools.Addr) bool {
		_, found := slices.BinarySearchFunc(busy, a, pools.Addr.Compare)
		return found
	}})

	// If a block is still in use, leave the region alone for a pause that doubles with each
	// attempt.
	if slices.ContainsFunc(busy, s.pools.Busy) {
		wait := min(max(minStuck, 2*s.janitor.stuck[region].wait), maxStuck)
		s.janitor.stuck[region] = stuckRegion{until: time.Now().Add(wait), wait: wait}
	} else {
		s.n.emptied.Add(1)
	}
	if errors.Is(err, errNoRoom) {
		return nil
	}
	return err
}

// isStuck reports whether the janitor must skip a region, because it has lately failed to empty it.
func (s *Server) isStuck(id pools.RegionID) bool {
	r, ok := s.janitor.stuck[id]
	return ok && time.Now().Before(r.until)
}

// forgetStuck looks at the regions that the janitor could not empty, and reports whether one of
// them has become due for another attempt since the last call. It also forgets those that became
// due more than maxStuck ago. No further attempt has failed on those regions, so whatever blocked
// them is gone.
func (s *Server) forgetStuck(now time.Time) (due bool) {
	for id, r := range s.janitor.stuck {
		if !r.due && now.After(r.until) {
			due = true
			r.due = true
			s.janitor.stuck[id] = r
		}
		if now.After(r.until.Add(maxStuck)) {
			delete(s.janitor.stuck, id)
		}
	}
	return due
}
