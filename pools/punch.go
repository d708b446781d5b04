package pools

import (
	"context"
	"errors"
	"slices"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// A spare block is a free block that still has space in the file system. A hole gives that space
// back without copying anything.

const (
	// Small blocks wait until their region is quiet, so that neighbours that are freed one after
	// the other share a hole. In a region that stays in use they wait for mergeAges calls of Age.
	smallBlockBytes = 128 << 10
	mergeAges       = 4

	refusedAges = 30 // for which a file is left alone after the file system has refused a hole
)

// PunchSpare gives the space of free blocks back to the file system, the largest blocks first. In
// each file it leaves as many free blocks alone as were reserved there lately (see Age), because
// new objects will soon fill them.
//
// It returns the number of holes, at most limit. Before each hole it calls checkOwner, which
// returns an error when the service is no longer owned. If a hole fails, that is only logged, and
// its blocks stay unused if it may still happen. On a mount without holes it does nothing.
func (p *Pools) PunchSpare(ctx context.Context, limit int, checkOwner func() error) (n int, err error) {
	return p.punch(ctx, limit, checkOwner, punchRule{keepsWanted: true, due: func(f *file, region uint32) bool {
		now := f.clock.Load()
		waited := f.isQuiet(region) || f.spareSince[region]+mergeAges <= now
		return now >= f.refusedUntil && (waited || f.id.Pool.BlockBytes() > smallBlockBytes)
	}})
}

// PunchFree is PunchSpare for all free blocks, however lately they were used. It is for a full file
// system: a free block only serves objects of its own size, while its space serves all sizes and
// the other services.
func (p *Pools) PunchFree(ctx context.Context, limit int, checkOwner func() error) (n int, err error) {
	return p.punch(ctx, limit, checkOwner, punchRule{due: func(*file, uint32) bool { return true }})
}

// PunchEmpty is PunchSpare for the empty regions of the home generation that were not used lately.
func (p *Pools) PunchEmpty(ctx context.Context, limit int, checkOwner func() error) (n int, err error) {
	return p.punch(ctx, limit, checkOwner, punchRule{due: func(f *file, region uint32) bool {
		return f.writable && f.isQuiet(region) && f.busyIn(region) == 0
	}})
}

// PunchOld is PunchSpare for the regions of earlier generations that were not used lately.
func (p *Pools) PunchOld(ctx context.Context, limit int, checkOwner func() error) (n int, err error) {
	return p.punch(ctx, limit, checkOwner, punchRule{due: func(f *file, region uint32) bool {
		return !f.writable && f.isQuiet(region)
	}})
}

// punchRule says which spare blocks get holes.
type punchRule struct {
	keepsWanted bool                              // leave out the blocks below file.wantedEnd
	due         func(f *file, region uint32) bool // called with f.mu held
}

func (p *Pools) punch(ctx context.Context, limit int, checkOwner func() error, rule punchRule) (n int, err error) {
	var lost error
	owned := func() error {
		lost = errors.Join(ctx.Err(), checkOwner())
		return lost
	}
	for _, f := range slices.Backward(p.shrinkableFiles()) {
		if n >= limit || p.holes.missing.Load() {
			break
		}
		holes, err := p.punchFile(f, limit-n, rule, owned)
		n += holes
		if holes > 0 {
			p.holes.observe(p.opts.FS, f.name)
		}
		switch {
		case lost != nil:
			return n, lost
		case errors.Is(err, fault.NotSupported):
			p.holes.missing.Store(true)
		case err != nil:
			p.refused(f, err)
		}
	}
	return n, nil
}

// shrinkableFiles returns the files whose free blocks may lose their space, in order. The geometry
// of a damaged file is a guess, so it is not among them.
func (p *Pools) shrinkableFiles() (files []*file) {
	for _, f := range *p.files.Load() {
		if f.freeBlocks() > 0 && f.damage() == nil && (f.writable || !p.opts.KeepOld) {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, func(f, g *file) int { return f.id.Compare(g.id) })
	return files
}

func (p *Pools) refused(f *file, err error) {
	p.log.Warn("could not free the space of free blocks", logkey.File, f.name, logkey.Error, err.Error())
	f.mu.Lock()
	defer f.mu.Unlock()
	f.refusedUntil = p.clock.Load() + refusedAges
}

func (p *Pools) punchFile(f *file, limit int, rule punchRule, owned func() error) (n int, err error) {
	h := resizer{fs: p.opts.FS, f: f}
	defer h.close()
	for from := uint32(0); n < limit; n++ {
		first, end := f.reserveRun(from, rule)
		if first == end {
			break
		}
		off := f.geo.BlockOffset(f.id.Pool, first)
		to := f.endOffset(end)
		if end-first == f.geo.BlocksPerRegion { // nobody needs its headers either
			off = f.geo.regionOffset(f.id.Pool, first/f.geo.BlocksPerRegion)
		}
		err = owned()
		if err == nil {
			err = h.do(func(h fsbackend.File) error {
				err := h.PunchHole(off, to-off)
				if fsbackend.MayStillHappen(err) {
					f.markInDoubt(first, end)
				}
				return err
			})
		}
		f.releaseRun(first, end, err == nil)
		if f.writable {
			p.pools[f.id.Pool].rewind()
		}
		if err != nil {
			return n, err
		}
		p.n.punched.Add(1)
		from = end
	}
	return n, nil
}

// reserveRun marks the next spare block that is due as busy, so that nobody writes to it while it
// is punched. It does the same with the free blocks beside it in its region, because a file system
// may only free large aligned pieces. first equals end when there is no such block.
func (f *file) reserveRun(from uint32, rule punchRule) (first, end uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.spareCount == 0 || f.retired {
		return 0, 0
	}
	if rule.keepsWanted {
		from = max(from, f.wantedEnd())
	}
	per := f.geo.BlocksPerRegion
	first = f.spare.next(from, f.reached, true)
	for first < f.reached && !rule.due(f, first/per) {
		first = f.spare.next((first/per+1)*per, f.reached, true)
	}
	if first == f.reached {
		return 0, 0
	}
	end = f.busy.next(first, (first/per+1)*per, true)
	for first > from && first%per > 0 && !f.busy.has(first-1) {
		first--
	}
	if end-first < per {
		end = min(end, f.reached)
	}
	for b := first; b < end; b++ {
		f.busy.set(b)
	}
	f.free -= end - first
	return first, end
}

// markInDoubt keeps the blocks of a run from ever being reserved, because their hole has failed and
// may still be punched. Further holes do no harm there, so their space can go back later.
func (f *file) markInDoubt(first, end uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.inDoubt == nil {
		f.inDoubt = newBitset(f.geo.Blocks())
	}
	for b := first; b < end; b++ {
		f.inDoubt.set(b)
	}
}

// releaseRun undoes reserveRun. punched says that the blocks have no space any more.
func (f *file) releaseRun(first, end uint32, punched bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for b := first; b < end; b++ {
		f.busy.clear(b)
		if punched {
			f.clearSpare(b)
		}
	}
	f.free += end - first
	f.searchFrom = min(f.searchFrom, int(first/64))
}

// resizer opens a file for holes and truncation when that is first needed. The usual descriptor of
// a file of an earlier generation can only read.
type resizer struct {
	fs fsbackend.FS
	f  *file
	h  fsbackend.File
}

func (r *resizer) do(change func(fsbackend.File) error) (err error) {
	switch {
	case r.f.writable:
		r.h, err = r.f.handle(r.fs)
	case r.h == nil:
		r.h, err = r.fs.Open(r.f.name)
	}
	if err != nil {
		return err
	}
	defer r.f.inFlight.begin().Done() // it may get the refusal of somebody's write: see Writer.Sync
	return r.f.countRefusal(change(r.h))
}

func (r *resizer) close() {
	if r.h != nil && !r.f.writable {
		_ = r.h.Close() // nothing was written
	}
}
