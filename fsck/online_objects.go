package fsck

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// checkBlocks lets an object server verify its objects for one time slice, from the cursor t.Blocks
// on. It then verifies that each of these objects has exactly one name.
func (r *online) checkBlocks(ctx context.Context, t *taskSlice) error {
	reply, err := r.Servers.Object(t.Service).CheckBlocks(ctx, cluster.CheckBlocksRequest{From: t.Blocks,
		Payloads: r.Payloads, Skip: r.skipped(), OrphanAge: cmp.Or(r.OrphanAge, 48*time.Hour)})
	if err != nil {
		return err
	}
	if err := r.nameDamaged(ctx, t, reply.Damaged); err != nil {
		return err
	}
	if err := r.checkNamed(ctx, t, reply.Objects); fault.KindOf(err) == fault.Corrupt {
		t.found(t.Service, "the names of some objects cannot be looked up: %v", err)
	} else if err != nil {
		return err
	}
	t.Blocks = reply.Next
	t.done = reply.Done
	t.Read += int64(len(reply.Objects))
	t.Orphans += t.orphans // add the orphans of this time slice to the object server's total
	if t.done && t.Orphans > 0 {
		t.found(t.Service, "%d objects have no name", t.Orphans)
	}
	return nil
}

// nameDamaged adds a finding for each damaged object, and one for each name that refers to such an
// object.
func (r *online) nameDamaged(ctx context.Context, t *taskSlice, damaged []cluster.DamagedObject) error {
	var ids []cluster.ObjectID
	for _, d := range damaged {
		ids = append(ids, d.IDs...)
	}
	names, err := r.namesOf(ctx, t.Service, ids)
	if err != nil && fault.KindOf(err) != fault.Corrupt { // an earlier step has reported a damaged name server
		return err
	}
	for _, d := range damaged {
		t.found(t.Service, "%s", d.Problem)
		for _, id := range d.IDs {
			for _, n := range names[id] {
				t.found(n.server, "%s: its bytes are damaged: %s", r.where(ctx, n.Referrer), d.Problem)
			}
		}
	}
	return nil
}

// checkNamed verifies that each object has exactly one name. It compares the objects with the link
// indexes of all name servers. An object needs a closer examination only if no index lists it, or
// if several do.
func (r *online) checkNamed(ctx context.Context, t *taskSlice, objects []cluster.CheckedObject) error {
	if len(objects) == 0 {
		return nil
	}
	listed, err := r.countListed(ctx, t, objects)
	if err != nil {
		return err
	}
	// An object needs a name if it is older than OrphanAge, and not in the trash.
	var unlisted, shared []cluster.ObjectID
	for _, o := range objects {
		if listed[o.ID] > 1 {
			shared = append(shared, o.ID)
		} else if listed[o.ID] == 0 && o.NeedsName {
			unlisted = append(unlisted, o.ID)
		}
	}

	// Report objects that belong to several keys.
	names, err := r.namesOf(ctx, t.Service, shared)
	if err != nil {
		return err
	}
	for _, id := range shared {
		for _, n := range names[id] {
			// Two name servers may both have the same key while its slot is moving. That is no
			// problem.
			if first := names[id][0]; n.Bucket != first.Bucket || n.Key != first.Key {
				t.found(n.server, "%s: object %s of %s also belongs to another name: %s", r.where(ctx, n.Referrer),
					id, t.Service, r.where(ctx, first.Referrer))
			}
		}
	}
	return r.countOrphans(ctx, t, unlisted)
}

// countListed returns for each object how many name servers have it in their link index. The
// objects must be sorted by id. Their ids must be greater than t.Blocks.Object, which is the last
// object that the check has reached in earlier time slices.
func (r *online) countListed(ctx context.Context, t *taskSlice, objects []cluster.CheckedObject) (
	map[cluster.ObjectID]int, error) {
	var mu sync.Mutex
	listed := make(map[cluster.ObjectID]int, len(objects))
	for _, o := range objects {
		listed[o.ID] = 0
	}
	return listed, askEach(r.volume.Names, func(_ int, id cluster.ServiceID) error {
		// Read the name server's link index page by page, for the ids after t.Blocks.Object up to
		// the last of the given objects.
		for after := t.Blocks.Object; ; {
			page, err := r.Servers.Name(id).ListNamed(ctx, t.Service, after, objects[len(objects)-1].ID)
			if err != nil {
				return err
			}
			mu.Lock()
			for _, o := range page.Objects {
				if n, wanted := listed[o]; wanted {
					listed[o] = n + 1
				}
				after = o
			}
			mu.Unlock()
			if len(page.Objects) < cluster.MaxListLinks {
				return nil
			}
		}
	})
}

// countOrphans counts the objects that no name server knows, and that still exist after all name
// servers were asked. Requests that run meanwhile cannot make an object look like an orphan,
// because a name server knows an object from the creation of its guard until the object is deleted.
// Nor can the move of a slot: the former name server keeps the slot's names until the slot table
// has changed, and checkUnchanged would notice that change.
func (r *online) countOrphans(ctx context.Context, t *taskSlice, ids []cluster.ObjectID) (err error) {
	// Ask each name server in turn, and remove from ids the objects that it knows.
	for _, id := range r.volume.Names {
		if len(ids) == 0 {
			return nil
		}
		ids, err = r.Servers.Name(id).Unnamed(ctx, t.Service, ids)
		if err != nil {
			return err
		}
	}
	sizes, err := r.Servers.Object(t.Service).ObjectSizes(ctx, ids)
	if err != nil {
		return err
	}
	for _, s := range sizes {
		if s.Size > 0 { // the object still exists
			t.orphans++
		}
	}
	if t.orphans == 0 {
		return nil
	}
	return r.checkUnchanged()
}

// namesOf returns the present names of objects. After an error it returns the names that it has
// found so far.
func (r *online) namesOf(ctx context.Context, server cluster.ServiceID, ids []cluster.ObjectID) (
	map[cluster.ObjectID][]nameOf, error) {
	names := map[cluster.ObjectID][]nameOf{}
	for some := range slices.Chunk(ids, cluster.MaxFindLinks) {
		for _, id := range r.volume.Names {
			referrers, err := r.Servers.Name(id).FindLinks(ctx, server, some)
			if err != nil {
				return names, err
			}
			for _, h := range referrers {
				names[h.Object] = append(names[h.Object], nameOf{server: id, Referrer: h})
			}
		}
	}
	return names, nil
}
