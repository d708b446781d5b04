package pools

// Layout knows the regions of the files that existed at one moment, also after they are unlinked.
type Layout interface {
	Region(a Addr) (RegionID, uint32, error)
	NewRecord(id RegionID) (RegionRecord, error)
}

// Layout returns the layout of the present files.
func (p *Pools) Layout() Layout {
	frozen := &Pools{opts: p.opts}
	frozen.files.Store(p.files.Load())
	return frozen
}
