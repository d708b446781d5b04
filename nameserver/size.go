package nameserver

import (
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

var _ cluster.NameCounter = (*Server)(nil)

// CountNames implements [cluster.NameCounter].
func (s *Server) CountNames(ctx context.Context) (int64, error) {
	u, err := s.totalUsage(ctx)
	return u.Objects + u.OldVersions + u.DeleteMarkers, err
}

// totalUsage returns what all buckets use on this server. The result is kept up to date in memory.
// The counters are read only at the first call, after slots have moved, and after the names were
// counted again.
func (s *Server) totalUsage(ctx context.Context) (cluster.ClassUsage, error) {
	// An epoch identifies the state for which the total was computed. The cached total is valid as
	// long as the epoch stays the same.
	type epoch struct {
		slots  *slotState
		resets uint64
	}
	return s.space.usage.Get(ctx, epoch{s.slots.state.Load(), s.usage.resets.Load()})
}

// sumUsage adds up the counters of all slots for which this server answers.
func (s *Server) sumUsage(snap *store.Snapshot) (sum cluster.ClassUsage, err error) {
	err = s.eachCounters(s.run, snap, func(_ int, row *usageRow) { sum.Add(new(row.total())) })
	return sum, err
}

// eachCounters calls fn with each row of usage counters, except those of slots whose requests this
// server refuses. fn must not keep the row.
func (s *Server) eachCounters(ctx context.Context, snap *store.Snapshot, fn func(slot int, row *usageRow)) error {
	st, err := getUsageState(snap)
	if err != nil {
		return err
	}
	if !st.complete() {
		return errCounting
	}
	var row usageRow
	slots := s.slots.state.Load()
	cancel := cancelCheck{ctx: ctx}
	return scan(snap, []byte{table.TagUsage}, func(k, v []byte) error {
		slot, ok := table.SlotOfUsageKey(k)
		if !ok {
			return table.ErrMalformed
		}
		if slots != nil && slots.closed.Has(slot) {
			return cancel.err()
		}
		row = usageRow{}
		if err := row.decode(v); err != nil {
			return err
		}
		fn(slot, &row)
		return cancel.err()
	})
}

// names returns the number of versions and delete markers in all storage classes.
func (u *usageRow) names() (n int64) {
	for i := range u.classes {
		c := &u.classes[i]
		n += c.Objects + c.OldVersions + c.DeleteMarkers
	}
	return n
}

// entries returns about how many entries all tables have. If a page cannot be read, it returns the
// number as of the last checkpoint. The damage is reported elsewhere.
func (s *Server) entries() (n int64) {
	err := s.view(func(snap *store.Snapshot) (err error) {
		n, err = snap.CountEntries()
		return err
	})
	if err != nil {
		return int64(s.store.Stats().Tree.Entries)
	}
	return n
}
