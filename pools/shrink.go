package pools

import (
	"context"
	"errors"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// PunchFree gives the space of all free blocks back to the file system, however small they are and
// however lately they were used. It is for a full file system: a free block only serves objects of
// its own size, while its space serves all sizes and the other services.
//
// It returns the number of holes, at most limit. Before each hole it calls checkOwner, which
// returns an error when the service is no longer owned.
func (p *Pools) PunchFree(ctx context.Context, limit int, checkOwner func() error) (n int, err error) {
	files := *p.files.Load()
	for _, id := range sortedIDs(files) {
		f := files[id]
		if n >= limit || p.punchUnsupported.Load() {
			break
		}
		if f.damage() != nil || p.opts.KeepOld && !f.writable {
			continue
		}
		holes, err := p.punchFreeIn(f, limit-n, func() error { return errors.Join(ctx.Err(), checkOwner()) })
		if n += holes; errors.Is(err, fault.NotSupported) {
			p.punchUnsupported.Store(true)
		} else if err != nil {
			return n, err
		}
	}
	return n, nil
}

func (p *Pools) punchFreeIn(f *file, limit int, owned func() error) (n int, err error) {
	var h fsbackend.File
	var size int64
	for first, blocks := f.reserveRun(0); blocks > 0; first, blocks = f.reserveRun(first + blocks) {
		if h == nil {
			if h, err = p.opts.FS.Open(f.name); err == nil {
				defer h.Close()
				size, err = h.Size()
			}
		}
		if err == nil {
			err = owned()
		}
		if from := f.geo.BlockOffset(f.id.Pool, first); err == nil && from < size {
			err = f.countRefusal(h.PunchHole(from, int64(blocks)*f.id.Pool.BlockBytes()))
			p.n.punched.Add(1)
			n++
		}
		f.releaseRun(first, blocks, err == nil)
		p.pools[f.id.Pool].rewind()
		if err != nil || n >= limit {
			break
		}
	}
	return n, err
}

// reserveRun marks the next free blocks that may have space as busy, so that nobody writes to them
// while they are punched. They lie side by side in one region. n is 0 when there are none.
func (f *file) reserveRun(from uint32) (first, n uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := f.geo.Blocks()
	if f.holes == nil {
		f.holes = newBitset(all)
	}
	for first = f.busy.next(from, all, false); first < all && f.holes.has(first); {
		first = f.busy.next(f.holes.next(first, all, false), all, false)
	}
	if first == all || f.retired {
		return 0, 0
	}
	end := f.busy.next(first, (first/f.geo.BlocksPerRegion+1)*f.geo.BlocksPerRegion, true)
	for b := first; b < end; b++ {
		f.busy.set(b)
	}
	f.free -= end - first
	return first, end - first
}

// releaseRun undoes reserveRun. punched says that the blocks have no space any more.
func (f *file) releaseRun(first, n uint32, punched bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for b := first; b < first+n; b++ {
		f.busy.clear(b)
		if punched {
			f.holes.set(b)
		}
	}
	f.free += n
	f.searchFrom = min(f.searchFrom, int(first/64))
}
