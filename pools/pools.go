package pools

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Options says where the pool files are and how new ones are created.
type Options struct {
	// FS should be the owner's fsbackend.Quarantine. If punching a hole or removing a file fails,
	// and may still take effect, the quarantine keeps later processes from inheriting the files.
	FS      fsbackend.FS
	Dir     string // directory of the service
	Service cluster.ServiceID
	Home    uint64 // home generation. Its directory exists, and new files are created there.

	// Fail is called with the first error of a write or sync that is not a lack of space. Nothing
	// is written after it. nil means that no function is called.
	Fail func(error)
	// Geometry returns the layout of new files. nil means DefaultGeometry. Tests use smaller files.
	Geometry func(Pool) Geometry
	// LastUnlinked returns the highest number among the unlinked files of a pool in the home
	// generation, or 0. New files get higher numbers. If the function is nil, no file was unlinked.
	LastUnlinked func(Pool) uint32
	// KeepOld keeps the files of earlier generations as they are, also when they are empty.
	KeepOld bool
	// Logger logs damaged files. nil means slog.Default.
	Logger *slog.Logger
}

// Pools manages all pool files of one object server. It is safe for concurrent use.
type Pools struct {
	opts Options
	log  *slog.Logger
	// The map of files is never changed. It is replaced as a whole, under filesMu.
	files   atomic.Pointer[map[FileID]*file]
	pools   [PoolCount]pool
	staging sync.Pool // buffers for sweeps, each a *[]byte of stagingBytes

	filesMu sync.Mutex

	deferMu   sync.Mutex
	deferrals int    // calls of DeferFrees that were not released yet
	deferred  []Addr // blocks to free when the field "deferrals" is 0 again

	deferredCount atomic.Int64 // the length of the field "deferred"

	failed atomic.Pointer[error] // the error after which nothing is written any more
	holes  holeSupport
	clock  atomic.Uint32 // number of calls of Age, plus the start value 2
	n      counters
}

// pool reserves blocks of one size.
type pool struct {
	mu         chan struct{} // a lock: a send takes it, a receive releases it
	files      []*file       // writable files that take new objects, ordered by number
	searchFrom int           // no file before this index has a free block
	next       uint32        // number of the next new file
}

// Reserve marks a free block of pool k as busy and returns its address. If no file has a free
// block, it creates a new file. It returns fault.NoSpace when the file system is too full for that.
func (p *Pools) Reserve(k Pool) (Addr, error) {
	if err := p.Err(); err != nil {
		return Addr{}, err
	}
	pl := &p.pools[k]
	pl.mu <- struct{}{} // locks the pool
	defer func() { <-pl.mu }()
	for {
		for ; pl.searchFrom < len(pl.files); pl.searchFrom++ {
			f := pl.files[pl.searchFrom]
			if b, ok := p.reserveIn(f, f.geo.Blocks()); ok {
				return Addr{f.id, b}, nil
			}
		}
		if _, err := p.create(k, pl, 1); err != nil {
			return Addr{}, err
		}
	}
}

// create adds up to n new files to a pool, and creates them in parallel. The files and their names
// are durable when it returns. After an error it adds no file. The caller holds pl.mu.
func (p *Pools) create(k Pool, pl *pool, n int) ([]*file, error) {
	files := make([]*file, n)
	for i := range files {
		id := FileID{p.opts.Home, k, pl.next}
		pl.next++
		files[i] = newFile(id, id.Name(p.opts.Dir), p.opts.Geometry(k))
		files[i].clock = &p.clock
		files[i].writable = true
	}
	err := doAll(files, p.createFile)
	// Keep the files that this call has created, and make their names durable.
	files = slices.DeleteFunc(files, func(f *file) bool { return f.h == nil })
	if err == nil && len(files) > 0 {
		err = p.opts.FS.SyncDir(fsbackend.GenerationDir(p.opts.Dir, p.opts.Home))
		if err != nil {
			err = p.writeFailed(err, "create "+files[0].name)
		}
	}
	if err != nil {
		for _, f := range files {
			// Remove the file, none of whose blocks was ever reserved. If the removal fails, the
			// next Open finds the file.
			_ = f.close()
			_ = p.opts.FS.Remove(f.name)
		}
		return nil, err
	}

	// Put the files to use.
	p.n.filesMade.Add(int64(len(files)))
	p.replaceFiles(func(m map[FileID]*file) {
		for _, f := range files {
			m[f.id] = f
		}
	})
	pl.files = append(pl.files, files...)
	return files, nil
}

// createFile creates f with a durable system block. It sets f.h as soon as it has created the file,
// even if a later step fails. If the file exists already, f.h stays nil.
func (p *Pools) createFile(f *file) error {
	h, err := p.opts.FS.Create(f.name)
	if errors.Is(err, fs.ErrExist) {
		return nil // another process created it after Open listed the files
	}
	if err == nil {
		f.h = h
		// Record for btrfs that each block of this file will have extents of its own.
		fsbackend.MarkApart(h)
		sys := System{p.opts.Service, f.id, f.geo, time.Now().UnixMilli()}
		_, err = h.WriteAt(sys.Encode(), 0)
		if err == nil {
			err = h.Datasync()
		}
	}
	if err != nil {
		return p.writeFailed(err, "create "+f.name)
	}
	return nil
}

// replaceFiles applies a change to a copy of the map of files, which then replaces the old map.
func (p *Pools) replaceFiles(change func(map[FileID]*file)) {
	p.filesMu.Lock()
	defer p.filesMu.Unlock()
	m := maps.Clone(*p.files.Load())
	change(m)
	p.files.Store(&m)
}

// Free marks busy blocks as free, so that they can be reserved again. Between DeferFrees and its
// release, that is postponed.
//
// The caller guarantees the conditions in step 4 of "Life of a block" in the package's
// documentation, or that the blocks were reserved and never became part of a batch.
func (p *Pools) Free(addrs ...Addr) {
	if len(addrs) == 0 {
		return
	}
	p.deferMu.Lock()
	if p.deferrals > 0 {
		p.deferred = append(p.deferred, addrs...)
		p.deferredCount.Store(int64(len(p.deferred)))
		p.deferMu.Unlock()
		return
	}
	p.deferMu.Unlock()
	p.free(addrs)
}

// free marks blocks as free at once, even while frees are deferred.
func (p *Pools) free(addrs []Addr) {
	// The blocks are counted last, so that whoever sees the new count also finds them free.
	defer p.n.freed.Add(int64(len(addrs)))
	for _, a := range addrs {
		f := (*p.files.Load())[a.FileID]
		if f == nil || !f.unmark(a.Block) || !f.writable {
			continue
		}
		// Make the search for free blocks begin no later than at this file.
		pl := &p.pools[a.Pool]
		pl.mu <- struct{}{} // locks the pool
		i, ok := slices.BinarySearchFunc(pl.files, f.id, func(g *file, id FileID) int { return g.id.Compare(id) })
		if ok {
			pl.searchFrom = min(pl.searchFrom, i)
		}
		<-pl.mu
	}
}

// Freed returns the number of blocks that were freed since Open. While it does not change, no file
// and no region becomes empty or sparse.
func (p *Pools) Freed() int64 { return p.n.freed.Load() }

// Age advances the pools' clock by one tick. In this package, "lately" means since the second to
// last call of Age. The objects of a region are not moved if a block in it was reserved or freed
// lately: new objects may soon fill the region, or its objects may soon be deleted anyway.
func (p *Pools) Age() { p.clock.Add(1) }

// DeferFrees postpones all calls of Free until release is called. So blocks that are busy now stay
// busy. If DeferFrees is called several times, blocks are freed after the last release.
func (p *Pools) DeferFrees() (release func()) {
	p.deferMu.Lock()
	p.deferrals++
	p.deferMu.Unlock()
	return sync.OnceFunc(func() {
		p.deferMu.Lock()
		p.deferrals--
		var addrs []Addr
		if p.deferrals == 0 {
			addrs = p.deferred
			p.deferred = nil
			p.deferredCount.Store(0)
		}
		p.deferMu.Unlock()
		p.free(addrs)
	})
}

// Deferred returns the number of blocks that will be free after the last release of DeferFrees.
func (p *Pools) Deferred() int64 { return p.deferredCount.Load() }

// Busy reports whether a block is in use or reserved.
func (p *Pools) Busy(a Addr) bool {
	f := (*p.files.Load())[a.FileID]
	return f != nil && f.isBusy(a.Block)
}

// Region returns the region of a block and the number of the block in that region.
func (p *Pools) Region(a Addr) (RegionID, uint32, error) {
	f, err := p.file(a.FileID)
	if err != nil {
		return RegionID{}, 0, err
	}
	return RegionID{a.FileID, a.Block / f.geo.BlocksPerRegion}, a.Block % f.geo.BlocksPerRegion, nil
}

// NewRecord returns the record of an empty region.
func (p *Pools) NewRecord(id RegionID) (RegionRecord, error) {
	f, err := p.file(id.FileID)
	if err != nil {
		return RegionRecord{}, err
	}
	return RegionRecord{Mask: make([]byte, (f.geo.BlocksPerRegion+7)/8)}, nil
}

// file returns the pool file with the given id. It returns fault.Corrupt if there is no such file,
// because the id comes from a record.
func (p *Pools) file(id FileID) (*file, error) {
	if f := (*p.files.Load())[id]; f != nil {
		return f, nil
	}
	return nil, p.missingFile(id)
}

func (p *Pools) missingFile(id FileID) error {
	return &fault.Corruption{File: id.Name(p.opts.Dir), What: "pool file", Want: "a file", Got: "none"}
}

// Files returns all pool files, ordered as by FileID.Compare.
func (p *Pools) Files() []FileID { return sortedIDs(*p.files.Load()) }

func sortedIDs(files map[FileID]*file) []FileID {
	return slices.SortedFunc(maps.Keys(files), FileID.Compare)
}

// Err returns the error after which nothing is written any more, or nil.
func (p *Pools) Err() error {
	if e := p.failed.Load(); e != nil {
		return *e
	}
	return nil
}

// Close closes all files. No other call may be running.
func (p *Pools) Close() error {
	var errs []error
	for _, f := range *p.files.Load() {
		errs = append(errs, f.close())
	}
	return errors.Join(errs...)
}
