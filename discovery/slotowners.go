package discovery

import (
	"maps"
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// SlotOwners says which name server really has the names of each slot. That can differ from the
// slot table, which lags behind until a move is published, and can be ahead after a restore.
type SlotOwners struct {
	Of [Slots]cluster.ServiceID
	// Incomplete has the slots for which no name server is known to have all the names.
	Incomplete cluster.SlotSet
}

// Owners compares the slot table with what the name servers report. For a name server without a
// report, it trusts the table.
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

// ownerOf returns the name server that has the best copy of a slot's names, and whether that copy
// is complete. listed is the server that the slot table names. ids are the sorted keys of reports.
func ownerOf(slot int, listed cluster.ServiceID, ids []cluster.ServiceID,
	reports map[cluster.ServiceID]*cluster.SlotReport) (owner cluster.ServiceID, complete bool) {
	// A server that has taken the slot, and is about to publish that, overrules the table.
	for _, id := range ids {
		if reports[id].Unpublished.Has(slot) {
			return id, true
		}
	}
	listedReport := reports[listed]
	if listedReport == nil || !listedReport.Lacks.Has(slot) {
		return listed, true
	}

	// The server in the slot table lacks names of the slot. Prefer a server that has them all.
	for _, id := range ids {
		if reports[id].Has.Has(slot) {
			return id, true
		}
	}
	// No server has all names of the slot. If the server in the slot table has no leftover names of
	// it either (SlotReport.Rest), prefer a server that may have some.
	for _, id := range ids {
		if !listedReport.Rest.Has(slot) && reports[id].Rest.Has(slot) {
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

// SetOwners changes the slot table so that each slot belongs to its owner in o. If an owner is not
// a name server of the volume, SetOwners returns fault.Invalid and changes nothing.
func (v *Volume) SetOwners(o *SlotOwners) error {
	table := make([]uint16, Slots)
	for slot, id := range o.Of {
		at, found := slices.BinarySearch(v.Names, id)
		if !found {
			return fault.New(fault.Invalid, "volume %s has no name server %s", v.ID, id)
		}
		table[slot] = uint16(at)
	}
	// A volume whose slots never moved goes on without a table for keys.
	if !slices.Equal(table, v.keySlots()) {
		v.KeySlots = table
	}
	return nil
}
