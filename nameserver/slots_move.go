package nameserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// Moves connects a name server with the others of its volume, so that slots can move between them.
type Moves struct {
	Self      cluster.ServiceID
	Placement discovery.KeyPlacement
	// Assigned returns the slots that the volume's slot table gives to this server.
	Assigned func() cluster.SlotSet
	// Send sends a message to another name server.
	Send func(ctx context.Context, to cluster.ServiceID, m cluster.SlotMessage) (cluster.SlotReply, error)
	// Publish gives slots to this server in the volume's slot table. It calls check before it
	// writes, and stops if check returns an error.
	Publish func(slots cluster.SlotSet, check func() error) error
	// Others returns the other name servers that can get slots. Status asks one of them how full it
	// is. Automatic reports whether a large name server may move slots without an operator.
	Others    func() []cluster.ServiceID
	Status    func(ctx context.Context, id cluster.ServiceID) (cluster.SlotStatus, error)
	Automatic func() bool
	// Leaving reports whether this server is being removed, or was removed. It reads the newest
	// state of the volume, with Topology.NewestVolume.
	Leaving func() (bool, error)
	// Added reports whether the volume got name servers after it was made.
	Added func() bool
}

// MovesOf returns the connection of a name server to the others.
func MovesOf(t *discovery.Topology, id cluster.ServiceID) *Moves {
	return &Moves{
		Self: id, Placement: t.Volume().BucketSlots,
		Assigned: func() cluster.SlotSet {
			v := t.Volume()
			return v.KeySlotsOf(id)
		},
		Send:    t.SendSlots,
		Publish: func(slots cluster.SlotSet, check func() error) error { return t.AssignSlots(slots, id, check) },
		Others: func() []cluster.ServiceID {
			v := t.Volume()
			return slices.DeleteFunc(slices.Clone(v.Names),
				func(n cluster.ServiceID) bool { return n == id || v.IsLeaving(n) })
		},
		Status:    t.SlotStatus,
		Automatic: func() bool { return t.Settings().On(discovery.SettingBalance) },
		Added: func() bool {
			v := t.Volume()
			return v.HasAddedNames()
		},
		Leaving: func() (bool, error) {
			v, err := t.NewestVolume()
			return v.IsLeaving(id) || !slices.Contains(v.Names, id), err
		},
	}
}

const (
	pageBytes = 512 << 10 // approximate size of a message
	pageRows  = 50_000    // rows that one page reads at most
	// The source closes the slots when fewer than this many keys have changed during a page.
	lastChanges = 1000
	// If more than this many keys change during a page, the move begins again.
	maxChanges = 1 << 20
	moveRest   = 1 // after each page, the source rests this many times as long as the page took

	// The pause between two attempts grows from firstMoveWait to lastMoveWait. While clients wait
	// for the slots, it is closedWait at most.
	firstMoveWait = 50 * time.Millisecond
	lastMoveWait  = 10 * time.Second
	closedWait    = 500 * time.Millisecond

	sendTimeout = 10 * time.Second

	// Clients must wait while the last changes of a move are sent. The time limit for that grows
	// from firstPause to lastPause, with each attempt.
	firstPause = 700 * time.Millisecond
	lastPause  = 10 * time.Second
)

// sentTables are the tables whose entries move, in the order in which they are sent. The garbage
// queue comes late, because the receiver's collector has to skip the queue's new entries from their
// arrival until the slots are taken. table.TagData is not sent as a table: each embedded object
// goes with its version.
var sentTables = [...]byte{table.TagHead, table.TagVersion, table.TagTable, table.TagUpload, table.TagPart,
	table.TagChange, table.TagUsage, table.TagLink, table.TagGuard,
	table.TagGarbage, table.TagData}

// copiedTables is the number of sentTables that are read one after the other: all but
// table.TagData.
const copiedTables = len(sentTables) - 1

var _ cluster.SlotMover = (*Server)(nil)

// MoveSlots implements [cluster.SlotMover]. If the receiver refuses the slots, MoveSlots returns
// the receiver's error.
func (s *Server) MoveSlots(ctx context.Context, slots cluster.SlotSet, to cluster.ServiceID) error {
	if s.opts.Moves == nil {
		return fault.New(fault.NotSupported, "this name server cannot move slots")
	}
	if slots.Empty() || to.Type() != cluster.TypeName || to == s.opts.Moves.Self {
		return fault.New(fault.Invalid, "cannot move %d slots to %s: want slots and another name server",
			slots.Len(), to)
	}
	if err := s.readyToMove(); err != nil {
		return err
	}

	// Store the move, and make the first offer. fault.Unavailable means that no answer came.
	m, err := s.beginMove(ctx, slots, to)
	if err != nil {
		return err
	}
	_, err = s.sendSlots(ctx, &m, cluster.SlotMessage{Step: cluster.SlotsOffer, Slots: m.slots})
	refused := err != nil && fault.KindOf(err) != fault.Unavailable
	// Record the answer: the second argument says that the receiver has accepted the offer, and the
	// third that it has refused. A refusal ends the move, and its error is returned below.
	if err := s.offered(&m, err == nil, refused); err != nil {
		return err
	}
	if refused {
		return err
	}
	// moveJob does the copying. If the reply to the offer was lost, it begins with another offer.
	pause.Wake(s.slots.wake)
	return nil
}

// beginMove stores that slots are moving.
func (s *Server) beginMove(ctx context.Context, slots cluster.SlotSet, to cluster.ServiceID) (
	m outgoingMove, err error) {
	if err := s.lockSlots(ctx); err != nil {
		return m, err
	}
	defer s.unlockSlots()

	// Only one move can run, and only with slots that are served here and listed in the slot table.
	// st.unpublished has the slots that the table does not list yet.
	here := s.openSlots()
	if st := s.slots.state.Load(); st != nil {
		if st.out.phase != noMove {
			return m, fault.New(fault.Busy, "name server %s is already moving %d slots to %s", s.opts.Moves.Self,
				st.out.slots.Len(), st.out.to)
		}
		here.RemoveAll(&st.unpublished)
	}
	missing := slots
	missing.RemoveAll(&here)
	if !missing.Empty() {
		return m, fault.New(fault.Invalid, "name server %s does not have %d of these slots", s.opts.Moves.Self,
			missing.Len())
	}
	err = s.changeSlots(ctx, func(_ *store.Tx, st *slotState) error {
		id := s.nextMove(st.out.id)
		st.out = outgoingMove{phase: moveCopying, id: id, to: to, slots: slots}
		m = st.out
		return nil
	})
	if err == nil {
		s.slots.move = cluster.SlotStatus{To: to}
		s.slots.offering = true
	}
	return m, err
}

// nextMove returns the id of the move after the last one. The numbers begin anew in each generation
// of the owner.
func (s *Server) nextMove(last cluster.MoveID) cluster.MoveID {
	if last.Generation != s.generation {
		last = cluster.MoveID{Generation: s.generation}
	}
	last.Number++
	return last
}

// offered records the receiver's answer to the first offer of a move, and ends a refused move. If
// no answer came, accepted and refused are both false.
func (s *Server) offered(m *outgoingMove, accepted, refused bool) error {
	// Take the lock on the slots. This must not be given up when a context ends.
	s.slots.change <- struct{}{}
	defer s.unlockSlots()
	s.slots.offering = false
	s.slots.accepted = cluster.MoveID{}
	if accepted {
		s.slots.accepted = m.id
	}
	if !refused {
		return nil
	}
	return s.changeSlots(context.Background(), func(_ *store.Tx, st *slotState) error {
		st.out = outgoingMove{id: m.id} // no move is running, but later ids must count on from this one
		return nil
	})
}

// SlotStatus implements [cluster.SlotMover].
func (s *Server) SlotStatus(ctx context.Context) (cluster.SlotStatus, error) {
	entries := s.entries()
	if err := s.lockSlots(ctx); err != nil {
		return cluster.SlotStatus{}, err
	}
	defer s.unlockSlots()
	m := s.slots.move
	m.Moving = 0
	m.Names = entries
	if st := s.slots.state.Load(); st != nil && st.out.phase != noMove {
		m.Moving = st.out.slots.Len()
		m.To = st.out.to
	}
	return m, nil
}

// moveJob continues outgoing moves and publishes received slots.
func (s *Server) moveJob() worker.Job {
	// The job has its own backoff in place of Job.Retry, so that new work ends the pause.
	retry := worker.Backoff{First: firstMoveWait, Max: lastMoveWait}
	return worker.Job{Name: "slot-move", Wake: s.slots.wake, Log: s.log, Warning: "cannot move slots, will retry",
		Run: func(ctx context.Context) (time.Duration, error) {
			err := errors.Join(s.publishSlots(ctx), s.continueMove(ctx))
			if err == nil {
				retry.Reset()
				return worker.Idle, nil
			}
			wait := retry.Next()
			if s.clientsWaitForMove(err) {
				wait = min(wait, closedWait)
			}
			return wait, err
		},
		Report: func() worker.Report { return worker.Count(s.counters.sent.Load(), "entries") }}
}

// clientsWaitForMove reports whether clients depend on the next attempt of moveJob, after the last
// one has failed with err.
func (s *Server) clientsWaitForMove(err error) bool {
	st := s.slots.state.Load()
	if st == nil {
		return false
	}
	if st.out.phase == moveClosed {
		return true
	}
	// On a full disk, do not hurry to publish received slots. Each attempt would leave an empty
	// file, and clients find the slots through TakenSlots.
	return !st.unpublished.Empty() && !isFull(err)
}

// isFull reports whether an error says that the file system is full.
func isFull(err error) bool { return errors.Is(err, fault.NoSpace) || errors.Is(err, syscall.ENOSPC) }

// continueMove makes one attempt to finish the outgoing move.
func (s *Server) continueMove(ctx context.Context) error {
	st := s.slots.state.Load()
	if st == nil || st.out.phase == noMove {
		return nil
	}
	taken := false
	var err error
	// An earlier attempt may have stopped after it closed the slots. Find out how it has ended.
	if st.out.phase == moveClosed {
		taken, err = s.askTaken(ctx, &st.out)
	}
	if !taken && err == nil {
		err = s.copySlots(ctx)
	}
	s.updateMoveStatus(func(m *cluster.SlotStatus) {
		m.Error = ""
		if err != nil {
			m.Error = err.Error()
		}
	})
	return err
}

// updateMoveStatus lets fn change the status that SlotStatus reports.
func (s *Server) updateMoveStatus(fn func(*cluster.SlotStatus)) {
	s.slots.change <- struct{}{} // takes the lock on the slots
	defer s.unlockSlots()
	fn(&s.slots.move)
}

// askTaken resolves a move whose slots are closed. It asks the receiver whether it has taken the
// slots. If not, the receiver stores that it never will, and the slots open here again.
func (s *Server) askTaken(ctx context.Context, m *outgoingMove) (taken bool, err error) {
	r, err := s.sendSlots(ctx, m, cluster.SlotMessage{Step: cluster.SlotsCancel})
	if err != nil {
		return false, fmt.Errorf("ask name server %s whether it has taken the slots: %w", m.to, err)
	}
	return r.Taken, s.endMove(ctx, r.Taken)
}

// ResolveMove finds out whether the receiver of an interrupted move has taken the slots. It is for
// tools that have opened all name servers. The parameter "other" returns the name server with an
// id, or nil if that is not open. service is the id of this server.
func (s *Server) ResolveMove(ctx context.Context, service cluster.ServiceID,
	other func(cluster.ServiceID) cluster.SlotReceiver) error {
	st := s.slots.state.Load()
	if st == nil || st.out.phase != moveClosed {
		return nil
	}
	to := other(st.out.to)
	if to == nil {
		return fault.New(fault.Unavailable, "name server %s may have some names of %s, and cannot be opened", st.out.to,
			service)
	}
	// SlotsCancel makes the receiver forget the move, unless it has taken the slots. Its reply says
	// which is the case.
	r, err := to.ReceiveSlots(ctx, cluster.SlotMessage{From: service, Move: st.out.id, Step: cluster.SlotsCancel})
	if err != nil {
		return err
	}
	return s.endMove(ctx, r.Taken)
}

// endMove stores the result of a move whose slots this server has closed. If the receiver has taken
// them, they are marked for removal here. Otherwise they open again, and the copy starts over.
func (s *Server) endMove(ctx context.Context, taken bool) error {
	if err := s.lockSlots(ctx); err != nil {
		return err
	}
	defer s.unlockSlots()
	err := s.changeSlots(ctx, func(_ *store.Tx, st *slotState) error {
		if !taken {
			st.out.phase = moveCopying
			return nil
		}
		st.away.AddAll(&st.out.slots)
		st.entries.AddAll(&st.out.slots)
		st.links.AddAll(&st.out.slots)
		st.received.RemoveAll(&st.out.slots)
		st.out = outgoingMove{id: st.out.id}
		return nil
	})
	pause.Wake(s.slots.sweep)
	if err == nil && !taken {
		// Guards may have been dropped from the index of deadlines while their slots were closed.
		err = s.loadGuards()
	}
	return err
}

// sendSlots sends one message of the move m to its receiver.
func (s *Server) sendSlots(ctx context.Context, m *outgoingMove, msg cluster.SlotMessage) (cluster.SlotReply, error) {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	msg.From = s.opts.Moves.Self
	msg.Move = m.id
	return s.opts.Moves.Send(ctx, m.to, msg)
}

// copySlots makes one attempt of the outgoing move. It offers the slots, copies their entries,
// closes the slots and hands them over (steps 1 to 4 in slots.go).
func (s *Server) copySlots(ctx context.Context) error {
	m, accepted, err := s.beginCopy(ctx)
	if err != nil || m.phase == noMove {
		return err
	}

	// Record the keys of the slots that change during the copy, until this function returns.
	s.slots.moved.follow(&m.slots, s.slots.state.Load().placement)
	s.store.Watch(s.slots.moved.note)
	defer s.slots.moved.follow(nil, 0)
	defer s.store.Watch(nil)

	// Offer the slots, unless the receiver has just accepted them. Give up if the receiver is being
	// removed.
	if !accepted {
		if !slices.Contains(s.opts.Moves.Others(), m.to) {
			return s.giveUpMove(ctx, &m)
		}
		if _, err := s.sendSlots(ctx, &m, cluster.SlotMessage{Step: cluster.SlotsOffer, Slots: m.slots}); err != nil {
			return fmt.Errorf("offer slots to name server %s: %w", m.to, err)
		}
	}

	// Send the seals of deleted buckets, and then the pages of entries, until so few changes are
	// left that the slots can close. The receiver gets the usage counters only if they are complete
	// (c.counted). The field "resets" lets the copier notice a later reset of these counters.
	c := slotCopier{s: s, m: &m, resets: s.usage.resets.Load()}
	err = s.view(func(snap *store.Snapshot) error {
		st, err := getUsageState(snap)
		c.counted = st.complete()
		return err
	})
	if err != nil {
		return err
	}
	if err := c.sendSeals(ctx); err != nil {
		return err
	}
	for closed := false; !closed; {
		begun := time.Now()
		if err := c.page(ctx); err != nil {
			return err
		}
		// Rest in proportion to the time that the page has taken.
		if err := pause.For(ctx, moveRest*time.Since(begun)); err != nil {
			return err
		}
		if c.nearEnd() {
			// After fault.Busy the slots are still open, so go on sending changes.
			err := s.closeSlots(ctx)
			if err != nil && fault.KindOf(err) != fault.Busy {
				return err
			}
			closed = err == nil
		}
	}
	return c.handOver(ctx)
}

// giveUpMove cancels a move whose receiver is being removed. The slots are still open here.
func (s *Server) giveUpMove(ctx context.Context, m *outgoingMove) error {
	_, err := s.sendSlots(ctx, m, cluster.SlotMessage{Step: cluster.SlotsCancel})
	// fault.Invalid means that the receiver has left the volume already.
	if err != nil && fault.KindOf(err) != fault.Invalid {
		return fmt.Errorf("end the move to name server %s, which is being removed: %w", m.to, err)
	}
	return s.lockAndChangeSlots(ctx, func(_ *store.Tx, st *slotState) error {
		if st.out.id == m.id {
			st.out = outgoingMove{id: m.id}
		}
		return nil
	})
}

// beginCopy returns the outgoing move, and whether the receiver has just accepted its offer. If
// not, the move gets a new id, so that the receiver forgets what earlier attempts have sent. The
// phase of m is noMove if there is nothing to copy now.
func (s *Server) beginCopy(ctx context.Context) (m outgoingMove, accepted bool, err error) {
	if err := s.readyToMove(); err != nil {
		return m, false, err
	}
	if err := s.lockSlots(ctx); err != nil {
		return m, false, err
	}
	defer s.unlockSlots()
	if s.slots.offering { // MoveSlots wakes the job again when its offer is answered
		return m, false, nil
	}
	m = s.slots.state.Load().out
	// The move is accepted if its id is that of the offer which the receiver has just accepted.
	accepted = m.id == s.slots.accepted
	s.slots.accepted = cluster.MoveID{} // an acceptance is good for one attempt only
	if accepted || m.phase == noMove {
		return m, accepted, nil
	}
	err = s.changeSlots(ctx, func(_ *store.Tx, st *slotState) error {
		st.out.id = s.nextMove(st.out.id)
		m = st.out
		return nil
	})
	return m, false, err
}
