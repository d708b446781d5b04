package discovery

import (
	"context"
	"time"

	"ostor/internal/cluster"
)

// A name server that has taken slots publishes that in the descriptor. If it cannot, for example
// because the disk is full, the descriptor still leads to the former name server, which refuses
// calls for these slots. Callers then ask all name servers which of them has the slots.

const (
	// From this attempt on, RetryMoved asks the name servers which of them has taken a slot. Most
	// moves are published in the descriptor earlier.
	askAtAttempt = 4
	askTimeout   = 2 * time.Second

	// A name server's answer that it has taken a slot is cached for this long.
	takenFor = 10 * time.Second
)

// taker is a name server that answers for a slot, although the descriptor does not say so.
type taker struct {
	epoch cluster.Epoch // the epoch of the volume's descriptor, which still gives the slot to another server
	// The field "server" is the index of the slot's new name server in Volume.Names, at the epoch
	// in the field "epoch".
	server uint16
	until  time.Time // when this cached answer expires
}

// serverIn returns the index in v.Names of the name server that has the slot. A server that has
// recently said that it took the slot overrules the slot table of v.
func (k *slotKeys) serverIn(v *Volume) uint16 {
	if t := k.taker.Load(); t != nil && t.epoch == v.Epoch && time.Now().Before(t.until) {
		return t.server
	}
	return v.keySlots()[k.slot]
}

// askForTakers asks each name server for the slots that it has taken but not published. It does not
// wait for the answers, so that a server that is down delays nobody. The caller's next attempt uses
// the answers that have arrived by then.
func (t *Topology) askForTakers() {
	v := t.view.Load()
	for i, id := range v.volume.Names {
		s, ok := v.names[i].(cluster.SlotTaker)
		if !ok {
			continue
		}
		// At most one such call runs for each server. Close cancels it.
		t.refresh.DoChan(id.String(), func() (any, error) {
			ctx, cancel := context.WithTimeout(t.ctx, askTimeout)
			defer cancel()
			slots, err := s.TakenSlots(ctx)
			if err != nil { // the server is down, or is of release 0.2.0, which lacks this call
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
