package maintain

import (
	"cmp"
	"context"
	"slices"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// SlotServer describes one name server in the result of ListSlots.
type SlotServer struct {
	ID     cluster.ServiceID `json:"name_server"`
	Slots  int               `json:"slots"`
	Names  int64             `json:"entries"`
	Moving int               `json:"moving"`
	To     string            `json:"to,omitempty"`
	Sent   int64             `json:"sent,omitempty"`
	Error  string            `json:"error,omitempty"`
}

// ListSlots asks each name server of a volume for its slots. Servers that do not answer have an
// Error.
func (c *Cluster) ListSlots(ctx context.Context, v *discovery.Volume) (all []SlotServer) {
	for _, id := range v.Names {
		slots := v.KeySlotsOf(id)
		s := SlotServer{ID: id, Slots: slots.Len()}
		if st, err := c.SlotStatus(ctx, id); err != nil {
			s.Error = err.Error()
		} else {
			s.Names = st.Names
			s.Error = st.Error
			if st.Moving > 0 {
				s.Moving = st.Moving
				s.To = st.To.String()
				s.Sent = st.Sent
			}
		}
		all = append(all, s)
	}
	return all
}

// PlanMove chooses count slots that the name server from should give to the name server to. If
// count is 0, it chooses half of the slots.
func PlanMove(v *discovery.Volume, from, to cluster.ServiceID, count int) (m discovery.SlotMove, err error) {
	if !slices.Contains(v.Names, to) || v.IsLeaving(to) {
		return m, fault.New(fault.Invalid, "the volume has no name server %s, or it is being removed", to)
	}
	owned := v.KeySlotsOf(from)
	count = cmp.Or(count, (owned.Len()+1)/2)
	if count < 1 || count > owned.Len() {
		return m, fault.New(fault.Invalid, "name server %s has %d slots: --count must be 1 to %[2]d", from, owned.Len())
	}
	// Take the server's highest slots as one block, because most buckets have their slots next to
	// each other.
	var moved cluster.SlotSet
	skip := owned.Len() - count
	for slot := range owned.All() {
		skip--
		if skip < 0 {
			moved.Add(slot)
		}
	}
	return discovery.SlotMove{From: from, To: to, Slots: moved}, nil
}
