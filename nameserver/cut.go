package nameserver

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// A cut is a frozen view of this server, from which a backup reads (cluster.Cutter). It exists only
// in memory. Invariants:
//
//  1. Its snapshot is taken while updates are paused.
//  2. The collector processes a garbage entry only if the snapshots of all cuts have that entry. An
//     object that a snapshot still refers to joins the queue later, and so is kept.
//  3. Pauses and cuts time out, so a backup that dies blocks nothing for long.
type cut struct {
	// life ends the cut when the backup has not used it for cluster.CutLife.
	life *time.Timer

	// forCheck marks a cut that serves a check. No later cut continues it, so it does not use the
	// journal.
	forCheck bool

	mu    sync.RWMutex // held for reading while the snapshot is used
	ended bool
	// resume lets the store's updates continue. It returns false if the pause has timed out before.
	// It is nil until the pause begins.
	resume  func() (inTime bool)
	snap    *store.Snapshot // nil before the cut is taken
	changed []string        // keys of the items that changed since the earlier cut, ascending
}

// cutTable has the open cuts.
type cutTable struct {
	mu   sync.Mutex
	open map[cluster.CutID]*cut
}

const maxCuts = 64

var (
	_ cluster.Cutter = (*Server)(nil)

	errCutEnded = fault.New(fault.NotFound, "the name server has restarted, or has not heard from the backup for %v",
		cluster.CutLife)
	errCutLate = fault.New(fault.Busy, "the name servers could not be paused at the same moment")
)

// Cut implements [cluster.Cutter].
func (s *Server) Cut(ctx context.Context, r cluster.CutRequest) (reply cluster.CutReply, err error) {
	// Every reply tells how many requests about keys this server has got since it started.
	reply.Requests = s.counters.keyRequests.Load()
	// The snapshot is not used. The view only makes Close wait for this call, and checks the lease.
	err = s.view(func(*store.Snapshot) error {
		if r.Step == cluster.CutOpenForCheck {
			return s.cuts.add(r)
		}
		if r.Step == cluster.CutOpen {
			if err := s.journal.start(ctx, s.store); err != nil {
				return err
			}
			return s.cuts.add(r)
		}

		// All other steps concern a cut that is open already.
		c, err := s.cuts.use(r.ID)
		if err != nil {
			return err
		}
		switch r.Step {
		case cluster.CutPause:
			err = c.pause(ctx, s.store, min(r.Pause, cluster.MaxCutPause))
		case cluster.CutTake:
			reply.Taken, err = s.takeCut(c, r.Since)
			if err == nil && !c.forCheck {
				// Write this process's id to the store's log, so that later processes trust the
				// cut's position.
				s.journal.anchor(ctx, s.store)
			}
		case cluster.CutClose:
			s.cuts.end(r.ID)
		case cluster.CutRenew: // cuts.use has restarted the timeout already
		default:
			err = fault.New(fault.Invalid, "a cut has no step %d", r.Step)
		}
		return err
	})
	return reply, err
}

// pause blocks the updates of the store until c.resume is called, but for limit at most.
func (c *cut) pause(ctx context.Context, st *store.Store, limit time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	// A cut can be paused only once, and only before its snapshot is taken.
	if c.ended || c.resume != nil || c.snap != nil {
		return errCutEnded
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	resume, err := st.Pause(ctx)
	if err != nil {
		return errCutLate
	}
	// Either the timer or c.resume ends the pause, whichever comes first.
	timer := time.AfterFunc(limit, resume)
	// c.resume returns false if the timer has ended the pause already.
	c.resume = func() bool {
		inTime := timer.Stop()
		if inTime {
			resume()
		}
		return inTime
	}
	return nil
}

// takeCut takes the snapshot of a paused cut, and lets updates continue. It returns errCutLate if
// the pause had timed out already. The parameter "since" is the position of an earlier cut: the new
// cut remembers which items have changed after it, if the journal knows that.
func (s *Server) takeCut(c *cut, since cluster.CutPosition) (t *cluster.TakenCut, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// The cut must be open, paused, and not taken yet. c.resume is nil until the pause begins.
	if c.ended || c.resume == nil || c.snap != nil {
		return nil, errCutEnded
	}
	c.snap = s.store.Snapshot()
	if !c.resume() {
		return nil, errCutLate
	}

	// Describe the snapshot: its position in the journal, which sets of bucket and service records
	// this server answers for, and which slots it has.
	t = &cluster.TakenCut{}
	if !c.forCheck {
		t.Mark, c.changed, t.Continues = s.journal.between(since, c.snap.LSN())
	}
	t.OwnRecords, err = s.member.AnsweredIn(c.snap)
	if err != nil {
		return nil, err
	}
	// s.copy is this server's copy of its partner's records, if it keeps one.
	if s.copy != nil {
		t.PartnerRecords, err = s.copy.member.AnsweredIn(c.snap)
		if err != nil {
			return nil, err
		}
	}
	// A server whose slots have never moved has no slot state, and leaves t.Slots empty.
	stored, found, err := c.snap.Get(table.SlotsKey)
	if err != nil || !found {
		return t, err
	}
	st, err := decodeSlotState(stored)
	if err != nil {
		return nil, err
	}
	t.Slots = *st.report()
	return t, nil
}

// add opens a new cut, which ends by itself if it is not used for cluster.CutLife.
func (t *cutTable) add(r cluster.CutRequest) error {
	id := r.ID
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.open) >= maxCuts || t.open[id] != nil {
		return fault.New(fault.Busy, "%d backups are running", len(t.open))
	}
	if t.open == nil {
		t.open = map[cluster.CutID]*cut{}
	}
	t.open[id] = &cut{forCheck: r.Step == cluster.CutOpenForCheck,
		life: time.AfterFunc(cluster.CutLife, func() { t.end(id) })}
	return nil
}

// use returns an open cut, and restarts its timeout.
func (t *cutTable) use(id cluster.CutID) (*cut, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.open[id]
	// Reset returns false if the timer has fired, so the cut is about to end.
	if c == nil || !c.life.Reset(cluster.CutLife) {
		return nil, errCutEnded
	}
	return c, nil
}

// end ends a cut, and removes it from the table.
func (t *cutTable) end(id cluster.CutID) {
	t.mu.Lock()
	c := t.open[id]
	t.mu.Unlock()
	if c == nil {
		return
	}
	// End the cut before it leaves the table. Otherwise Close could miss it, and close the store
	// while its snapshot is still open.
	c.end()
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, id)
}

func (t *cutTable) all() []*cut {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.open))
}

// end lets paused updates continue, and closes the cut's snapshot.
func (c *cut) end() {
	c.life.Stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resume != nil {
		c.resume()
	}
	if c.snap != nil {
		c.snap.Close()
	}
	c.ended = true
	c.snap = nil
	c.changed = nil
}

// retains reports whether the cut may need the objects of a garbage entry. That is so if the entry
// was queued after the cut's snapshot (invariant 2 of cut).
func (c *cut) retains(garbageKey []byte) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if c.snap == nil {
		return false
	}
	_, queued, err := c.snap.Get(garbageKey)
	return err != nil || !queued
}
