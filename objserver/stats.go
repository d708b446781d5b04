package objserver

import (
	"context"
	"sync/atomic"

	"ostor/fsbackend/store"
	"ostor/pools"
)

// counters has the counts of events since Open. The fields of Stats describe them.
type counters struct {
	creates, reads, deletes atomic.Int64
	clones                  atomic.Int64
	createdBytes            atomic.Int64
	sweptBlocks, moved      atomic.Int64
	corrupt                 atomic.Int64

	orphanPasses, orphansExamined, orphansTrashed, orphansFreed, orphanBytes, orphansKept atomic.Int64

	emptied atomic.Int64

	scrubPasses, scrubbedObjects, scrubbedBytes, scrubDamaged, damagedNow atomic.Int64
}

// Stats has the present content of the server, and counters since Open.
type Stats struct {
	Objects   int64
	LiveBytes int64 // total size of all objects; bytes that clones share count once
	Allocated int64 // total size of the blocks that are in use or reserved
	Pinned    int   // objects that are being read

	Creates, Reads, Deletes int64 // successful operations; deletes of missing objects do not count
	Clones                  int64 // created clones, which share the blocks of another object
	CreatedBytes, ReadBytes int64
	CachedBytes             int64 // part of ReadBytes that came from the read cache
	SweptBlocks             int64 // blocks that sweeps wrote
	Moved                   int64 // objects that the janitor moved to other blocks
	EmptiedRegions          int64 // regions that the janitor emptied
	Corrupt                 int64 // reads that failed because of damage
	Repaired                int64 // objects that were repaired

	OrphanPasses    int64 // completed searches for orphans
	OrphansExamined int64 // objects that the name servers were asked about
	OrphansTrashed  int64 // orphans that were put into the trash
	OrphansFreed    int64 // orphans that were deleted
	OrphanBytes     int64 // total size of the deleted orphans
	OrphansKept     int64 // orphans that were not put into the trash, because there were too many

	TrashedObjects int64 // objects in the trash now
	TrashedBytes   int64

	ScrubPasses     int64 // completed scrubs
	ScrubbedObjects int64
	ScrubbedBytes   int64 // payload that scrubs have read from blocks
	ScrubDamaged    int64 // damaged objects found. Each scrub counts them again.
	DamagedObjects  int64 // damaged objects found by the last completed scrub, and not repaired

	Pools pools.Stats
	Store store.Stats
}

// UsedBytes implements [cluster.Sizer].
func (s *Server) UsedBytes(context.Context) (int64, error) { return s.liveBytes.Load(), nil }

// Stats returns the present values. They are read one after the other, so they may not fit
// together.
func (s *Server) Stats() Stats {
	n := &s.n
	st := Stats{
		Objects:   s.objects.Load(),
		LiveBytes: s.liveBytes.Load(),
		Pinned:    s.pins.count(),

		Creates:        n.creates.Load(),
		Reads:          n.reads.Load(),
		Deletes:        n.deletes.Load(),
		Clones:         n.clones.Load(),
		CreatedBytes:   n.createdBytes.Load(),
		ReadBytes:      s.readBytes.Load(),
		CachedBytes:    s.cachedBytes.Load(),
		SweptBlocks:    n.sweptBlocks.Load(),
		Moved:          n.moved.Load(),
		EmptiedRegions: n.emptied.Load(),
		Corrupt:        n.corrupt.Load(),

		OrphanPasses:    n.orphanPasses.Load(),
		OrphansExamined: n.orphansExamined.Load(),
		OrphansTrashed:  n.orphansTrashed.Load(),
		OrphansFreed:    n.orphansFreed.Load(),
		OrphanBytes:     n.orphanBytes.Load(),
		OrphansKept:     n.orphansKept.Load(),

		TrashedObjects: s.trashed.Load(),
		TrashedBytes:   s.trashedBytes.Load(),

		ScrubPasses:     n.scrubPasses.Load(),
		ScrubbedObjects: n.scrubbedObjects.Load(),
		ScrubbedBytes:   n.scrubbedBytes.Load(),
		ScrubDamaged:    n.scrubDamaged.Load(),
		DamagedObjects:  n.damagedNow.Load(),

		Pools: s.pools.Stats(),
		Store: s.store.Stats(),
	}
	s.repairs.count(&st)
	st.Allocated = st.Pools.BusyBytes()
	return st
}
