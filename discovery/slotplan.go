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

// balanced is how unequal name servers may be. The largest and the smallest one may differ by a
// sixteenth of their share. A move costs as much for one slot as for a hundred.
const balanced = 16

// PlanSlots returns the moves after which all name servers have the same number of slots, or one
// more. Those that leave have none then. No plan could move fewer slots. It returns nil when the
// name servers are about equal.
func (v *Volume) PlanSlots() (moves []SlotMove) {
	type server struct {
		id         cluster.ServiceID
		slots      []int // ascending
		have, want int
	}
	servers := make([]server, len(v.Names))
	stay := 0
	for i, id := range v.Names {
		servers[i].id = id
		if !v.IsLeaving(id) {
			stay++
		}
	}
	if stay == 0 {
		return nil
	}
	for slot, at := range v.keySlots() {
		servers[at].slots = append(servers[at].slots, slot)
	}
	// The servers with the most slots keep one more when the slots can't be divided equally.
	slices.SortStableFunc(servers, func(a, b server) int { return cmp.Compare(len(b.slots), len(a.slots)) })
	share := Slots / stay
	more := Slots % stay
	least := Slots
	most := 0
	leaves := false
	for i := range servers {
		s := &servers[i]
		s.have = len(s.slots)
		if v.IsLeaving(s.id) {
			leaves = leaves || s.have > 0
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
	if !leaves && most-least <= max(1, share/balanced) {
		return nil
	}
	// The server that has the most too many gives to the one that lacks the most.
	slices.SortStableFunc(servers, func(a, b server) int { return cmp.Compare(b.have-b.want, a.have-a.want) })
	for from, to := 0, len(servers)-1; from < to; {
		f := &servers[from]
		t := &servers[to]
		n := min(f.have-f.want, t.want-t.have)
		if n > 0 {
			m := SlotMove{From: f.id, To: t.id}
			// The last slots: the slots of a bucket are next to each other.
			for _, slot := range f.slots[f.have-n : f.have] {
				m.Slots.Add(slot)
			}
			moves = append(moves, m)
			f.have -= n
			t.have += n
		}
		if f.have <= f.want {
			from++
		}
		if t.have >= t.want {
			to--
		}
	}
	return moves
}
