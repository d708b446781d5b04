package pools

// Layout maps blocks to their regions, for the files that existed at one moment. It keeps working
// after these files are unlinked.
type Layout interface {
	Region(a Addr) (RegionID, uint32, error)
	NewRecord(id RegionID) (RegionRecord, error)
}

// Layout returns the layout of the present files.
func (p *Pools) Layout() Layout {
	// The map of files is never changed, only replaced. So a Pools with the present map is a
	// snapshot.
	frozen := &Pools{opts: p.opts}
	frozen.files.Store(p.files.Load())
	return frozen
}
