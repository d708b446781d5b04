package fsck

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/loss"
)

// eachLost calls fn with the names whose objects are missing, about namesAtOnce at a time, the
// oldest objects first. It leaves out objects of servers that cannot be opened or read. Like
// checkNames, it looks only at names whose sums differ.
func (r *run) eachLost(ctx context.Context, fn func([]nameOf) error) error {
	n := r.newNames()
	err := n.each(ctx, func(name nameOf) error {
		n.sums.Add(linkKey(name.link), 0)
		return nil
	})
	if err != nil {
		return err
	}
	for id, s := range r.objects {
		err := s.EachObject(ctx, func(o cluster.ObjectID, _ int64) error {
			n.sums.Remove(linkKey(cluster.Link{Server: id, Object: o}), 0)
			return nil
		})
		if err != nil && fault.KindOf(err) != fault.Corrupt {
			return fmt.Errorf("service %s: %w", id, err)
		}
	}
	for {
		n.cells, n.next = n.sums.Suspects(n.next, namesAtOnce, false)
		if len(n.cells) == 0 {
			return nil
		}
		lost, err := n.lostInCells(ctx)
		if err == nil && len(lost) > 0 {
			err = fn(lost)
		}
		if err != nil {
			return err
		}
	}
}

// lostInCells returns the names in n.cells whose objects are missing.
func (n *names) lostInCells(ctx context.Context) (lost []nameOf, err error) {
	var mu sync.Mutex
	servers := n.o.Volume.Objects()
	err = n.each(ctx, func(name nameOf) error {
		l := name.link
		if !n.cells[n.sums.Cell(linkKey(l))] {
			return nil
		}
		if s := n.objects[l.Server]; s != nil {
			if _, err := s.StatObject(ctx, l.Object); !errors.Is(err, fault.NotFound) {
				return ctx.Err()
			}
		} else if slices.Contains(servers, l.Server) {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		lost = append(lost, name)
		return nil
	})
	slices.SortFunc(lost, func(a, b nameOf) int { return bytes.Compare(a.link.Object[:], b.link.Object[:]) })
	return lost, err
}

// recordLosses lets the status of the volume show what the check has found. A check does not fail
// for that: it must work on a full disk.
func (r *run) recordLosses(ctx context.Context) error {
	var lost int64
	var err error
	if r.sum.Problems > r.sum.Repaired {
		lost, err = r.updateLosses(ctx)
	} else {
		err = r.replaceLosses(nil)
	}
	if lost > 0 && !r.o.Rebuild && r.awaitsSearch() {
		r.problem(r.o.Volume.ID, false, fault.New(fault.Precondition, "names were restored, and the missing bytes may "+
			"only have moved: run ostor fsck --rebuild before you delete any name"))
	}
	if err != nil && ctx.Err() == nil {
		r.o.Logger.Error("cannot record lost objects for ostor status", logkey.Error, err)
	}
	return ctx.Err()
}

// updateLosses replaces the records of the volume, and returns how many names have no object.
func (r *run) updateLosses(ctx context.Context) (count int64, err error) {
	var losses []loss.Record
	unlisted := map[cluster.ServiceID]bool{}
	err = r.eachLost(ctx, func(lost []nameOf) error {
		count += int64(len(lost))
		for _, n := range lost {
			if len(losses) < loss.MaxObjects {
				losses = append(losses, loss.Of(loss.Missing, n.link))
			} else if !unlisted[n.link.Server] {
				unlisted[n.link.Server] = true
				losses = append(losses, loss.Record{Kind: loss.Incomplete, Service: n.link.Server})
			}
		}
		return nil
	})
	if err != nil {
		return count, err
	}
	return count, r.replaceLosses(losses)
}

// awaitsSearch reports whether names may still lack objects that have moved.
func (r *run) awaitsSearch() bool {
	losses, err := r.lossDir().List()
	return err != nil || slices.ContainsFunc(losses, func(r loss.Record) bool { return r.Kind == loss.Restored })
}

func (r *run) lossDir() loss.Dir { return loss.In(r.o.FS, discovery.VolumeDir(r.o.Volume.ID)) }

// noteDamaged records a name whose object cannot be read.
func (r *run) noteDamaged(l cluster.Link) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.unreadable) < loss.MaxObjects {
		r.unreadable = append(r.unreadable, loss.Of(loss.Damaged, l))
	}
}

// replaceLosses replaces the records about which the check knows everything. missing are the new
// records of missing objects.
func (r *run) replaceLosses(missing []loss.Record) error {
	checked := func(m loss.Record) bool {
		switch {
		case r.missing, m.Kind == loss.Copied: // that mark ends together with the notes of the services
			return false
		case m.Kind == loss.Restored:
			return r.searched || len(missing) == 0
		case m.Kind == loss.Damaged:
			return r.o.Payloads
		case m.Kind == loss.Unconfirmed:
			return r.names[m.Service] == nil || r.names[m.Service].Unconfirmed() == nil
		}
		return true
	}
	return r.lossDir().Replace(checked, append(missing, r.unreadable...))
}
