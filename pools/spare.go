package pools

import (
	"sync/atomic"

	"ostor/fsbackend"
)

// holeSupport records what the pools have found out about holes on this mount.
type holeSupport struct {
	missing atomic.Bool // the mount cannot punch holes, like MooseFS and NFS 3
	seen    atomic.Bool // holes are visible: a punched file took less space than its length

	// unseen says that holes are invisible: a punched file was still reported with its full length
	// as its space. CephFS is such a mount. It does free the space, but du and quotas count
	// lengths.
	unseen atomic.Bool
}

// observe finds out whether holes are visible, from a file in which one was just punched.
func (h *holeSupport) observe(fs fsbackend.FS, name string) {
	if h.seen.Load() {
		return
	}
	// Holes are visible if the punched file takes less space than its length.
	if info, err := fs.Stat(name); err == nil {
		h.seen.Store(info.Alloc < info.Size)
		h.unseen.Store(info.Alloc >= info.Size)
	}
}

// lengthsCount reports whether files must become shorter to give space back, because the mount has
// no holes or does not show them.
func (h *holeSupport) lengthsCount() bool { return h.missing.Load() || h.unseen.Load() }

// tooLong reports whether a file has so many free blocks before its end that it is worth moving
// objects to shorten it. That is never so on a mount with visible holes. The caller holds f.mu.
func (h *holeSupport) tooLong(f *file) bool {
	busy := f.geo.Blocks() - f.free
	if h.missing.Load() {
		// More than an eighth of the file is free. With this limit, a store takes less than 1.25
		// times the size of its objects, including rounding and headers.
		return f.reached > busy+busy/7
	}
	// With holes that du does not show, more than half of the file must be free.
	return h.unseen.Load() && f.reached > 2*busy
}

// mostlyPadding reports whether deletions have left so few blocks in a file that its padding wastes
// much space. Padding takes space only on a mount without holes. It adds up on a slow mount, where
// ReserveApart spreads blocks over dozens of files. The caller holds f.mu.
func (h *holeSupport) mostlyPadding(f *file) bool {
	if !h.missing.Load() || !f.thinned {
		return false
	}
	busy := f.geo.Blocks() - f.free
	// The file must have some busy blocks, but fewer than half a region.
	if busy == 0 || 2*busy >= f.geo.BlocksPerRegion {
		return false
	}
	// The file must be more than a sixth longer than its busy blocks.
	bytes := int64(busy) * f.id.Pool.BlockBytes()
	return f.endOffset(f.reached) > bytes+bytes/6
}

// mostlyHeaders reports whether a region has so few busy blocks that its table of headers adds more
// than 5 % to them. No hole can free that space. The caller holds mu.
func (f *file) mostlyHeaders(busy uint32) bool {
	return 2*busy < f.geo.BlocksPerRegion && int64(busy)*f.id.Pool.BlockBytes() < 20*f.headersBytes()
}

// headersBytes returns the space of the headers of a region.
func (f *file) headersBytes() int64 {
	return (int64(f.geo.BlocksPerRegion)*headerBytes + MinBlockBytes - 1) / MinBlockBytes * MinBlockBytes
}

// findSpare sets f.reached, the length in blocks, for a file that an earlier process has written.
// It also guesses which blocks are spare: free, but still taking space. If the file takes no more
// space than its busy blocks need, there are none. Otherwise every free block counts as spare. A
// wrong guess only wastes space, or punches holes in vain.
func (f *file) findSpare() {
	per := f.geo.BlocksPerRegion
	need := int64(SystemBytes)
	// Find the last block that the file's length reaches, and add up the space of the busy blocks
	// and their headers.
	for r := range f.geo.Regions {
		if bytes := f.infoAtOpen.Size - f.geo.BlockOffset(f.id.Pool, r*per); bytes > 0 {
			// Round the region's bytes up to whole blocks.
			f.reached = r*per + uint32(min((bytes-1)/f.id.Pool.BlockBytes()+1, int64(per)))
		}
		if busy := f.busyIn(r); busy > 0 {
			need += f.headersBytes() + int64(busy)*f.id.Pool.BlockBytes()
		}
	}
	f.reached = max(f.reached, f.busyEnd())
	// The margin is for the file system's own index of the file, which counts as allocated space.
	if f.infoAtOpen.Alloc <= need+need/128 {
		return
	}
	const free = false // the bit of a free block in f.busy
	for b := f.busy.next(0, f.reached, free); b < f.reached; b = f.busy.next(b+1, f.reached, free) {
		f.setSpare(b)
	}
}

// setSpare notes that a free block has space. The caller holds mu.
func (f *file) setSpare(block uint32) {
	per := f.geo.BlocksPerRegion
	// Remember the time if this block is the first spare one of its region.
	if region := block / per; f.spare.count(region*per, (region+1)*per) == 0 {
		f.spareSince[region] = f.clock.Load()
	}
	f.spare.set(block)
	f.spareCount++
	f.thinned = true
}

// clearSpare undoes setSpare, because the block is busy or has lost its space. The caller holds mu.
func (f *file) clearSpare(block uint32) {
	if f.spare.has(block) {
		f.spare.clear(block)
		f.spareCount--
	}
}

// wantedEnd returns a block number. New objects are expected to take all free blocks below it soon,
// on the assumption that they need as many blocks as were reserved lately. The caller holds mu.
func (f *file) wantedEnd() (end uint32) {
	f.demand.advance(f.clock.Load())
	const free, busy = false, true // what the two values of a bit in f.busy mean
	// Walk over the runs of free blocks, until n of them have been passed.
	for n := max(f.demand.now, f.demand.before); n > 0 && end < f.reached; {
		first := f.busy.next(end, f.reached, free)
		end = f.busy.next(first, min(first+n, f.reached), busy)
		n -= end - first
	}
	return end
}

// demand counts the blocks that were reserved in a file lately.
type demand struct {
	clock  uint32 // value of Pools.clock to which the counts refer
	now    uint32 // blocks reserved since the last call of Age
	before uint32 // blocks reserved between the last two calls of Age
}

// advance moves the counts on to the present value of Pools.clock.
func (d *demand) advance(clock uint32) {
	switch clock - d.clock {
	case 0:
	case 1:
		*d = demand{clock: clock, before: d.now}
	default:
		*d = demand{clock: clock}
	}
}
