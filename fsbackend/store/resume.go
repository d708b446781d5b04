package store

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"path"
	"slices"

	"ostor/fsbackend"
	"ostor/fsbackend/redolog"
	"ostor/internal/fault"
)

// This file lets a store start on a full file system. An owner that has resumed a generation (rule
// 8 of package lease) continues the files of the newest manifest, and creates no new ones. Any
// other owner needs new files, and gets their space by removing what older generations do not need.

// Resumed returns 0 for an owner with a generation of its own. On a full file system, an owner may
// instead resume the generation of an earlier process. Resumed then returns a number that is higher
// than it was in all earlier processes of that generation. The number comes from the owner's
// optional method Resumed.
func Resumed(o Owner) uint32 {
	if r, ok := o.(interface{ Resumed() uint32 }); ok {
		return r.Resumed()
	}
	return 0
}

// Resumable returns the generation of the manifest that a recovery of the service in dir starts
// from. It returns 0 if there is none, or if it cannot be read.
func Resumable(fsys fsbackend.FS, dir string) uint64 {
	m, err := newestManifest(fsys, dir, math.MaxUint64)
	if err != nil || m == nil {
		return 0
	}
	return m.Generation
}

// resume does the work of Store.recover for an owner that continues the generation of an earlier
// process, because the file system had no room for a new one.
func (s *Store) resume(ctx context.Context, r *found) (*found, error) {
	o := &s.opts
	if o.Anew {
		return nil, fault.New(fault.NoSpace,
			"the storage is full, and the new files need room beside the old ones: free some space, then try again")
	}
	g, _ := o.Owner.Inherits()
	prior, err := ReadManifest(o.FS, o.Dir, g)
	if err != nil {
		return nil, err
	}
	if err := o.checkServed(prior); err != nil {
		return nil, err
	}
	// Sync the files, because the previous process may have been killed between a write and its
	// sync.
	if err := s.syncOld(prior.Home); err != nil {
		return nil, err
	}
	r.manifest.Generation = g
	r.resumed = true
	return s.inherit(ctx, prior, r)
}

// smallSegmentBytes is the size of the first log segment if the file system has no room for a
// normal one. It holds about a thousand deletions, which make room for the next segment.
const smallSegmentBytes = 256 << 10

// withRoom calls create. If the file system is full, it frees space of older generations and calls
// create once more.
func (s *Store) withRoom(create func() error) error {
	err := create()
	// A store that is being rebuilt must not remove the files of older generations.
	if !errors.Is(err, fault.NoSpace) || s.opts.Anew {
		return err
	}
	if err := s.shedOldFiles(); err != nil {
		return err
	}
	return create()
}

// shedOldFiles removes the reserves of older generations, and those parts of their logs that no
// recovery and no salvage needs. The manifest, which names the parts that are needed, must be
// durable.
func (s *Store) shedOldFiles() error {
	o := &s.opts
	gens, err := generations(o.FS, o.Dir)
	if err != nil {
		return err
	}
	kept, err := KeepsOld(o.FS, o.Dir)
	if err != nil {
		return err
	}
	for _, g := range gens {
		if g >= s.home {
			break
		}
		if err := s.check(); err != nil {
			return err
		}
		if err := s.removeReserve(g); err != nil {
			return err
		}
		if !kept {
			if err := s.shedLog(g); err != nil {
				return err
			}
		}
	}
	return nil
}

// shedLog frees space in the log of the older generation g. It removes the segments that are not
// needed, and punches out the unused ends of the sealed segments, which a recovery still reads.
func (s *Store) shedLog(g uint64) error {
	fsys := s.opts.FS
	dir := fsbackend.GenerationDir(s.opts.Dir, g)
	segs, err := redolog.List(fsys, dir, g)
	if err != nil {
		return nil //nolint:nilerr // the space is not worth a failed start, and a salvage may want these files
	}
	// Take those sealed segments that belong to generation g.
	sealed, _ := splitHome(s.sealed, g)
	// A valid segment that is not sealed may be removed only if its volatile entries are stored
	// elsewhere (Options.Sweep). They are if g still has sealed segments. In that case no later
	// generation has made a checkpoint, so the segments of g that are not sealed were swept by the
	// checkpoints of g itself.
	swept := len(sealed) > 0 || !s.needsOldLogs()
	for _, seg := range segs {
		i := slices.IndexFunc(sealed, func(e redolog.Segment) bool { return e.Number == seg.Number })
		switch {
		case i >= 0: // the segment is sealed
			punchEnd(fsys, seg.Name(), sealed[i].End, seg.SizeBytes)
		case swept || !seg.Valid:
			if err := fsys.Remove(seg.Name()); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return fsbackend.SyncRemovals(fsys, dir)
}

// punchEnd punches a hole into a file from the offset keep to its end, if the mount can do that.
func punchEnd(fsys fsbackend.FS, name string, keep, size int64) {
	keep = (keep + 4095) &^ 4095 // rounds up to a multiple of 4 KiB
	if f, err := fsys.Open(name); err == nil {
		_ = f.PunchHole(keep, size-keep) // also fails if nothing is left to free
		f.Close()
	}
}

// lendBytes is how much LendReserve frees. It is enough for the files of a start with a small
// segment.
const lendBytes = 512 << 10

// LendReserve makes a reserve of the service in dir a little shorter, so that a few small files can
// be created on a full file system. It reports whether there was one. The caller need not own the
// service: nobody reads a reserve.
func LendReserve(fsys fsbackend.FS, dir string) bool {
	gens, _ := generations(fsys, dir) // after an error, there is no reserve to lend from
	for _, g := range gens {
		name := path.Join(fsbackend.GenerationDir(dir, g), reserveName)
		// Shorten the first reserve that exists.
		if info, err := fsys.Stat(name); err == nil && cutReserve(fsys, name, info.Size-lendBytes) == nil {
			return true
		}
	}
	return false
}
