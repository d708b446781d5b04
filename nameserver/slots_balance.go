package nameserver

import (
	"context"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// A new bucket has all its keys on one or two name servers. When a name server has become large, it
// moves a part of its slots to the smallest one. So a large bucket spreads over more and more name
// servers, and small ones stay together.

const (
	// splitEntries is the number of entries from which a name server moves slots automatically. An
	// object needs two entries.
	splitEntries = 4_000_000
	balanceEvery = 10 * time.Minute
	// imbalance is how many times as many entries as the receiver this server must have, so that a
	// move is worth its cost.
	imbalance = 2
	// balancePause is how long the server waits after it has found no slots whose move would help.
	// That happens when most keys are in one directory, which cannot be divided.
	balancePause = 24 * time.Hour
)

// balanceJob moves slots to smaller name servers when this one is large.
func (s *Server) balanceJob() worker.Job {
	return worker.Job{Name: "slot-balance", First: balanceEvery,
		Retry: worker.Backoff{First: 5 * time.Second, Max: balanceEvery},
		Log:   s.log, Warning: "cannot move names to a smaller name server, will retry",
		Run: func(ctx context.Context) (time.Duration, error) {
			if !s.opts.Moves.Automatic() {
				return balanceEvery, nil
			}
			switch possible, err := s.balance(ctx, splitEntries); {
			case fault.KindOf(err) == fault.Busy: // for example, another move is running
				return balanceEvery, nil
			// A move is needed, but no choice of slots would help. So wait longer before the next
			// try.
			case err == nil && !possible:
				return balancePause, nil
			default:
				return balanceEvery, err
			}
		}}
}

// balance begins to move slots to the smallest name server. It does nothing unless this server has
// at least minEntries entries, and imbalance times as many as the smallest one. possible is false
// if a move is needed, but no choice of slots would help.
func (s *Server) balance(ctx context.Context, minEntries int64) (possible bool, err error) {
	own := int64(s.store.Stats().Tree.Entries)
	if own < minEntries {
		return true, nil
	}

	// Find the name server with the fewest entries.
	var to cluster.ServiceID
	least := own
	for _, id := range s.opts.Moves.Others() {
		st, err := s.opts.Moves.Status(ctx, id)
		if err == nil && st.Names < least { // ignore servers that do not answer, or are too old
			to = id
			least = st.Names
		}
		if ctx.Err() != nil {
			return true, ctx.Err()
		}
	}
	if to == 0 || own < imbalance*least {
		return true, nil
	}
	// Move half of the difference, so that both servers end up with the same size.
	share := float64(own-least) / 2 / float64(own)
	slots, err := s.chooseSlots(ctx, share)
	if err != nil || slots.Empty() {
		return false, err
	}
	s.log.Info("this name server is large, moving slots to a smaller one", "to", to.String(), logkey.Count, slots.Len())
	return true, s.MoveSlots(ctx, slots, to)
}

// chooseSlots returns slots that together have about the given fraction of this server's names. It
// takes them from the last slot downwards. The slots of a bucket are adjacent, so most buckets stay
// together.
func (s *Server) chooseSlots(ctx context.Context, share float64) (slots cluster.SlotSet, err error) {
	keys, total, err := s.countKeys(ctx)
	if err != nil {
		return slots, err
	}
	here := s.openSlots()
	want := int64(share * float64(total))
	chosen := int64(0)
	for slot := cluster.Slots - 1; slot >= 0 && chosen < want; slot-- {
		// Skip a slot that would exceed the goal by more than half.
		if here.Has(slot) && chosen+keys[slot] <= want+want/2 {
			slots.Add(slot)
			chosen += keys[slot]
		}
	}
	if chosen < want/4 { // so few keys are not worth a move
		return cluster.SlotSet{}, nil
	}
	return slots, nil
}

// countKeys returns the number of names in each slot. It reads the counters, and not the names.
func (s *Server) countKeys(ctx context.Context) (keys [cluster.Slots]int64, total int64, err error) {
	err = s.view(func(snap *store.Snapshot) error {
		return s.eachCounters(ctx, snap, func(slot int, row *usageRow) {
			keys[slot] += row.names()
			total += row.names()
		})
	})
	return keys, total, err
}
