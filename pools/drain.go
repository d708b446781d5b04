package pools

// BeginDrain chooses blocks of pool k that the caller should move, because no hole can free the
// space around them. It returns their region, and the blocks in order. ok is false if no blocks
// need to move. Until EndDrain, no block from the first returned one to the end of the region is
// reserved.
//
// The chosen blocks are in a file of the home generation, and fit into free blocks at lower
// addresses. They are either the end of a file that is too long, or a region whose space is largely
// padding or headers. BeginDrain passes over regions that were used lately (see Age), and regions
// for which skip returns true.
//
// Blocks only move to lower addresses, so draining comes to an end.
func (p *Pools) BeginDrain(k Pool, skip func(RegionID) bool) (region RegionID, busy []Addr, ok bool) {
	pl := &p.pools[k]
	pl.mu <- struct{}{} // locks the pool
	defer func() { <-pl.mu }()
	f, first := p.lastToDrain(pl, skip)
	if f == nil {
		return region, nil, false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.retired {
		return region, nil, false
	}
	region = RegionID{f.id, first / f.geo.BlocksPerRegion}
	// Keep the blocks from first to the end of the region from being reserved.
	f.draining = newBitset(f.geo.Blocks())
	for b := first; b/f.geo.BlocksPerRegion == region.Region; b++ {
		f.draining.set(b)
	}
	return region, f.busyAddrs(first), true
}

// lastToDrain returns the file and the first block that BeginDrain chooses: of all candidates, the
// one with the highest address. The file is nil if there is none. The caller holds pl.mu.
func (p *Pools) lastToDrain(pl *pool, skip func(RegionID) bool) (in *file, first uint32) {
	var gapsBefore uint64 // free blocks that earlier regions have below the end of their file
	var roomBefore uint64 // all free blocks of earlier files, including those beyond their ends
	for _, f := range pl.files {
		f.mu.Lock()
		per := f.geo.BlocksPerRegion
		busy := f.geo.Blocks() - f.free
		mayMove := func(region uint32) bool { return f.isQuiet(region) && !skip(RegionID{f.id, region}) }

		// A sparse region is a candidate if its headers waste much space. f.reached is the end of
		// the file, in blocks, so the file has gaps if fewer blocks than that are busy.
		hasGaps := busy < f.reached && !f.retired
		// gapsBefore is summed up in the same loop, so it covers just the regions before r.
		for r := uint32(0); hasGaps && r*per < f.reached; r++ {
			// The region has n busy blocks, out of the number "written" that lie before the end of
			// the file. The region is sparse if fewer than half of these are busy, and its table of
			// headers is large compared with the busy blocks.
			n := f.busyIn(r)
			written := min(per, f.reached-r*per)
			sparse := n > 0 && 2*n < written && f.mostlyHeaders(n)
			fits := uint64(n) <= gapsBefore
			if sparse && fits && mayMove(r) {
				in = f
				first = r * per
			}
			gapsBefore += uint64(written - min(n, written))
		}

		// The last busy region is a candidate if the file should become shorter, or go away.
		if end := f.busyEnd(); end > 0 {
			last := (end - 1) / per
			switch {
			case p.holes.tooLong(f) && end > busy && mayMove(last):
				// Without gaps, the file would have the blocks 0 to busy-1. So the blocks in use
				// that lie behind these fit exactly into the file's gaps.
				in = f
				first = max(busy, last*per)
			case p.holes.mostlyPadding(f) && uint64(busy) <= roomBefore && mayMove(last):
				// The file has so few blocks that it is mostly padding, and all of them fit into
				// earlier files.
				in = f
				first = last * per
			}
		}
		roomBefore += uint64(f.free)
		f.mu.Unlock()
	}
	return in, first
}

// EndDrain allows the blocks of a region to be reserved again, after BeginDrain has excluded them.
func (p *Pools) EndDrain(id RegionID) {
	f := (*p.files.Load())[id.FileID]
	if f == nil {
		return // the file became empty and was unlinked
	}
	f.mu.Lock()
	f.draining = nil
	f.searchFrom = 0
	f.mu.Unlock()
	p.pools[id.Pool].rewind()
}

// ReserveBefore reserves a block to which a drained block of region id can move. The block lies
// before the region, or before the part of it that is being drained. ReserveBefore makes a file
// longer only if there is no gap. ok is false if there is no such free block.
func (p *Pools) ReserveBefore(id RegionID) (a Addr, ok bool) {
	if p.Err() != nil {
		return a, false
	}
	pl := &p.pools[id.Pool]
	pl.mu <- struct{}{} // locks the pool
	defer func() { <-pl.mu }()

	// Fill a gap, if there is one.
	for _, f := range pl.files {
		order := f.id.Compare(id.FileID)
		if order > 0 {
			break
		}
		limit := f.reachedBlocks()
		if order == 0 { // the file that is being drained
			limit = f.drainBegin(id.Region)
		}
		if b, ok := p.reserveIn(f, limit); ok {
			return Addr{f.id, b}, true
		}
	}

	// Otherwise append to an earlier file.
	for _, f := range pl.files {
		if f.id.Compare(id.FileID) >= 0 {
			break
		}
		if b, ok := p.reserveIn(f, f.geo.Blocks()); ok {
			return Addr{f.id, b}, true
		}
	}
	return a, false
}

// drainBegin returns the block at which the drained part of a region begins. If the region is not
// being drained, it returns the region's first block.
func (f *file) drainBegin(region uint32) uint32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := region * f.geo.BlocksPerRegion
	end := (region + 1) * f.geo.BlocksPerRegion
	// A drain always reaches to the end of its region, so the last block tells whether there is
	// one.
	if f.draining == nil || region >= f.geo.Regions || !f.draining.has(end-1) {
		return first
	}
	const isSet = true
	return f.draining.next(first, end, isSet)
}

// busyIn returns the number of busy blocks in a region. The caller holds mu.
func (f *file) busyIn(region uint32) uint32 {
	first := region * f.geo.BlocksPerRegion
	return f.busy.count(first, first+f.geo.BlocksPerRegion)
}
