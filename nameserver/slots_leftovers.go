package nameserver

import (
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// Leftovers implements [cluster.SlotMover]. It counts what a name server that is being removed
// still has. Such a server refuses offers of slots. Leftovers takes the lock on the slots, so that
// it also counts an offer that was accepted just before the removal began.
func (s *Server) Leftovers(ctx context.Context) (l cluster.Leftovers, err error) {
	if s.opts.Moves == nil {
		return l, fault.New(fault.NotSupported, "this name server cannot move slots")
	}
	leaving, err := s.opts.Moves.Leaving()
	if err != nil {
		return l, err
	}
	if !leaving {
		return l, fault.New(fault.Precondition, "name server %s is not being removed", s.opts.Moves.Self)
	}
	if err := s.lockSlots(ctx); err != nil {
		return l, err
	}
	defer s.unlockSlots()

	// Count the slots that are on their way out or in. The unpublished slots have arrived here, but
	// the slot table still gives them to another server.
	if st := s.slots.state.Load(); st != nil {
		l.Moving = st.out.slots.Len() + st.unpublished.Len()
		for i := range st.in {
			l.Moving += st.in[i].slots.Len()
		}
	}

	// Count the entries of all tables that move with slots.
	err = s.view(func(snap *store.Snapshot) error {
		for _, tag := range sentTables {
			n, err := countEntries(snap, tag)
			if err != nil {
				return err
			}
			switch tag {
			case table.TagLink:
				l.Links += n
			case table.TagGarbage:
				l.Garbage += n
			case table.TagUsage: // not counted, because usage counters are removed with their names
			default:
				l.Entries = min(l.Entries+n, cluster.MaxLeftovers)
			}
		}
		return nil
	})
	return l, err
}

// OthersAdded implements [cluster.SlotMover]. Only programs outside of ostor call it.
func (s *Server) OthersAdded() bool { return s.opts.Moves != nil && s.opts.Moves.Added() }

// countEntries counts the entries of a table, up to cluster.MaxLeftovers.
func countEntries(snap *store.Snapshot, tag byte) (n int64, err error) {
	it := snap.Iter([]byte{tag}, []byte{tag + 1})
	defer it.Close()
	for n < cluster.MaxLeftovers && it.Next() {
		n++
	}
	return n, it.Err()
}
