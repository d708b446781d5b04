package maintain

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

const (
	movePoll = 250 * time.Millisecond // the interval between two checks of a running move
	// nameServerTimeout is how long a name server may be unreachable before an operation gives up.
	// Another host needs 31 s to take a service over.
	nameServerTimeout = 90 * time.Second
)

// MoveSlots moves slots to another name server, and returns when the descriptor of the volume shows
// the move. If ctx ends, the servers still continue the move. MoveSlots calls progress with one
// line for each step.
func (c *Cluster) MoveSlots(ctx context.Context, volume cluster.ServiceID, m discovery.SlotMove,
	progress func(string)) (cluster.SlotStatus, error) {
	// Fail early if the receiver does not answer, because the move would wait for it.
	if _, err := c.SlotStatus(ctx, m.To); err != nil {
		return cluster.SlotStatus{}, err
	}
	_, err := OnName(ctx, c.Servers, m.From, func(ctx context.Context, s cluster.SlotMover) (struct{}, error) {
		return struct{}{}, s.MoveSlots(ctx, m.Slots, m.To)
	})
	if err != nil {
		return cluster.SlotStatus{}, err
	}
	st, err := c.awaitMove(ctx, m.From, progress)

	// The source has finished. Wait until the receiver has published its new slots in the
	// descriptor.
	ended := time.Now()
	report := WithoutRepeats(progress)
	for err == nil {
		var v discovery.Volume
		v, err = discovery.LoadVolume(c.FS, volume)
		if err != nil {
			break
		}
		sourceSlots := v.KeySlotsOf(m.From)
		if !sourceSlots.Overlaps(&m.Slots) {
			break
		}
		waiting := fmt.Sprintf("waiting until %s publishes its new slots", m.To)
		// The status only explains the wait, so an error of this call does not matter.
		receiver, _ := c.SlotStatus(ctx, m.To)
		if receiver.Error != "" {
			waiting += ": " + receiver.Error
		}
		// Stop waiting after the timeout, or if the receiver is being removed.
		switch late := time.Since(ended) > nameServerTimeout; {
		case late && receiver.Error != "" && !v.IsLeaving(m.To):
			return st, fault.New(fault.Unavailable, "name server %s has not published its new slots, and goes on "+
				"trying: %s", m.To, receiver.Error)
		case late || v.IsLeaving(m.To):
			return st, fault.New(fault.Busy, "the move to name server %s was given up", m.To)
		}
		report(waiting)
		err = pause.For(ctx, movePoll)
	}
	return st, err
}

// awaitMove waits until the name server from has no move of slots under way, and returns its
// status. It waits even while the server does not answer.
func (c *Cluster) awaitMove(ctx context.Context, from cluster.ServiceID, progress func(string)) (
	st cluster.SlotStatus, err error) {
	report := WithoutRepeats(progress)
	for {
		st, err = c.SlotStatus(ctx, from)
		if err == nil && st.Moving == 0 {
			return st, nil
		}
		status := fmt.Sprintf("%s moves %d slots to %s: %d entries sent", from, st.Moving, st.To, st.Sent)
		if err != nil {
			status = fmt.Sprintf("waiting for name server %s: %v", from, err)
		} else if st.Error != "" {
			status += "; waiting: " + st.Error
		}
		report(status)
		if err := pause.For(ctx, movePoll); err != nil {
			return st, err
		}
	}
}

// BalanceReport is the result of BalanceSlots.
type BalanceReport struct {
	Moves, Slots int
	Longest      time.Duration // the longest time for which no server answered for the slots of a move
}

// BalanceSlots moves slots until all name servers of a volume have about the same number, and
// servers that are being removed have none. If the list "only" is not empty, no name server outside
// of it receives slots. BalanceSlots makes one move after the other, while clients work. After an
// interruption, the next call continues.
func (c *Cluster) BalanceSlots(ctx context.Context, volume cluster.ServiceID, only []cluster.ServiceID,
	progress func(string)) (BalanceReport, error) {
	return c.moveAll(ctx, volume, progress, func(m discovery.SlotMove) bool {
		return len(only) == 0 || slices.Contains(only, m.To)
	})
}

// moveAll makes the moves of slots that balance a volume's name servers, but only those for which
// wanted returns true. It ends when the plan has no such move left.
func (c *Cluster) moveAll(ctx context.Context, volume cluster.ServiceID, progress func(string),
	wanted func(discovery.SlotMove) bool) (r BalanceReport, err error) {
	began := time.Now() // The timeout counts from here, and later from the last progress.
	reportWaiting := WithoutRepeats(progress)
	for {
		v, err := discovery.LoadVolume(c.FS, volume)
		if err != nil {
			return r, err
		}
		plan := slices.DeleteFunc(v.PlanSlots(), func(m discovery.SlotMove) bool { return !wanted(m) })
		if len(plan) == 0 {
			return r, nil
		}
		// A name server takes part in one move at a time, and may have begun a move by itself. So
		// make the first move that is possible, and then plan again.
		var refused error
		for _, m := range plan {
			var st cluster.SlotStatus
			st, err = c.MoveSlots(ctx, volume, m, progress)
			if err == nil {
				progress(fmt.Sprintf("moved %d slots from %s to %s; they were closed for %s", m.Slots.Len(), m.From,
					m.To, st.Pause.Round(time.Millisecond)))
				r.Moves++
				r.Slots += m.Slots.Len()
				r.Longest = max(r.Longest, st.Pause)
				began = time.Now()
				break
			}
			if ctx.Err() != nil {
				return r, ctx.Err()
			}
			if refused == nil {
				refused = err
			}
		}
		// A move has succeeded, so plan again.
		if err == nil {
			continue
		}

		// No move was possible. The first refusal decides whether to wait or to give up.
		switch fault.KindOf(refused) {
		case fault.Busy:
			// Another move runs, or a name server is still deleting moved names. Wait without a
			// timeout.
			began = time.Now()
		case fault.Unavailable, fault.Invalid, fault.Precondition:
			// The plan may be out of date, so retry until the timeout.
			if time.Since(began) > nameServerTimeout {
				return r, refused
			}
		default:
			return r, refused
		}
		reportWaiting(fmt.Sprintf("waiting: %v", refused))
		if err := pause.For(ctx, time.Second); err != nil {
			return r, err
		}
	}
}
