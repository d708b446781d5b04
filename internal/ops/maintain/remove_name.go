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
// leaving, moves all its slots to others, waits until the server is empty, and changes the
// descriptor. The server keeps the link index of moved names for 20 minutes, so this takes longer
// than that. It tells progress, in one line each, what happens.
//
// After an interruption, the next call continues. [discovery.KeepName] cancels a removal, also one
// that runs: then RemoveName returns fault.Precondition.
func (c *Cluster) RemoveName(ctx context.Context, volume, id cluster.ServiceID, progress func(string)) error {
	err := discovery.MarkName(c.FS, volume, id)
	if fault.KindOf(err) == fault.NotFound {
		return c.confirmNameLeft(ctx, volume, id)
	}
	if err != nil {
		return err
	}
	for tell := WithoutRepeats(progress); ; {
		_, err := c.moveAll(ctx, volume, progress, func(m discovery.SlotMove) bool { return m.From == id })
		if err != nil {
			return err
		}
		v, err := discovery.LoadVolume(c.FS, volume) // before the server is asked: see DropName
		if err != nil {
			return err
		}
		var now string
		left, err := c.Leftovers(ctx, id)
		switch {
		case fault.KindOf(err) == fault.Unavailable:
			now = fmt.Sprintf("waiting for name server %s: %v", id, err)
		case err != nil:
			return err
		case left == cluster.Leftovers{}:
			now = c.movesTo(ctx, &v, id)
			if now != "" {
				break
			}
			err := discovery.DropName(c.FS, volume, id, v.Epoch)
			if err == nil {
				return discovery.MarkLeft(c.FS, volume, id)
			}
			if fault.KindOf(err) != fault.Busy {
				return err
			}
			now = "the volume has changed, checking again"
		default:
			now = describeLeftovers(id, left)
		}
		tell(now)
		if err := pause.For(ctx, time.Second); err != nil {
			return err
		}
	}
}

// confirmNameLeft completes a removal that was interrupted after the descriptor had lost the name
// server. A damaged descriptor can lack one that is in use. So it asks the server what it has.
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

// movesTo returns "" when no other name server has a move to id. The source of a move must be able
// to ask its receiver what has become of it. Otherwise it returns for what to wait.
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
