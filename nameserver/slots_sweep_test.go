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
	v := newSlotVolume(t, 64)
	s := v.servers[0].Load()
	names := func(suffix string) {
		for i := range 10 {
			fill(t, s, 7, 2000, func(n int) string { return fmt.Sprintf("d%d/%d-%d%s", n%100, i, n, suffix) })
		}
	}
	names("")
	v.move(t, 0, halfOf(everySlot, 1))
	if err := s.SweepSlots(ctxb); err != nil {
		t.Fatal(err)
	}
	away := s.slots.state.Load().away

	// Bring entries of the moved slots back, as if the server had been killed before its sweep.
	names("b")
	v.changeState(t, 0, func(_ *store.Tx, st *slotState) {
		st.entries = st.away
		st.links = st.away
	})
	v.withTool(t, 0, func(s *Server) {
		for range 2 { // the second call waits for the sweep that the server has begun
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

// withTool opens server i as a tool does, and calls do. Afterwards it opens the server as a service
// again.
func (v *slotVolume) withTool(t *testing.T, i int, do func(s *Server)) {
	t.Helper()
	moves := v.sites[i].opts.Moves
	v.sites[i].opts.Moves = nil
	v.sites[i].opts.Tool = true
	s, err := v.sites[i].open(ctxb, false)
	if err != nil {
		t.Fatal(err)
	}
	do(s)
	if err := s.Close(ctxb); err != nil {
		t.Fatal(err)
	}
	v.sites[i].opts.Moves = moves
	v.sites[i].opts.Tool = false
	v.open(t, i, true)
}

// TestToolBeforeCount opens a name server with a tool after an upgrade, before it has usage
// counters. The tool must not build them, because it does not know how the volume divides names
// into slots.
func TestToolBeforeCount(t *testing.T) {
	t.Parallel()
	v := newSlotVolume(t, 64)
	fill(t, v.servers[0].Load(), 7, 500, func(i int) string { return fmt.Sprintf("d%d/%d", i%100, i) })
	v.move(t, 0, halfOf(everySlot, 1))
	v.changeState(t, 0, func(tx *store.Tx, st *slotState) {
		tx.Delete(table.UsageStateKey)
		st.entries = st.away
	})
	v.withTool(t, 0, func(s *Server) {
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
	v := newSlotVolume(t, 64)
	fill(t, v.servers[0].Load(), 7, 500, func(i int) string { return fmt.Sprintf("d%d/%d", i%100, i) })
	counted := false
	v.lose = func(m cluster.SlotMessage) (request, reply bool) {
		if m.Step == cluster.SlotsTake && !counted {
			counted = true
			if err := v.servers[1].Load().RecountUsage(ctxb); err != nil {
				t.Error(err)
			}
		}
		return false, false
	}
	v.move(t, 0, halfOf(everySlot, 1))
	if err := v.servers[1].Load().Check(ctxb); err != nil || !counted {
		t.Errorf("counted again: %t, %v", counted, err)
	}
}

// TestMoveEndsBeforeSweep runs the sweep of the link index right after a move has ended, before the
// entries are swept. That happens if a sweep for an earlier move is under way. The server must not
// forget that the slots have moved away.
func TestMoveEndsBeforeSweep(t *testing.T) {
	t.Parallel()
	v := newSlotVolume(t, 64)
	s := v.servers[0].Load()
	fill(t, s, 7, 500, func(i int) string { return fmt.Sprintf("d%d/%d", i%100, i) })
	half := halfOf(everySlot, 1)
	s.slots.sweeping.Lock()
	v.move(t, 0, half)
	s.slots.sweeping.Unlock()
	if err := errors.Join(s.sweepLinks(ctxb, 0), s.sweepEntries(ctxb, 0)); err != nil {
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
	v := newSlotVolume(t, 64)
	s := v.servers[0].Load()
	fill(t, s, 7, 500, func(i int) string { return fmt.Sprintf("d%d/%d", i%100, i) })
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
	half := halfOf(everySlot, 1)
	v.move(t, 0, half)
	if err := s.SweepSlots(ctxb); err != nil {
		t.Fatal(err)
	}
	v.changeState(t, 0, func(tx *store.Tx, _ *slotState) {
		for k, row := range rows {
			if slot, _ := table.SlotOfUsageKey([]byte(k)); half.Has(slot) {
				tx.Put([]byte(k), row)
			}
		}
		tx.Put(table.UsageStateKey, (&usageState{generation: 1, placement: 64, next: countStart}).encode())
	})
	v.open(t, 0, false)

	// Delete the moved keys on their new server, and return the empty slots.
	other := v.servers[1].Load()
	for i := range 500 {
		r := cluster.DeleteEntryRequest{Modified: when,
			LookupRequest: cluster.LookupRequest{Bucket: 7, Key: fmt.Sprintf("d%d/%d", i%100, i)}}
		if half.Has(v.placement.SlotOf(7, r.Key)) {
			if _, err := other.DeleteEntry(ctxb, r); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := other.RecountUsage(ctxb); err != nil {
		t.Fatal(err)
	}
	v.move(t, 1, half)
	if err := v.servers[0].Load().Check(ctxb); err != nil {
		t.Error(err)
	}
}
