package pools

import (
	"errors"
	"io/fs"
	"slices"

	"ostor/fsbackend"
)

// RetireEmpty retires the files that have no busy blocks, and returns them. To retire a file means
// that no block is reserved in it any more. The caller must pass each file to Unlink or to Unretire
// afterwards.
//
// A file of the home generation is only retired when the given number of calls in a row, at least
// 1, have found it empty. So a pool that is used now and then keeps its file.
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

// retireIfEmpty marks an empty file as about to be unlinked, and reports whether this call did so.
// A writable file must have been found empty by the given number of calls in a row.
func (f *file) retireIfEmpty(calls int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	// A file is empty only if all its blocks are free. f.emptyPasses counts the calls in a row that
	// have found it empty.
	if f.free < f.geo.Blocks() {
		f.emptyPasses = 0
		return false
	}
	// Spread creates files of StripePool before they are needed. Keep them until they have been
	// used.
	awaitsStripes := f.writable && f.id.Pool == StripePool && f.reached == 0
	if f.retired || awaitsStripes {
		return false
	}
	f.emptyPasses++
	f.retired = f.emptyPasses >= calls || !f.writable
	return f.retired
}

// Unretire undoes RetireEmpty, so that the files get new blocks again. It is for files that cannot
// be unlinked now.
func (p *Pools) Unretire(ids []FileID) {
	for _, id := range ids {
		if f := (*p.files.Load())[id]; f != nil {
			f.mu.Lock()
			f.retired = false
			f.mu.Unlock()
			p.pools[id.Pool].rewind()
		}
	}
}

// Unlink removes a file that RetireEmpty has returned. Before that, the caller must durably record
// that the file's number is used up (see Options.LastUnlinked), and must then check that it still
// owns the service.
//
// The removal may be lost in a crash. The next Open finds the file again, and it is still empty.
func (p *Pools) Unlink(id FileID) error {
	f := (*p.files.Load())[id]
	if f == nil {
		return nil
	}

	// Forget the file.
	p.replaceFiles(func(m map[FileID]*file) { delete(m, id) })
	pl := &p.pools[id.Pool]
	pl.mu <- struct{}{} // locks the pool
	if i := slices.Index(pl.files, f); i >= 0 {
		pl.files = slices.Delete(pl.files, i, i+1)
		pl.searchFrom = 0
	}
	<-pl.mu
	if f.damage() == nil {
		// Truncate the file first. A removed file keeps its space while a gateway has it open, and
		// while it is in the trash of MooseFS.
		h := resizer{fs: p.opts.FS, f: f}
		_ = h.do(func(h fsbackend.File) error { return h.Truncate(SystemBytes) })
		h.close()
	}
	// An error of closing does not matter, because the file has no block in use.
	_ = f.close()
	err := p.opts.FS.Remove(f.name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the file had disappeared already
	}
	if err != nil {
		return p.writeFailed(err, "unlink "+f.name)
	}
	p.n.filesUnlinked.Add(1)
	if err := fsbackend.SyncRemovals(p.opts.FS, fsbackend.GenerationDir(p.opts.Dir, id.Generation)); err != nil {
		return p.writeFailed(err, "unlink "+f.name)
	}
	return nil
}

// rewind makes Reserve search all files again.
func (pl *pool) rewind() {
	pl.mu <- struct{}{} // locks the pool
	pl.searchFrom = 0
	<-pl.mu
}
