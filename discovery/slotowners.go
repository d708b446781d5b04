package discovery

import (
	"maps"
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// SlotOwners says which name server really has the names of each slot. The slot table is behind
// while a move is not published, and can be ahead after a restore.
type SlotOwners struct {
	Of [Slots]cluster.ServiceID
	// Incomplete has the slots of which no name server is known to have all names.
	Incomplete cluster.SlotSet
}

// Owners compares the slot table with what the name servers report. The table is right about a name
// server without a report.
func (v *Volume) Owners(reports map[cluster.ServiceID]*cluster.SlotReport) *SlotOwners {
	ids := slices.Sorted(maps.Keys(reports))
	var o SlotOwners
	for slot, at := range v.keySlots() {
		listed := v.Names[at]
		owner, complete := ownerOf(slot, listed, ids, reports)
		o.Of[slot] = owner
		if !complete {
			o.Incomplete.Add(slot)
		}
	}
	return &o
}

// ownerOf returns the name server with the best names of a slot that the table gives to listed.
func ownerOf(slot int, listed cluster.ServiceID, ids []cluster.ServiceID,
	reports map[cluster.ServiceID]*cluster.SlotReport) (owner cluster.ServiceID, complete bool) {
	for _, id := range ids {
		if reports[id].Unpublished.Has(slot) {
			return id, true
		}
	}
	own := reports[listed]
	if own == nil || !own.Lacks.Has(slot) {
		return listed, true
	}
	for _, id := range ids {
		if reports[id].Has.Has(slot) {
			return id, true
		}
	}
	for _, id := range ids {
		if !own.Rest.Has(slot) && reports[id].Rest.Has(slot) {
			return id, false
		}
	}
	return listed, false
}

// SlotsOf returns the slots of a name server.
func (o *SlotOwners) SlotsOf(id cluster.ServiceID) (slots cluster.SlotSet) {
	for slot, owner := range o.Of {
		if owner == id {
			slots.Add(slot)
		}
	}
	return slots
}

// SetOwners gives each slot to its owner. It returns fault.Invalid, and changes nothing, when the
// volume does not have one of them.
func (v *Volume) SetOwners(o *SlotOwners) error {
	table := make([]uint16, Slots)
	for slot, id := range o.Of {
		at, found := slices.BinarySearch(v.Names, id)
		if !found {
			return fault.New(fault.Invalid, "volume %s has no name server %s", v.ID, id)
		}
		table[slot] = uint16(at)
	}
	if !slices.Equal(table, v.keySlots()) {
		v.KeySlots = table
	}
	return nil
}
