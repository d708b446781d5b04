package sim

import (
	"context"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// The name servers move slots to each other while there are faults. So the keys of clients change
// their name server again and again.

// These mutants break the rules for moving slots.
const (
	openedUnasked = "v:the source of a move opens closed slots again without asking the receiver"
	lastLost      = "w:the last changes before a move are lost"
)

// moves returns the connection over which a name server moves slots to the others, changed by the
// run's mutant.
func (p *process) moves() *nameserver.Moves {
	m := nameserver.MovesOf(p.topo, p.s.sid)
	send := m.Send
	m.Send = func(ctx context.Context, to cluster.ServiceID, msg cluster.SlotMessage) (cluster.SlotReply, error) {
		switch {
		case p.w.is(openedUnasked) && msg.Step == cluster.SlotsTake:
			// The receiver takes the slots, but the source does not learn of it.
			_, _ = send(ctx, to, msg)
			return cluster.SlotReply{}, fault.New(fault.Unavailable, "the reply was lost")
		case p.w.is(openedUnasked) && msg.Step == cluster.SlotsCancel:
			// The source believes that it has cancelled the move, although it has sent nothing.
			return cluster.SlotReply{}, nil
		case p.w.is(lastLost) && msg.Step == cluster.SlotsFill && len(msg.Entries) < 10:
			// This mutant loses the last changes before a move. They come in small batches, so drop
			// the entries of small batches.
			msg.Entries = nil
		}
		return send(ctx, to, msg)
	}
	return m
}

// moveSome lets a name server move about half of its slots to another one.
func (w *world) moveSome(ctx context.Context) {
	// Choose two different name servers, and find the process that serves the first.
	names := w.site.volume.Names
	from := w.below(len(names))
	// Go forward in the ring of servers by 1 to len(names)-1 steps, so that the receiver differs
	// from the source.
	to := names[(from+1+w.below(len(names)-1))%len(names)]
	for _, s := range w.svcs {
		if s.sid != names[from] {
			continue
		}
		for _, p := range s.living() {
			if !p.serving.Load() || p.names == nil {
				continue
			}
			// Pick only slots that belonged to this server at first and still do, because slots
			// cannot move back in the short time of a run.
			slots := w.site.volume.KeySlotsOf(p.s.sid)
			here := nameserver.MovesOf(p.topo, p.s.sid).Assigned()
			slots.KeepAll(&here)
			// Keep a random half of the slots. The set has one bit for each slot.
			for i := range slots {
				w.mu.Lock()
				slots[i] &= w.rnd.Uint64()
				w.mu.Unlock()
			}
			err := p.names.MoveSlots(ctx, slots, to)
			w.logf("%v: move %d slots: %v", p, slots.Len(), err)
			if err == nil {
				w.n.moves.Add(1)
			}
		}
	}
}

// endMoves waits until no slots move any more. It then lets each name server delete the names of
// the slots that it has given away.
func (w *world) endMoves(ctx context.Context, live []*process) {
	for _, p := range live {
		if p.names == nil {
			continue
		}
		for begun := time.Now(); ; {
			st, err := p.names.SlotStatus(ctx)
			if err == nil && st.Moving == 0 {
				break
			}
			if time.Since(begun) > calm {
				w.violation("%v: %d slots still move: %s, %v", p, st.Moving, st.Error, err)
				return
			}
			if !w.sleep(unit) {
				return
			}
		}
	}
	for _, p := range live {
		if p.names != nil {
			if err := p.names.SweepSlots(ctx); err != nil {
				w.violation("%v: remove moved names: %v", p, err)
			}
		}
	}
}
