package cluster

import "context"

// SlotReport says which slots a name server has, or had at the time of a backup. It covers only the
// slots about which the server has knowledge of its own. For all other slots, the slot table of the
// volume is right.
type SlotReport struct {
	Has         SlotSet // the server has all names of these slots
	Unpublished SlotSet // the slots of Has that the server has received, and will enter in the slot table
	Outgoing    SlotSet // the slots of Has that the server is giving to another name server
	Lacks       SlotSet // the server does not have all names of these slots
	// Rest has those slots in Lacks for which the server may still store some names, which it
	// ignores.
	Rest SlotSet
	// Restored says that the names come from a backup, and that the name server has not served
	// since. At its next start, it will take the slots that the slot table gives it, and remove all
	// other names.
	Restored bool
}

// SlotTaker is a name server that can tell gateways about slots before the slot table does.
type SlotTaker interface {
	// TakenSlots returns the slots that the name server serves already, but has not been able to
	// enter in the slot table yet.
	TakenSlots(ctx context.Context) (SlotSet, error)
}
