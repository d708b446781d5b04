// Package fsck verifies the services of a volume together. [RunOnline] calls the servers of a
// running volume, and changes nothing (online.go). [Run] owns all services of a stopped volume, and
// can repair them. Both verify that
//
//   - the files of each server keep their invariants: each used block belongs to one object,
//     bitmaps match the object tree, and tables match each other;
//   - the slot table leads to the name servers that have the names;
//   - each name has its own bytes, of the right size;
//   - no object that is older than a guard is without a name.
//
// Opening a service recovers it, as a start does, and gives it a new generation. Without
// [Options.Repair] and [Options.Rebuild] nothing else is written, except the loss records that
// ostor status shows. With either option, names that were restored from a backup are linked to
// their objects again, if these have moved since the backup (moved.go). Repair also fetches damaged
// and lost objects from backups (repair.go).
package fsck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/loss"
	"ostor/nameserver"
	"ostor/objserver"
)

// Owner holds the ownership of a service. A lease.Lease is an Owner.
type Owner interface {
	store.Owner
	Release(ctx context.Context) error // records that the owner has stopped cleanly
	Close() error
}

// Options of [Run]. FS, Volume and Own are required.
type Options struct {
	FS     fsbackend.FS
	Volume discovery.Volume

	// Own takes the ownership of a service. Its error must name the service.
	Own func(ctx context.Context, id cluster.ServiceID) (Owner, error)

	// Payloads also reads every byte of every object.
	Payloads bool
	// Repair corrects wrong region records from the object tree. It also moves objects without a
	// name to the trash, unless the volume has implausibly many of them (see package objserver).
	Repair bool
	// RepairLog returns the log that records the repairs of an object server's objects. If it is
	// set, Repair also repairs damaged and lost objects. Their bytes come from Backups, unless that
	// is nil (repair.go).
	RepairLog func(cluster.ServiceID) objserver.RepairLog
	Backups   cluster.Backups
	// BelieveOrphans moves objects without a name to the trash even if there are many.
	BelieveOrphans bool
	OrphanAge      time.Duration // objects younger than this may be without a name; 0 = 48 h

	// Rebuild makes new object trees for object servers that cannot be opened, or that lack the
	// bytes of a name (rebuild.go). It needs all name servers, and none of them may be damaged.
	Rebuild bool
	// Only limits Rebuild to these object servers, and rebuilds them even if they can be opened.
	Only []cluster.ServiceID
	// SkipUnreadable makes a rebuild leave out objects with a block that the file system cannot
	// read. Without this option, such a block makes the rebuild fail.
	SkipUnreadable bool
	// Rebuilt is called after each rebuild, before its lost objects are reported as problems. May
	// be nil.
	Rebuilt func(cluster.ServiceID, objserver.RebuildReport)

	// ObjectKey returns the key that encrypts the keys of objects, by its id. It helps to recognise
	// encrypted objects that have moved (moved_content.go). May be nil.
	ObjectKey func(ctx context.Context, id [8]byte) ([]byte, error)

	// Progress is called with each step of the check. May be nil.
	Progress func(step string)
	// Reading is called before the contents of objects are read, with their total size. It is
	// called with 0 afterwards. May be nil.
	Reading func(bytes int64)

	Objects func() objserver.Options // lets tests preset the options of object servers; nil for the defaults
	Logger  *slog.Logger             // nil discards the log

	nameSegmentBytes int64 // lets tests set the size of the name servers' log segments; 0 for the default
}

// Problem is damage or a contradiction that the check has found. Repaired says that the check has
// also removed it.
type Problem struct {
	Service  cluster.ServiceID
	Err      error
	Repaired bool
}

// Summary has the totals of Run.
type Summary struct {
	Services, Objects, Links int64 // Objects does not count the objects in the trash
	Trash                    int64 // objects in the trash
	Problems, Repaired       int64 // Problems includes those that were repaired
	Orphans                  objserver.OrphanReport
}

// Run checks a volume and calls report for each problem. It returns an error only if the check
// itself fails. Data of a newer ostor is such a failure, and not a problem. If the check went on,
// objects whose names it cannot read would look like orphans, and names whose objects it cannot
// read would look lost.
func Run(ctx context.Context, o Options, report func(Problem)) (s Summary, err error) {
	r, err := newRun(o, report)
	if err != nil {
		return s, err
	}
	// The result is set here, so that it is complete after an error too.
	defer func() {
		r.sum.Services = int64(len(r.names) + len(r.objects))
		err = errors.Join(err, r.close(ctx))
		s = r.sum
	}()
	steps := []func(context.Context) error{r.openNames, r.checkSlots, r.openObjects, r.repairMoved, r.rebuildMissing,
		r.rebuildMoved, r.checkServers, r.refillMissing, r.checkNames, r.recordLosses, r.checkOrphans}
	for _, step := range steps {
		if err := step(ctx); r.newer != nil || err != nil {
			return r.sum, cmp.Or(r.newer, err)
		}
	}
	return r.sum, nil
}

func newRun(o Options, report func(Problem)) (*run, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	// After an unfinished restore, the name servers are at different points in time. The difference
	// would look like lost objects and orphans.
	if err := discovery.CheckRestored(o.FS, o.Volume.ID); err != nil {
		return nil, err
	}
	return &run{o: o, report: report, objects: map[cluster.ServiceID]*objectServer{},
		names: map[cluster.ServiceID]*nameServer{}, damaged: map[cluster.ServiceID]bool{}}, nil
}

// These budgets of memory are for all services together. Each service gets an equal share, but at
// least 1 MiB of cache and 4 MiB of memtable. So the memory of a check hardly depends on the size
// of the volume.
const (
	cacheBytes    = 96 << 20
	memtableBytes = 64 << 20
	bufferBytes   = 16 << 20
)

// share returns each service's equal part of an amount of memory, in bytes. The result is never
// less than least.
func (r *run) share(budget, least int64) int64 {
	return max(least, budget/int64(len(r.o.Volume.Names)+len(r.o.Volume.Objects())))
}

// begin tells the user about the next step.
func (r *run) begin(format string, args ...any) {
	if r.o.Progress != nil {
		r.o.Progress(fmt.Sprintf(format, args...))
	}
}

// reading tells the user how many bytes of objects are about to be read. 0 says that the reading
// has ended.
func (r *run) reading(bytes int64) {
	if r.o.Reading != nil {
		r.o.Reading(bytes)
	}
}

// run is the state of one check of a stopped volume.
type run struct {
	o        Options
	mu       sync.Mutex // serializes calls of problem, which come from several goroutines
	report   func(Problem)
	newer    error // the first error about data of a newer ostor
	sum      Summary
	objects  map[cluster.ServiceID]*objectServer // the object servers that are open
	names    map[cluster.ServiceID]*nameServer   // the name servers that are open
	unopened bool                                // a service could not be opened
	damaged  map[cluster.ServiceID]bool          // object servers on which a check found something wrong

	// wanted has the objects that a rebuild must recover, with their sizes, by object server. It is
	// nil until collectNames has succeeded. An object has the size 0 if no name needs it, so that
	// it is no loss if the rebuild finds it incomplete.
	wanted map[cluster.ServiceID]map[cluster.ObjectID]int64
	// lost has the objects that a rebuild has found incomplete, each with the reason.
	lost map[cluster.Link]error
	// unsure says that wanted may be incomplete, so that a rebuild must keep the old files. That is
	// so if a name server may lack names (nameserver.Server.Unconfirmed), or if its links may lead
	// to objects that have moved.
	unsure bool

	moved      int64         // number of names that were linked to their moved objects
	searched   bool          // the search for moved objects has covered all services
	unreadable []loss.Record // loss records for the names whose objects are damaged

	counting bool                // the running search for orphans only counts them: see allNames
	unnamed  cluster.OrphanCount // the orphans of all object servers together
}

// objectServer is an open object server.
type objectServer struct {
	*objserver.Server
	owner Owner
}

// nameServer is an open name server.
type nameServer struct {
	*nameserver.Server
	owner Owner
	slotShare
}

// problem counts and reports a problem of a service. Once the check has met data of a newer ostor,
// it reports nothing more, because its findings may be wrong.
func (r *run) problem(id cluster.ServiceID, repaired bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.newer == nil && fault.IsNewer(err) {
		r.newer = fmt.Errorf("service %s: %w", id, err)
	}
	if r.newer != nil {
		return
	}
	r.sum.Problems++
	if repaired {
		r.sum.Repaired++
	}
	r.report(Problem{id, err, repaired})
}

// own takes the ownership of a service. If the service's directory lacks files that it once had,
// own reports a problem, and returns neither an owner nor an error.
func (r *run) own(ctx context.Context, id cluster.ServiceID) (discovery.ServiceHistory, Owner, error) {
	const notRepaired = false
	past, err := discovery.CheckService(r.o.FS, id)
	if errors.Is(err, fault.Precondition) {
		r.unopened = true
		r.problem(id, notRepaired, fmt.Errorf("cannot be opened: %w", err))
		return past, nil, nil
	}
	if err != nil {
		return past, nil, err
	}
	owner, err := r.o.Own(ctx, id)
	return past, owner, err
}

// openNames opens every name server, and reports a problem for each one that cannot be opened. It
// returns an error if another process owns one of them.
func (r *run) openNames(ctx context.Context) error {
	const notRepaired = false
	for _, id := range r.o.Volume.Names {
		r.begin("open name server %s", id)
		past, owner, err := r.own(ctx, id)
		if err != nil {
			return err
		}
		if owner == nil {
			continue
		}
		// Each server gets an equal share of the memory, but at least 1 MiB of cache and 4 MiB of
		// memtable.
		srv, err := nameserver.Open(ctx, nameserver.Options{FS: r.o.FS, Dir: discovery.ServiceDir(id), Owner: owner,
			Served: uint64(past.Generation), Objects: noObjects{}, Logger: r.o.Logger, Tool: true,
			CacheBytes: r.share(cacheBytes, 1<<20), MemtableBytes: r.share(memtableBytes, 4<<20),
			SegmentBytes: r.o.nameSegmentBytes})
		if err != nil {
			if err := abandon(ctx, owner, err); err != nil || ctx.Err() != nil {
				return errors.Join(ctx.Err(), err)
			}
			r.unopened = true
			r.problem(id, notRepaired, fmt.Errorf("cannot be opened: %w", err))
			continue
		}
		r.names[id] = &nameServer{Server: srv, owner: owner}
	}

	// Work out which names each of the servers answers for.
	r.refreshSlots()
	r.shareSlots()
	return nil
}

// openObjects opens every object server, and rebuilds the servers in Options.Only first.
func (r *run) openObjects(ctx context.Context) error {
	if err := r.checkOnly(); err != nil {
		return err
	}
	for _, id := range r.o.Volume.Objects() {
		if r.o.Rebuild && slices.Contains(r.o.Only, id) {
			if err := r.rebuild(ctx, id); err != nil {
				return err
			}
		}
		if err := r.openObject(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// objectOptions returns the options for an object server that runs no background jobs.
func (r *run) objectOptions(id cluster.ServiceID, past discovery.ServiceHistory, owner Owner) objserver.Options {
	var opts objserver.Options
	if r.o.Objects != nil {
		opts = r.o.Objects()
	}
	opts.FS = r.o.FS
	opts.Dir = discovery.ServiceDir(id)
	opts.Owner = owner
	opts.ID = id
	opts.Logger = r.o.Logger
	// A negative interval turns the job off.
	opts.JanitorEvery = -1
	opts.ScrubEvery = -1
	opts.OrphanEvery = -1
	opts.OrphanAge = r.o.OrphanAge
	opts.CacheBytes = r.share(cacheBytes, 1<<20)
	opts.MemtableBytes = r.share(memtableBytes, 4<<20)
	opts.BufferBytes = r.share(bufferBytes, 1<<20)
	opts.Served = uint64(past.Generation)
	opts.Names = r.allNames
	opts.BelieveOrphans = r.o.BelieveOrphans
	opts.Repairs = r.repairOptions(id)
	// checkOrphans adds up the orphans of the whole volume before any server moves one to the
	// trash.
	opts.Tally = func(context.Context, cluster.OrphanCount) (cluster.OrphanCount, error) { return r.unnamed, nil }
	return opts
}

// openObject opens an object server, and adds it to r.objects. A server that cannot be opened is
// reported as a problem, and is no error.
func (r *run) openObject(ctx context.Context, id cluster.ServiceID) error {
	r.begin("open object server %s", id)
	srv, owner, err := r.tryObject(ctx, id)
	if err != nil {
		return err
	}
	if srv == nil { // tryObject has reported the problem
		return nil
	}
	r.objects[id] = &objectServer{srv, owner}
	return nil
}

// tryObject opens an object server. If the server's tree is lost and the options allow it,
// tryObject rebuilds the server and tries once more. If the server cannot be opened, it reports a
// problem and returns nil.
func (r *run) tryObject(ctx context.Context, id cluster.ServiceID) (*objserver.Server, Owner, error) {
	const notRepaired = false
	mayRebuild := r.o.Rebuild && len(r.o.Only) == 0
	for {
		// Take the ownership of the service. "past" is its history. Without an owner and an error,
		// the service's directory lacks files, which r.own has reported.
		past, owner, err := r.own(ctx, id)
		if err != nil || owner == nil {
			return nil, nil, err
		}
		srv, err := objserver.Open(ctx, r.objectOptions(id, past, owner))
		if err == nil {
			return srv, owner, nil
		}
		if cerr := abandon(ctx, owner, err); cerr != nil {
			return nil, nil, cerr
		}
		// Give up, unless the server lacks its tree and a rebuild is still allowed.
		if !mayRebuild || !objserver.NoTree(err) {
			r.unopened = true
			r.problem(id, notRepaired, fmt.Errorf("cannot be opened: %w", err))
			return nil, nil, ctx.Err()
		}
		if err := r.rebuild(ctx, id); err != nil {
			return nil, nil, err
		}
		mayRebuild = false
	}
}

// noObjects stands in for the object servers, and is always unavailable. It keeps name servers from
// collecting garbage during the check.
type noObjects struct{}

func (noObjects) ObjectServer(id cluster.ServiceID) (cluster.ObjectServer, error) {
	return nil, fault.New(fault.Unavailable, "object server %s is being checked", id)
}

// allUnnamed wraps a name server for counting orphans. It reports every object without a name, even
// if the server may have lost that name. So its answers must not be used to delete anything.
type allUnnamed struct{ *nameserver.Server }

// UnknownLinks returns those of ids to which nothing on this name server refers.
func (c allUnnamed) UnknownLinks(ctx context.Context, server cluster.ServiceID,
	ids []cluster.ObjectID) ([]cluster.ObjectID, error) {
	return c.Unnamed(ctx, server, ids)
}

// ListLinks lists those objects in a range of ids to which a name on this name server refers.
func (c allUnnamed) ListLinks(ctx context.Context, server cluster.ServiceID, after, last cluster.ObjectID) (
	cluster.LinkPage, error) {
	return c.ListNamed(ctx, server, after, last)
}

// allNames returns the name servers for an object server's search for orphans. It fails unless all
// of them are open.
func (r *run) allNames() (all []cluster.NameServer, err error) {
	for _, id := range r.o.Volume.Names {
		switch n := r.names[id]; {
		case n == nil:
			// This name server could not be opened, which is reported below.
		case r.counting:
			all = append(all, allUnnamed{n.Server})
		default:
			all = append(all, n.Server)
		}
	}
	if len(all) < len(r.o.Volume.Names) {
		return nil, fault.New(fault.Unavailable, "not every name server could be opened")
	}
	return all, nil
}

// openedObjects yields the object servers that are open, in the order of the volume.
func (r *run) openedObjects(yield func(cluster.ServiceID, *objectServer) bool) {
	for _, id := range r.o.Volume.Objects() {
		if s := r.objects[id]; s != nil && !yield(id, s) {
			return
		}
	}
}

// checkServers verifies each service by itself, and repairs object servers.
func (r *run) checkServers(ctx context.Context) error {
	if r.o.Payloads {
		// Tell the user how many bytes will be read. The deferred call with 0 says that the reading
		// has ended.
		defer r.reading(0)
		var all int64
		for _, s := range r.objects {
			all += s.Stats().LiveBytes
		}
		r.reading(all)
	}
	for id, s := range r.openedObjects {
		if err := r.checkObjectServer(ctx, id, s); err != nil {
			return err
		}
	}
	if r.wanted != nil {
		return nil // For a rebuild, collectNames has set r.wanted and checked the name servers.
	}
	for _, id := range r.o.Volume.Names {
		if n := r.names[id]; n != nil {
			r.begin("check name server %s", id)
			if err := r.checkNameServer(ctx, id, n); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkObjectServer verifies an object server, and reports its problems. With Options.Repair it
// repairs damaged objects and wrong region records.
func (r *run) checkObjectServer(ctx context.Context, id cluster.ServiceID, s *objectServer) error {
	const notRepaired = false
	r.begin("check object server %s", id)
	found := r.repairObjects(ctx, id, s) // the problems that are left, joined
	if err := ctx.Err(); err != nil {
		return err
	}
	if found == nil {
		return nil
	}
	if fault.IsNewer(found) {
		return fmt.Errorf("service %s: %w", id, found)
	}
	r.damaged[id] = true

	fixed := 0
	if r.o.Repair {
		var err error
		fixed, err = s.RepairRegions(ctx)
		if err != nil {
			r.problem(id, notRepaired, err)
		}
	}
	if fixed == 0 {
		r.problems(id, notRepaired, found)
		return nil
	}

	// The server still has the old region records in memory, so open it again. The problems count
	// as repaired if a second check finds nothing.
	if err := r.closeObject(ctx, id); err != nil {
		return err
	}
	if err := r.openObject(ctx, id); err != nil {
		return err
	}
	s = r.objects[id]
	repaired := s != nil && r.repairObjects(ctx, id, s) == nil
	r.problems(id, repaired, found)
	return nil
}

// checkNameServer verifies a name server. First it finishes the server's interrupted work: a move
// of slots, and the building of its usage counters and link index, which searches for orphans need.
// With Options.Repair it rebuilds a wrong index and wrong counters.
func (r *run) checkNameServer(ctx context.Context, id cluster.ServiceID, n *nameServer) error {
	// To finish a move of slots, ResolveMove needs the name server that receives them. The function
	// returns that server, or nil if it is not open.
	err := n.ResolveMove(ctx, id, func(to cluster.ServiceID) cluster.SlotReceiver {
		if other := r.names[to]; other != nil {
			return other
		}
		return nil
	})
	// SweepSlots removes what is left of the slots that have moved away.
	if err == nil {
		err = n.SweepSlots(ctx)
	}
	if err == nil {
		err = errors.Join(n.BuildLinks(ctx), n.CountUsage(ctx))
	}
	if err == nil {
		err = n.Check(ctx)
	}
	repaired := false
	canRebuild := errors.Is(err, nameserver.ErrLinkIndex) || errors.Is(err, nameserver.ErrUsage)
	if canRebuild && r.o.Repair {
		repaired = n.RebuildLinks(ctx) == nil && n.RecountUsage(ctx) == nil && n.Check(ctx) == nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		r.problems(id, repaired, err)
	}
	return nil
}

// checkObject runs an object server's own check. With Options.Payloads, that reads all objects too.
func (r *run) checkObject(ctx context.Context, s *objectServer) error {
	if r.o.Payloads {
		return s.Scrub(ctx)
	}
	return s.Check(ctx)
}

// problems reports err as a problem. If err was made by errors.Join, it reports each of its errors
// separately.
func (r *run) problems(id cluster.ServiceID, repaired bool, err error) {
	if j, ok := err.(interface{ Unwrap() []error }); ok { //nolint:errorlint // only a join itself
		for _, e := range j.Unwrap() {
			r.problems(id, repaired, e)
		}
		return
	}
	r.problem(id, repaired, err)
}

// checkOrphans finds objects without a name. It counts them on all object servers before it moves
// any to the trash.
func (r *run) checkOrphans(ctx context.Context) error {
	const notRepaired = false
	fresh := map[cluster.ServiceID]int64{} // each server's number of orphans that are not in the trash yet
	r.counting = true
	for id, s := range r.openedObjects {
		st := s.Stats()
		r.sum.Objects += st.Objects - st.TrashedObjects
		r.sum.Trash += st.TrashedObjects
		r.begin("search object server %s for objects without a name", id)
		c, n, err := s.CountOrphans(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			r.problem(id, notRepaired, err)
			continue
		}
		r.unnamed = r.unnamed.Add(c)
		fresh[id] = n
	}
	r.counting = false
	r.sum.Orphans.Examined = r.unnamed.Examined

	// With the total known, report the orphans of each server, or move them to the trash.
	for _, id := range r.o.Volume.Objects() {
		if fresh[id] == 0 {
			continue
		}
		if err := r.orphansOf(ctx, id, fresh[id]); err != nil {
			return err
		}
	}
	return nil
}

// orphansOf reports that an object server has n objects without a name. With Options.Repair it
// moves them to the trash.
func (r *run) orphansOf(ctx context.Context, id cluster.ServiceID, n int64) error {
	const notRepaired, wasRepaired = false, true
	if !r.o.Repair {
		r.sum.Orphans.Kept += n
		r.problem(id, notRepaired, fault.New(fault.Corrupt, "%d objects have no name", n))
		return nil
	}
	got, err := r.objects[id].FreeOrphans(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	r.sum.Orphans.Trashed += got.Trashed
	r.sum.Orphans.Freed += got.Freed
	r.sum.Orphans.FreedBytes += got.FreedBytes
	// Objects that have gone to the trash do not count as objects, and those that were freed have
	// left the trash.
	r.sum.Objects -= got.Trashed
	r.sum.Trash += got.Trashed - got.Freed
	if got.Trashed > 0 {
		r.problem(id, wasRepaired,
			fault.New(fault.Corrupt, "%d objects without a name were moved to the trash", got.Trashed))
	}

	// Report the orphans that the server has not moved to the trash.
	left := n - got.Trashed
	r.sum.Orphans.Kept += left
	switch {
	case err != nil:
		r.problem(id, notRepaired, err)
	case left > 0:
		r.problem(id, notRepaired, fault.New(fault.Corrupt,
			"%d objects have no name. A name server may have lost their names, so they are kept until you "+
				"confirm its names with ostor ctl confirm-names", left))
	}
	return nil
}

// closeObject stops an object server.
func (r *run) closeObject(ctx context.Context, id cluster.ServiceID) error {
	s := r.objects[id]
	delete(r.objects, id)
	return stopService(ctx, id, s.Server, s.owner)
}

// close stops every service cleanly.
func (r *run) close(ctx context.Context) (err error) {
	ctx = context.WithoutCancel(ctx)
	for id, n := range r.names {
		err = errors.Join(err, stopService(ctx, id, n.Server, n.owner))
	}
	for id := range r.objects {
		err = errors.Join(err, r.closeObject(ctx, id))
	}
	return err
}

// stopService closes the server s, and gives up its ownership. It records a clean stop only if the
// server has closed without an error.
func stopService(ctx context.Context, id cluster.ServiceID, s interface{ Close(context.Context) error },
	owner Owner) error {
	err := s.Close(ctx)
	if err != nil {
		owner.Fail(err)
	} else {
		err = owner.Release(context.WithoutCancel(ctx))
	}
	err = errors.Join(err, owner.Close())
	if err != nil {
		return fmt.Errorf("close service %s: %w", id, err)
	}
	return nil
}

// abandon gives up the ownership of a service that could not be opened or rebuilt. cause is the
// error of that attempt. It calls the owner's Abandon, as a lease.Lease has it, or else just closes
// the owner.
func abandon(ctx context.Context, owner Owner, cause error) error {
	if l, ok := owner.(interface {
		Abandon(context.Context, error) error
	}); ok {
		return l.Abandon(ctx, cause)
	}
	return owner.Close()
}
