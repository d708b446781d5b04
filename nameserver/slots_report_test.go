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

// TestUnpublishedMove moves slots to a receiver that cannot write the new slot table. The source
// must keep the names until the table is written.
func TestUnpublishedMove(t *testing.T) {
	t.Parallel()
	const bucket, slotsPerBucket = 7, 64
	v := newSlotVolume(t, slotsPerBucket)
	a := v.servers[0].Load()
	b := v.servers[1].Load()
	const keys = 20
	fill(t, a, bucket, keys, func(i int) string { return fmt.Sprintf("d%d/k", i) })

	// The receiver fails to write the slot table until the test sets the variable "room".
	var room atomic.Bool
	moves := v.sites[1].opts.Moves
	publish := moves.Publish
	moves.Publish = func(slots cluster.SlotSet, check func() error) error {
		if !room.Load() {
			return fault.New(fault.NoSpace, "the disk is full")
		}
		return publish(slots, check)
	}
	// left returns the number of names that the source still stores.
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
	// Wait until the receiver has failed to publish the table, and the source has given up the
	// slots.
	for {
		// The receiver reports its failure in st.Error, and the source lists the slots that it has
		// given up in the field Lacks.
		st, _ := b.SlotStatus(ctxb)
		if st.Error != "" && !a.SlotReport().Lacks.Empty() {
			break
		}
		time.Sleep(time.Millisecond)
	}
	if err := a.SweepSlots(ctxb); err != nil || left() != keys {
		t.Errorf("the source has %d of %d names, %v", left(), keys, err)
	}
	if slots, err := b.TakenSlots(ctxb); err != nil || slots != everySlot {
		t.Errorf("the receiver answers for %d slots, %v", slots.Len(), err)
	}
	room.Store(true)
	// Without further calls, the receiver publishes the table, and the source removes the names.
	for left() > 0 {
		time.Sleep(time.Millisecond)
	}
}
