package fsck

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// The names of a running volume are read from a cut (cluster.Cutter). While the cut is open, no
// object that it refers to is deleted. So if a name in the cut has no object, that object is really
// lost. A new cut replaces the old one after cutFor, and when a server or the volume has changed.
// The tasks then continue from their last keys.
const (
	cutFor = 30 * time.Second
	// firstPause is for how long the first attempt at a cut may pause writes. Clients wait that
	// long only if a server or the check fails at just that moment.
	firstPause = 100 * time.Millisecond
)

// cut is the state of all name servers at one moment.
type cut struct {
	id      cluster.CutID
	taken   time.Time
	epoch   cluster.Epoch
	names   []cluster.ServiceID
	reports map[cluster.ServiceID]*cluster.SlotReport
}

// refreshCut renews the cut. If the cut is too old, or the volume has changed, it takes a new one,
// and gives the slots of each task to the name servers that have them in that cut.
func (r *online) refreshCut(ctx context.Context) error {
	if c := r.cut; c != nil && c.epoch == r.volume.Epoch && time.Since(c.taken) < cutFor {
		return r.sendCut(ctx, cluster.CutRenew)
	}
	if err := r.takeCut(ctx); err != nil {
		return err
	}
	// The cut has a report from each name server about the slots that it has.
	owners := r.volume.Owners(r.cut.reports)
	var tasks []task
	for _, id := range r.volume.Names {
		owned := owners.SlotsOf(id)
		owned.RemoveAll(&owners.Incomplete) // checkSlotTable reports the slots with incomplete names
		// A task whose slots are now on several servers is split. Each of the new tasks continues
		// at t.Key, the key that the original task has reached.
		for _, t := range r.state.Tasks {
			t.Slots.KeepAll(&owned)
			if !t.Slots.Empty() {
				t.Service = id
				tasks = append(tasks, t)
			}
		}
	}
	r.state.Tasks = tasks
	return nil
}

// takeCut replaces the cut with a new one. The name servers pause their writes for that. If the
// pause was too short to take the cut, takeCut tries again with a longer pause. Unlike a backup, it
// accepts name servers that contradict each other about their slots.
func (r *online) takeCut(ctx context.Context) error {
	for limit := firstPause; ; limit *= 2 {
		r.closeCut(ctx)
		if err := r.tryCut(ctx, limit); fault.KindOf(err) != fault.Busy || limit >= cluster.MaxCutPause {
			return err
		}
	}
}

// tryCut takes a cut on all name servers, which pause their writes for at most limit.
func (r *online) tryCut(ctx context.Context, limit time.Duration) error {
	c := &cut{id: cluster.CutID(cluster.RandomID()), taken: time.Now(), epoch: r.volume.Epoch, names: r.volume.Names,
		reports: map[cluster.ServiceID]*cluster.SlotReport{}}
	for _, id := range c.names {
		c.reports[id] = &cluster.SlotReport{}
	}
	r.cut = c
	for _, step := range [...]cluster.CutStep{cluster.CutOpenForCheck, cluster.CutPause, cluster.CutTake} {
		err := askEach(c.names, func(_ int, id cluster.ServiceID) error {
			reply, err := r.Servers.Name(id).Cut(ctx, cluster.CutRequest{ID: c.id, Step: step, Pause: limit})
			if reply.Taken != nil {
				*c.reports[id] = reply.Taken.Slots
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return r.checkUnchanged()
}

// sendCut sends one step of the present cut, such as its renewal, to all its name servers.
func (r *online) sendCut(ctx context.Context, step cluster.CutStep) error {
	return askEach(r.cut.names, func(_ int, id cluster.ServiceID) error {
		_, err := r.Servers.Name(id).Cut(ctx, cluster.CutRequest{ID: r.cut.id, Step: step})
		return err
	})
}

// closeCut ends the cut, also when ctx has ended.
func (r *online) closeCut(ctx context.Context) {
	if r.cut == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = r.sendCut(ctx, cluster.CutClose) // after an error, the cut expires by itself
	r.cut = nil
}

// checkSlotTable compares the slot table with the name servers, as for a stopped volume.
func (r *online) checkSlotTable(ctx context.Context) error {
	const mountLag = 3 * time.Second // how long this host's mount may take to show a new slot table
	defer r.closeCut(ctx)
	if err := r.takeCut(ctx); err != nil {
		return err
	}

	// Reuse the comparison that the check of a stopped volume makes. It only reports, because no
	// option for repairs is set. The taskSlice only collects the findings.
	var t taskSlice
	checker := &run{o: Options{Volume: r.volume}, report: func(p Problem) { t.found(p.Service, "%v", p.Err) }}
	err := checker.compareSlots(ctx, r.volume.Owners(r.cut.reports), r.cut.reports)
	if err != nil || len(t.findings) == 0 {
		return err
	}

	// The slot table may just have changed, and this host may still see the old one. The findings
	// count only if the table stays the same.
	if err := pause.For(ctx, mountLag); err != nil {
		return err
	}
	if err := r.checkUnchanged(); err != nil {
		return err
	}
	r.state.add(t.findings, r.report)
	return nil
}

// checkLinks reads the next page of names from the cut, and verifies that the object of each name
// exists and has the right size.
func (r *online) checkLinks(ctx context.Context, t *taskSlice) error {
	page, err := r.Servers.Name(t.Service).CutLinks(ctx, cluster.ReadCutRequest{ID: r.cut.id, Slots: t.Slots,
		After: t.Key})
	if err != nil {
		return err
	}
	t.Key = page.Next
	t.done = page.Next == nil
	t.Read += page.Rows

	// Group the links by object server. Leave out the objects that were created after the check
	// began.
	links := map[cluster.ServiceID][]cluster.NamedLink{}
	for _, l := range page.Links {
		if !r.skipped().Has(l.Object) {
			links[l.Server] = append(links[l.Server], l)
			t.links++
		}
	}
	servers := slices.Sorted(maps.Keys(links))
	wrong := make([][]finding, len(servers))
	err = askEach(servers, func(i int, id cluster.ServiceID) (err error) {
		wrong[i], err = r.compareSizes(ctx, t.Service, id, links[id])
		return err
	})
	t.findings = slices.Concat(wrong...)
	if err != nil || len(t.findings) == 0 {
		return err
	}
	// The findings count only if the volume is unchanged, and if the cut is still open on every
	// name server. Otherwise the objects may have been deleted as garbage.
	if err := r.checkUnchanged(); err != nil {
		return err
	}
	return r.sendCut(ctx, cluster.CutRenew)
}

// compareSizes returns a finding for each link whose object is missing from the object server, or
// has another size. The parameter "from" is the name server that has the links.
func (r *online) compareSizes(ctx context.Context, from, server cluster.ServiceID, links []cluster.NamedLink) (
	[]finding, error) {
	var t taskSlice // only collects the findings
	if !slices.Contains(r.volume.Objects(), server) {
		for _, l := range links {
			t.found(from, "%s: its bytes are on %s, which is not in the volume", r.where(ctx, l.LinkHolder), server)
		}
		return t.findings, nil
	}
	slices.SortFunc(links, func(a, b cluster.NamedLink) int { return bytes.Compare(a.Object[:], b.Object[:]) })
	ids := make([]cluster.ObjectID, len(links))
	for i, l := range links {
		ids[i] = l.Object
	}
	sizes, err := r.Servers.Object(server).ObjectSizes(ctx, ids)
	if err != nil {
		return nil, err
	}
	for i, l := range links {
		switch got := sizes[i]; {
		case got.Problem != "":
			t.found(from, "%s: object %s on %s: %s", r.where(ctx, l.LinkHolder), l.Object, server, got.Problem)
		case got.Size == 0: // the server has no such object
			t.found(from, "%s: its bytes are lost: no object %s on %s", r.where(ctx, l.LinkHolder), l.Object, server)
		case got.Size != l.Size:
			t.found(from, "%s: object %s on %s has %d bytes, not %d", r.where(ctx, l.LinkHolder), l.Object, server,
				got.Size, l.Size)
		}
	}
	return t.findings, nil
}

// where returns the bucket, key, version and part of a name, as text for reports.
func (r *online) where(ctx context.Context, h cluster.Referrer) string {
	return r.buckets.describe(ctx, h, func(yield func(cluster.BucketLister) bool) {
		for _, id := range r.volume.Names {
			if !yield(r.Servers.Name(id)) {
				return
			}
		}
	})
}
