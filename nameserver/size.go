package nameserver

import (
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

var _ cluster.NameCounter = (*Server)(nil)

// nameTotal is the number of names in the state after a log record.
type nameTotal struct {
	lsn   uint64
	names int64
}

// CountNames implements [cluster.NameCounter]. It reads nothing if nothing has changed since the
// last call.
func (s *Server) CountNames(ctx context.Context) (names int64, err error) {
	err = s.view(func(snap *store.Snapshot) error {
		if last := s.usage.total.Load(); last != nil && last.lsn == snap.LSN() {
			names = last.names
			return nil
		}
		if names, err = s.sumNames(ctx, snap); err == nil {
			s.usage.total.Store(&nameTotal{snap.LSN(), names})
		}
		return err
	})
	return names, err
}

func (s *Server) sumNames(ctx context.Context, snap *store.Snapshot) (names int64, err error) {
	err = s.eachCounters(ctx, snap, func(_ int, row *usageRow) { names += row.names() })
	return names, err
}

// eachCounters calls fn with the counters of all slots for which this server answers. fn must not
// keep the row.
func (s *Server) eachCounters(ctx context.Context, snap *store.Snapshot, fn func(slot int, row *usageRow)) error {
	if st, err := getUsageState(snap); err != nil {
		return err
	} else if !st.complete() {
		return errCounting
	}
	var row usageRow
	slots, cancel := s.slots.state.Load(), cancelCheck{ctx: ctx}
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

func (u *usageRow) names() (n int64) {
	for i := range u.classes {
		c := &u.classes[i]
		n += c.Objects + c.OldVersions + c.DeleteMarkers
	}
	return n
}

// entries returns about how many entries all tables have. If a page cannot be read, it returns the
// number of the last checkpoint: the damage is reported elsewhere.
func (s *Server) entries() (n int64) {
	if s.view(func(snap *store.Snapshot) (err error) {
		n, err = snap.CountEntries()
		return err
	}) != nil {
		return int64(s.store.Stats().Tree.Entries)
	}
	return n
}
