package discovery

import (
	"context"
	"time"

	"ostor/internal/cluster"
)

// A name server that has taken slots publishes them in the descriptor. While it cannot, for example
// on a full disk, the descriptor leads to a name server that refuses them. Then callers ask all
// name servers who has them.

const (
	askAtAttempt = 4 // of RetryMoved. Most moves are published earlier
	askTimeout   = 2 * time.Second
	takenFor     = 10 * time.Second // then the answer is asked for again
)

// taker is a name server that answers for a slot, although the descriptor does not say so.
type taker struct {
	epoch  cluster.Epoch // of that descriptor
	server uint16        // index in its name servers
	until  time.Time
}

// serverIn returns the index of the name server that has the slot.
func (k *slotKeys) serverIn(v *Volume) uint16 {
	if t := k.taker.Load(); t != nil && t.epoch == v.Epoch && time.Now().Before(t.until) {
		return t.server
	}
	return v.keySlots()[k.slot]
}

// askForTakers asks each name server for its unpublished slots. It does not wait, so that one that
// is down delays nobody: the next attempt uses the answers that have arrived.
func (t *Topology) askForTakers() {
	v := t.view.Load()
	for i, id := range v.volume.Names {
		s, ok := v.names[i].(cluster.SlotTaker)
		if !ok {
			continue
		}
		t.refresh.DoChan(id.String(), func() (any, error) { // one call at a time; it ends with Close
			ctx, cancel := context.WithTimeout(t.ctx, askTimeout)
			defer cancel()
			slots, err := s.TakenSlots(ctx)
			if err != nil { // it is down, or runs 0.2.0
				return nil, err
			}
			found := &taker{v.volume.Epoch, uint16(i), time.Now().Add(takenFor)}
			for slot := range slots.All() {
				t.slots[slot].taker.Store(found)
			}
			return slots, nil
		})
	}
}

// anyTaken reports whether a name server has ever said that it took one of the slots.
func (t *Topology) anyTaken(slots *cluster.SlotSet) bool {
	for slot := range slots.All() {
		if t.slots[slot].taker.Load() != nil {
			return true
		}
	}
	return false
}
