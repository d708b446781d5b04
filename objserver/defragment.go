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
	until time.Time     // when to try again
	wait  time.Duration // the length of the present pause
	due   bool          // forgetStuck has already reported that the pause is over
}

// defragment moves all objects out of two sparse regions, so that their space can be given back:
// one of an earlier generation, and one of the home generation. It returns false if there is no
// such region. Other calls are not blocked.
func (s *Server) defragment(ctx context.Context) (found bool, err error) {
	old, err := s.emptyOldRegion(ctx)
	if err != nil && !errors.Is(err, fault.NoSpace) {
		return false, err
	}
	// Emptying a home region needs only free blocks of existing files. So try it even if the file
	// system is full, where it can make room.
	home, homeErr := s.emptyHomeRegion(ctx)
	if home {
		err = homeErr
	}
	return old || home, err
}

// emptyHomeRegion moves the objects of one region of the home generation to free blocks at lower
// addresses. Successive calls go through the pools in round-robin order.
func (s *Server) emptyHomeRegion(ctx context.Context) (found bool, err error) {
	for range pools.PoolCount {
		k := s.janitor.next
		s.janitor.next = (k + 1) % pools.PoolCount
		region, busy, ok := s.pools.BeginDrain(k, s.isStuck)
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
		if err == nil && s.isStuck(region) && k.BlockBytes() <= MaxSmallBytes {
			err = s.sweepForMove(ctx)
		}
		return true, err
	}
	return false, nil
}

// sweepForMove makes a checkpoint, which writes the pending payloads to their blocks, unless it has
// made one recently. Until then these blocks have no header that names their object. So the janitor
// cannot move them, and one such block can keep a whole file from shrinking.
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
	err = s.move(ctx, slices.Compact(ids), relocation{reserve: reserve, shouldMove: func(a pools.Addr) bool {
		_, found := slices.BinarySearchFunc(busy, a, pools.Addr.Compare)
		return found
	}})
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

func (s *Server) isStuck(id pools.RegionID) bool {
	r, ok := s.janitor.stuck[id]
	return ok && time.Now().Before(r.until)
}

// forgetStuck reports whether the pause of some stuck region has ended since the last call. It also
// forgets the regions whose pause ended more than maxStuck ago. No new attempt has failed on them,
// so they have changed.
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
