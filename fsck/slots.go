package fsck

import (
	"context"
	"slices"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// slotShare says which of the names on a name server count, and which must not be removed.
type slotShare struct {
	placement discovery.KeyPlacement
	// stale has the slots that another name server serves, but whose names this server may still
	// have: as leftovers of a move, or from a backup.
	stale cluster.SlotSet
	// needed has the slots whose names must stay here, even if the name server has given them away.
	needed cluster.SlotSet
}

// EachLink is like nameserver.Server.EachLink, but leaves out leftover names of slots that another
// name server serves.
func (n *nameServer) EachLink(ctx context.Context, fn func(cluster.ServiceID, cluster.Referrer, int64) error) error {
	return n.Server.EachLink(ctx, func(server cluster.ServiceID, h cluster.Referrer, size int64) error {
		if n.stale.Has(n.placement.SlotOf(h.Bucket, h.Key)) {
			return nil
		}
		return fn(server, h, size)
	})
}

// SweepSlots removes the leftovers of moved slots. It does nothing if some of these names may still
// be needed, or if the server was restored and has not served since.
func (n *nameServer) SweepSlots(ctx context.Context) error {
	// r.Rest lists the slots that the server does not serve, but of which it may still have names.
	if r := n.SlotReport(); r.Restored || r.Rest.Overlaps(&n.needed) {
		return nil
	}
	return n.Server.SweepSlots(ctx)
}

// slotOwners works out from the reports of the open name servers which server has which slots. It
// returns these reports too.
func (r *run) slotOwners() (*discovery.SlotOwners, map[cluster.ServiceID]*cluster.SlotReport) {
	reports := map[cluster.ServiceID]*cluster.SlotReport{}
	for id, n := range r.names {
		reports[id] = n.SlotReport()
	}
	return r.o.Volume.Owners(reports), reports
}

// refreshSlots loads the newest slot table into r.o.Volume. Slots may have moved after the caller
// loaded the volume, and before the name servers stopped.
func (r *run) refreshSlots() {
	v := &r.o.Volume
	// If the volume cannot be loaded from the mount, keep the one that the caller has given.
	now, err := discovery.LoadVolume(r.o.FS, v.ID)
	if err == nil && now.Epoch > v.Epoch && slices.Equal(now.Names, v.Names) {
		*v = now
	}
}

// shareSlots records for each open name server which of its names count, and which must not be
// removed: see slotShare.
func (r *run) shareSlots() {
	v := &r.o.Volume
	owners, reports := r.slotOwners()
	for id, n := range r.names {
		owned := owners.SlotsOf(id)
		n.slotShare = slotShare{placement: v.BucketSlots, stale: staleSlots(reports[id], &owned), needed: owned}
		// Also keep the names in the slots that the slot table gives to this server, even if the
		// server does not own these slots.
		listed := v.KeySlotsOf(id)
		n.needed.AddAll(&listed)
	}
}

// checkSlots verifies that the slot table leads to the name servers that have the names. A repair
// or a rebuild corrects the table.
func (r *run) checkSlots(ctx context.Context) error {
	r.begin("compare the slot table with the name servers")
	owners, reports := r.slotOwners()
	return r.compareSlots(ctx, owners, reports)
}

// compareSlots reports where the slot table and the name servers' reports disagree. With
// Options.Repair or Options.Rebuild it writes a corrected table.
func (r *run) compareSlots(ctx context.Context, owners *discovery.SlotOwners,
	reports map[cluster.ServiceID]*cluster.SlotReport) error {
	v := &r.o.Volume
	var wrong []Problem
	for _, id := range v.Names {
		// "own" is what the name server reports about its slots. "owned" has the slots that it
		// owns, as concluded from all reports.
		own := reports[id]
		owned := owners.SlotsOf(id)
		if own == nil { // the name server could not be opened
			continue
		}
		// Find three faults: owned slots that the table gives to other servers, names in slots that
		// another server owns, and owned slots that this server refuses to serve or has only in
		// part.
		wrong = append(wrong, misplaced(v, id, &owned, reports)...)
		r.checkUnreached(id, own, &owned)
		if err := r.checkLacking(ctx, id, own, owned); err != nil {
			return err
		}
	}
	mayRepair := r.o.Repair || r.o.Rebuild
	repair := mayRepair && len(wrong) > 0
	if repair {
		changed, err := discovery.ChangeVolume(r.o.FS, v.ID, func(v *discovery.Volume) error {
			return v.SetOwners(owners)
		})
		if err != nil {
			return err
		}
		*v = changed
	}
	for _, p := range wrong {
		r.problem(p.Service, repair, p.Err)
	}
	return nil
}

// staleSlots returns the slots that a name server does not own, but whose names it may still have.
// report is what the server says about its slots, and the parameter "owned" lists the slots that it
// does own. A restored server may have names of any slot.
func staleSlots(report *cluster.SlotReport, owned *cluster.SlotSet) cluster.SlotSet {
	// The server may still have names of the slots that it lacks, and of those that it is giving
	// away.
	stale := report.Lacks
	stale.AddAll(&report.Outgoing)
	if report.Restored {
		for slot := range cluster.Slots {
			stale.Add(slot)
		}
	}
	stale.RemoveAll(owned)
	return stale
}

// misplaced finds the slots that name server id owns, but that the slot table gives to others. It
// returns one problem for each of these others. A move that only waits for the table to change is
// no problem, unless its source was restored: that server would take the slots back at its next
// start.
func misplaced(v *discovery.Volume, id cluster.ServiceID, owned *cluster.SlotSet,
	reports map[cluster.ServiceID]*cluster.SlotReport) (all []Problem) {
	for _, other := range v.Names {
		slots := v.KeySlotsOf(other)
		slots.KeepAll(owned)
		// Leave out the slots of a move that only waits for the table, unless the source was
		// restored.
		if o := reports[other]; o == nil || !o.Restored {
			slots.RemoveAll(&reports[id].Unpublished)
		}
		if other != id && !slots.Empty() {
			all = append(all, Problem{Service: id, Err: fault.New(fault.Corrupt, "it has the names of %d slots that "+
				"the slot table gives to name server %s. --repair and --rebuild correct the table",
				slots.Len(), other)})
		}
	}
	return all
}

// checkUnreached reports a problem if the name server with this id has names in slots that another
// name server owns. Gateways ask only the owner of a slot, so clients do not see these names. The
// parameter "own" is the server's report of its slots, and "owned" lists the slots that it owns.
func (r *run) checkUnreached(id cluster.ServiceID, own *cluster.SlotReport, owned *cluster.SlotSet) {
	const notRepaired = false
	// Find the slots that the server has without owning them, and that it is not giving away.
	slots := own.Has
	slots.RemoveAll(owned)
	slots.RemoveAll(&own.Outgoing)
	if !own.Restored && !slots.Empty() {
		r.problem(id, notRepaired, fault.New(fault.Corrupt, "it has names of %d slots for which another name server "+
			"answers, so clients do not see them. Return all name servers to one time with ostor ctl restore --all",
			slots.Len()))
	}
}

// checkLacking reports the slots that a name server owns, but refuses to serve or has only in part.
// The parameter "own" is the server's report, and slots are those that it owns. With Options.Repair
// it makes the server serve them again, unless its names come from a backup.
func (r *run) checkLacking(ctx context.Context, id cluster.ServiceID, own *cluster.SlotReport,
	slots cluster.SlotSet) error {
	const notRepaired = false
	// Keep only the slots of which the server does not have all names.
	slots.KeepAll(&own.Lacks)
	if slots.Empty() {
		return nil
	}
	if own.Restored {
		r.problem(id, notRepaired, fault.New(fault.Corrupt,
			"names of %d of its slots are missing, because they were moving "+
				"or at another name server at the time of its backup. Restore it with --backup-dir, "+
				"or from another time",
			slots.Len()))
		return nil
	}
	if r.o.Repair {
		if err := r.names[id].ReopenSlots(ctx, slots); err != nil {
			return err
		}
	}
	// own.Rest lists the slots whose names are still on the server. The names of the other slots
	// were removed.
	gone := slots
	gone.RemoveAll(&own.Rest)
	r.problem(id, r.o.Repair && gone.Empty(), fault.New(fault.Corrupt, "it has given %d slots away that no other name "+
		"server has, and has removed the names of %d of them. ostor ctl restore --all brings names back; --repair "+
		"opens the slots with the names that are left", slots.Len(), gone.Len()))
	return nil
}
