package pools

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// RetireEmpty returns files without busy blocks, and prevents that blocks in them become busy. The
// caller must pass each file to Unlink or to Unretire afterwards.
//
// A file of the home generation is only returned when it was found empty by the given number of
// calls in a row, at least 1. So a pool that is used now and then keeps its file.
func (p *Pools) RetireEmpty(calls int) (ids []FileID) {
	for id, f := range *p.files.Load() {
		if p.opts.KeepOld && id.Generation != p.opts.Home {
			continue
		}
		if f.retireIfEmpty(calls) {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, FileID.Compare)
	return ids
}

func (f *file) retireIfEmpty(calls int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.free < f.geo.Blocks() {
		f.emptyPasses = 0
		return false
	}
	if f.retired || f.id.Pool == StripePool && f.reached == 0 { // see Spread
		return false
	}
	f.emptyPasses++
	f.retired = f.emptyPasses >= calls || !f.writable
	return f.retired
}

// Unretire makes retired files usable again. It is for files that cannot be unlinked now.
func (p *Pools) Unretire(ids []FileID) {
	for _, id := range ids {
		if f := (*p.files.Load())[id]; f != nil {
			f.mu.Lock()
			f.retired = false
			f.lookEverywhere()
			f.mu.Unlock()
		}
	}
}

// Unlink removes a retired file. Before that, the caller must make durable that its number is not
// used again, and must then check that it still owns the service.
//
// The removal may be lost in a crash. The next Open finds the file again, and it is still empty.
func (p *Pools) Unlink(id FileID) error {
	f := (*p.files.Load())[id]
	if f == nil {
		return nil
	}
	p.replaceFiles(func(m map[FileID]*file) { delete(m, id) })
	pl := &p.pools[id.Pool]
	pl.mu <- struct{}{}
	if i := slices.Index(pl.files, f); i >= 0 {
		pl.files = slices.Delete(pl.files, i, i+1)
		pl.searchFrom = 0
	}
	<-pl.mu
	_ = f.close()
	if err := p.opts.FS.Remove(f.name); errors.Is(err, fs.ErrNotExist) {
		return nil // the file was lost before
	} else if err != nil {
		return p.writeFailed(err, "unlink "+f.name)
	}
	p.n.filesUnlinked.Add(1)
	if err := fsbackend.SyncRemovals(p.opts.FS, fsbackend.GenerationDir(p.opts.Dir, id.Generation)); err != nil {
		return p.writeFailed(err, "unlink "+f.name)
	}
	return nil
}

// PunchEmpty gives the space of regions of the home generation without busy blocks back to the file
// system, if they were not used lately (see Age). It returns the number of these regions, at most
// limit. Before each region it calls checkOwner, which returns an error when the service is no
// longer owned. It does nothing on a mount that does not support holes.
func (p *Pools) PunchEmpty(ctx context.Context, limit int, checkOwner func() error) (n int, err error) {
	for _, f := range *p.files.Load() {
		if !f.writable || f.damage() != nil {
			continue
		}
		punched, err := p.punchRegions(ctx, f, limit-n, checkOwner)
		if n += punched; err != nil {
			return n, err
		}
	}
	return n, nil
}

// punchRegions is PunchEmpty for one file.
func (p *Pools) punchRegions(ctx context.Context, f *file, limit int, checkOwner func() error) (n int, err error) {
	for n < limit && !p.punchUnsupported.Load() && ctx.Err() == nil {
		region, ok := f.reserveEmptyRegion()
		if !ok {
			return n, nil
		}
		err := checkOwner()
		if err == nil {
			err = p.punch(f, region)
		}
		f.releaseRegion(region, err == nil)
		p.pools[f.id.Pool].rewind()
		switch {
		case errors.Is(err, fault.NotSupported):
			p.punchUnsupported.Store(true)
		case err != nil:
			return n, err
		default:
			n++
		}
	}
	return n, ctx.Err()
}

func (p *Pools) punch(f *file, region uint32) error {
	h, err := f.handle(p.opts.FS)
	if err != nil {
		return err
	}
	from, to := f.geo.regionOffset(f.id.Pool, region), f.geo.regionOffset(f.id.Pool, region+1)
	if size, err := h.Size(); err != nil || from >= size {
		return err // or nil, because the region was never written
	}
	if err := f.countRefusal(h.PunchHole(from, to-from)); err != nil {
		if !errors.Is(err, fault.NotSupported) {
			p.log.Warn("could not free the space of an empty region",
				logkey.File, f.name, logkey.Offset, from, logkey.Error, err.Error())
		}
		return err
	}
	p.n.punched.Add(1)
	return nil
}

// reserveEmptyRegion marks all blocks of an empty region that has space as busy, so that the space
// can be freed without a concurrent write. ok is false when there is no such region among those in
// which blocks were freed.
func (f *file) reserveEmptyRegion() (region uint32, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for ; region < f.geo.Regions && !f.retired; region++ {
		if !f.changed.has(region) || !f.isQuiet(region) {
			continue
		}
		f.changed.clear(region)
		if !f.allocated.has(region) || f.busyIn(region) > 0 {
			continue
		}
		first := region * f.geo.BlocksPerRegion
		for b := first; b < first+f.geo.BlocksPerRegion; b++ {
			f.busy.set(b)
		}
		f.free -= f.geo.BlocksPerRegion
		return region, true
	}
	return 0, false
}

// releaseRegion undoes reserveEmptyRegion. punched says that the region has no space any more.
func (f *file) releaseRegion(region uint32, punched bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := region * f.geo.BlocksPerRegion
	for b := first; b < first+f.geo.BlocksPerRegion; b++ {
		f.busy.clear(b)
	}
	f.free += f.geo.BlocksPerRegion
	f.searchFrom = min(f.searchFrom, int(first/64))
	if punched {
		f.allocated.clear(region)
	} else {
		f.changed.set(region)
	}
}

// rewind makes Reserve search all files again.
func (pl *pool) rewind() {
	pl.mu <- struct{}{}
	pl.searchFrom = 0
	<-pl.mu
}
