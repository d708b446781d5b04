package fsck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver"
	"ostor/objserver"
)

// checkOnly returns fault.Invalid if Options.Only has a service that is not an object server of the
// volume.
func (r *run) checkOnly() error {
	for _, id := range r.o.Only {
		if !slices.Contains(r.o.Volume.Objects(), id) {
			return fault.New(fault.Invalid, "service %s is not an object server of volume %s", id, r.o.Volume.ID)
		}
	}
	return nil
}

// rebuild makes a new object tree for an object server. The tree contains the objects of all names,
// and the objects that the server has now. All name servers must be open and undamaged, because the
// rebuild would drop objects whose names cannot be read.
func (r *run) rebuild(ctx context.Context, id cluster.ServiceID) error {
	r.begin("rebuild object server %s", id)
	if err := r.collectNames(ctx); err != nil {
		return fmt.Errorf("rebuild of %s: %w", id, err)
	}

	// Read what must be kept from the old tree, and close the server.
	past, err := discovery.CheckService(r.o.FS, id)
	var old oldTree
	if err == nil {
		old, err = r.keepObjects(ctx, id, past)
	}
	if err != nil {
		return fmt.Errorf("rebuild of %s: %w", id, err)
	}
	owner, err := r.o.Own(ctx, id)
	if err != nil {
		return err
	}
	var all int64
	for _, size := range r.wanted[id] {
		all += size
	}
	r.reading(all)
	report, err := objserver.Rebuild(ctx, objserver.RebuildOptions{Options: r.objectOptions(id, past, owner),
		Wanted: r.wanted[id], Marks: old.trash, Sums: old.sums, SkipUnreadable: r.o.SkipUnreadable,
		KeepOld: r.unsure})
	r.reading(0) // the reading has ended
	// If a file has a newer format, the rebuild has written nothing, so the owner can stop cleanly.
	if fault.IsNewer(err) {
		return errors.Join(fmt.Errorf("rebuild of %s: %w", id, err), stopService(ctx, id, closedServer{}, owner))
	}
	if err != nil {
		return errors.Join(fmt.Errorf("rebuild of %s: %w", id, err), abandon(ctx, owner, err))
	}
	if err := stopService(ctx, id, closedServer{}, owner); err != nil {
		return fmt.Errorf("rebuild of %s: %w", id, err)
	}
	for _, l := range report.Lost {
		r.lost[cluster.Link{Server: id, Object: l.Object}] = l.Err
	}
	if r.o.Rebuilt != nil {
		r.o.Rebuilt(id, report)
	}
	return nil
}

// oldTree is what a rebuild takes over from the tree that it replaces.
type oldTree struct {
	trash []cluster.TrashedObject
	sums  map[cluster.ObjectID]uint32 // checksums of deleted objects that still have clones
}

// keepObjects adds the present objects of a server to r.wanted, so that the rebuild does not drop
// objects without a name. It returns what else the rebuild takes over from the old tree, and closes
// the server.
func (r *run) keepObjects(ctx context.Context, id cluster.ServiceID, past discovery.ServiceHistory) (
	old oldTree, err error) {
	s := r.objects[id]
	if s == nil && !slices.Contains(r.o.Only, id) {
		return old, nil // the server could not be opened, so its objects are unknown
	}
	if s == nil {
		// The servers in Options.Only are rebuilt before the check opens them, so open this one
		// here.
		owner, err := r.o.Own(ctx, id)
		if err != nil {
			return old, err
		}
		srv, err := objserver.Open(ctx, r.objectOptions(id, past, owner))
		if err != nil {
			// Give up the ownership. "ending" is the error of that step.
			ending := abandon(ctx, owner, err)
			// If the old tree cannot be read, the rebuild goes on without its objects.
			if objserver.NoTree(err) || r.o.SkipUnreadable {
				err = ctx.Err()
			}
			return old, errors.Join(err, ending)
		}
		s = &objectServer{srv, owner}
		r.objects[id] = s
	}
	wanted := r.wanted[id]
	if wanted == nil {
		wanted = map[cluster.ObjectID]int64{}
		r.wanted[id] = wanted
	}
	err = s.Objects(ctx, cluster.ObjectID{}, func(o cluster.ObjectID, _, _ int64) bool {
		// Add the object with the size 0, unless a name has given it a size. The size 0 tells the
		// rebuild not to report the object as lost if it is incomplete.
		wanted[o] = max(wanted[o], 0)
		return true
	})

	// Read the trash, and the checksums that clones still need.
	for last := (cluster.ObjectID{}); err == nil; {
		var page []cluster.TrashedObject
		const defaultLimit = 0
		page, err = s.ListTrash(ctx, last, defaultLimit)
		if len(page) == 0 {
			break
		}
		old.trash = append(old.trash, page...)
		last = page[len(page)-1].Object
	}
	if err == nil || fault.KindOf(err) == fault.Corrupt {
		old.sums, err = s.DeletedSums(ctx)
	}
	if fault.KindOf(err) == fault.Corrupt { // keep the readable part of a damaged tree
		err = nil
	}
	return old, errors.Join(err, r.closeObject(ctx, id))
}

// rebuildMissing rebuilds the object servers that lack the bytes of a name. After the restore of a
// name server, such bytes can still be in free blocks.
func (r *run) rebuildMissing(ctx context.Context) error {
	// Options.Only limits the rebuild to its servers, which openObjects has rebuilt already.
	if !r.o.Rebuild || len(r.o.Only) > 0 {
		return ctx.Err()
	}
	if r.collectNames(ctx) != nil {
		return ctx.Err() // checkServers reports the damaged name server
	}
	for id, s := range r.openedObjects {
		missing, err := r.lacksObjects(ctx, id, s)
		if err != nil {
			return err
		}
		if !missing {
			continue
		}
		if err := r.rebuild(ctx, id); err != nil {
			return err
		}
		if err := r.openObject(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// lacksObjects reports whether a server lacks the object of a name. It ignores objects that a
// rebuild has already failed to find.
func (r *run) lacksObjects(ctx context.Context, id cluster.ServiceID, s *objectServer) (bool, error) {
	// The size 0 in r.wanted marks an object that has no name, and does not count.
	wanted := func(o cluster.ObjectID, size int64) bool {
		return size > 0 && r.lost[cluster.Link{Server: id, Object: o}] == nil
	}
	// Count the wanted objects, and subtract those that the server has.
	left := 0
	for o, size := range r.wanted[id] {
		if wanted(o, size) {
			left++
		}
	}
	err := s.Objects(ctx, cluster.ObjectID{}, func(o cluster.ObjectID, _, _ int64) bool {
		if wanted(o, r.wanted[id][o]) {
			left--
		}
		return left > 0
	})
	if err == nil || ctx.Err() != nil {
		return left > 0, ctx.Err()
	}

	// A part of the tree cannot be listed. So look up each wanted object by itself.
	for o, size := range r.wanted[id] {
		if !wanted(o, size) {
			continue
		}
		_, err := s.StatObject(ctx, o)
		if errors.Is(err, fault.NotFound) {
			return true, nil
		}
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
	}
	return false, nil
}

// closedServer stands in for the server in a call of stopService, when only the ownership is left
// to give up.
type closedServer struct{}

func (closedServer) Close(context.Context) error { return nil }

// collectNames fills r.wanted with the objects that names and guards refer to, unless that was done
// before. It fails unless all name servers are open and undamaged.
func (r *run) collectNames(ctx context.Context) error {
	if r.wanted != nil {
		return nil
	}
	// r.unsure says that r.wanted may be incomplete, so that a rebuild must keep the old files.
	// That is so after a restore, when names may still refer to objects that have moved since the
	// backup. It is also so if a name server may lack names (Unconfirmed).
	r.unsure = r.awaitsSearch()
	wanted := map[cluster.ServiceID]map[cluster.ObjectID]int64{}
	var mu sync.Mutex
	add := func(l cluster.Link, size int64) {
		mu.Lock()
		defer mu.Unlock()
		m := wanted[l.Server]
		if m == nil {
			m = map[cluster.ObjectID]int64{}
			wanted[l.Server] = m
		}
		m[l.Object] = max(m[l.Object], size)
	}
	for _, id := range r.o.Volume.Names {
		n := r.names[id]
		if n == nil {
			return fault.New(fault.Unavailable,
				"name server %s cannot be opened, and a rebuild needs the names of all: restore it first", id)
		}
		r.unsure = r.unsure || n.Unconfirmed() != nil
		err := n.checkLinks(ctx)
		if fault.IsNewer(err) {
			return fmt.Errorf("name server %s: %w", id, err)
		}
		if err != nil {
			return fault.Wrap(fault.KindOf(err), err,
				"name server %s is damaged, and a rebuild would drop the objects of its lost names: restore it first",
				id)
		}
		err = n.EachLink(ctx, func(server cluster.ServiceID, h cluster.Referrer, size int64) error {
			add(cluster.Link{Server: server, Object: h.Object}, size)
			return nil
		})
		if err == nil {
			err = n.EachGuarded(ctx, func(l cluster.Link) error {
				// The upload of a guarded object may not have ended. So add the object with the
				// size 0, with which a rebuild does not report it as lost if it is incomplete.
				const noLossIfIncomplete = 0
				add(l, noLossIfIncomplete)
				return nil
			})
		}
		if err != nil {
			return fmt.Errorf("name server %s: %w", id, err)
		}
	}
	r.wanted = wanted
	r.lost = map[cluster.Link]error{}
	return nil
}

// want adds an object to those that a rebuild must recover. collectNames must have filled r.wanted.
func (r *run) want(l cluster.Link, size int64) {
	if r.wanted[l.Server] == nil {
		r.wanted[l.Server] = map[cluster.ObjectID]int64{}
	}
	// Keep the larger size. The size 0 marks an object without a name, and must not replace the
	// size that a name has given.
	r.wanted[l.Server][l.Object] = max(r.wanted[l.Server][l.Object], size)
}

// checkLinks returns nil if the name server can list all objects that it refers to.
func (n *nameServer) checkLinks(ctx context.Context) error {
	building := n.BuildLinks(ctx)
	// Run the check even if BuildLinks has failed, because it may show the cause.
	checking := n.Check(ctx)
	if errors.Is(checking, nameserver.ErrUsage) {
		// Ignore wrong usage counters, because they hide no names. Check compares the counters
		// last, so all its other tests have passed.
		return building
	}
	return errors.Join(building, checking)
}
