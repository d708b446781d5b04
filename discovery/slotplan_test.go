package discovery

import (
	"slices"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// TestPlanSlots applies the planned moves to random volumes. Afterwards the remaining name servers
// must have about the same number of slots, and no slot may have moved needlessly.
func TestPlanSlots(t *testing.T) {
	t.Parallel()
	r := testseed.Rand(t)
	for range longtest.Size(t, 100, 500) {
		v := randomVolume(r, 1+r.IntN(30))
		for _, id := range v.Names {
			if r.IntN(5) == 0 {
				v.Leaving = append(v.Leaving, id)
			}
		}
		stay := len(v.Names) - len(v.Leaving)
		if stay == 0 {
			v.Leaving = nil
			stay = len(v.Names)
		}
		// count returns the numbers of slots of the servers that stay, descending.
		count := func() (counts []int) {
			for _, id := range v.Names {
				slots := v.KeySlotsOf(id)
				if !v.IsLeaving(id) {
					counts = append(counts, slots.Len())
				}
			}
			slices.SortFunc(counts, func(a, b int) int { return b - a })
			return counts
		}
		before := count()
		moves := v.PlanSlots()

		// The servers with too few slots must get the missing ones, and no more may move.
		needed := 0 // the least number of slots that must move
		for i, have := range before {
			// The counts are descending, so the servers with the most slots keep the remainder of
			// the division.
			want := Slots / stay
			if i < Slots%stay {
				want++
			}
			needed += max(0, want-have)
		}

		// Apply the moves to the slot table.
		moved := 0
		for _, m := range moves {
			from := v.KeySlotsOf(m.From)
			to, _ := slices.BinarySearch(v.Names, m.To)
			if m.Slots.Empty() || v.IsLeaving(m.To) {
				t.Fatalf("a useless move: %+v", m)
			}
			for slot := range m.Slots.All() {
				if !from.Has(slot) {
					t.Fatalf("%s does not have slot %d", m.From, slot)
				}
				v.KeySlots[slot] = uint16(to)
				moved++
			}
		}
		after := count()
		if spread := after[0] - after[stay-1]; spread > max(1, Slots/stay/balanceTolerance) {
			t.Fatalf("%d slots more on the largest of %v", spread, after)
		}
		if len(moves) > 0 && moved != needed {
			t.Fatalf("%d moves of %d slots, want %d slots", len(moves), moved, needed)
		}
		if len(moves) >= len(v.Names) {
			t.Fatalf("%d moves between only %d name servers", len(moves), len(v.Names))
		}
		for _, id := range v.Leaving {
			if slots := v.KeySlotsOf(id); !slots.Empty() {
				t.Fatalf("%s leaves with %d slots", id, slots.Len())
			}
		}
		if again := v.PlanSlots(); again != nil {
			t.Fatalf("another plan after the first one: %d moves", len(again))
		}
	}
}

// TestPlanSlotsInOrder checks that a new name server gets slots next to each other: the upper half
// of those of the only other server.
func TestPlanSlotsInOrder(t *testing.T) {
	t.Parallel()
	v := &Volume{Names: []cluster.ServiceID{ns0, ns0 + 1}, Slots: make([]uint16, Slots)}
	moves := v.PlanSlots()
	if len(moves) != 1 || moves[0].From != ns0 || moves[0].To != ns0+1 {
		t.Fatalf("%+v", moves)
	}
	for slot := range Slots {
		if moves[0].Slots.Has(slot) != (slot >= Slots/2) {
			t.Fatalf("slot %d", slot)
		}
	}
}
