package sim

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/lease"
	"ostor/fsck"
	"ostor/internal/cluster"
	"ostor/internal/testkit/fake"
	"ostor/objserver"
	"ostor/pools"
)

// checkConverged checks a cluster after the last write. Every service must have exactly one working
// owner. Garbage collection must leave only objects that have a name, and all invariants of the
// servers must hold. The caller then stops everything and runs fsck.
func (w *world) checkConverged(ctx context.Context) {
	// Find the one owner of each service.
	var live []*process
	for _, s := range w.svcs {
		var owners []*process
		for _, p := range s.living() {
			if p.serving.Load() && p.isOwner() {
				owners = append(owners, p)
			}
		}
		if len(owners) != 1 {
			w.violation("service %d: %d owners serve %v after the faults stopped", s.id, len(owners), calm)
			return
		}
		live = append(live, owners[0])
	}

	// Read and list all keys once more, so that the history has their final state.
	c := &s3client{w: w, rnd: newRand(w.seed)}
	for key := range allKeys {
		w.checkExpired(key, c.get(key))
	}
	// Each listing chooses its bucket and its parameters at random.
	for range 4 {
		c.list()
	}

	// Skip a day, so that the guards of abandoned writes expire.
	w.site.skew.Store(int64(25 * time.Hour))
	if err := w.collect(ctx, live); err != nil {
		w.violation("collect: %v", err)
		return
	}
	for key := range allKeys {
		c.get(key) // the collection must have kept the objects in use
	}

	// Wait for the last events and moves of slots, and let each server check itself.
	w.checkEvents()
	w.endMoves(ctx, live)
	for _, p := range live {
		if err := p.engine.Check(ctx); err != nil {
			w.violation("%v: check: %v", p, err)
		}
	}

	// Count the stored objects, for a comparison with what fsck finds.
	for _, p := range live {
		if p.objects != nil {
			w.site.stored += p.objects.Stats().Objects
		}
	}
	w.site.converged = true
}

// collect lets guards expire, empties the garbage queues and searches for orphans.
func (w *world) collect(ctx context.Context, live []*process) (err error) {
	for range 3 { // each round can add garbage for the next one
		for _, p := range live {
			if p.names != nil {
				err = errors.Join(err, p.names.CollectNow(ctx))
			}
		}
		if !w.sleep(2 * garbageDelay) {
			return nil
		}
	}

	// Wait until the objects without a name are old enough to count as orphans.
	if !w.sleep(2 * orphanAge) {
		return nil
	}
	// The first search moves orphans to the trash, and the second deletes them.
	for range 2 {
		for _, p := range live {
			if p.objects != nil {
				r, e := p.objects.FreeOrphans(ctx)
				w.n.orphans.Add(r.Freed)
				err = errors.Join(err, e, p.objects.Checkpoint(ctx))
			}
		}
		if !w.sleep(2 * trashFor) {
			return nil
		}
	}
	return err
}

// fsck checks the volume as a power cut at the end of the run would leave it. It also checks that
// no garbage is left: there must be as many objects as links.
func (w *world) fsck(ctx context.Context) {
	// fsck gets a copy of the storage without its unsynced data, and takes each service over from a
	// new host.
	fs := w.storage.fs.CrashClone(memfs.Nothing)
	local := memfs.New()
	clock := fake.RunningClock()
	clock.Advance(time.Since(w.start))
	sum, err := fsck.Run(ctx, fsck.Options{FS: fs, Volume: w.site.volume, Payloads: true, OrphanAge: time.Millisecond,
		Own: func(ctx context.Context, id cluster.ServiceID) (fsck.Owner, error) {
			// No host of the run has the id 99.
			return lease.Acquire(ctx, lease.Options{FS: fs, Dir: discovery.ServiceDir(id), Host: 99, Boot: 1,
				Local: local, Profile: profile, Clock: clock.Uptime(), Takeover: true,
				Logger: quiet})
		},
		Objects: func() objserver.Options {
			return objserver.Options{SmallBytes: 2000, BufferBytes: 4 << 20, SegmentBytes: 256 << 10, LogBytes: 2 << 20,
				MemtableBytes: 48 << 10, CacheBytes: 64 << 10,
				Geometry: func(pools.Pool) pools.Geometry { return pools.Geometry{BlocksPerRegion: 8, Regions: 2} }}
		}},
		func(p fsck.Problem) { w.violation("fsck: service %v: %v", p.Service, p.Err) })
	if err != nil {
		w.violation("fsck: %v", err)
		return
	}
	if stored := w.site.stored; sum.Objects != sum.Links || stored != sum.Objects {
		w.violation("fsck: %d objects for %d links, and the running servers had %d: garbage is left",
			sum.Objects, sum.Links, stored)
	}
	w.logf("fsck: %s", fmt.Sprintf("%+v", sum))
}
