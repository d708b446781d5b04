package discovery

import (
	"cmp"
	"slices"

	"ostor/internal/cluster"
)

// SlotMove says that slots of keys should move from one name server to another.
type SlotMove struct {
	From, To cluster.ServiceID
	Slots    cluster.SlotSet
}

// Name servers count as balanced if the largest and the smallest differ by at most
// 1/balanceTolerance of their fair share. Smaller corrections are not worthwhile, because a move
// costs as much for one slot as for a hundred.
const balanceTolerance = 16

// PlanSlots returns the moves after which the name servers differ by at most one slot, and leaving
// servers have no slots. No other plan could move fewer slots. PlanSlots returns nil if the name
// servers are nearly balanced already.
func (v *Volume) PlanSlots() (moves []SlotMove) {
	type server struct {
		id         cluster.ServiceID
		slots      []int // the server's slots, in ascending order
		have, want int
	}
	servers := make([]server, len(v.Names))
	stay := 0 // how many servers are not leaving
	for i, id := range v.Names {
		servers[i].id = id
		if !v.IsLeaving(id) {
			stay++
		}
	}
	if stay == 0 {
		return nil
	}
	// For each slot, the slot table has the index of its server in v.Names.
	for slot, at := range v.keySlots() {
		servers[at].slots = append(servers[at].slots, slot)
	}

	// Decide how many slots each server should have. If the slots can't be divided equally, the
	// servers with the most slots keep one more.
	slices.SortStableFunc(servers, func(a, b server) int { return cmp.Compare(len(b.slots), len(a.slots)) })
	share := Slots / stay
	more := Slots % stay // how many servers get one slot more than the even share
	least := Slots       // the fewest slots of any server that is not leaving
	most := 0            // the most slots of any server that is not leaving
	leaverHasSlots := false
	for i := range servers {
		s := &servers[i]
		s.have = len(s.slots)
		if v.IsLeaving(s.id) {
			leaverHasSlots = leaverHasSlots || s.have > 0
			continue
		}
		least = min(least, s.have)
		most = max(most, s.have)
		s.want = share
		if more > 0 {
			s.want++
			more--
		}
	}
	isBalanced := most-least <= max(1, share/balanceTolerance)
	if isBalanced && !leaverHasSlots {
		return nil
	}

	// The server with the largest surplus gives slots to the server with the largest deficit.
	slices.SortStableFunc(servers, func(a, b server) int { return cmp.Compare(b.have-b.want, a.have-a.want) })
	for from, to := 0, len(servers)-1; from < to; {
		giver := &servers[from]
		receiver := &servers[to]
		n := min(giver.have-giver.want, receiver.want-receiver.have)
		if n > 0 {
			m := SlotMove{From: giver.id, To: receiver.id}
			// Give away the highest slots together, because the slots of a bucket are adjacent.
			for _, slot := range giver.slots[giver.have-n : giver.have] {
				m.Slots.Add(slot)
			}
			moves = append(moves, m)
			giver.have -= n
			receiver.have += n
		}
		if giver.have <= giver.want {
			from++
		}
		if receiver.have >= receiver.want {
			to--
		}
	}
	return moves
}
