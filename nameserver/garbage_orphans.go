package nameserver

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// UnknownLinks implements [cluster.NameServer]. It finds orphans: objects to which nothing refers.
func (s *Server) UnknownLinks(ctx context.Context, server cluster.ServiceID, ids []cluster.ObjectID) (
	[]cluster.ObjectID, error) {
	if err := s.Unconfirmed(); err != nil {
		return nil, err
	}
	ids, err := sortedObjectsOf(server, ids)
	if err != nil {
		return nil, err
	}
	// Objects that were created before completeness.sinceMs are never reported, because their names
	// may have been lost.
	ids = s.completeness.Load().covered(ids)
	if len(ids) == 0 {
		return nil, nil
	}
	ctx, cancel := s.untilClose(ctx)
	defer cancel()

	// Refuse guards for the objects while they are examined, so that an orphan stays an orphan.
	finish := s.suspects.start(server, ids)
	orphans, err := s.findOrphans(ctx, server, ids)
	if err != nil {
		finish(nil)
		return nil, err
	}
	if !finish(slices.Clone(orphans)) { // cloned, because the reply belongs to the caller
		return nil, fault.New(fault.Stale, "another search for orphans of object server %s has started", server)
	}
	return orphans, nil
}

// Unnamed returns the elements of ids to which nothing refers, for reports. Unlike UnknownLinks, it
// ignores that names may be missing, and it does not block new guards for these objects. So its
// result must not be used to delete anything.
func (s *Server) Unnamed(ctx context.Context, server cluster.ServiceID, ids []cluster.ObjectID) (
	[]cluster.ObjectID, error) {
	ids, err := sortedObjectsOf(server, ids)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	ctx, cancel := s.untilClose(ctx)
	defer cancel()
	return s.findOrphans(ctx, server, ids)
}

// sortedObjectsOf checks ids, and returns a sorted copy without duplicates.
func sortedObjectsOf(server cluster.ServiceID, ids []cluster.ObjectID) ([]cluster.ObjectID, error) {
	if err := checkObjectsOf(server, ids, cluster.MaxUnknownLinks); err != nil {
		return nil, err
	}
	ids = slices.Clone(ids)
	slices.SortFunc(ids, compareIDs)
	return slices.Compact(ids), nil
}

func compareIDs(a, b cluster.ObjectID) int { return bytes.Compare(a[:], b[:]) }

// findOrphans returns those of ids to which nothing refers. ids must be sorted.
func (s *Server) findOrphans(ctx context.Context, server cluster.ServiceID, ids []cluster.ObjectID) (
	orphans []cluster.ObjectID, err error) {
	// A view shows only durable changes, but Guard returns before its change is durable. This empty
	// update waits until all guards that were accepted so far are durable.
	if err := s.store.Update(ctx, func(*store.Tx) error { return nil }); err != nil {
		return nil, err
	}
	err = s.view(func(snap *store.Snapshot) (err error) {
		orphans, err = unreferenced(ctx, snap, server, ids)
		return err
	})
	return orphans, err
}

// untilClose returns a context that also ends when the server closes. Close waits for running
// reads, so long ones must stop.
func (s *Server) untilClose(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.run, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// suspectedOrphans are the objects that UnknownLinks is examining, or has recently found to be
// orphans. Guards for them are refused. There is one batch of suspects per object server.
//
// Refusing guards makes sure that an orphan stays an orphan. A link enters the tables only as a
// guard. From there it moves to a version or a part, and then to the garbage queue, each time
// atomically. It leaves the queue only when the object is deleted. So while no new guard can come,
// a link that is missing in one state of the store is missing in all later states. Every link that
// is not a guard is in the link index.
type suspectedOrphans struct {
	// busy is the number of batches. While it is 0, a new guard is checked without locking mu.
	busy atomic.Int32

	mu      sync.Mutex
	batches map[cluster.ServiceID]*suspectedBatch
}

// suspectedBatch has the suspected orphans of one object server.
type suspectedBatch struct {
	ids   []cluster.ObjectID // the suspected orphans, in ascending order
	until time.Time          // when the batch expires; zero while UnknownLinks is still running
}

func (b *suspectedBatch) expired() bool { return !b.until.IsZero() && time.Now().After(b.until) }

// start records ids as the suspected orphans of an object server, in place of any earlier ones. ids
// must be sorted. Call finish with the orphans that were found: only they remain suspects, for
// cluster.UnknownFor. finish returns false if another call of start has replaced the batch
// meanwhile.
func (x *suspectedOrphans) start(server cluster.ServiceID, ids []cluster.ObjectID) (
	finish func(orphans []cluster.ObjectID) bool) {
	b := &suspectedBatch{ids: ids}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.batches == nil {
		x.batches = make(map[cluster.ServiceID]*suspectedBatch)
	}
	for id, old := range x.batches {
		if old.expired() {
			delete(x.batches, id)
		}
	}
	x.batches[server] = b
	x.busy.Store(int32(len(x.batches)))
	return func(orphans []cluster.ObjectID) bool {
		x.mu.Lock()
		defer x.mu.Unlock()
		if x.batches[server] != b {
			return false
		}
		b.ids = orphans
		b.until = time.Now().Add(cluster.UnknownFor)
		if len(orphans) == 0 {
			delete(x.batches, server)
		}
		x.busy.Store(int32(len(x.batches)))
		return true
	}
}

// has reports whether an object is suspected to be an orphan, so that a guard for it is refused.
func (x *suspectedOrphans) has(l cluster.Link) bool {
	// x.busy is the number of batches of suspects. Without any, there is no need to take the lock.
	if x.busy.Load() == 0 {
		return false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	b := x.batches[l.Server]
	if b == nil || b.expired() {
		return false
	}
	_, ok := slices.BinarySearchFunc(b.ids, l.Object, compareIDs)
	return ok
}
