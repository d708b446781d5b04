package nameserver

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// TestUnpublishedMove ends a move whose receiver cannot write the slot table. The source must keep
// the names until it can.
func TestUnpublishedMove(t *testing.T) {
	t.Parallel()
	v := newSlotVolume(t, 64)
	a, b := v.servers[0].Load(), v.servers[1].Load()
	const keys = 20
	fill(t, a, 7, keys, func(i int) string { return fmt.Sprintf("d%d/k", i) })
	var room atomic.Bool
	moves := v.sites[1].opts.Moves
	publish := moves.Publish
	moves.Publish = func(slots cluster.SlotSet, check func() error) error {
		if !room.Load() {
			return fault.New(fault.NoSpace, "the disk is full")
		}
		return publish(slots, check)
	}
	left := func() (n int64) {
		err := a.view(func(snap *store.Snapshot) (err error) {
			n, err = countEntries(snap, table.TagHead)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	if err := a.MoveSlots(ctxb, everySlot, nameB); err != nil {
		t.Fatal(err)
	}
	for st := (cluster.SlotStatus{}); st.Error == "" || a.SlotReport().Lacks.Empty(); time.Sleep(time.Millisecond) {
		st, _ = b.SlotStatus(ctxb)
	}
	if err := a.SweepSlots(ctxb); err != nil || left() != keys {
		t.Errorf("the source has %d of %d names, %v", left(), keys, err)
	}
	if slots, err := b.TakenSlots(ctxb); err != nil || slots != everySlot {
		t.Errorf("the receiver answers for %d slots, %v", slots.Len(), err)
	}
	room.Store(true)
	for left() > 0 { // both go on by themselves
		time.Sleep(time.Millisecond)
	}
}
