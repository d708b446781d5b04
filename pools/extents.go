package pools

import "ostor/fsbackend"

// On btrfs a hole frees a block only if the block has its own extents. So blocks are written apart
// (fsbackend.WriteApart). In a file that was not written so, the small blocks of one sweep share an
// extent, which stays until all of them are free. Such a file gets no new objects, its sparse
// regions are emptied like those of earlier generations, and until then its holes count as space
// in use.

// sharesExtents reports whether holes in a pool file may free nothing. Larger blocks were always
// written one at a time.
func sharesExtents(h fsbackend.File, k Pool) bool {
	return k.BlockBytes() <= directBytes && fsbackend.SharesExtents(h)
}

// pinnedBlocks returns the number of holes that may still have their space, because other blocks
// of their region have some. The caller holds mu.
func (f *file) pinnedBlocks() (n uint32) {
	if !f.sharesExtents {
		return 0
	}
	per := f.geo.BlocksPerRegion
	for r := uint32(0); r*per < f.reached; r++ {
		if withSpace := f.busyIn(r) + f.spare.count(r*per, (r+1)*per); withSpace > 0 {
			n += f.reachedIn(r) - withSpace
		}
	}
	return n
}

// pinsMuch reports whether the busy blocks of a region may keep so many free ones from going back
// to the file system that it is worth moving them. The caller holds mu.
func (f *file) pinsMuch(region uint32) bool {
	return f.sharesExtents && 4*f.busyIn(region) <= 3*f.reachedIn(region)
}

// reachedIn returns how many blocks of a region lie before f.reached. The caller holds mu.
func (f *file) reachedIn(region uint32) uint32 {
	first := region * f.geo.BlocksPerRegion
	return min(f.geo.BlocksPerRegion, max(f.reached, first)-first)
}
