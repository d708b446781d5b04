package nameserver

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
	"ostor/nameserver/internal/table"
)

// TestTwoSweeps calls SweepSlots as a tool does, while the server's own job also removes the
// entries of moved slots. The server must not forget that the slots have moved away.
func TestTwoSweeps(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "moves and sweeps 20,000 names")
	const (
		bucket         = 7
		slotsPerBucket = 64
		odd            = 1
		firstServer    = 0
	)
	v := newSlotVolume(t, slotsPerBucket)
	s := v.servers[0].Load()
	// names stores 20,000 names that end with the suffix, in 100 directories.
	names := func(suffix string) {
		for i := range 10 {
			fill(t, s, bucket, 2000, func(n int) string { return fmt.Sprintf("d%d/%d-%d%s", n%100, i, n, suffix) })
		}
	}
	names("")
	v.move(t, firstServer, halfOf(everySlot, odd))
	if err := s.SweepSlots(ctxb); err != nil {
		t.Fatal(err)
	}
	// These are the slots that the server has given away.
	away := s.slots.state.Load().away

	// Bring entries of the moved slots back, and record that they are still to be removed, as if
	// the server had been killed before it did that.
	names("b")
	v.changeState(t, firstServer, func(_ *store.Tx, st *slotState) {
		st.entries = st.away
		st.links = st.away
	})
	v.withTool(t, firstServer, func(s *Server) {
		for range 2 { // the second call waits for the removal that the server has begun
			if err := s.SweepSlots(ctxb); err != nil {
				t.Fatal(err)
			}
		}
		if got := s.slots.state.Load().away; got != away {
			t.Errorf("%d slots are away, want %d", got.Len(), away.Len())
		}
	})
}

// changeState edits the stored slot state of server i, and kills the server. The next owner reads
// the new state.
func (v *slotVolume) changeState(t *testing.T, i int, change func(*store.Tx, *slotState)) {
	t.Helper()
	s := v.servers[i].Load()
	err := s.store.Update(ctxb, func(tx *store.Tx) error {
		b, _, err := tx.Get(table.SlotsKey)
		if err != nil {
			return err
		}
		st, err := decodeSlotState(b)
		if err != nil {
			return err
		}
		change(tx, st)
		tx.Put(table.SlotsKey, st.encode())
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	v.sites[i].kill(s)
}

// withTool opens server i as a command such as fsck does, and calls do. Afterwards it opens the
// server as a service again.
func (v *slotVolume) withTool(t *testing.T, i int, do func(s *Server)) {
	t.Helper()
	const noCleanStop, cleanStop = false, true
	moves := v.sites[i].opts.Moves
	v.sites[i].opts.Moves = nil
	v.sites[i].opts.Tool = true
	s, err := v.sites[i].open(ctxb, noCleanStop)
	if err != nil {
		t.Fatal(err)
	}
	do(s)
	if err := s.Close(ctxb); err != nil {
		t.Fatal(err)
	}
	v.sites[i].opts.Moves = moves
	v.sites[i].opts.Tool = false
	v.open(t, i, cleanStop)
}

// TestToolBeforeCount opens a name server as a command does, after an upgrade, before it has usage
// counters. The command must not build them, because it does not know how the volume divides names
// into slots.
func TestToolBeforeCount(t *testing.T) {
	t.Parallel()
	const (
		bucket         = 7
		slotsPerBucket = 64
		odd            = 1
		firstServer    = 0
	)
	v := newSlotVolume(t, slotsPerBucket)
	fill(t, v.servers[0].Load(), bucket, 500, func(i int) string { return fmt.Sprintf("d%d/%d", i%100, i) })
	v.move(t, firstServer, halfOf(everySlot, odd))
	// Drop the state of the counters, and record that the moved slots' entries are still to be
	// removed.
	v.changeState(t, firstServer, func(tx *store.Tx, st *slotState) {
		tx.Delete(table.UsageStateKey)
		// A slot is in st.entries while its entries wait for their removal.
		st.entries = st.away
	})
	v.withTool(t, firstServer, func(s *Server) {
		for _, do := range []func() error{
			func() error { return s.SweepSlots(ctxb) }, func() error { return s.BuildLinks(ctxb) },
			func() error { return s.CountUsage(ctxb) }, func() error { return s.Check(ctxb) },
		} {
			if err := do(); err != nil {
				t.Error(err)
			}
		}
	})
	if err := v.servers[0].Load().CountUsage(ctxb); err != nil {
		t.Error(err)
	}
}

// TestReceiverCountsAgain rebuilds the receiver's usage counters during a move, just before it
// takes the slots. The counters must be right afterwards.
func TestReceiverCountsAgain(t *testing.T) {
	t.Parallel()
	const (
		bucket         = 7
		slotsPerBucket = 64
		odd            = 1
		firstServer    = 0
	)
	v := newSlotVolume(t, slotsPerBucket)
	fill(t, v.servers[0].Load(), bucket, 500, func(i int) string { return fmt.Sprintf("d%d/%d", i%100, i) })
	counted := false
	// No message is lost. The hook only waits for the one that makes the receiver take the slots.
	v.lose = func(m cluster.SlotMessage) (request, reply bool) {
		if m.Step == cluster.SlotsTake && !counted {
			counted = true
			if err := v.servers[1].Load().RecountUsage(ctxb); err != nil {
				t.Error(err)
			}
		}
		return false, false
	}
	v.move(t, firstServer, halfOf(everySlot, odd))
	if err := v.servers[1].Load().Check(ctxb); err != nil || !counted {
		t.Errorf("counted again: %t, %v", counted, err)
	}
}

// TestMoveEndsBeforeSweep removes the link index of moved slots right after the move has ended,
// before their entries are removed. That happens if the cleanup of an earlier move is under way.
// The server must not forget that the slots have moved away.
func TestMoveEndsBeforeSweep(t *testing.T) {
	t.Parallel()
	const (
		bucket         = 7
		slotsPerBucket = 64
		odd            = 1
		firstServer    = 0
	)
	v := newSlotVolume(t, slotsPerBucket)
	s := v.servers[0].Load()
	fill(t, s, bucket, 500, func(i int) string { return fmt.Sprintf("d%d/%d", i%100, i) })
	half := halfOf(everySlot, odd)
	s.slots.sweeping.Lock() // keeps the server's own job from cleaning up
	v.move(t, firstServer, half)
	s.slots.sweeping.Unlock()
	const noRest = 0
	if err := errors.Join(s.sweepLinks(ctxb, noRest), s.sweepEntries(ctxb, noRest)); err != nil {
		t.Fatal(err)
	}
	if got := s.slots.state.Load().away; got != half {
		t.Errorf("%d slots are away, want %d", got.Len(), half.Len())
	}
}

// TestStaleCountersOfMovedSlots leaves the usage counters of moved slots behind on their old
// server. These stale counters must be ignored when the slots come back.
func TestStaleCountersOfMovedSlots(t *testing.T) {
	t.Parallel()
	const (
		bucket         = 7
		slotsPerBucket = 64
		odd            = 1
		firstServer    = 0
		secondServer   = 1
		noCleanStop    = false
	)
	v := newSlotVolume(t, slotsPerBucket)
	s := v.servers[0].Load()
	fill(t, s, bucket, 500, func(i int) string { return fmt.Sprintf("d%d/%d", i%100, i) })

	// Save the counters of all slots.
	rows := map[string][]byte{}
	err := s.view(func(snap *store.Snapshot) error {
		return scan(snap, []byte{table.TagUsage}, func(k, v []byte) error {
			rows[string(k)] = bytes.Clone(v)
			return nil
		})
	})
	if err != nil {
		t.Fatal(err)
	}

	// Move half of the slots away, and put their counters back.
	half := halfOf(everySlot, odd)
	v.move(t, firstServer, half)
	if err := s.SweepSlots(ctxb); err != nil {
		t.Fatal(err)
	}
	v.changeState(t, firstServer, func(tx *store.Tx, _ *slotState) {
		for k, row := range rows {
			if slot, _ := table.SlotOfUsageKey([]byte(k)); half.Has(slot) {
				tx.Put([]byte(k), row)
			}
		}
		// Also mark the counters as incomplete, with a recount that has not begun yet.
		tx.Put(table.UsageStateKey, (&usageState{generation: 1, placement: 64, next: countStart}).encode())
	})
	v.open(t, firstServer, noCleanStop)

	// Delete the moved keys on their new server, and return the empty slots.
	other := v.servers[1].Load()
	for i := range 500 {
		r := cluster.DeleteEntryRequest{Modified: when,
			LookupRequest: cluster.LookupRequest{Bucket: bucket, Key: fmt.Sprintf("d%d/%d", i%100, i)}}
		if half.Has(v.placement.SlotOf(bucket, r.Key)) {
			if _, err := other.DeleteEntry(ctxb, r); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := other.RecountUsage(ctxb); err != nil {
		t.Fatal(err)
	}
	v.move(t, secondServer, half)
	if err := v.servers[0].Load().Check(ctxb); err != nil {
		t.Error(err)
	}
}
