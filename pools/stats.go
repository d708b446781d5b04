package pools

import "sync/atomic"

// counters has the counts of events since Open. Stats reports them.
type counters struct {
	preads, pwrites, datasyncs, sweeps atomic.Int64
	readBytes, writtenBytes            atomic.Int64
	filesMade, filesUnlinked, punched  atomic.Int64
	freed                              atomic.Int64 // number of freed blocks: see Pools.Freed
}

// Stats has counters since Open, and the present number of files and blocks.
type Stats struct {
	Pools [PoolCount]PoolStats

	Preads, Pwrites, Datasyncs, Sweeps int64
	ReadBytes, WrittenBytes            int64
	FilesMade, FilesUnlinked           int64
	PunchedRegions                     int64 // regions and smaller pieces whose space was given back
	DeferredBlocks                     int64 // blocks that Free was called for, but that DeferFrees keeps busy

	// These three fields divide up the free blocks before the ends of their files. On CephFS holes
	// cannot be seen, so after Open all these blocks count as spare until they are punched again.
	SpareBytes  int64 // the size of the free blocks that take space in the file system
	HoleBytes   int64 // the size of the free blocks that take no space in the file system
	PinnedBytes int64 // free blocks that du counts as holes, but that may still take space (extents.go)
}

// PoolStats describes one pool.
type PoolStats struct {
	Files      int   // files of all generations
	OldFiles   int   // files of generations other than the home generation, which are not written
	BusyBlocks int64 // blocks that are in use or reserved, in all files
	FreeBlocks int64 // free blocks in writable files
}

// BusyBytes returns the size of all busy blocks.
func (s *Stats) BusyBytes() (n int64) {
	for k, ps := range s.Pools {
		n += ps.BusyBlocks * Pool(k).BlockBytes()
	}
	return n
}

// Stats returns the present values. They are read one after the other, so they may not fit
// together.
func (p *Pools) Stats() (s Stats) {
	for _, f := range *p.files.Load() {
		ps := &s.Pools[f.id.Pool]
		f.mu.Lock()
		free := int64(f.free)
		spare := int64(f.spareCount)
		unreached := int64(f.geo.Blocks() - f.reached)
		pinned := int64(f.pinnedBlocks())
		f.mu.Unlock()
		s.PinnedBytes += pinned * f.id.Pool.BlockBytes()
		s.SpareBytes += spare * f.id.Pool.BlockBytes()
		// The holes are the free blocks that have no space, apart from those beyond the end of the
		// file.
		s.HoleBytes += max(free-spare-unreached-pinned, 0) * f.id.Pool.BlockBytes()
		ps.Files++
		ps.BusyBlocks += int64(f.geo.Blocks()) - free
		if f.writable {
			ps.FreeBlocks += free
		}
		if f.id.Generation != p.opts.Home {
			ps.OldFiles++
		}
	}
	p.deferMu.Lock()
	s.DeferredBlocks = int64(len(p.deferred))
	p.deferMu.Unlock()
	n := &p.n
	s.Preads = n.preads.Load()
	s.Pwrites = n.pwrites.Load()
	s.Datasyncs = n.datasyncs.Load()
	s.Sweeps = n.sweeps.Load()
	s.ReadBytes = n.readBytes.Load()
	s.WrittenBytes = n.writtenBytes.Load()
	s.FilesMade = n.filesMade.Load()
	s.FilesUnlinked = n.filesUnlinked.Load()
	s.PunchedRegions = n.punched.Load()
	return s
}
