package pools

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"iter"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"

	"ostor/fsbackend"
	"ostor/internal/base/together"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Open opens the pool files of all generations. records yields the region records of the tree.
// Their blocks are busy from now on.
//
// Damaged files do not make Open fail. Reads of objects in a missing file, or in a file of another
// service, return fault.Corrupt. A file whose system block is damaged can be read, but not written.
// A file of a newer ostor does make Open fail. Otherwise this release could take it for unused, and
// remove it.
func Open(ctx context.Context, opts Options, records iter.Seq2[RegionID, RegionRecord]) (*Pools, error) {
	p := &Pools{opts: opts, log: cmp.Or(opts.Logger, slog.Default()).With("component", "pools")}
	p.staging.New = func() any {
		b := fsbackend.AlignedBuffer(stagingBytes)
		return &b
	}
	if p.opts.Geometry == nil {
		p.opts.Geometry = DefaultGeometry
	}

	// 1. Find the files and read their system blocks.
	found, err := p.list()
	if err != nil {
		return nil, err
	}
	files, err := p.openAll(ctx, found)
	if err != nil {
		return nil, err
	}

	// 2. Mark the blocks that are in use.
	for id, r := range records {
		f := files[id.FileID]
		if f == nil {
			f = p.newUnreadableFile(id.FileID, p.missingFile(id.FileID))
			files[id.FileID] = f
		}
		f.markRegion(id.Region, r)
	}
	// changedAt is 0 for all regions. With the clock at 2, none of them counts as changed lately
	// (see isQuiet).
	p.clock.Store(2)
	for _, f := range files {
		f.clock = &p.clock
		f.findSpare()
	}
	p.files.Store(&files)
	p.logDamage()

	// 3. Prepare the pools for new blocks and new files.
	// A new file gets a higher number than all that the home generation has, or has had.
	for _, id := range sortedIDs(files) {
		pl := &p.pools[id.Pool]
		if id.Generation == opts.Home {
			pl.next = max(pl.next, id.Number)
		}
		if f := files[id]; f.writable && !f.sharesExtents {
			pl.files = append(pl.files, f)
		}
	}
	// So far, pl.next is the highest number of an existing file. Also consider the files that were
	// unlinked, and then add one.
	for k := range p.pools {
		pl := &p.pools[k]
		pl.mu = make(chan struct{}, 1)
		if opts.LastUnlinked != nil {
			pl.next = max(pl.next, opts.LastUnlinked(Pool(k)))
		}
		pl.next++
	}
	return p, nil
}

// list returns the pool files of all generations.
func (p *Pools) list() (found []FileID, err error) {
	root := p.opts.Dir + "/" + fsbackend.GenDir
	names, err := p.opts.FS.List(root)
	if err != nil {
		return nil, err
	}
	var gens []uint64
	for _, name := range names {
		if g, err := strconv.ParseUint(name, 10, 64); err == nil && fsbackend.GenerationName(g) == name {
			gens = append(gens, g)
		}
	}
	// List the directories of the generations in parallel. Each call fills its own element of ids.
	ids := make([][]FileID, len(gens))
	err = together.Each(len(gens), openAtOnce, func(i int) error {
		files, err := p.opts.FS.List(fsbackend.GenerationDir(p.opts.Dir, gens[i]))
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
			return nil // the directory was removed meanwhile, or this name is a file
		}
		for _, base := range files {
			if id, ok := parseFileName(gens[i], base); ok {
				ids[i] = append(ids[i], id)
			}
		}
		return err
	})
	return slices.Concat(ids...), err
}

// openAtOnce is how many directories or files Open reads at the same time. Each costs round trips
// on a cluster mount, and every owner on another host adds a directory with files.
const openAtOnce = 64

// openAll reads the system blocks of the given files, several at a time, and returns the files by
// id. It leaves out files that no longer exist.
func (p *Pools) openAll(ctx context.Context, found []FileID) (map[FileID]*file, error) {
	files := make([]*file, len(found))
	var (
		wg     sync.WaitGroup
		next   atomic.Int64
		failed atomic.Pointer[error]
	)
	// Each worker takes the next file, until none is left or one of them has failed.
	for range min(openAtOnce, len(found)) {
		wg.Go(func() {
			for {
				i := next.Add(1) - 1
				if i >= int64(len(found)) || failed.Load() != nil {
					return
				}
				f, err := p.openFile(ctx, found[i])
				if errors.Is(err, fs.ErrNotExist) {
					continue // a former owner has unlinked the file after it was listed
				}
				if err != nil {
					failed.Store(&err)
					return
				}
				files[i] = f
			}
		})
	}
	wg.Wait()
	if err := failed.Load(); err != nil {
		return nil, *err
	}
	m := make(map[FileID]*file, len(found))
	for _, f := range files {
		if f != nil {
			m[f.id] = f
		}
	}
	return m, nil
}

// openFile reads the system block of a file. It returns an error only if the mount fails. A damaged
// file is returned with its damage.
func (p *Pools) openFile(ctx context.Context, id FileID) (*file, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	name := id.Name(p.opts.Dir)
	var sys System
	var info fsbackend.Info
	var shares bool
	// Read the system block, and meanwhile get the file's length and allocated space.
	err := together.Do(func() error {
		h, err := p.opts.FS.OpenRead(name)
		if err != nil {
			return err
		}
		defer h.Close()
		// Holes may free nothing in a file that shares extents with another file.
		shares = sharesExtents(h, id.Pool)
		sys, err = readSystemOf(h, fsbackend.File.ReadUncachedAt, name)
		return err
	}, func() error {
		// info only serves to guess which free blocks take space, so an error does not matter.
		info, _ = p.opts.FS.Stat(name)
		return nil
	})
	switch {
	case err == nil && sys.File == id && sys.Service == p.opts.Service:
		f := newFile(id, name, sys.Geometry)
		f.writable = id.Generation == p.opts.Home
		f.infoAtOpen = info
		f.sharesExtents = shares
		return f, nil
	case err == nil:
		// The system block is valid, but belongs to another file or service.
		return p.newUnreadableFile(id, &fault.Corruption{
			File: name, What: "system block", Want: id.String(), Got: sys.File.String() + " of " + sys.Service.String(),
		}), nil
	case errors.Is(err, fault.Corrupt) && sys.File == FileID{}:
		// The system block is too damaged to give the geometry. Assume the geometry of a new file.
		// That is safe, because headers and payloads have checksums of their own.
		f := newFile(id, name, p.opts.Geometry(id.Pool))
		f.systemErr = err
		return f, nil
	case errors.Is(err, fault.Corrupt):
		// The system block names a file, but its fields make no sense.
		return p.newUnreadableFile(id, err), nil
	}
	return nil, err
}

func readSystem(fs fsbackend.FS, name string) (System, error) {
	h, err := fs.OpenRead(name)
	if err != nil {
		return System{}, err
	}
	defer h.Close()
	return readSystemOf(h, fsbackend.File.ReadUncachedAt, name)
}

// readSystemOf reads and decodes the system block of the open pool file h. name is for errors.
func readSystemOf(h fsbackend.File, readAt fsbackend.ReadFunc, name string) (System, error) {
	b := make([]byte, SystemBytes)
	short, err := readFull(h, readAt, b, 0)
	if err != nil {
		return System{}, err
	}
	if short {
		return System{}, &fault.Corruption{File: name, What: "system block", Want: "4096 bytes", Got: "a shorter file"}
	}
	sys, err := DecodeSystem(b)
	if errors.Is(err, fault.Corrupt) {
		err = &fault.Corruption{File: name, What: "system block", Want: "a pool file", Got: err.Error()}
	} else if err != nil {
		err = fault.Wrap(fault.NotSupported, err, "pools: %s", name)
	}
	return sys, err
}

// newUnreadableFile returns a file whose blocks cannot be read, because of err. Its geometry is
// only needed for the busy set.
func (p *Pools) newUnreadableFile(id FileID, err error) *file {
	f := newFile(id, id.Name(p.opts.Dir), p.opts.Geometry(id.Pool))
	f.unreadable = err
	return f
}

// logDamage logs the damaged files that have blocks in use.
func (p *Pools) logDamage() {
	for _, f := range *p.files.Load() {
		switch {
		case f.busyBlocks() == 0:
			// No object is affected.
		case f.unreadable != nil:
			p.log.Error("pool file cannot be read", logkey.File, f.name, logkey.Error, f.unreadable.Error())
		case f.systemErr != nil:
			p.log.Error("pool file has a damaged system block, its blocks are read with the default geometry",
				logkey.File, f.name, logkey.Error, f.systemErr.Error())
		}
	}
}

// FileDamage returns the error that affects a whole file, or nil. It does not examine blocks.
func (p *Pools) FileDamage(id FileID) error {
	f, err := p.file(id)
	if err != nil {
		return err
	}
	return f.damage()
}

// Damaged returns the error of each file that is missing or damaged as a whole and has blocks in
// use.
func (p *Pools) Damaged() (errs []error) {
	files := *p.files.Load() // one map for the whole loop, because files may be unlinked meanwhile
	for _, id := range sortedIDs(files) {
		if err := files[id].damage(); err != nil && files[id].busyBlocks() > 0 {
			errs = append(errs, err)
		}
	}
	return errs
}
