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

// sumNames adds up the counters of all slots for which this server answers.
func (s *Server) sumNames(ctx context.Context, snap *store.Snapshot) (names int64, err error) {
	if st, err := getUsageState(snap); err != nil {
		return 0, err
	} else if !st.complete() {
		return 0, errCounting
	}
	slots, cancel := s.slots.state.Load(), cancelCheck{ctx: ctx}
	err = scan(snap, []byte{table.TagUsage}, func(k, v []byte) error {
		slot, ok := table.SlotOfUsageKey(k)
		if !ok {
			return table.ErrMalformed
		}
		if slots != nil && slots.closed.Has(slot) {
			return cancel.err()
		}
		var row usageRow
		if err := row.decode(v); err != nil {
			return err
		}
		for i := range row.classes {
			c := &row.classes[i]
			names += c.Objects + c.OldVersions + c.DeleteMarkers
		}
		return cancel.err()
	})
	return names, err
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
