package cluster

import "context"

// SlotReport says which slots a name server has, or had at the time of a backup, as far as it knows
// that by itself. For all other slots the slot table of the volume is right.
type SlotReport struct {
	Has         SlotSet // it has all their names
	Unpublished SlotSet // slots of Has that it has taken, and is about to publish
	Outgoing    SlotSet // slots of Has that it is giving to another name server
	Lacks       SlotSet // it does not have all their names
	Rest        SlotSet // slots of Lacks of which it may have some or all names, which it does not use
	// Restored says that the names come from a backup, and that the name server has not served
	// since. At its start it takes the slots that the table gives it, and removes all other names.
	Restored bool
}

// SlotTaker is a name server that can tell gateways about slots before the slot table does.
type SlotTaker interface {
	// TakenSlots returns the slots for which the name server answers, and which it could not
	// publish yet.
	TakenSlots(ctx context.Context) (SlotSet, error)
}
