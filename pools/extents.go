package pools

import "ostor/fsbackend"

// On btrfs, a hole frees a block only if the block has its own extents. So each block is written
// with fsbackend.WriteApart. In a file that was not written that way, the small blocks of one sweep
// share an extent, which keeps its space until all of them are free. Such a file gets no new
// objects, and its sparse regions are emptied like those of earlier generations. Until then, its
// holes count as space in use.

// sharesExtents reports whether blocks of a pool file may share extents, so that holes free
// nothing. Blocks larger than directBytes never do, because every release has written them one at a
// time.
func sharesExtents(h fsbackend.File, k Pool) bool {
	return k.BlockBytes() <= directBytes && fsbackend.SharesExtents(h)
}

// pinnedBlocks returns the number of punched blocks that may still take space. On btrfs, such a
// block may share an extent with a block of its region that was not punched. The caller holds mu.
func (f *file) pinnedBlocks() (n uint32) {
	if !f.sharesExtents {
		return 0
	}
	per := f.geo.BlocksPerRegion
	// In each region that still has a block with space, all other blocks up to f.reached count.
	for r := uint32(0); r*per < f.reached; r++ {
		if withSpace := f.busyIn(r) + f.spare.count(r*per, (r+1)*per); withSpace > 0 {
			n += f.reachedIn(r) - withSpace
		}
	}
	return n
}

// pinsMuch reports whether it is worth moving the busy blocks of a region to free the extents that
// they share with free blocks. That is so if at least a quarter of the region's written blocks is
// free. The caller holds mu.
func (f *file) pinsMuch(region uint32) bool {
	return f.sharesExtents && 4*f.busyIn(region) <= 3*f.reachedIn(region)
}

// reachedIn returns how many blocks of a region lie before the end of the file. The caller holds
// mu.
func (f *file) reachedIn(region uint32) uint32 {
	first := region * f.geo.BlocksPerRegion
	return min(f.geo.BlocksPerRegion, max(f.reached, first)-first)
}
