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
// A moved object is a copy with a new id. So a name that was restored from a backup may refer to an
// object that is gone, although its bytes still exist. This file links such names to the objects
// that have their bytes today. Invariants:
//
//  1. A name gets another object only if its own object is known to be missing.
//  2. The other object has the same size and the same lineage, the part of an id that a move keeps.
//     No object of that lineage has another checksum. Or its bytes match the name
//     (moved_content.go).
//  3. An object belongs to one name. If anything refers to the object already, even the garbage
//     queue, the name gets a clone of it. So all name servers must be open and undamaged.
//  4. Nothing is deleted, and each name changes in one batch. The search can be interrupted and
//     repeated, also after the restore of another backup.

// keysAtOnce is how many keys are linked to their moved objects in parallel, so that they share
// syncs.
const keysAtOnce = 16

// Found is the result of [FindMoved]. Each part of a multipart object counts as a name.
type Found struct {
	Moved int64 // names that were linked to their moved objects
	Lost  int64 // names whose bytes are still missing
	// Complete says that all services could be searched.
	Complete bool
}

// FindMoved runs only the part of [Run] that is needed after the restore of a name server. It links
// names to their objects if these have moved since the backup, and records which names have no
// bytes. It does not check object servers, and rebuilds none.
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

// repairMoved calls findMoved if the options allow the check to change names.
func (r *run) repairMoved(ctx context.Context) error {
	if !r.o.Repair && !r.o.Rebuild {
		return nil
	}
	return r.findMoved(ctx)
}

// findMoved searches for the bytes of each name whose object is missing, and links the name to the
// object that has them.
func (r *run) findMoved(ctx context.Context) error {
	// The name servers are checked only if an object is missing, and then only once.
	sound := sync.OnceValue(func() bool { return r.namesAreSound(ctx) })
	// The search counts as complete only if every service could be opened.
	r.searched = !r.unopened
	return r.eachLost(ctx, func(lost []nameOf) error {
		if !sound() { // checkServers reports what is wrong with the name server
			r.searched = false
			return ctx.Err()
		}
		r.begin("search for objects that have moved")
		s := &search{run: r, lost: map[cluster.Link]bool{}, sizes: map[int64]bool{},
			lineages: map[relocate.Lineage][]candidate{}, free: map[cluster.Link]bool{}}
		return s.find(ctx, lost)
	})
}

// namesAreSound reports whether all name servers are open and undamaged, so that they can list all
// objects that they refer to.
func (r *run) namesAreSound(ctx context.Context) bool {
	if r.wanted != nil { // collectNames has checked the name servers
		return true
	}
	for _, id := range r.o.Volume.Names {
		if n := r.names[id]; n == nil || n.checkLinks(ctx) != nil {
			return false
		}
	}
	return true
}

// rebuildMoved recovers moved objects that are in no object tree, because they were deleted after
// the move, or because the tree was lost together with the names. It finds them by the headers of
// their blocks. A header has the object's id, and with it the lineage: the part of an id that a
// move keeps.
func (r *run) rebuildMoved(ctx context.Context) error {
	// r.wanted has the objects that a rebuild must recover. It is nil if the names could not be
	// collected.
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

	// Rebuild each server that has ever had an object with the lineage of a lost object.
	rebuilt := false
	for _, id := range r.o.Volume.Objects() {
		s := r.objects[id]
		excluded := len(r.o.Only) > 0 && !slices.Contains(r.o.Only, id)
		if s == nil || excluded {
			continue
		}
		r.begin("search the free blocks of object server %s for objects that have moved", id)
		// EachTrace reports the object of each block that was ever written, even of a freed one.
		// Add those with a lost lineage to r.wanted, and skip the rebuild if none was added.
		before := len(r.wanted[id])
		err := s.EachTrace(ctx, func(o cluster.ObjectID) {
			if lost[relocate.LineageOf(o)] {
				// The size 0 marks an object without a name. It is no loss if such an object is
				// incomplete.
				const noLossIfIncomplete = 0
				r.want(cluster.Link{Server: id, Object: o}, noLossIfIncomplete)
			}
		})
		maySkip := r.o.SkipUnreadable && ctx.Err() == nil
		if err != nil && !maySkip {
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
	// Link the names to the recovered objects.
	return r.findMoved(ctx)
}

// search finds the moved objects for one batch of names whose objects are lost.
type search struct {
	*run
	lost     map[cluster.Link]bool            // the lost objects
	sizes    map[int64]bool                   // the sizes of the lost objects
	lineages map[relocate.Lineage][]candidate // objects whose ids mark them as copies of a lost one, newest first
	unnamed  []candidate                      // objects that have the size of a lost one, and no name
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

// find links the names in lost to their moved objects, and reports how many it has linked on each
// name server.
func (s *search) find(ctx context.Context, lost []nameOf) error {
	const notRepaired, wasRepaired = false, true
	// Collect what to search for, and list the objects that may fit.
	var keys []keyOf
	seen := map[keyOf]bool{}
	for _, n := range lost {
		s.lost[n.link] = true
		s.sizes[n.size] = true
		// The empty list marks the lineage as wanted. listCandidates fills the list.
		s.lineages[relocate.LineageOf(n.link.Object)] = nil
		if k := (keyOf{n.server, n.Bucket, n.Key}); !seen[k] {
			seen[k] = true
			keys = append(keys, k)
		}
	}
	if err := s.listCandidates(ctx); err != nil {
		return err
	}
	// Prepare the search by content, whose candidates are the objects without a name.
	s.contents.fill(s.unnamed, s.lineages)

	// Repair the keys in parallel, and count the linked names of each name server.
	moved := map[cluster.ServiceID]int64{}
	var all errgroup.Group
	all.SetLimit(keysAtOnce)
	for _, k := range keys {
		all.Go(func() error {
			n, err := s.repairKey(ctx, k)
			// A key that has moved to another name server, or whose bucket is being deleted, needs
			// no bytes.
			kind := fault.KindOf(err)
			obsolete := kind == fault.Elsewhere || kind == fault.NoBucket
			if obsolete || ctx.Err() != nil {
				err = nil
			}
			if err != nil {
				s.problem(k.server, notRepaired,
					fmt.Errorf("key %q cannot get the bytes that have moved: %w", k.key, err))
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			moved[k.server] += n
			// After a failure, the search does not count as complete.
			s.searched = s.searched && err == nil
			return ctx.Err()
		})
	}
	err := all.Wait()
	for _, id := range slices.Sorted(maps.Keys(moved)) {
		if n := moved[id]; n > 0 {
			s.moved += n
			s.problem(id, wasRepaired, fault.New(fault.Corrupt, "names whose bytes had moved to another place: %d", n))
		}
	}
	return err
}

// listCandidates lists the objects that have the size of a lost object, on all open object servers.
// It passes them to addCandidates in batches, which sorts them into s.lineages, s.unnamed and
// s.free.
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
		if fault.KindOf(err) == fault.Corrupt { // checkServers reports the damaged tree
			// The search does not count as complete.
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
	// An id begins with its time, so this puts the newest object first.
	for _, list := range s.lineages {
		slices.SortFunc(list, func(a, b candidate) int { return bytes.Compare(b.link.Object[:], a.link.Object[:]) })
	}
	return nil
}

// addCandidates asks all name servers what refers to a batch of objects of one object server. It
// adds an object to s.lineages if its id marks it as a copy of a lost object, to s.unnamed if it
// has no name, and to s.free if not even a guard or the garbage queue refers to it.
func (s *search) addCandidates(ctx context.Context, server cluster.ServiceID, batch []candidate) error {
	ids := make([]cluster.ObjectID, len(batch))
	for i, c := range batch {
		ids[i] = c.link.Object
	}
	named := map[cluster.ObjectID]bool{}
	// Each name server narrows the list "free" down to the objects that it does not know.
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
		// The map s.lineages has a key for the lineage of each lost object, and no other keys.
		if list, ok := s.lineages[lineage]; ok {
			s.lineages[lineage] = append(list, c)
		}
		if !named[c.link.Object] {
			s.unnamed = append(s.unnamed, c)
		}
	}
	return nil
}

// repairKey links the lost versions and parts of a key to their moved objects. It searches by
// lineage first, the part of an id that a move keeps, and then by content. It returns how many
// objects it has found.
func (s *search) repairKey(ctx context.Context, k keyOf) (found int64, err error) {
	contents, err := s.names[k.server].ContentsOf(k.bucket, k.key)
	if err != nil {
		return 0, err
	}
	// The map has the versions that have got a new object. Their storage classes are corrected at
	// the end.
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

// byLineage returns the newest copy of the lost object o: an object of the same size and lineage,
// which is the part of an id that a move keeps. ok is false if o is not lost, if there is no such
// object, or if several differ in their checksums.
func (s *search) byLineage(ctx context.Context, o cluster.Piece) (from cluster.Link, ok bool) {
	if !s.lost[o.Content] {
		return from, false
	}
	var first cluster.ObjectInfo
	// The candidates are sorted newest first, so the first one that fits is the result.
	for _, c := range s.lineages[relocate.LineageOf(o.Content.Object)] {
		info, err := s.objects[c.link.Server].StatObject(ctx, c.link.Object)
		switch {
		case err != nil || info.Size != o.Size:
			// This object is no candidate.
		case !ok:
			from = c.link
			first = info
			ok = true
		// Two candidates differ. One of them comes from a failed copy, and it is not known which.
		case info != first:
			return cluster.Link{}, false
		}
	}
	return from, ok
}

// attach replaces the lost object c.Objects[i] of key k by the object "from". If something else
// refers to "from" already, the name gets a clone of it.
func (s *search) attach(ctx context.Context, k keyOf, c *relocate.Content, i int, from cluster.Link) error {
	o := &c.Objects[i]
	r := cluster.ReplaceLinkRequest{Bucket: k.bucket, Key: k.key, Old: o.Content, New: from}
	// Part 0 stands for a version without parts.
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

	// A later rebuild must keep the new object, and need not search for the old one.
	if s.wanted != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.wanted[r.Old.Server], r.Old.Object)
		s.want(r.New, o.Size)
	}
	return nil
}

// take reserves an object for one name. It returns false if something refers to the object, or if
// it was taken before.
func (s *search) take(l cluster.Link) bool {
	s.freeMu.Lock()
	defer s.freeMu.Unlock()
	free := s.free[l]
	delete(s.free, l)
	return free
}

// correctClasses updates the storage class of each changed version whose objects are all in one
// other class. Otherwise the version would promise the redundancy of a class that its bytes have
// left.
func (s *search) correctClasses(ctx context.Context, k keyOf, contents []relocate.Content,
	changed map[cluster.VersionID]bool) error {
	// Find the class that each version names, and the one in which its objects are stored. A
	// version whose objects are in several classes, or in none, is left alone.
	type classes struct{ named, stored uint8 }
	versions := map[cluster.VersionID]classes{}
	for i := range contents {
		c := &contents[i]
		for _, o := range c.Objects {
			class, _, found := s.o.Volume.ClassOf(o.Content.Server)
			earlier, seen := versions[c.Version]
			mixed := seen && earlier.stored != class
			if !found || mixed {
				changed[c.Version] = false
			}
			versions[c.Version] = classes{c.Class, class}
		}
	}
	for version, c := range versions {
		// The zero version stands for a running upload.
		if !changed[version] || version.IsZero() || c.named == c.stored {
			continue
		}
		if err := s.names[k.server].CorrectClass(ctx, k.bucket, k.key, version, c.stored); err != nil {
			return err
		}
	}
	return nil
}
