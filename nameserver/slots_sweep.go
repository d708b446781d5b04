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
	// keepLinks is how long the source of a move keeps the link index of the moved slots (invariant
	// 2 of slots.go). A search for orphans may have asked the receiver before the names arrived, so
	// the source must still know the objects. A search asks all name servers within
	// cluster.UnknownFor.
	keepLinks = 2 * cluster.UnknownFor

	sweepRows  = 4096 // rows that one step reads at most
	sweepBatch = 512  // entries that one step removes at most
	sweepRest  = 1    // after each step, the job rests this many times as long as the step took
	sweepRetry = time.Minute
	sweepPoll  = 200 * time.Millisecond // how often the job checks whether the slot table shows a move yet
)

// sweepJob removes what this server still has of slots that have moved away: first their entries,
// and keepLinks later their part of the link index.
func (s *Server) sweepJob() worker.Job {
	var swept time.Time // when the entries of the last moved slots were removed
	sweep := func(ctx context.Context) (time.Duration, error) {
		// st is nil if no slot has ever moved. st.entries has the slots whose entries are still to
		// be removed, and st.links those whose part of the link index is.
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
		case !st.entries.Empty(): // the slot table still gives some of the slots to this server
			return sweepPoll, nil
		case st.links.Empty():
			return worker.Idle, nil
		// An earlier process has removed the entries, at an unknown time. So the wait of keepLinks
		// begins again.
		case swept.IsZero():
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

// SweepSlots removes what is left of moved slots, without waiting. It is for tools that have
// stopped all searches for orphans. If Options.Moves is nil, the caller must make sure that the
// slot table gives none of these slots to this server.
func (s *Server) SweepSlots(ctx context.Context) error {
	st := s.slots.state.Load()
	if st == nil || (st.entries.Empty() && st.links.Empty()) {
		return nil
	}
	const noRest = 0
	if err := s.sweepEntries(ctx, noRest); err != nil {
		return err
	}
	return s.sweepLinks(ctx, noRest)
}

// sweepEntries removes the entries of moved slots. It keeps the link index of the slots in
// slotState.links, because a search for orphans may still need it. resting is a factor: after each
// step, sweepEntries rests that many times as long as the step took.
func (s *Server) sweepEntries(ctx context.Context, resting time.Duration) error {
	// Only one removal may run at a time. A second would not know which slots the first has
	// finished.
	s.slots.sweeping.Lock()
	defer s.slots.sweeping.Unlock()
	before := s.slots.state.Load()
	slots := before.entries
	links := before.links
	// Keep the slots that the slot table still gives to this server (invariant 6 of slots.go).
	if s.opts.Moves != nil {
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
		// Slots without a kept link index are from a cancelled incoming move. They were never
		// served here, so they need not stay marked as away.
		never := slots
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
	// Skip the slots that still have entries, because sweepEntries must remove these first.
	slots.RemoveAll(&st.entries)
	if err := s.sweepTable(ctx, table.TagLink, &slots, resting); err != nil {
		return err
	}
	return s.lockAndChangeSlots(ctx, func(_ *store.Tx, st *slotState) error {
		st.links.RemoveAll(&slots)
		return nil
	})
}

// sweepTable removes the entries of slots from one table, in small transactions. After each
// transaction it rests for that transaction's duration, multiplied by the factor "resting".
func (s *Server) sweepTable(ctx context.Context, tag byte, slots *cluster.SlotSet, resting time.Duration) error {
	if slots.Empty() {
		return nil
	}
	next := []byte{tag}
	for next != nil {
		begun := time.Now()
		at := next
		err := s.store.Update(ctx, func(tx *store.Tx) (err error) {
			// Let the engine accept this batch even if the file system is full.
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

// sweepStep removes one batch of entries from the table with the given tag, beginning at the store
// key "at". The parameter "old" has the slots whose entries are to go. It returns the store key
// with which the next step begins, or nil.
func (s *Server) sweepStep(tx *store.Tx, tag byte, at []byte, old *cluster.SlotSet) (next []byte, err error) {
	st := s.slots.state.Load()
	// Use only the slots that are still marked for removal. Another removal may have finished
	// meanwhile, and its slots may have come back to this server.
	slots := st.entries
	slots.AddAll(&st.links)
	slots.KeepAll(old)

	// Collect the store keys to remove, and skip whole buckets that have none of the slots.
	it := tx.Iter(at, []byte{tag + 1})
	defer it.Close()
	var remove [][]byte
	wanted := bucketFilter{placement: st.placement, slots: &slots}
	rows := 0
	for ok := it.Next(); ok; rows++ {
		k := it.Key()
		v := it.Value()
		if rows == sweepRows || len(remove) >= sweepBatch {
			next = bytes.Clone(k)
			break
		}
		if end := wanted.skip(k); end != nil {
			ok = seekNext(it, end)
			continue
		}
		n, hasSlot, err := slotOfEntry(st.placement, k, v)
		if err != nil {
			return nil, err
		}
		if hasSlot && slots.Has(n.slot) {
			// An embedded object is removed together with its version.
			if id, ok := embeddedObject(tag, v); ok {
				remove = append(remove, table.DataKey(id))
			}
			if l, ok := table.LinkOfKey(k); ok && tag == table.TagGuard && st.links.Has(n.slot) {
				// The entry is a guard, and its write may go on at the receiver. So replace the
				// guard by an entry in the link index, so that the object does not look like an
				// orphan.
				putLink(tx, l, n.linkName)
			}
			// An entry of a queue of changes counts towards that queue's stored length, so subtract
			// it.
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
