package nameserver

import (
	"bytes"
	"context"
	"io"

	"ostor/discovery"
	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/nameserver/internal/backupfile"
	"ostor/nameserver/internal/table"
)

// The slot table of the volume can disagree with the name servers during a move, and after a
// restore. So each name server, and each backup, reports which slots it has.
// discovery.Volume.Owners derives the real owners from these reports.

var _ cluster.SlotTaker = (*Server)(nil)

// TakenSlots implements [cluster.SlotTaker].
func (s *Server) TakenSlots(context.Context) (slots cluster.SlotSet, err error) {
	if st := s.slots.state.Load(); st != nil {
		slots = st.unpublished
		// Slots that are just being taken stay closed until that is durable. Leave them out.
		slots.RemoveAll(&st.closed)
	}
	return slots, nil
}

// SlotReport says which slots this server has.
func (s *Server) SlotReport() *cluster.SlotReport {
	if st := s.slots.state.Load(); st != nil {
		return st.report()
	}
	return &cluster.SlotReport{}
}

// report describes which slots the server has completely, and which it lacks. Slots that are being
// given away still count as present.
func (st *slotState) report() *cluster.SlotReport {
	r := &cluster.SlotReport{Has: st.received, Unpublished: st.unpublished, Outgoing: st.out.slots, Lacks: st.away,
		Rest: st.entries, Restored: st.restored}
	r.Has.AddAll(&st.out.slots)
	r.Has.RemoveAll(&st.away)
	for i := range st.in {
		r.Rest.AddAll(&st.in[i].slots)
	}
	return r
}

// ReopenSlots makes this server answer again for slots that it has given away, with the names that
// it still has. It is for tools that have opened all name servers, and have found no other server
// with these slots.
func (s *Server) ReopenSlots(ctx context.Context, slots cluster.SlotSet) error {
	// Rebuild the link index and the counters, because their entries for these slots may have been
	// removed already.
	if err := s.resetIndex(ctx, func(*store.Tx) {}); err != nil {
		return err
	}
	if err := s.lockSlots(ctx); err != nil {
		return err
	}
	defer s.unlockSlots()
	defer pause.Wake(s.usage.wake)
	err := s.changeSlots(ctx, func(tx *store.Tx, st *slotState) error {
		st.away.RemoveAll(&slots)
		st.entries.RemoveAll(&slots)
		st.links.RemoveAll(&slots)
		return s.resetUsage(tx)
	})
	if err != nil {
		return err
	}
	return s.loadGuards()
}

// assignment has the slots that the slot table gives to a name server.
type assignment struct {
	placement discovery.KeyPlacement
	slots     cluster.SlotSet
}

// assignment returns the slots that the slot table gives to this server, or nil if the server is in
// no volume. A backup calls it before it takes its snapshot. Slots that come or go in between then
// show in the snapshot's slot state.
func (s *Server) assignment(service cluster.ServiceID) *assignment {
	if m := s.opts.Moves; m != nil {
		return &assignment{m.Placement, m.Assigned()}
	}
	if !s.opts.Tool {
		return nil
	}

	// A tool has no topology, so read the slot table from the mount. The error of CheckFiles can be
	// ignored: the volume is then unknown, so LoadVolume fails.
	past, _ := discovery.CheckFiles(s.opts.FS, service)
	v, err := discovery.LoadVolume(s.opts.FS, past.Volume)
	if err != nil {
		return nil // a backup without the assignment is better than none
	}
	return &assignment{v.BucketSlots, v.KeySlotsOf(service)}
}

// addSlots writes the slot state to a backup. stored is the value of table.TagSlots, or nil. In the
// backup, every slot is marked as received or as away, so that the backup does not depend on a slot
// table.
func (a *assignment) addSlots(w *backupfile.Writer, stored []byte) error {
	st := &slotState{}
	var err error
	if stored != nil {
		st, err = decodeSlotState(stored)
	}
	// Write the stored value unchanged if there is no slot table, if the value does not decode, or
	// if it comes from a restore and does not depend on a slot table anyway.
	if a != nil && err == nil && !st.restored {
		st.placement = a.placement
		st.received.AddAll(&a.slots)
		st.received.RemoveAll(&st.away)
		st.away = allSlotsBut(&st.received)
		stored = st.encode()
	}
	if stored == nil {
		return nil
	}
	return w.Add(table.SlotsKey, stored)
}

// allSlotsBut returns the complement of a set of slots.
func allSlotsBut(slots *cluster.SlotSet) (others cluster.SlotSet) {
	for i := range slots {
		others[i] = ^slots[i]
	}
	return others
}

// ReadBackupSlots returns which slots a backup has. It returns nil for an incremental backup whose
// slot state is the same as in its base. It reads the backup only up to the slot state.
func ReadBackupSlots(r io.Reader) (*cluster.SlotReport, error) {
	d, err := backupfile.NewReader(r)
	if err != nil {
		return nil, err
	}
	for {
		more, err := d.Next()
		switch {
		case err != nil:
			return nil, err
		// Each item of a backup covers the keys from d.Key to d.Last, which differ only for a range
		// that has not changed since the base.
		case !more || bytes.Compare(d.Key, table.SlotsKey) > 0: // the backup has no slot state
			return &cluster.SlotReport{}, nil
		case bytes.Compare(d.Last, table.SlotsKey) < 0: // the slot state is still to come
			continue
		case d.Kept: // the slot state is in a range that has not changed since the base
			return nil, nil //nolint:nilnil // see above
		}
		st, err := decodeSlotState(d.Value)
		if err != nil {
			return nil, err
		}
		return st.report(), nil
	}
}
