package pools

import (
	"context"
	"errors"

	"ostor/fsbackend"
)

// Truncate cuts the free blocks off the ends of files, if the mount has no holes or does not show
// them. It returns the number of files that it has shortened, at most limit. Like PunchSpare, it
// leaves the blocks that new objects are about to take, and calls checkOwner before each change.
func (p *Pools) Truncate(ctx context.Context, limit int, checkOwner func() error) (n int, err error) {
	if !p.holes.lengthsCount() {
		return 0, nil
	}
	for _, f := range p.shrinkableFiles() {
		if _, ok := f.neededEnd(); !ok || n == limit {
			continue
		}
		if err := errors.Join(ctx.Err(), checkOwner()); err != nil {
			return n, err
		}
		err := p.truncate(f)
		if p.Err() != nil {
			return n, p.Err()
		}
		if err != nil {
			p.backOff(f, err)
			continue
		}
		n++
	}
	return n, nil
}

// truncate shortens a file, and keeps others from reserving its blocks meanwhile. If the truncation
// of a writable file fails, it could still take effect after a later write, and destroy the written
// bytes. So the failure counts as a failed write, after which nothing more is written.
func (p *Pools) truncate(f *file) error {
	if pl := &p.pools[f.id.Pool]; f.writable {
		pl.mu <- struct{}{} // locks the pool
		defer func() { <-pl.mu }()
	}
	// The variable "end" is the number of blocks that the file keeps.
	end, ok := f.neededEnd()
	if !ok {
		return nil
	}
	h := resizer{fs: p.opts.FS, f: f}
	defer h.close()
	err := h.do(func(h fsbackend.File) error {
		if size, err := h.Size(); err != nil || size <= f.endOffset(end) {
			return err
		}
		err := h.Truncate(f.endOffset(end))
		if err != nil && f.writable {
			return p.writeFailed(err, "truncate "+f.name)
		}
		return err
	})
	if err != nil {
		return err
	}

	// Forget the blocks that were cut off.
	f.mu.Lock()
	defer f.mu.Unlock()
	for ; f.reached > end; f.reached-- {
		f.clearSpare(f.reached - 1)
	}
	return nil
}

// neededEnd returns the number of blocks to which the file can be cut. ok is false if that gains
// nothing, if the file is empty and will be unlinked, or if an attempt to shrink it has failed
// recently.
func (f *file) neededEnd() (end uint32, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	end = max(f.busyEnd(), f.wantedEnd())
	gains := 0 < end && end < f.reached
	return end, gains && f.clock.Load() >= f.refusedUntil
}
