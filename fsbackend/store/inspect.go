package store

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/redolog"
	"ostor/internal/fault"
)

// Inspected is the state of a service's store as Inspect found it.
type Inspected struct {
	Manifest *Manifest         // the newest valid manifest; nil when there is none
	Root     btree.Root        // the root from which a recovery would start
	Last     uint64            // LSN of the last record
	Segments []redolog.Segment // the log segments with records that Root lacks, oldest first
	Files    []redolog.Segment // all log segments in the directory of the home generation
}

// Inspect reads a service's directory as recovery does, without writing: the newest manifest, the
// newest root, and the log records that the root does not contain. It calls fn, which may be nil,
// for each of these records in order. It calls the function damage for each fault that it finds,
// and continues where it can. The caller need not own the service. While the service runs, the
// result may be inconsistent.
func Inspect(ctx context.Context, fsys fsbackend.FS, dir string, fn func(*redolog.Record) error,
	damage func(error)) (in Inspected, err error) {
	gens, err := generations(fsys, dir)
	if err != nil {
		return in, err
	}
	// Find the newest valid manifest. A generation without one is damaged only if it has files that
	// are created after the manifest.
	for _, g := range slices.Backward(gens) {
		m, err := ReadManifest(fsys, dir, g)
		if err == nil {
			in.Manifest = m
			break
		}
		if !errors.Is(err, fault.Corrupt) && !errors.Is(err, fs.ErrNotExist) {
			return in, err
		}
		names, lerr := fsys.List(fsbackend.GenerationDir(dir, g))
		if lerr != nil && !errors.Is(lerr, fs.ErrNotExist) {
			return in, lerr
		}
		if slices.ContainsFunc(names, writtenAfterManifest) {
			damage(fault.Wrap(fault.Corrupt, err, "generation %d has files but no valid manifest", g))
		}
	}
	if in.Manifest == nil {
		return in, nil
	}
	err = in.read(ctx, fsys, dir, fn, damage)
	return in, err
}

// madeByStore reports whether the store creates a file of this name after the manifest of its
// generation. The cleanup of a generation removes these files before the manifest.
func madeByStore(name string) bool {
	_, isSegment := redolog.ParseSegmentName(name)
	_, isHighWater := ParseHighWaterMark(name)
	return isSegment || isHighWater || name == rootsName || name == reserveName
}

// read reads the root and the log that in.Manifest leads to, and sets the other fields of
// Inspected. fn and damage are the callbacks of Inspect.
func (in *Inspected) read(ctx context.Context, fsys fsbackend.FS, dir string, fn func(*redolog.Record) error,
	damage func(error)) error {
	m := in.Manifest
	// Read the high-water mark before the log. The log may still grow, and a later mark could be
	// ahead of the records that were read.
	_, highWater, err := highWaterMarks(fsys, dir, m.Home)
	if err != nil {
		return err
	}
	// Start from the newest root of the home generation, or else from the root in the manifest
	// (m.Base).
	root, ok, err := btree.NewestRoot(fsys, dir, m.Home)
	if err != nil {
		return err
	}
	in.Root = m.Base
	if ok && root.LSN >= m.Base.LSN {
		in.Root = root
	}
	in.Last = in.Root.LSN

	// Read the sealed segments of older generations whose records the tree's root lacks.
	apply := func(rec *redolog.Record) error {
		if rec.LSN <= in.Root.LSN || fn == nil {
			return nil
		}
		return fn(rec)
	}
	for _, seg := range m.Sealed {
		if seg.Last <= in.Root.LSN {
			continue
		}
		if err := seg.ReadSealed(fsys, apply); err != nil {
			damage(err)
			continue
		}
		in.Last = max(in.Last, seg.Last)
		in.Segments = append(in.Segments, seg)
	}

	// Read the segments of the home generation. Each one must begin where the one before it ends.
	in.Files, err = redolog.List(fsys, fsbackend.GenerationDir(dir, m.Home), m.Home)
	if err != nil {
		damage(err)
		return nil
	}
	// If the home generation has neither a log nor a root, its other files show whether it has lost
	// its log or has never begun one.
	if len(in.Files) == 0 && in.Root.Generation != m.Home {
		if err := logLost(fsys, fsbackend.GenerationDir(dir, m.Home)); err != nil {
			damage(err)
		}
	}
	segs, err := redolog.Relevant(in.Files, in.Last)
	if err != nil {
		damage(err)
		return nil
	}
	for i := range segs {
		if err := ctx.Err(); err != nil {
			return err
		}
		seg := &segs[i]
		const noLimit = 0
		if err := seg.Read(fsys, noLimit, in.Root.LSN, apply); err != nil {
			if !errors.Is(err, fault.Corrupt) {
				return err
			}
			damage(err)
			return nil
		}
		if i+1 < len(segs) && seg.Last+1 != segs[i+1].Header.First {
			damage(endsEarly(seg, segs[i+1].Header.First-1))
			return nil
		}
		if seg.Last > in.Root.LSN {
			in.Segments = append(in.Segments, *seg)
			in.Last = max(in.Last, seg.Last)
		}
	}

	// Check that the end of the log is not missing: no segment without a valid header may have
	// later records, and the log must reach the high-water mark.
	if err := redolog.CheckUnused(fsys, in.Files, m.Home, in.Last); err != nil {
		damage(err)
	}
	if in.Last < highWater {
		damage(&ShortLog{m.Home, in.Last, highWater})
	}
	return nil
}
