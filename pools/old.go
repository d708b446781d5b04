package pools

import (
	"context"
	"errors"
	"slices"

	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Free blocks of earlier generations are never reserved, even if their owner is proven to have
// ended: the storage may still perform a write that this owner has issued (rule 5 of package
// lease). So their space goes back to the file system. A late write can only fill a hole again.
// That wastes the space of one block, and damages nothing.

// minHoleBytes is the length of the smallest hole. Shorter pieces would need too many calls.
const minHoleBytes = 64 << 10

// PunchOld gives the space of free blocks in files of earlier generations back to the file system,
// where at least minHoleBytes or a whole region are free. It leaves out regions that were used
// lately (see Age). It returns the number of holes, at most limit. Before each hole it calls
// checkOwner, which returns an error when the service is no longer owned.
//
// If the file system refuses a hole, PunchOld logs that, and leaves the file alone until more of
// its blocks are freed.
func (p *Pools) PunchOld(ctx context.Context, limit int, checkOwner func() error) (n int, err error) {
	owned := func() error { return errors.Join(ctx.Err(), checkOwner()) }
	for _, f := range p.oldFiles() {
		if n >= limit || p.punchUnsupported.Load() {
			break
		}
		if f.busyBlocks() == 0 || f.damage() != nil { // it will be unlinked, or its geometry is a guess
			continue
		}
		holes, err := p.punchOldFile(f, limit-n, owned)
		n += holes
		if lost := owned(); lost != nil {
			return n, lost
		}
		if err != nil {
			p.log.Warn("could not free the space of free blocks", logkey.File, f.name, logkey.Error, err.Error())
			f.mu.Lock()
			clear(f.changed)
			f.mu.Unlock()
		}
	}
	return n, nil
}

func (p *Pools) punchOldFile(f *file, limit int, owned func() error) (n int, err error) {
	if err := p.findHoles(f); err != nil {
		return 0, err
	}
	first, blocks, ok := f.nextHole()
	if !ok {
		return 0, nil
	}
	h, err := p.opts.FS.Open(f.name)
	if err != nil {
		return 0, err
	}
	defer h.Close()
	for ; ok && n < limit; first, blocks, ok = f.nextHole() {
		if err := owned(); err != nil {
			return n, err
		}
		err := h.PunchHole(f.geo.BlockOffset(f.id.Pool, first), int64(blocks)*f.id.Pool.BlockBytes())
		if errors.Is(err, fault.NotSupported) {
			p.punchUnsupported.Store(true)
			return n, nil
		}
		if err != nil {
			return n, err
		}
		f.setHole(first, blocks)
		p.n.punched.Add(1)
		n++
	}
	return n, nil
}

// findHoles finds out whether an earlier process has punched the holes of a file. That is so if the
// file has no more space than its headers and its busy blocks need.
func (p *Pools) findHoles(f *file) error {
	f.mu.Lock()
	known := f.holes != nil
	f.mu.Unlock()
	if known {
		return nil
	}
	info, err := p.opts.FS.Stat(f.name)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.holes = newBitset(f.geo.Blocks())
	tables := int64(f.geo.Regions) * (int64(f.geo.BlocksPerRegion)*headerBytes + 4095) / 4096 * 4096
	need := SystemBytes + tables + int64(f.geo.Blocks()-f.free)*f.id.Pool.BlockBytes()
	if info.Alloc <= need {
		for i := range f.holes {
			f.holes[i] = ^f.busy[i]
		}
		clear(f.changed)
	}
	return nil
}

// nextHole returns the next free blocks, side by side in one region, whose space should be given
// back. ok is false when there are none in quiet regions.
func (f *file) nextHole() (first, n uint32, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	enough := min(uint32(max(1, minHoleBytes/f.id.Pool.BlockBytes())), f.geo.BlocksPerRegion)
	for r := uint32(0); r < f.geo.Regions; r++ {
		if !f.changed.has(r) || !f.isQuiet(r) {
			continue
		}
		next, end := r*f.geo.BlocksPerRegion, (r+1)*f.geo.BlocksPerRegion
		for next < end {
			first := f.busy.next(next, end, false)
			next = f.busy.next(first, end, true)
			if n := next - first; n >= enough && f.holes.count(first, next) < n {
				return first, n, true
			}
		}
		f.changed.clear(r)
	}
	return 0, 0, false
}

func (f *file) setHole(first, n uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for b := first; b < first+n; b++ {
		f.holes.set(b)
	}
}

// OldRegions returns the regions of earlier generations that the caller should empty, so that their
// space comes back. Call PunchOld first. No block of them was freed lately (see Age). They are of
// two kinds:
//
//   - a quarter of the region or more is free, in pieces that are too small for holes. So at most
//     three bytes are copied for each byte that comes back;
//   - three quarters of the whole file are free, or half of it if the mount does not support holes.
//     Then the file can be unlinked. This also limits the number of files after many restarts.
func (p *Pools) OldRegions() (ids []RegionID) {
	noHoles := p.punchUnsupported.Load()
	for _, f := range p.oldFiles() {
		f.mu.Lock()
		used := f.geo.Blocks() - f.free
		sparse := used <= f.geo.Blocks()/4 || noHoles && used < f.geo.Blocks()/2
		for r := range f.geo.Regions {
			first, end := r*f.geo.BlocksPerRegion, (r+1)*f.geo.BlocksPerRegion
			busy := f.busy.count(first, end)
			if busy == 0 || !f.isQuiet(r) {
				continue
			}
			wasted := end - first - busy
			if f.holes != nil {
				wasted -= f.holes.count(first, end)
			}
			if sparse || !noHoles && 4*wasted >= busy+wasted {
				ids = append(ids, RegionID{f.id, r})
			}
		}
		f.mu.Unlock()
	}
	return ids
}

// oldFiles returns the readable files of earlier generations, in order. There are none if
// Options.KeepOld is set.
func (p *Pools) oldFiles() (files []*file) {
	if p.opts.KeepOld {
		return nil
	}
	for _, f := range *p.files.Load() {
		if f.id.Generation != p.opts.Home && f.unreadable == nil {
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
	return f.busyAddrs(id.Region)
}

// busyAddrs returns the busy blocks of a region, in order. The caller holds mu.
func (f *file) busyAddrs(region uint32) (busy []Addr) {
	first := region * f.geo.BlocksPerRegion
	for b := first; b < first+f.geo.BlocksPerRegion; b++ {
		if f.busy.has(b) {
			busy = append(busy, Addr{f.id, b})
		}
	}
	return busy
}
