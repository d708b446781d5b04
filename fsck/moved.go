package fsck

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/relocate"
)

// ostor moves objects by itself: for lifecycle rules, to balance object servers, and to remove one.
// The names in a backup lead to the places of that time. This file gives such names the objects
// that have their bytes today. Invariants:
//
//  1. Only a name whose object is known to be missing gets another one.
//  2. The other object has the same size and the same lineage (package relocate), and no object of
//     that lineage has another checksum. Or its bytes match the name (moved_content.go).
//  3. An object belongs to one name. If anything refers to it, even the garbage queue, the name
//     gets a clone. So all name servers must be open and sound.
//  4. Nothing is deleted, and each name changes in one batch. The search can be interrupted and
//     repeated, also after the restore of another backup.

// keysAtOnce is how many keys get their objects at the same time. They share syncs.
const keysAtOnce = 16

// Found is the result of [FindMoved]. A part counts as a name.
type Found struct {
	Moved int64 // names that have got the object to which their bytes had moved
	Lost  int64 // names whose bytes are still missing
	// Complete says that all services could be searched.
	Complete bool
}

// FindMoved is the part of [Run] that follows the restore of a name server. It gives names the
// objects that have moved since the backup, and records which names have no bytes. It does not
// check object servers, and rebuilds none.
func FindMoved(ctx context.Context, o Options) (f Found, err error) {
	o.Repair = false
	o.Rebuild = false
	o.Only = nil
	o.Payloads = false
	r, err := newRun(o, func(Problem) {})
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, r.close(ctx)) }()
	for _, step := range []func(context.Context) error{r.openNames, r.openObjects, r.findMoved} {
		if err := step(ctx); err != nil {
			return f, err
		}
	}
	f.Moved = r.moved
	f.Complete = r.searched
	f.Lost, err = r.updateLosses(ctx)
	return f, err
}

// repairMoved is findMoved for a check that may repair.
func (r *run) repairMoved(ctx context.Context) error {
	if !r.o.Repair && !r.o.Rebuild {
		return nil
	}
	return r.findMoved(ctx)
}

// findMoved gives names whose objects are missing the objects that have their bytes.
func (r *run) findMoved(ctx context.Context) error {
	sound := sync.OnceValue(func() bool { return r.namesAreSound(ctx) })
	r.searched = !r.missing
	return r.eachLost(ctx, func(lost []nameOf) error {
		if !sound() { // checkServers says why
			r.searched = false
			return ctx.Err()
		}
		r.begin("search for objects that have moved")
		s := &search{run: r, lost: map[cluster.Link]bool{}, sizes: map[int64]bool{},
			lineages: map[relocate.Lineage][]candidate{}, free: map[cluster.Link]bool{}}
		return s.find(ctx, lost)
	})
}

// namesAreSound reports whether all name servers can say what they refer to.
func (r *run) namesAreSound(ctx context.Context) bool {
	if r.wanted != nil { // collectNames has checked them
		return true
	}
	for _, id := range r.o.Volume.Names {
		if n := r.names[id]; n == nil || n.checkLinks(ctx) != nil {
			return false
		}
	}
	return true
}

// rebuildMoved recovers objects that have moved and are in no object tree: they were deleted after
// the move, or the tree was lost together with the names. Their blocks have their lineage.
func (r *run) rebuildMoved(ctx context.Context) error {
	if !r.o.Rebuild || r.wanted == nil {
		return nil
	}
	lost := map[relocate.Lineage]bool{}
	err := r.eachLost(ctx, func(names []nameOf) error {
		for _, n := range names {
			lost[relocate.LineageOf(n.link.Object)] = true
		}
		return nil
	})
	if err != nil || len(lost) == 0 {
		return err
	}
	rebuilt := false
	for _, id := range r.o.Volume.Objects() {
		s := r.objects[id]
		if s == nil || len(r.o.Only) > 0 && !slices.Contains(r.o.Only, id) {
			continue
		}
		r.begin("search the free blocks of object server %s for objects that have moved", id)
		before := len(r.wanted[id])
		err := s.EachTrace(ctx, func(o cluster.ObjectID) {
			if lost[relocate.LineageOf(o)] {
				r.want(cluster.Link{Server: id, Object: o}, 0)
			}
		})
		if err != nil && (!r.o.SkipUnreadable || ctx.Err() != nil) {
			return fmt.Errorf("service %s: %w", id, err)
		}
		if len(r.wanted[id]) == before {
			continue
		}
		if err := r.rebuild(ctx, id); err != nil {
			return err
		}
		if err := r.openObject(ctx, id); err != nil {
			return err
		}
		rebuilt = true
	}
	if !rebuilt {
		return nil
	}
	return r.findMoved(ctx)
}

// search finds the objects for some names.
type search struct {
	*run
	lost     map[cluster.Link]bool
	sizes    map[int64]bool                   // of the lost objects
	lineages map[relocate.Lineage][]candidate // objects with the lineage of a lost one, the newest first
	unnamed  []candidate                      // objects of these sizes without a name
	contents contentSearch

	freeMu sync.Mutex
	free   map[cluster.Link]bool // candidates to which nothing refers
}

// candidate is an object that may have the bytes of a name.
type candidate struct {
	link cluster.Link
	size int64
}

// keyOf is a key on its name server.
type keyOf struct {
	server cluster.ServiceID
	bucket cluster.BucketID
	key    string
}

func (s *search) find(ctx context.Context, lost []nameOf) error {
	var keys []keyOf
	seen := map[keyOf]bool{}
	for _, n := range lost {
		s.lost[n.link] = true
		s.sizes[n.size] = true
		s.lineages[relocate.LineageOf(n.link.Object)] = nil
		if k := (keyOf{n.server, n.Bucket, n.Key}); !seen[k] {
			seen[k] = true
			keys = append(keys, k)
		}
	}
	if err := s.listCandidates(ctx); err != nil {
		return err
	}
	s.contents.fill(s.unnamed, s.lineages)
	moved := map[cluster.ServiceID]int64{}
	var all errgroup.Group
	all.SetLimit(keysAtOnce)
	for _, k := range keys {
		all.Go(func() error {
			n, err := s.repairKey(ctx, k)
			if kind := fault.KindOf(err); kind == fault.Elsewhere || kind == fault.NoBucket || ctx.Err() != nil {
				err = nil // the name does not count
			}
			if err != nil {
				s.problem(k.server, false, fmt.Errorf("key %q cannot get the bytes that have moved: %w", k.key, err))
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			moved[k.server] += n
			s.searched = s.searched && err == nil
			return ctx.Err()
		})
	}
	err := all.Wait()
	for _, id := range slices.Sorted(maps.Keys(moved)) {
		if n := moved[id]; n > 0 {
			s.moved += n
			s.problem(id, true, fault.New(fault.Corrupt, "names whose bytes had moved to another place: %d", n))
		}
	}
	return err
}

// listCandidates finds the objects with the lineage of a lost one, and objects of the same size
// that have no name.
func (s *search) listCandidates(ctx context.Context) error {
	for id, server := range s.openedObjects {
		var batch []candidate
		var batchErr error
		err := server.Objects(ctx, cluster.ObjectID{}, func(o cluster.ObjectID, size, _ int64) bool {
			if s.sizes[size] {
				batch = append(batch, candidate{cluster.Link{Server: id, Object: o}, size})
			}
			if len(batch) == cluster.MaxFindLinks {
				batchErr = s.addCandidates(ctx, id, batch)
				batch = batch[:0]
			}
			return batchErr == nil
		})
		if fault.KindOf(err) == fault.Corrupt { // checkServers reports it
			s.searched = false
			err = nil
		}
		err = cmp.Or(err, batchErr)
		if err == nil {
			err = s.addCandidates(ctx, id, batch)
		}
		if err != nil {
			return fmt.Errorf("service %s: %w", id, err)
		}
	}
	for _, list := range s.lineages {
		slices.SortFunc(list, func(a, b candidate) int { return bytes.Compare(b.link.Object[:], a.link.Object[:]) })
	}
	return nil
}

// addCandidates asks all name servers about some objects of one server.
func (s *search) addCandidates(ctx context.Context, server cluster.ServiceID, batch []candidate) error {
	ids := make([]cluster.ObjectID, len(batch))
	for i, c := range batch {
		ids[i] = c.link.Object
	}
	named := map[cluster.ObjectID]bool{}
	free := ids
	for _, ns := range s.names {
		referrers, err := ns.FindLinks(ctx, server, ids)
		if err == nil {
			free, err = ns.Unnamed(ctx, server, free)
		}
		if err != nil {
			return err
		}
		for _, h := range referrers {
			named[h.Object] = true
		}
	}
	for _, id := range free {
		s.free[cluster.Link{Server: server, Object: id}] = true
	}
	for _, c := range batch {
		lineage := relocate.LineageOf(c.link.Object)
		if list, ok := s.lineages[lineage]; ok {
			s.lineages[lineage] = append(list, c)
		}
		if !named[c.link.Object] {
			s.unnamed = append(s.unnamed, c)
		}
	}
	return nil
}

// repairKey gives the versions and parts of a key their objects, and returns how many it has found.
func (s *search) repairKey(ctx context.Context, k keyOf) (found int64, err error) {
	contents, err := s.names[k.server].ContentsOf(k.bucket, k.key)
	if err != nil {
		return 0, err
	}
	changed := map[cluster.VersionID]bool{}
	for i := range contents {
		c := &contents[i]
		for j, o := range c.Objects {
			from, ok := s.byLineage(ctx, o)
			if !ok {
				continue
			}
			if err := s.attach(ctx, k, c, j, from); err != nil {
				return found, err
			}
			found++
			changed[c.Version] = true
		}
		for j, from := range s.byContent(ctx, k, c) {
			if !s.lost[c.Objects[j].Content] {
				continue
			}
			if err := s.attach(ctx, k, c, j, from); err != nil {
				return found, err
			}
			found++
			changed[c.Version] = true
		}
	}
	return found, s.correctClasses(ctx, k, contents, changed)
}

// byLineage returns the newest object with the lineage of a lost one.
func (s *search) byLineage(ctx context.Context, o cluster.Piece) (from cluster.Link, ok bool) {
	if !s.lost[o.Content] {
		return from, false
	}
	var first cluster.ObjectInfo
	for _, c := range s.lineages[relocate.LineageOf(o.Content.Object)] {
		info, err := s.objects[c.link.Server].StatObject(ctx, c.link.Object)
		switch {
		case err != nil || info.Size != o.Size:
		case !ok:
			from = c.link
			first = info
			ok = true
		case info != first: // one of them is a copy that failed
			return cluster.Link{}, false
		}
	}
	return from, ok
}

// attach replaces object i of a content by the object from, or by a clone of it.
func (s *search) attach(ctx context.Context, k keyOf, c *relocate.Content, i int, from cluster.Link) error {
	o := &c.Objects[i]
	r := cluster.ReplaceLinkRequest{Bucket: k.bucket, Key: k.key, Old: o.Content, New: from}
	if c.Part == 0 {
		r.Version = c.Version
	}
	if !s.take(from) {
		r.New.Object = relocate.Successor(r.Old.Object)
		if _, err := s.objects[from.Server].CloneObject(ctx, r.New.Object, from.Object, 0, o.Size); err != nil {
			return err
		}
	}
	if err := relocate.Attach(ctx, s.names[k.server], r); err != nil {
		return err
	}
	o.Content = r.New
	if s.wanted != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.wanted[r.Old.Server], r.Old.Object)
		s.want(r.New, o.Size)
	}
	return nil
}

// take reports whether nothing refers to an object, and lets the caller be the first.
func (s *search) take(l cluster.Link) bool {
	s.freeMu.Lock()
	defer s.freeMu.Unlock()
	free := s.free[l]
	delete(s.free, l)
	return free
}

// correctClasses gives a changed version the storage class of its bytes, if they all have the same.
// So a version does not promise the copies of a class that it has left.
func (s *search) correctClasses(ctx context.Context, k keyOf, contents []relocate.Content,
	changed map[cluster.VersionID]bool) error {
	type classes struct{ named, stored uint8 }
	versions := map[cluster.VersionID]classes{}
	for i := range contents {
		c := &contents[i]
		for _, o := range c.Objects {
			class, _, found := s.o.Volume.ClassOf(o.Content.Server)
			if first, seen := versions[c.Version]; !found || seen && first.stored != class {
				changed[c.Version] = false
			}
			versions[c.Version] = classes{c.Class, class}
		}
	}
	for version, c := range versions {
		if !changed[version] || version.IsZero() || c.named == c.stored {
			continue
		}
		if err := s.names[k.server].CorrectClass(ctx, k.bucket, k.key, version, c.stored); err != nil {
			return err
		}
	}
	return nil
}
