package nameserver

import (
	"bytes"
	"context"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

const (
	// How long the source of a move keeps the link index of the moved slots (invariant 2 of
	// slots.go). A search for orphans may have asked the receiver before it got the names. It asks
	// all name servers within UnknownFor.
	keepLinks = 2 * cluster.UnknownFor

	sweepRows  = 4096 // that one step reads at most
	sweepBatch = 512  // entries that one step removes at most
	sweepRest  = 1    // after each step the sweeper rests for this many times its duration
	sweepRetry = time.Minute
	sweepPoll  = 200 * time.Millisecond // while the slot table does not show a move yet
)

// sweepJob removes what is left of moved slots: first their entries, and later their links.
func (s *Server) sweepJob() worker.Job {
	var swept time.Time // when the entries of the last moved slots were removed
	sweep := func(ctx context.Context) (time.Duration, error) {
		st := s.slots.state.Load()
		if st == nil {
			return worker.Idle, nil
		}
		if !st.entries.Empty() {
			err := s.sweepEntries(ctx, sweepRest)
			swept = time.Now()
			if err != nil {
				return sweepRetry, err
			}
		}
		st = s.slots.state.Load()
		switch {
		case !st.entries.Empty():
			return sweepPoll, nil
		case st.links.Empty():
			return worker.Idle, nil
		case swept.IsZero(): // they were removed before this process began
			swept = time.Now()
		}
		if wait := keepLinks - time.Since(swept); wait > 0 {
			return wait, nil
		}
		if err := s.sweepLinks(ctx, sweepRest); err != nil {
			return sweepRetry, err
		}
		return worker.Idle, nil
	}
	return worker.Job{Name: "slot-sweep", Wake: s.slots.sweep, Run: sweep,
		Log: s.log, Warning: "cannot remove names that have moved to another name server, will retry"}
}

// SweepSlots removes what is left of moved slots at once. It is for tools that have stopped all
// searches for orphans. Without Options.Moves, the caller must know that the slot table gives none
// of these slots to this server.
func (s *Server) SweepSlots(ctx context.Context) error {
	st := s.slots.state.Load()
	if st == nil || st.entries.Empty() && st.links.Empty() {
		return nil
	}
	if err := s.sweepEntries(ctx, 0); err != nil {
		return err
	}
	return s.sweepLinks(ctx, 0)
}

// sweepEntries removes the entries of moved slots. It keeps their link index if objects may still
// be searched here.
func (s *Server) sweepEntries(ctx context.Context, resting time.Duration) error {
	s.slots.sweeping.Lock() // a second sweep would not know which slots the first has finished
	defer s.slots.sweeping.Unlock()
	before := s.slots.state.Load()
	slots := before.entries
	links := before.links
	if s.opts.Moves != nil { // invariant 6 of slots.go
		listed := s.opts.Moves.Assigned()
		slots.RemoveAll(&listed)
	}
	if slots.Empty() {
		return nil
	}
	for _, tag := range sentTables[:copiedTables] {
		remove := slots
		if tag == table.TagLink {
			remove.RemoveAll(&links)
		}
		if err := s.sweepTable(ctx, tag, &remove, resting); err != nil {
			return err
		}
	}
	return s.lockAndChangeSlots(ctx, func(_ *store.Tx, st *slotState) error {
		never := slots // they came with a cancelled move
		never.RemoveAll(&links)
		st.away.RemoveAll(&never)
		st.entries.RemoveAll(&slots)
		return nil
	})
}

// sweepLinks removes the link index of moved slots.
func (s *Server) sweepLinks(ctx context.Context, resting time.Duration) error {
	s.slots.sweeping.Lock()
	defer s.slots.sweeping.Unlock()
	st := s.slots.state.Load()
	slots := st.links
	slots.RemoveAll(&st.entries) // a move that has just ended: sweepEntries comes first
	if err := s.sweepTable(ctx, table.TagLink, &slots, resting); err != nil {
		return err
	}
	return s.lockAndChangeSlots(ctx, func(_ *store.Tx, st *slotState) error {
		st.links.RemoveAll(&slots)
		return nil
	})
}

// sweepTable removes the entries of slots from one table.
func (s *Server) sweepTable(ctx context.Context, tag byte, slots *cluster.SlotSet, resting time.Duration) error {
	if slots.Empty() {
		return nil
	}
	next := []byte{tag}
	for next != nil {
		begun := time.Now()
		at := next
		err := s.store.Update(ctx, func(tx *store.Tx) (err error) {
			tx.Frees()
			next, err = s.sweepStep(tx, tag, at, slots)
			return err
		})
		if err != nil {
			return err
		}
		if resting > 0 {
			if err := pause.For(ctx, resting*time.Since(begun)); err != nil {
				return err
			}
		}
	}
	return nil
}

// sweepStep removes some entries, and returns the store key with which the next step begins.
func (s *Server) sweepStep(tx *store.Tx, tag byte, at []byte, old *cluster.SlotSet) (next []byte, err error) {
	st := s.slots.state.Load()
	// Another sweep may have finished since, and the slots may have come back.
	slots := st.entries
	slots.AddAll(&st.links)
	slots.KeepAll(old)
	it := tx.Iter(at, []byte{tag + 1})
	defer it.Close()
	var remove [][]byte
	wanted := bucketFilter{placement: st.placement, slots: &slots}
	rows := 0
	for ok := it.Next(); ok; rows++ {
		k, v := it.Key(), it.Value()
		if rows == sweepRows || len(remove) >= sweepBatch {
			next = bytes.Clone(k)
			break
		}
		if end := wanted.skip(k); end != nil {
			ok = seekNext(it, end)
			continue
		}
		n, placed, err := slotOfEntry(st.placement, k, v)
		if err != nil {
			return nil, err
		}
		if placed && slots.Has(n.slot) {
			if id, ok := embeddedObject(tag, v); ok {
				remove = append(remove, table.DataKey(id))
			}
			if l, ok := table.LinkOfKey(k); ok && tag == table.TagGuard && st.links.Has(n.slot) {
				putLink(tx, l, n.linkName) // the write may go on at the receiver (invariant 2)
			}
			if tag == table.TagChange {
				if err := countChange(tx, k, -1); err != nil {
					return nil, err
				}
			}
			remove = append(remove, bytes.Clone(k))
		}
		ok = it.Next()
	}
	if err := it.Err(); err != nil {
		return nil, err
	}
	for _, k := range remove {
		tx.Delete(k)
	}
	return next, nil
}
