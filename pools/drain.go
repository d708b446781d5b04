package pools

// BeginDrain chooses blocks of a pool that the caller should move, because no hole can free the
// space around them. It returns their region, and the blocks in order. Until EndDrain no block from
// the first of them to the end of the region is reserved. ok is false when there are none.
//
// The blocks are in a file of the home generation, and fit into free blocks before them. They are
// the end of a file that is too long, or a region with much padding or many headers. The region was
// not used lately (see Age), and skip returns false for it.
//
// Blocks are only moved forward, to lower addresses. So draining comes to an end.
func (p *Pools) BeginDrain(k Pool, skip func(RegionID) bool) (region RegionID, busy []Addr, ok bool) {
	pl := &p.pools[k]
	pl.mu <- struct{}{}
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
	f.draining = newBitset(f.geo.Blocks())
	for b := first; b/f.geo.BlocksPerRegion == region.Region; b++ {
		f.draining.set(b)
	}
	return region, f.busyAddrs(first), true
}

// lastToDrain returns the file and the first block that BeginDrain chooses. The file is nil when
// there is none. The caller holds pl.mu.
func (p *Pools) lastToDrain(pl *pool, skip func(RegionID) bool) (in *file, first uint32) {
	var freeBefore, roomBefore uint64 // blocks in gaps, and all free blocks of earlier files
	for _, f := range pl.files {
		f.mu.Lock()
		per, busy := f.geo.BlocksPerRegion, f.geo.Blocks()-f.free
		may := func(region uint32) bool { return f.isQuiet(region) && !skip(RegionID{f.id, region}) }
		for r := uint32(0); r*per < f.reached && busy < f.reached && !f.retired; r++ {
			n := f.busyIn(r)
			written := min(per, f.reached-r*per)
			if n > 0 && 2*n < written && f.mostlyHeaders(n) && uint64(n) <= freeBefore && may(r) {
				in = f
				first = r * per
			}
			freeBefore += uint64(written - min(n, written))
		}
		switch end := f.busyEnd(); {
		case p.holes.tooLong(f) && end > busy && may((end-1)/per):
			in, first = f, max(busy, (end-1)/per*per) // the blocks from busy on fit exactly into the gaps
		case p.holes.mostlyPadding(f) && uint64(busy) <= roomBefore && may((end-1)/per):
			in = f
			first = (end - 1) / per * per
		}
		roomBefore += uint64(f.free)
		f.mu.Unlock()
	}
	return in, first
}

// EndDrain allows blocks of the region to be reserved again.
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

// ReserveBefore reserves a block that lies before a region, or before the part of it that is being
// drained. It makes a file longer only if there is no gap. ok is false without a free block.
func (p *Pools) ReserveBefore(id RegionID) (a Addr, ok bool) {
	if p.Err() != nil {
		return a, false
	}
	pl := &p.pools[id.Pool]
	pl.mu <- struct{}{}
	defer func() { <-pl.mu }()
	for _, f := range pl.files {
		c := f.id.Compare(id.FileID)
		if c > 0 {
			break
		}
		limit := f.reachedBlocks()
		if c == 0 {
			limit = f.drainBegin(id.Region)
		}
		if b, ok := p.reserveIn(f, limit); ok {
			return Addr{f.id, b}, true
		}
	}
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

// drainBegin returns the first block of a region that is being drained, or else its first block.
func (f *file) drainBegin(region uint32) uint32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := region * f.geo.BlocksPerRegion
	end := (region + 1) * f.geo.BlocksPerRegion
	if f.draining == nil || region >= f.geo.Regions || !f.draining.has(end-1) {
		return first
	}
	return f.draining.next(first, end, true)
}

// busyIn returns the number of busy blocks in a region. The caller holds mu.
func (f *file) busyIn(region uint32) uint32 {
	first := region * f.geo.BlocksPerRegion
	return f.busy.count(first, first+f.geo.BlocksPerRegion)
}
