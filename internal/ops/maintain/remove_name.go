package maintain

import (
	"context"
	"fmt"
	"time"

	"ostor/discovery"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// RemoveName removes a name server from a volume while clients work. It marks the server as
// leaving, moves all its slots to others, waits until the server is empty, and drops it from the
// volume's descriptor. After a name has moved away, its entry stays in the server's link index for
// 20 minutes, so the removal takes longer than that. RemoveName calls progress with one line for
// each step.
//
// After an interruption, the next call continues. [discovery.KeepName] cancels a removal, even a
// running one. RemoveName then returns fault.Precondition.
func (c *Cluster) RemoveName(ctx context.Context, volume, id cluster.ServiceID, progress func(string)) error {
	err := discovery.MarkName(c.FS, volume, id)
	// If the volume's descriptor lacks the server, an earlier call of RemoveName may already have
	// dropped it from there.
	if fault.KindOf(err) == fault.NotFound {
		return c.confirmNameLeft(ctx, volume, id)
	}
	if err != nil {
		return err
	}

	report := WithoutRepeats(progress)
	for {
		_, err := c.moveAll(ctx, volume, progress, func(m discovery.SlotMove) bool { return m.From == id })
		if err != nil {
			return err
		}
		// Read the volume's descriptor before asking the server whether it is empty. DropName then
		// fails if the descriptor has changed since this read. That is needed because such a change
		// may have given the server slots again.
		v, err := discovery.LoadVolume(c.FS, volume)
		if err != nil {
			return err
		}
		// Ask the server what it still stores. The variable "status" will say why the removal must
		// wait for another round.
		var status string
		left, err := c.Leftovers(ctx, id)
		switch {
		case fault.KindOf(err) == fault.Unavailable:
			status = fmt.Sprintf("waiting for name server %s: %v", id, err)
		case err != nil:
			return err
		case left == cluster.Leftovers{}:
			// The server is empty. Drop it, unless another server is moving slots to it.
			status = c.movesTo(ctx, &v, id)
			if status != "" {
				break
			}
			err := discovery.DropName(c.FS, volume, id, v.Epoch)
			if err == nil {
				return discovery.MarkLeft(c.FS, volume, id)
			}
			if fault.KindOf(err) != fault.Busy {
				return err
			}
			status = "the volume has changed, checking again"
		default:
			status = describeLeftovers(id, left)
		}
		report(status)
		if err := pause.For(ctx, time.Second); err != nil {
			return err
		}
	}
}

// confirmNameLeft completes a removal that was interrupted after the name server was dropped from
// the descriptor. It first checks that the server is empty, because a damaged descriptor can lack a
// server that is in use.
func (c *Cluster) confirmNameLeft(ctx context.Context, volume, id cluster.ServiceID) error {
	left, err := c.Leftovers(ctx, id)
	if err != nil {
		return err
	}
	if left != (cluster.Leftovers{}) {
		return fault.New(fault.Precondition, "the descriptor of volume %s does not have name server %s, but the "+
			"server has names. Is a newer descriptor damaged? Look with ostor ctl inspect check", volume, id)
	}
	return discovery.MarkLeft(c.FS, volume, id)
}

// movesTo returns "" if no other name server is moving slots to the server id. Otherwise it
// describes what the removal must wait for. The receiver of a move must stay until the move has
// ended, because the source must be able to ask it for the outcome.
func (c *Cluster) movesTo(ctx context.Context, v *discovery.Volume, id cluster.ServiceID) string {
	for _, other := range v.Names {
		if other == id {
			continue
		}
		st, err := c.SlotStatus(ctx, other)
		if err != nil {
			return fmt.Sprintf("waiting for name server %s: %v", other, err)
		}
		if st.Moving > 0 && st.To == id {
			return fmt.Sprintf("waiting until name server %s has ended its move to %s", other, id)
		}
	}
	return ""
}

// describeLeftovers returns a line of progress that says why a leaving name server is not empty
// yet.
func describeLeftovers(id cluster.ServiceID, l cluster.Leftovers) string {
	switch {
	case l.Moving > 0:
		return fmt.Sprintf("%s still moves %d slots", id, l.Moving)
	case l.Entries > 0:
		return fmt.Sprintf("%s removes names that have moved", id)
	case l.Garbage > 0:
		return fmt.Sprintf("%s deletes objects without a name", id)
	}
	return fmt.Sprintf("%s keeps the places of moved objects for 20 minutes, for searches that have begun", id)
}
