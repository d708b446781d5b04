package pools

// A FUSE mount takes one write or sync of a file at a time, because the kernel holds the lock of
// the inode until the answer comes. So writes can only overlap if their blocks are in different
// files.

const (
	// spreadFiles is how many files of a pool take new blocks side by side. Up to that many are
	// created at a time.
	spreadFiles = 16
	// stripeFiles replaces spreadFiles as the limit for StripePool, because each upload needs
	// several of its files.
	stripeFiles = 64
	// queueLoad is the value of file.load from which the writes of a file wait for each other.
	queueLoad = 2
)

// ReserveApart is Reserve for a mount whose writes are slow. It chooses the file with the fewest
// writes under way, and creates more files when writes queue up at all of them.
//
// Uploads that begin together have no writes under way yet, and would all choose the same file. So
// the reserved block itself makes its file count as having a queue, until the caller has started
// all its writes and calls started.
func (p *Pools) ReserveApart(k Pool) (a Addr, started func(), err error) {
	if f, block := p.reserveApart(k); f != nil {
		return Addr{f.id, block}, func() { f.load.Add(-queueLoad) }, nil
	}
	a, err = p.Reserve(k)
	return a, func() {}, err
}

// reserveApart reserves a block of pool k in the file with the fewest writes under way, and adds
// queueLoad to that file's load. If writes would wait even there, it first creates more files. The
// file is nil if no block was reserved.
func (p *Pools) reserveApart(k Pool) (*file, uint32) {
	pl := &p.pools[k]
	pl.mu <- struct{}{} // locks the pool
	defer func() { <-pl.mu }()
	// The variable "open" is the number of files that have room.
	f, open := pl.leastLoaded(mostOpen(k))
	if f == nil || p.Err() != nil {
		return nil, 0
	}
	// f.load counts the running and announced writes and syncs of a file. From queueLoad on, writes
	// wait for each other. f has the lowest load, so if it has a queue, all files have one.
	load := f.load.Load()
	allQueue := load >= queueLoad && open < mostOpen(k)
	// The stripes of one upload should not wait for each other at all, so for stripes, any load on
	// the file is a reason to add files.
	stripeWaits := k == StripePool && load > 0 && open < spreadFiles
	if allQueue || stripeWaits {
		// Add files up to the next multiple of spreadFiles.
		if added := p.addApart(k, pl, spreadFiles-open%spreadFiles); len(added) > 0 {
			f = added[0]
		}
	}
	block, ok := p.reserveIn(f, f.geo.Blocks())
	if !ok {
		return nil, 0
	}
	f.load.Add(queueLoad)
	return f, block
}

// Spread creates files of pool k until spreadFiles of them have room, so that ReserveApart need not
// wait for their creation. RetireEmpty leaves such files of StripePool alone until they have been
// used.
func (p *Pools) Spread(k Pool) {
	pl := &p.pools[k]
	pl.mu <- struct{}{} // locks the pool
	defer func() { <-pl.mu }()
	if _, open := pl.leastLoaded(spreadFiles); open < spreadFiles && p.Err() == nil {
		p.addApart(k, pl, spreadFiles-open)
	}
}

// addApart adds n files to a pool, or none if that fails. It ignores the error. After a lack of
// space, the existing files will do. Any other error also fails the next write, which reports it.
// The caller holds pl.mu.
func (p *Pools) addApart(k Pool, pl *pool, n int) []*file {
	added, _ := p.create(k, pl, n)
	return added
}

// mostOpen returns how many files of pool k may take new blocks side by side.
func mostOpen(k Pool) int {
	if k == StripePool {
		return stripeFiles
	}
	return spreadFiles
}

// leastLoaded returns the file with the lowest load among the first limit files that have free
// blocks. open is the number of files that it has compared. The caller holds pl.mu.
func (pl *pool) leastLoaded(limit int) (least *file, open int) {
	for _, f := range pl.files[min(pl.searchFrom, len(pl.files)):] {
		if !f.hasRoom() || f.damage() != nil {
			continue
		}
		if least == nil || f.load.Load() < least.load.Load() {
			least = f
		}
		open++
		if open == limit {
			break
		}
	}
	return least, open
}

// StartBlock is WriteBlock in another goroutine, which calls done with the result. The caller must
// wait for that before it changes b, calls Sync, or frees the block.
func (w *Writer) StartBlock(a Addr, off int64, b []byte, done func(error)) {
	f, err := w.file(a.FileID)
	if err != nil {
		done(err)
		return
	}
	f.load.Add(1)
	go func() {
		err := w.p.writeAt(f, b, f.geo.BlockOffset(a.Pool, a.Block)+off)
		f.load.Add(-1)
		done(err)
	}()
}
