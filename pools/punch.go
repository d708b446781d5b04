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
	// Blocks of up to smallBlockBytes are punched only when their region has not changed lately, so
	// that neighbours that are freed one after the other share a hole. In a region that stays in
	// use, they are punched after mergeAges calls of Age.
	smallBlockBytes = 128 << 10
	mergeAges       = 4

	// refusedAges is for how many calls of Age a file is left alone after a hole or a truncation
	// has failed.
	refusedAges = 30
)

// PunchSpare gives the space of free blocks back to the file system, the largest blocks first. In
// each file it leaves as many free blocks alone as were reserved there lately (see Age), because
// new objects will soon fill them.
//
// It returns the number of holes, at most limit. Before each hole it calls checkOwner, which
// returns an error when the service is no longer owned. A failure to punch a hole is only logged.
// If the failed call may still take effect, its blocks are not used again. On a mount without
// holes, PunchSpare does nothing.
func (p *Pools) PunchSpare(ctx context.Context, limit int, checkOwner func() error) (n int, err error) {
	return p.punch(ctx, limit, checkOwner, punchRule{keepsWanted: true, due: func(f *file, region uint32) bool {
		now := f.clock.Load()
		if now < f.refusedUntil {
			return false
		}
		// A large block is punched at once. Small ones wait, so that neighbours can share a hole.
		if f.id.Pool.BlockBytes() > smallBlockBytes {
			return true
		}
		return f.isQuiet(region) || f.spareSince[region]+mergeAges <= now
	}})
}

// PunchFree is like PunchSpare, but punches all free blocks, even if they were used lately. It is
// for a full file system. A free block can only take an object of its own size, while returned
// space serves all sizes, and the other services too.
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

// punchRule says in which free blocks holes are punched.
type punchRule struct {
	keepsWanted bool                              // leave the blocks that new objects are about to take
	due         func(f *file, region uint32) bool // reports whether to punch a region; called with f.mu held
}

// punch punches up to limit holes for the spare blocks that rule chooses, in the pools with the
// largest blocks first. It returns an error only if ctx ends or checkOwner fails.
func (p *Pools) punch(ctx context.Context, limit int, checkOwner func() error, rule punchRule) (n int, err error) {
	// ownerErr tells a lost lease or an ended ctx from a failure of the hole itself.
	var ownerErr error
	owned := func() error {
		ownerErr = errors.Join(ctx.Err(), checkOwner())
		return ownerErr
	}
	for _, f := range slices.Backward(p.shrinkableFiles()) {
		// p.holes.missing is set once the mount is known not to support holes.
		if n >= limit || p.holes.missing.Load() {
			break
		}
		holes, err := p.punchFile(f, limit-n, rule, owned)
		n += holes
		// From a file that has just got a hole, learn whether the mount reports the space as freed.
		if holes > 0 {
			p.holes.observe(p.opts.FS, f.name)
		}
		switch {
		case ownerErr != nil:
			return n, ownerErr
		case errors.Is(err, fault.NotSupported):
			p.holes.missing.Store(true)
		case err != nil:
			p.backOff(f, err)
		}
	}
	return n, nil
}

// shrinkableFiles returns the files whose free blocks may lose their space, in order. It leaves out
// damaged files: their geometry may be a guess, so a hole could hit a block in use.
func (p *Pools) shrinkableFiles() (files []*file) {
	for _, f := range *p.files.Load() {
		mustStay := p.opts.KeepOld && !f.writable
		if !mustStay && f.freeBlocks() > 0 && f.damage() == nil {
			files = append(files, f)
		}
	}
	slices.SortFunc(files, func(f, g *file) int { return f.id.Compare(g.id) })
	return files
}

// backOff logs that a hole or a truncation has failed. The file is then left alone for refusedAges
// calls of Age.
func (p *Pools) backOff(f *file, err error) {
	p.log.Warn("could not free the space of free blocks", logkey.File, f.name, logkey.Error, err.Error())
	f.mu.Lock()
	defer f.mu.Unlock()
	f.refusedUntil = p.clock.Load() + refusedAges
}

// punchFile punches up to limit holes in one file. It calls owned before each hole, and stops at
// the first error.
func (p *Pools) punchFile(f *file, limit int, rule punchRule, owned func() error) (n int, err error) {
	h := resizer{fs: p.opts.FS, f: f}
	defer h.close()
	for from := uint32(0); n < limit; n++ {
		// The blocks from first to end-1 count as busy while their hole is punched.
		first, end := f.reserveRun(from, rule)
		if first == end {
			break
		}
		// The hole covers the bytes from the offset "off" to the offset "to".
		off := f.geo.BlockOffset(f.id.Pool, first)
		to := f.endOffset(end)
		// If the whole region is free, the hole includes its table of headers.
		if end-first == f.geo.BlocksPerRegion {
			off = f.geo.regionOffset(f.id.Pool, first/f.geo.BlocksPerRegion)
		}
		err = owned()
		if err == nil {
			err = h.do(func(h fsbackend.File) error {
				err := h.PunchHole(off, to-off)
				// A failed call that may still punch the hole would destroy new objects. So these
				// blocks must never be used again.
				if fsbackend.MayStillHappen(err) {
					f.markInDoubt(first, end)
				}
				return err
			})
		}
		punched := err == nil
		f.releaseRun(first, end, punched)
		// Reserve may have passed over the file while the blocks were busy, so make it search all
		// files again.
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

// reserveRun finds the next run of blocks to punch, from block from on. It marks them as busy, so
// that nobody writes to them meanwhile. The run has a free block that still takes space, in a
// region that rule.due accepts. It also has all free blocks beside that one in the region, because
// some file systems only free large aligned ranges. first equals end if there is no such run.
func (f *file) reserveRun(from uint32, rule punchRule) (first, end uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	// A spare block is a free block that still takes space. A retired file will be unlinked, and
	// needs no holes.
	if f.spareCount == 0 || f.retired {
		return 0, 0
	}
	// If the rule says so, leave the first free blocks, which new objects are about to take.
	if rule.keepsWanted {
		from = max(from, f.wantedEnd())
	}

	// Find the first spare block in a region that the rule accepts. f.reached is the end of the
	// file, in blocks. The method "next" returns the first set bit in a range, or the end of that
	// range.
	const isSet = true
	per := f.geo.BlocksPerRegion
	first = f.spare.next(from, f.reached, isSet)
	for first < f.reached && !rule.due(f, first/per) {
		// Go on at the start of the next region.
		first = f.spare.next((first/per+1)*per, f.reached, isSet)
	}
	if first == f.reached {
		return 0, 0
	}

	// Extend the run over the free blocks on both sides. The run does not reach beyond the end of
	// the file, unless it covers a whole region.
	end = f.busy.next(first, (first/per+1)*per, isSet)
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

// markInDoubt keeps the blocks of a run from ever being reserved. The call that punches them has
// failed, but may still take effect, and would then destroy a new object. Further holes do no harm
// there, so their space can still go back later.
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

// releaseRun frees the blocks from first to end-1, which reserveRun has marked as busy. punched
// says that they have no space any more.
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
	// The field searchFrom is an index in the bitset busy, whose words have 64 bits.
	f.searchFrom = min(f.searchFrom, int(first/64))
}

// resizer provides a descriptor with which holes can be punched in a file, and the file can be
// truncated. For a file that is not writable, the usual descriptor can only read, so resizer opens
// a second one when it is first needed.
type resizer struct {
	fs fsbackend.FS
	f  *file
	h  fsbackend.File
}

// do calls change with an open file descriptor through which the file can be written.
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
	// Register the hole or the truncation as a write in flight. On NFS, it may receive the error of
	// a full disk that belongs to somebody else's write: see inFlightWrites.
	defer r.f.inFlight.begin().Done()
	return r.f.countRefusal(change(r.h))
}

// close closes the second file descriptor, if the resizer has opened one. For a writable file the
// resizer uses the file's own descriptor, which stays open.
func (r *resizer) close() {
	if r.h != nil && !r.f.writable {
		_ = r.h.Close() // nothing was written
	}
}
