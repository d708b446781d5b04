package cluster

import (
	"context"
	"iter"
	"math/bits"
	"time"
)

// Slots is the number of slots of a volume. Each directory of a bucket belongs to a slot, and each
// slot to a name server. The number is fixed for ever, because the slot of a key depends on it.
const Slots = 4096

// SlotSet is a set of slots.
type SlotSet [Slots / 64]uint64

// Add adds a slot.
func (s *SlotSet) Add(slot int) { s[slot/64] |= 1 << (slot % 64) }

// Has reports whether a slot is in the set.
func (s *SlotSet) Has(slot int) bool { return s[slot/64]&(1<<(slot%64)) != 0 }

// AddAll adds the slots of another set.
func (s *SlotSet) AddAll(other *SlotSet) {
	for i := range s {
		s[i] |= other[i]
	}
}

// RemoveAll removes the slots of another set.
func (s *SlotSet) RemoveAll(other *SlotSet) {
	for i := range s {
		s[i] &^= other[i]
	}
}

// KeepAll removes the slots that are not in another set.
func (s *SlotSet) KeepAll(other *SlotSet) {
	for i := range s {
		s[i] &= other[i]
	}
}

// Overlaps reports whether the sets have a slot in common.
func (s *SlotSet) Overlaps(other *SlotSet) bool {
	for i := range s {
		if s[i]&other[i] != 0 {
			return true
		}
	}
	return false
}

// Empty reports whether the set has no slots.
func (s *SlotSet) Empty() bool { return *s == SlotSet{} }

// Len returns the number of slots.
func (s *SlotSet) Len() (n int) {
	for _, w := range s {
		n += bits.OnesCount64(w)
	}
	return n
}

// All returns the slots in ascending order.
func (s *SlotSet) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, w := range s {
			for ; w != 0; w &= w - 1 { // each round clears the lowest bit that is set
				if !yield(i*64 + bits.TrailingZeros64(w)) {
					return
				}
			}
		}
	}
}

// SlotReceiver is a name server that can take over slots from another one. Package nameserver
// describes how slots move.
type SlotReceiver interface {
	// ReceiveSlots receives a message from the name server that has the slots.
	ReceiveSlots(ctx context.Context, m SlotMessage) (SlotReply, error)
}

// SlotStep is the kind of a SlotMessage.
type SlotStep uint8

// The steps of a move. The numbers are sent to other versions of ostor: only append new ones.
const (
	SlotsOffer  SlotStep = 1 // prepare to receive Slots
	SlotsFill   SlotStep = 2 // make these Entries durable
	SlotsTake   SlotStep = 3 // make these Entries durable, and answer requests for the slots from now on
	SlotsCancel SlotStep = 4 // forget the move, unless you have taken the slots
)

// SlotMessage is a message about slots that move from one name server to another.
type SlotMessage struct {
	From ServiceID // the name server that has the slots
	Move MoveID
	Step SlotStep
	// Seq counts the messages of a move, so that an old message that arrives late has no effect. In
	// SlotsTake it has another meaning: it is 1 if the usage counters of the slots were sent, and 0
	// if they were incomplete.
	Seq     uint64
	Slots   SlotSet // only for SlotsOffer: the slots that will move
	Entries []ReplicaEntry

	// The remaining fields are only for SlotsTake.
	Versions uint64 // the ids of the receiver's new versions must have a higher generation than this
	Since    int64  // objects made before this time may have lost their names; in milliseconds since 1970
}

// MoveID identifies a move among the moves of one name server. Later moves have greater ids.
type MoveID struct{ Generation, Number uint64 }

// SlotReply is the reply to a SlotMessage.
type SlotReply struct {
	Taken bool // the receiver has taken the slots of this move
}

// SlotMover is a name server that can be asked to move slots.
type SlotMover interface {
	// MoveSlots begins to move slots to another name server. The move goes on in the background,
	// also after a restart. It returns fault.Busy while another move runs, and fault.Invalid for
	// slots that the server does not have.
	MoveSlots(ctx context.Context, slots SlotSet, to ServiceID) error
	SlotStatus(ctx context.Context) (SlotStatus, error)
	// Leftovers returns what is still left on a name server that is being removed. Once that server
	// is empty, it stays empty, unless the removal is cancelled. Leftovers returns
	// fault.Precondition for a name server that is not being removed.
	Leftovers(ctx context.Context) (Leftovers, error)
	// OthersAdded reports whether name servers were added to the volume after it was made.
	OthersAdded() bool
}

// MaxLeftovers is the number at which a name server stops counting for Leftovers. A count of this
// size means that there may be more.
const MaxLeftovers = 10_000

// Leftovers is what a name server that is being removed still has.
type Leftovers struct {
	Moving  int   // how many slots are moving to or from the server
	Entries int64 // names, uploads and guards
	Garbage int64 // objects that must be deleted
	// Links is the number of entries in the link index. They stay for 20 minutes after their names
	// have moved, so that no search for orphans misses an object.
	Links int64
}

// SlotStatus describes how full a name server is, and its present or last outgoing move.
type SlotStatus struct {
	Names  int64 // the approximate number of entries in the server's tables
	Moving int   // how many slots are moving now
	To     ServiceID
	Sent   int64         // how many entries the move has sent
	Pause  time.Duration // how long no server answered for the slots during the last move
	Error  string        // why the last attempt failed; the server tries again
}
