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

// eachLost calls fn with the names whose objects are missing, in batches of about namesAtOnce. Each
// batch begins with the oldest objects. Objects on servers that cannot be opened or read do not
// count as missing.
func (r *run) eachLost(ctx context.Context, fn func([]nameOf) error) error {
	const anySize = 0 // only the presence of an object matters here

	// Compare names and objects without keeping them in memory. n.sums divides all links into
	// groups (cells) by their hash, and keeps a sum for each cell. Add the link of each name, and
	// subtract that of each object.
	n := r.newNameCheck()
	err := n.each(ctx, func(name nameOf) error {
		n.sums.Add(linkKey(name.link), anySize)
		return nil
	})
	if err != nil {
		return err
	}
	for id, s := range r.objects {
		err := s.EachObject(ctx, func(o cluster.ObjectID, _ int64) error {
			n.sums.Remove(linkKey(cluster.Link{Server: id, Object: o}), anySize)
			return nil
		})
		if err != nil && fault.KindOf(err) != fault.Corrupt {
			return fmt.Errorf("service %s: %w", id, err)
		}
	}

	// A name can lack its object only if it hashes to a cell in which names and objects differ.
	// Examine these cells in batches: n.cells is the current batch, and n.next is the first cell
	// after it.
	const allCells = false
	for {
		n.cells, n.next = n.sums.Suspects(n.next, namesAtOnce, allCells)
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

// lostInCells returns the names whose objects are missing, sorted by object id. It examines only
// the names whose links hash to one of n.cells, the groups in which names and objects differ.
func (n *nameCheck) lostInCells(ctx context.Context) (lost []nameOf, err error) {
	var mu sync.Mutex
	servers := n.o.Volume.Objects()
	err = n.each(ctx, func(name nameOf) error {
		l := name.link
		if !n.cells[n.sums.Cell(linkKey(l))] {
			return nil
		}
		switch s := n.objects[l.Server]; {
		case s != nil:
			if _, err := s.StatObject(ctx, l.Object); !errors.Is(err, fault.NotFound) {
				return ctx.Err() // the object exists, or cannot be read
			}
		case slices.Contains(servers, l.Server):
			return nil // the server could not be opened, and may still have the object
		}
		// The object is missing from its server, or that server has left the volume.
		mu.Lock()
		defer mu.Unlock()
		lost = append(lost, name)
		return nil
	})
	slices.SortFunc(lost, func(a, b nameOf) int { return bytes.Compare(a.link.Object[:], b.link.Object[:]) })
	return lost, err
}

// recordLosses writes the loss records with which ostor status shows what the check has found. If
// that fails, the error is only logged, because the check must work on a full disk.
func (r *run) recordLosses(ctx context.Context) error {
	const notRepaired = false
	var lost int64
	var err error
	// Only a check with unrepaired problems can have found lost objects. Otherwise just clear the
	// old records.
	if r.sum.Problems > r.sum.Repaired {
		lost, err = r.updateLosses(ctx)
	} else {
		err = r.replaceLosses(nil)
	}
	// awaitsSearch is true if a name server was restored, and nobody has searched for its moved
	// objects yet.
	if lost > 0 && !r.o.Rebuild && r.awaitsSearch() {
		r.problem(r.o.Volume.ID, notRepaired,
			fault.New(fault.Precondition, "names were restored, and the missing bytes may "+
				"only have moved: run ostor fsck --rebuild before you delete any name"))
	}
	if err != nil && ctx.Err() == nil {
		r.o.Logger.Error("cannot record lost objects for ostor status", logkey.Error, err)
	}
	return ctx.Err()
}

// updateLosses replaces the loss records of the volume, and returns how many names have no object.
// The first loss.MaxObjects of these names get a record each. For the others, it only records which
// object servers are incomplete.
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

// awaitsSearch reports whether a name server was restored, and nobody has searched for its moved
// objects yet. It is also true if the loss records cannot be read.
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

// replaceLosses writes the loss records that this check has found: those in the argument "missing",
// and those of damaged objects. It removes the old records of each kind that the check has fully
// examined, and keeps the others.
func (r *run) replaceLosses(missing []loss.Record) error {
	// The function "checked" reports whether this check has fully examined what an old record says.
	// Such a record is removed, unless the check has found the same loss again.
	checked := func(m loss.Record) bool {
		switch {
		case r.unopened:
			return false // a service could not be opened, so any old record may still be true
		case m.Kind == loss.Copied:
			// Keep this record. daemon.Env.TrustCopies removes it, when it also clears the
			// suspicion in the file identity of each service.
			return false
		case m.Kind == loss.Restored:
			// The record asks for a search for moved objects. That search has covered all services,
			// or is needless because no object is missing.
			return r.searched || len(missing) == 0
		case m.Kind == loss.Damaged:
			// Only a check that reads the payloads finds damaged objects.
			return r.o.Payloads
		case m.Kind == loss.Unconfirmed:
			// The record stays only while its name server still waits for an administrator to
			// confirm its names.
			return r.names[m.Service] == nil || r.names[m.Service].Unconfirmed() == nil
		}
		return true
	}
	// r.unreadable has the records for the damaged objects.
	return r.lossDir().Replace(checked, append(missing, r.unreadable...))
}
