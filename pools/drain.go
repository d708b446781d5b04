package pools

// BeginDrain chooses the region of a pool that the caller should empty, so that its space can be
// freed. It returns the busy blocks of the region, in order. Until EndDrain no block of the region
// is reserved. ok is false when there is no suitable region.
//
// The region is the least filled one in the files of the home generation. It is less than half
// full, its blocks fit into free blocks before it, it was not used lately (see Age), and skip
// returns false for it.
//
// Blocks are only moved forward, to lower addresses. So draining comes to an end, and the empty
// regions gather at the end of the pool.
func (p *Pools) BeginDrain(k Pool, skip func(RegionID) bool) (region RegionID, busy []Addr, ok bool) {
	pl := &p.pools[k]
	pl.mu <- struct{}{}
	defer func() { <-pl.mu }()
	region, f := pl.leastFilledRegion(skip)
	if f == nil {
		return region, nil, false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.retired {
		return region, nil, false
	}
	f.draining = newBitset(f.geo.Blocks())
	first := region.Region * f.geo.BlocksPerRegion
	for b := first; b < first+f.geo.BlocksPerRegion; b++ {
		f.draining.set(b)
	}
	return region, f.busyAddrs(region.Region), true
}

// leastFilledRegion returns the region that BeginDrain chooses, and its file. The file is nil when
// there is none. The caller holds pl.mu.
func (pl *pool) leastFilledRegion(skip func(RegionID) bool) (region RegionID, in *file) {
	least := ^uint32(0)
	freeBefore := uint64(0)
	for _, f := range pl.files {
		f.mu.Lock()
		for r := uint32(0); r < f.geo.Regions && !f.retired; r++ {
			n := f.busyIn(r)
			id := RegionID{f.id, r}
			sparse := n > 0 && 2*n < f.geo.BlocksPerRegion && r*f.geo.BlocksPerRegion+2*n < f.reached
			if sparse && f.isQuiet(r) && n <= least && uint64(n) <= freeBefore && !skip(id) {
				least, region, in = n, id, f
			}
			freeBefore += uint64(f.geo.BlocksPerRegion - n)
		}
		f.mu.Unlock()
	}
	return region, in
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

// ReserveBefore reserves a block that lies before a region, in an existing file. ok is false when
// there is no free one.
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
		limit := f.geo.Blocks()
		if c == 0 {
			limit = id.Region * f.geo.BlocksPerRegion
		}
		if b, ok := p.reserveIn(f, limit); ok {
			return Addr{f.id, b}, true
		}
	}
	return a, false
}

// busyIn returns the number of busy blocks in a region. The caller holds mu.
func (f *file) busyIn(region uint32) uint32 {
	first := region * f.geo.BlocksPerRegion
	return f.busy.count(first, first+f.geo.BlocksPerRegion)
}
