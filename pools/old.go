package pools

import (
	"cmp"
	"slices"
)

// Free blocks of earlier generations are never reserved, even if their owner is proven to have
// ended: the storage may still perform a write that this owner has issued (rule 5 of package
// lease). Instead, their space goes back to the file system. At worst, a late write then fills a
// hole again. That wastes the space of one block, and damages nothing.

// OldRegions returns the regions of earlier generations that the caller should empty. Call
// PunchSpare first. Regions in which a block was freed lately are left out (see Age). The regions
// are of four kinds:
//
//   - the regions of small files, so that restarts do not add up to many files;
//   - the regions of files that are too long for their objects, on a mount where holes do not help;
//   - regions that consist largely of headers;
//   - sparse regions of files whose blocks share extents, also in the home generation.
//
// The last region of a file comes first, so that Truncate can follow.
func (p *Pools) OldRegions() (ids []RegionID) {
	files := p.oldFiles()
	surplus := surplusFiles(files)
	sortByGain(files, surplus)
	for _, f := range files {
		f.mu.Lock()
		// Either the whole file is to be emptied, or only its regions that are largely headers, or
		// that keep much free space from being released because of shared extents (pinsMuch).
		all := surplus[f] || p.holes.tooLong(f)
		for r := range f.geo.Regions {
			busy := f.busyIn(r)
			if busy == 0 || !f.isQuiet(r) {
				continue
			}
			if all || f.mostlyHeaders(busy) || f.pinsMuch(r) {
				ids = append(ids, RegionID{f.id, r})
			}
		}
		f.mu.Unlock()
	}
	slices.Reverse(ids)
	return ids
}

// sortByGain sorts files so that the ones that should be emptied first come last. surplus has the
// files that are too small to be worth keeping. The pool with the most of them comes last, and
// within a pool the emptiest file. If the pools had a fixed order, owners that live only briefly
// would copy the same objects again and again, and would never reach the other pools.
func sortByGain(files []*file, surplus map[*file]bool) {
	var surplusIn [PoolCount]int
	for f := range surplus {
		surplusIn[f.id.Pool]++
	}
	slices.SortStableFunc(files, func(f, g *file) int {
		return cmp.Or(cmp.Compare(surplusIn[f.id.Pool], surplusIn[g.id.Pool]), cmp.Compare(f.id.Pool, g.id.Pool),
			cmp.Compare(g.busyBlocks(), f.busyBlocks()))
	})
}

// surplusFiles returns the old files that are too small to be worth keeping. These are the files
// that are nearly empty, and the ones that their owner has filled to at most a quarter. Each pool
// keeps its fullest file of the second kind, so that a single takeover copies little.
func surplusFiles(old []*file) map[*file]bool {
	surplus := map[*file]bool{}
	var fullest [PoolCount]*file
	for _, f := range old {
		busy := f.busyBlocks()
		// kept points to the fullest file of the second kind that this pool has so far.
		kept := &fullest[f.id.Pool]
		// The first case takes the files that are nearly empty, and the second those that have
		// at most a quarter of their full length.
		switch {
		case busy <= max(f.geo.Blocks()/64, 1):
			surplus[f] = true
		case f.reachedBlocks() <= f.geo.Blocks()/4:
			surplus[f] = true
			if *kept == nil || busy > (*kept).busyBlocks() {
				*kept = f
			}
		}
	}
	// The fullest small file of each pool stays.
	for _, f := range fullest {
		delete(surplus, f)
	}
	return surplus
}

// oldFiles returns the readable files that take no new objects, in order: the files of earlier
// generations, and those whose blocks share extents. There are none if Options.KeepOld is set.
func (p *Pools) oldFiles() (files []*file) {
	if p.opts.KeepOld {
		return nil
	}
	for _, f := range *p.files.Load() {
		isOld := f.id.Generation != p.opts.Home || f.sharesExtents
		if isOld && f.unreadable == nil {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, func(f, g *file) int { return f.id.Compare(g.id) })
	return files
}

// BusyIn returns the busy blocks of a region, in order.
func (p *Pools) BusyIn(id RegionID) []Addr {
	f := (*p.files.Load())[id.FileID]
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.busyAddrs(id.Region * f.geo.BlocksPerRegion)
}

// busyAddrs returns the busy blocks from first to the end of its region. The caller holds mu.
func (f *file) busyAddrs(first uint32) (busy []Addr) {
	// The loop ends at the first block of the next region.
	for b := first; b/f.geo.BlocksPerRegion == first/f.geo.BlocksPerRegion; b++ {
		if f.busy.has(b) {
			busy = append(busy, Addr{f.id, b})
		}
	}
	return busy
}
