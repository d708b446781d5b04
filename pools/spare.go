package pools

import (
	"sync/atomic"

	"ostor/fsbackend"
)

// holeSupport is what holes have turned out to be worth on this mount.
type holeSupport struct {
	missing atomic.Bool // the mount has no holes, as MooseFS and NFS 3
	seen    atomic.Bool // a file with a hole was smaller than its length
	unseen  atomic.Bool // a file with a hole was not. CephFS frees the space, but du and quotas count lengths.
}

// observe looks at a file that has just got a hole.
func (h *holeSupport) observe(fs fsbackend.FS, name string) {
	if h.seen.Load() {
		return
	}
	if info, err := fs.Stat(name); err == nil {
		h.seen.Store(info.Alloc < info.Size)
		h.unseen.Store(info.Alloc >= info.Size)
	}
}

// lengthsCount reports whether holes are not enough, so that files must become shorter.
func (h *holeSupport) lengthsCount() bool { return h.missing.Load() || h.unseen.Load() }

// tooLong reports whether a file has so many free blocks before its end that it is worth copying
// objects. The caller holds f.mu.
func (h *holeSupport) tooLong(f *file) bool {
	busy := f.geo.Blocks() - f.free
	if h.missing.Load() {
		return f.reached > busy+busy/7 // with rounding and headers, a store stays below 1.25
	}
	return h.unseen.Load() && f.reached > 2*busy
}

// mostlyPadding reports whether deletions have left so little in a file that its padding matters.
// A slow mount has dozens of such files side by side. The caller holds f.mu.
func (h *holeSupport) mostlyPadding(f *file) bool {
	busy := f.geo.Blocks() - f.free
	bytes := int64(busy) * f.id.Pool.BlockBytes()
	return h.missing.Load() && f.thinned && busy > 0 && 2*busy < f.geo.BlocksPerRegion &&
		f.endOffset(f.reached) > bytes+bytes/6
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

// findSpare guesses the spare blocks of a file that an earlier process has written. If the file has
// no more space than its busy blocks need, there are none. Otherwise any free block may be one. A
// wrong guess only wastes space or calls.
func (f *file) findSpare() {
	per := f.geo.BlocksPerRegion
	need := int64(SystemBytes)
	for r := range f.geo.Regions {
		if bytes := f.found.Size - f.geo.BlockOffset(f.id.Pool, r*per); bytes > 0 {
			f.reached = r*per + uint32(min((bytes-1)/f.id.Pool.BlockBytes()+1, int64(per)))
		}
		if busy := f.busyIn(r); busy > 0 {
			need += f.headersBytes() + int64(busy)*f.id.Pool.BlockBytes()
		}
	}
	f.reached = max(f.reached, f.busyEnd())
	if f.found.Alloc <= need+need/128 { // the file system also counts its own index of the file
		return
	}
	for b := f.busy.next(0, f.reached, false); b < f.reached; b = f.busy.next(b+1, f.reached, false) {
		f.setSpare(b)
	}
}

// setSpare notes that a free block has space. The caller holds mu.
func (f *file) setSpare(block uint32) {
	per := f.geo.BlocksPerRegion
	if region := block / per; f.spare.count(region*per, (region+1)*per) == 0 {
		f.spareSince[region] = f.clock.Load()
	}
	f.spare.set(block)
	f.spareCount++
	f.thinned = true
}

// clearSpare notes that a block is not spare. The caller holds mu.
func (f *file) clearSpare(block uint32) {
	if f.spare.has(block) {
		f.spare.clear(block)
		f.spareCount--
	}
}

// wantedEnd returns the end of the free blocks that new objects are about to take, if they keep
// coming as they did. The caller holds mu.
func (f *file) wantedEnd() (end uint32) {
	f.demand.advance(f.clock.Load())
	for n := max(f.demand.now, f.demand.before); n > 0 && end < f.reached; {
		first := f.busy.next(end, f.reached, false)
		end = f.busy.next(first, min(first+n, f.reached), true)
		n -= end - first
	}
	return end
}

// demand counts the blocks that were reserved in a file.
type demand struct {
	clock       uint32
	now, before uint32 // since the last call of Age, and between the last two calls
}

func (d *demand) advance(clock uint32) {
	switch clock - d.clock {
	case 0:
	case 1:
		*d = demand{clock: clock, before: d.now}
	default:
		*d = demand{clock: clock}
	}
}
