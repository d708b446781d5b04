package fsck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/objserver"
)

// repairLog is the objserver.RepairLog of one server during a check.
type repairLog struct {
	objserver.RepairLog // the log that Options.RepairLog has returned
	run                 *run
	server              cluster.ServiceID
}

// End passes the repairs on to the embedded RepairLog, and reports each successful one as a
// repaired problem. It reports a failed repair only if there are backups and the object has a name.
// The damage that is left is reported with the server's other problems.
func (l *repairLog) End(ctx context.Context, repairs []*objserver.Repair) {
	const notRepaired, wasRepaired = false, true
	l.RepairLog.End(ctx, repairs)
	for _, r := range repairs {
		name := "object " + r.Object.String()
		if len(r.Names) > 0 {
			name = r.Names[0].String()
		}
		// r.Err is the damage that was found, and r.Failure says why damage remains after the
		// repair.
		switch {
		case r.Err == nil:
			// The object was intact.
		case r.Failure == nil:
			l.run.problem(l.server, wasRepaired, fmt.Errorf("%s: %w", name, r.Err))
		case l.run.o.Backups != nil && len(r.Names) > 0:
			l.run.problem(l.server, notRepaired, fault.New(fault.Corrupt, "%s cannot be repaired: %v", name, r.Failure))
		}
	}
}

// repairOptions returns the options with which an object server repairs objects for the check. It
// returns nil if the check repairs no objects.
func (r *run) repairOptions(id cluster.ServiceID) *objserver.RepairOptions {
	if !r.o.Repair || r.o.RepairLog == nil {
		return nil
	}
	return &objserver.RepairOptions{Backups: r.o.Backups, Manual: true,
		Log: &repairLog{RepairLog: r.o.RepairLog(id), run: r, server: id}}
}

// repairObjects checks a server, and repairs its damaged objects. It returns the problems that are
// left.
func (r *run) repairObjects(ctx context.Context, id cluster.ServiceID, s *objectServer) error {
	if r.repairOptions(id) == nil {
		return r.checkObject(ctx, s)
	}
	damaged, problems := s.FindDamage(ctx, r.o.Payloads)
	// Add the damage that the repair log knows of from before.
	damaged = append(damaged, r.o.RepairLog(id).Damaged()...)
	// What a newer release has written is no damage, and must not be repaired.
	if len(damaged) == 0 || fault.IsNewer(problems) {
		return problems
	}
	// Repair nothing while region records are wrong. A repair could overwrite a block that is in
	// use, but looks free.
	if s.CheckRegions(ctx) != nil {
		return problems
	}
	r.begin("repair the objects of object server %s", id)
	before := r.sum.Repaired
	unnamed, err := s.Repair(ctx, damaged)
	if err != nil {
		return errors.Join(problems, fmt.Errorf("repair objects: %w", err))
	}
	if err := r.deleteUnwanted(ctx, id, unnamed); err != nil {
		return errors.Join(problems, err)
	}
	// If anything was repaired, only another check can tell which problems are left.
	if r.sum.Repaired == before {
		return problems
	}
	r.begin("check object server %s again", id)
	return r.checkObject(ctx, s)
}

// deleteUnwanted deletes the damaged objects that could not be repaired, and that nobody will miss:
// garbage, and the bytes of interrupted uploads. Each element of unnamed has an object and its
// clones. Objects that are old enough to be orphans are left to the search for orphans, which moves
// them to the trash. Nothing is deleted while names may be missing.
func (r *run) deleteUnwanted(ctx context.Context, id cluster.ServiceID, unnamed [][]cluster.ObjectID) error {
	const wasRepaired = true
	if len(unnamed) == 0 || !r.namesAreSure(ctx) {
		return nil
	}
	for _, family := range unnamed {
		unwanted, err := r.areUnwanted(ctx, id, family)
		if err != nil {
			return err
		}
		if !unwanted {
			continue
		}
		if err := r.objects[id].DeleteObjects(ctx, family); err != nil {
			return err
		}
		r.problem(id, wasRepaired,
			fault.New(fault.Corrupt, "object %s was damaged, and is removed: a client has deleted it, "+
				"or has not finished its upload", family[0]))
	}
	return nil
}

// namesAreSure reports whether an object without a name can be trusted to have none. All services
// must be open, all name servers confirmed and undamaged, and no restored name may still wait for
// its moved object.
func (r *run) namesAreSure(ctx context.Context) bool {
	if r.unopened || r.awaitsSearch() {
		return false
	}
	for _, n := range r.names {
		if n.Unconfirmed() != nil || n.Check(ctx) != nil {
			return false
		}
	}
	return true
}

// areUnwanted reports whether each of these objects without a name is garbage, is younger than
// Options.OrphanAge, or is deleted already.
func (r *run) areUnwanted(ctx context.Context, server cluster.ServiceID, ids []cluster.ObjectID) (bool, error) {
	age := cmp.Or(r.o.OrphanAge, 48*time.Hour)
	// Remove the unwanted objects from ids. The result is true if ids ends up empty.
	ids = slices.DeleteFunc(slices.Clone(ids), func(id cluster.ObjectID) bool {
		_, err := r.objects[server].StatObject(ctx, id)
		return time.Since(id.Made()) < age || errors.Is(err, fault.NotFound)
	})
	for _, n := range r.names {
		if len(ids) == 0 {
			break
		}
		var err error
		// Unnamed leaves out the objects that a guard or the garbage queue refers to.
		ids, err = n.Unnamed(ctx, server, ids)
		if err != nil {
			return false, err
		}
	}
	return len(ids) == 0, nil
}
