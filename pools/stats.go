package pools

import "sync/atomic"

// counters counts since Open. Stats has the same names.
type counters struct {
	preads, pwrites, datasyncs, sweeps atomic.Int64
	readBytes, writtenBytes            atomic.Int64
	filesMade, filesUnlinked, punched  atomic.Int64
	freed                              atomic.Int64 // blocks: see Freed
}

// Stats has counters since Open, and the present number of files and blocks.
type Stats struct {
	Pools [PoolCount]PoolStats

	Preads, Pwrites, Datasyncs, Sweeps int64
	ReadBytes, WrittenBytes            int64
	FilesMade, FilesUnlinked           int64
	PunchedRegions                     int64 // regions and smaller pieces whose space was given back
	DeferredBlocks                     int64 // blocks that Free was called for, but that DeferFrees keeps busy

	// Free blocks before the ends of their files. On CephFS holes cannot be seen, so after Open
	// they count as spare until they are punched again.
	SpareBytes  int64 // they have space in the file system
	HoleBytes   int64 // they have none
	PinnedBytes int64 // they are holes for du, but may have space all the same (extents.go)
}

// PoolStats describes one pool.
type PoolStats struct {
	Files      int   // of all generations
	OldFiles   int   // of generations other than the home generation. They are not written.
	BusyBlocks int64 // in use or reserved, in all files
	FreeBlocks int64 // in writable files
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
		free, spare, unreached := int64(f.free), int64(f.spareCount), int64(f.geo.Blocks()-f.reached)
		pinned := int64(f.pinnedBlocks())
		f.mu.Unlock()
		s.PinnedBytes += pinned * f.id.Pool.BlockBytes()
		s.SpareBytes += spare * f.id.Pool.BlockBytes()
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
