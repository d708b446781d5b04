package store

import (
	"context"
	"errors"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/redolog"
	"ostor/internal/base/together"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// This file reads what earlier owners have written, and seals it. Its invariants are in open.go.

// generations returns the generations that have a directory, ascending.
func generations(fsys fsbackend.FS, dir string) ([]uint64, error) {
	names, err := fsys.List(path.Join(dir, fsbackend.GenDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var gens []uint64
	for _, name := range names {
		if g, err := strconv.ParseUint(name, 10, 64); err == nil && name == fsbackend.GenerationName(g) && g > 0 {
			gens = append(gens, g)
		}
	}
	slices.Sort(gens)
	return gens, nil
}

// newestManifest returns the newest durable manifest among the generations lower than below, or nil
// if there is none. It skips a damaged manifest if its generation made no other file, because the
// manifest was then still being written when the owner stopped.
func newestManifest(fsys fsbackend.FS, dir string, below uint64) (*Manifest, error) {
	gens, err := generations(fsys, dir)
	if err != nil {
		return nil, err
	}
	for _, g := range slices.Backward(gens) {
		if g >= below {
			continue
		}
		m, err := ReadManifest(fsys, dir, g)
		if err == nil {
			return m, nil
		}
		damaged := errors.Is(err, fault.Corrupt)
		if !damaged && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		// The manifest is missing or damaged. That is harmless only if the generation has no file
		// that is written after its manifest.
		names, listErr := fsys.List(fsbackend.GenerationDir(dir, g))
		if listErr != nil && !errors.Is(listErr, fs.ErrNotExist) {
			return nil, listErr
		}
		if slices.ContainsFunc(names, writtenAfterManifest) {
			return nil, fault.Wrap(fault.Corrupt, err, "generation %d has files but no valid manifest; "+
				"if a restore or a rebuild was interrupted, begin it again", g)
		}
	}
	return nil, nil
}

// writtenAfterManifest reports whether a file of this name is created only after the manifest of
// its generation is durable.
func writtenAfterManifest(name string) bool {
	return madeByStore(name) || strings.HasPrefix(name, "tree-") || strings.HasPrefix(name, "pool-")
}

// recoverAll calls s.recover. While the log is shorter than its high-water mark says, it tries
// again after a pause, up to shortTries times, because this host may see old content of the mount.
func (s *Store) recoverAll(ctx context.Context) (*found, error) {
	retry := worker.Backoff{First: time.Second, Max: time.Minute}
	for try := 1; ; try++ {
		r, err := s.recover(ctx)
		var short *ShortLog
		if !errors.As(err, &short) || try == shortTries {
			return r, err
		}
		wait := retry.Next()
		s.log.Warn("the log ends before its high-water mark: reading it again", logkey.LSN, short.last,
			"high_water_mark", short.highWater,
			logkey.Duration, wait)
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if err := s.check(); err != nil {
			return nil, err
		}
	}
}

// recover reads the files of the service, and decides which ones this generation starts from.
func (s *Store) recover(ctx context.Context) (*found, error) {
	o := &s.opts
	own := o.Owner.Generation()
	r := &found{mem: newMemtable(1), manifest: Manifest{Generation: own, Home: own, First: 1}}
	if Resumed(o.Owner) != 0 {
		return s.resume(ctx, r)
	}
	if o.Anew {
		return r, nil
	}
	prior, err := newestManifest(o.FS, o.Dir, own)
	if err != nil {
		return r, err
	}
	// Without a manifest the store is new, unless a generation is known to have served.
	if prior == nil {
		return r, o.checkServed(prior)
	}
	// Check for missing files, and read the files, at the same time. If both steps fail, the error
	// of the first is returned, because a missing file explains why reading has failed.
	return r, together.Do(func() error { return o.checkServed(prior) }, func() error {
		if g, ok := o.Owner.Inherits(); ok && g == prior.Generation {
			_, err := s.inherit(ctx, prior, r)
			return err
		}
		if err := s.seal(ctx, prior, r); err != nil {
			return err
		}
		r.manifest.Base = r.root
		r.manifest.First = r.last + 1
		return nil
	})
}

// inherit reads into r the root and the log that the manifest prior leads to, for an owner that
// continues to write these files. It returns r.
func (s *Store) inherit(ctx context.Context, prior *Manifest, r *found) (*found, error) {
	if err := s.readHome(ctx, prior, nil, r); err != nil {
		return nil, err
	}
	// The new manifest starts from the newest root, and not from the base of prior. The logs
	// between these two roots may be gone.
	r.manifest.Home = prior.Home
	r.manifest.Base = r.root
	r.manifest.First = r.last + 1
	// The segments of the inherited generation are not sealed, because this owner continues them.
	// They go to r.existing instead. If readHome has read a segment, use the description that
	// readHome has made of it, which says where the records end. The log can reuse the other
	// segments.
	read, older := splitHome(r.manifest.Sealed, prior.Home)
	r.manifest.Sealed = older
	var err error
	r.existing, err = redolog.List(s.opts.FS, fsbackend.GenerationDir(s.opts.Dir, prior.Home),
		prior.Home)
	if err != nil {
		return nil, err
	}
	for i := range r.existing {
		for j := range read {
			if read[j].Number == r.existing[i].Number {
				r.existing[i] = read[j]
			}
		}
	}
	return r, nil
}

// checkServed returns fault.Corrupt if files are missing that the generation o.Served must have
// left, since it has served requests. prior is the newest manifest, or nil. It must belong to
// o.Served or a later generation. If it belongs to o.Served, its home generation must have a log
// (see Begin).
func (o *Options) checkServed(prior *Manifest) error {
	if o.Served == 0 {
		return nil
	}
	if prior != nil && prior.Generation > o.Served {
		return nil // a later generation has already checked the files of o.Served
	}
	missing := func(generation uint64, name, what string) error {
		return &fault.Corruption{File: path.Join(fsbackend.GenerationDir(o.Dir, generation), name), What: what,
			Want: "a file, since generation " + strconv.FormatUint(o.Served, 10) + " has served", Got: "none"}
	}
	if prior == nil || prior.Generation < o.Served {
		return missing(o.Served, fsbackend.ManifestName, "manifest")
	}
	log, err := redolog.List(o.FS, fsbackend.GenerationDir(o.Dir, prior.Home), prior.Home)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !slices.ContainsFunc(log, func(seg redolog.Segment) bool { return seg.Valid }) {
		return missing(prior.Home, redolog.SegmentName(1), "log segment in use")
	}
	return nil
}

// Begin writes a first record, which changes nothing, if the home generation has no log segment in
// use. Call it before the service answers requests. Then every generation that has served has a
// log, and Options.Served can tell a lost log from an empty store.
func (s *Store) Begin(ctx context.Context) error {
	defer s.tidyIfCrowded(ctx)
	// Write no needless record. It could reuse a segment whose old records a salvage may still
	// need.
	if s.begun {
		return nil
	}
	return s.Update(ctx, func(tx *Tx) error {
		tx.Delete([]byte{0}) // no caller uses this key
		return nil
	})
}

// splitHome separates the segments that lie in the directory of the generation home from those of
// older generations.
func splitHome(segs []redolog.Segment, home uint64) (own, older []redolog.Segment) {
	for _, seg := range segs {
		if seg.Header.Home == home {
			own = append(own, seg)
		} else {
			older = append(older, seg)
		}
	}
	return own, older
}

// newestRoot returns the root from which a recovery with manifest m starts.
func (s *Store) newestRoot(m *Manifest) (btree.Root, error) {
	root, ok, err := btree.NewestRoot(s.opts.FS, s.opts.Dir, m.Home)
	if err != nil {
		return root, err
	}
	// The manifest's base counts unless the home generation has a root that is at least as new.
	if !ok || root.LSN < m.Base.LSN {
		return m.Base, nil
	}
	return root, nil
}

// sealTries is how many times Store.seal reads the former owner's files before it gives up because
// they keep changing.
const sealTries = 16

// followsRelease reports whether generation g is known to be the owner's direct predecessor, and to
// have left a release (lease.Lease.FollowsRelease). Then all writes of g are durable, and no more
// will come.
func (s *Store) followsRelease(g uint64) bool {
	o, ok := s.opts.Owner.(interface{ FollowsRelease(uint64) bool })
	return ok && o.FollowsRelease(g)
}

// seal reads the files of the former owner into r, and syncs them. The former owner may still be
// writing, so seal repeats trySeal until the files have not changed during a try. If the former
// owner has stopped cleanly, a single read is enough.
func (s *Store) seal(ctx context.Context, prior *Manifest, r *found) error {
	if s.followsRelease(prior.Generation) {
		err := together.Do(func() error { return s.readHome(ctx, prior, nil, r) },
			func() error { return s.syncOld(prior.Home) })
		if !errors.Is(err, redolog.ErrChanged) {
			return err
		}
	}
	for range sealTries {
		if err := s.trySeal(ctx, prior, r); !errors.Is(err, redolog.ErrChanged) {
			return err
		}
	}
	return fault.New(fault.Unavailable, "the files of generation %d keep changing: another process still writes "+
		"them; stop it first", prior.Generation)
}

// trySeal reads the files of the former owner, syncs them, and reads them again into r. The second
// read accepts no more records than the first one, because the former owner may still be writing.
// It returns redolog.ErrChanged when the root or a segment has changed in between.
func (s *Store) trySeal(ctx context.Context, prior *Manifest, r *found) error {
	// Without a memtable, the first read only finds out where the records end.
	first := &found{mem: nil, manifest: r.manifest}
	if err := s.readHome(ctx, prior, nil, first); err != nil {
		return err
	}
	if err := s.syncOld(prior.Home); err != nil {
		return err
	}

	// Read again, now into a memtable, and only the bytes that were there before the sync.
	limits := make(map[uint64]int64, len(first.manifest.Sealed))
	for _, seg := range first.manifest.Sealed {
		if seg.Header.Home == prior.Home {
			limits[seg.Number] = seg.End
		}
	}
	again := &found{mem: newMemtable(1), manifest: r.manifest}
	if err := s.readHome(ctx, prior, limits, again); err != nil {
		return err
	}
	if again.root != first.root {
		return redolog.ErrChanged
	}
	*r = *again
	return nil
}

// syncsAtOnce is how many files syncOld syncs at the same time. The syncs run in parallel, because
// requests wait until the store is open.
const syncsAtOnce = 16

// syncOld syncs the files that the store of a former owner has written in its home. Otherwise a
// power cut could lose bytes that the recovery has read and relies on.
func (s *Store) syncOld(home uint64) error {
	dir := fsbackend.GenerationDir(s.opts.Dir, home)
	names, err := s.opts.FS.List(dir)
	if err != nil {
		return err
	}
	var all errgroup.Group
	all.SetLimit(syncsAtOnce)
	for _, name := range names {
		if !writtenAfterManifest(name) || strings.HasPrefix(name, "pool-") { // package pools seals its files itself
			continue
		}
		all.Go(func() error {
			f, err := s.opts.FS.OpenRead(path.Join(dir, name))
			if errors.Is(err, fs.ErrNotExist) {
				return nil
			}
			if err != nil {
				return err
			}
			defer f.Close()
			return f.Sync()
		})
	}
	return all.Wait()
}

// readHome reads the newest root and the log of the generation m.Home. It sets r.root and r.last,
// and lists the segments with records that are newer than the root in r.manifest.Sealed. Unless
// r.mem is nil, it applies these records to r.mem.
//
// limits is for the second read of trySeal, and is nil otherwise. It says for each segment of
// m.Home, by file number, how many bytes may be read.
func (s *Store) readHome(ctx context.Context, m *Manifest, limits map[uint64]int64, r *found) (err error) {
	dir := fsbackend.GenerationDir(s.opts.Dir, m.Home)
	var highWater uint64
	var all []redolog.Segment

	// Read the high-water mark before the log. The log may still grow, and a later mark could be
	// ahead of the records that were read.
	err = s.inOrderUnlessReleased(m, func() (err error) {
		_, highWater, err = highWaterMarks(s.opts.FS, s.opts.Dir, m.Home)
		return err
	}, func() (err error) {
		r.root, err = s.newestRoot(m)
		return err
	}, func() (err error) {
		all, err = redolog.List(s.opts.FS, dir, m.Home)
		return err
	})
	if err != nil {
		return err
	}
	// However far the log turns out to go, it must reach the high-water mark.
	defer func() {
		if err == nil && r.last < highWater {
			err = &ShortLog{m.Home, r.last, highWater}
		}
	}()

	// apply gets every record that is read, and replays those that the tree's root lacks.
	r.last = r.root.LSN
	r.manifest.Sealed = nil
	apply := func(*redolog.Record) error { return nil }
	if r.mem != nil {
		replay := newReplayer(s, r.mem)
		defer replay.wait()
		// Options.Replay returns a function that wants to learn each key of the replayed records.
		if s.opts.Replay != nil {
			replay.follow = s.opts.Replay(Position{r.root.Generation, r.root.LSN})
		}
		apply = func(rec *redolog.Record) error {
			if rec.LSN <= r.root.LSN {
				return nil
			}
			return replay.add(rec)
		}
	}

	// Read the sealed segments of older generations.
	for _, seg := range m.Sealed {
		if seg.Last <= r.root.LSN {
			continue
		}
		if err := seg.ReadSealed(s.opts.FS, apply); err != nil {
			return err
		}
		r.last = max(r.last, seg.Last)
		r.manifest.Sealed = append(r.manifest.Sealed, seg)
	}

	// Read the segments of the home generation. Each one must begin where the one before it ends.
	// If the generation has neither a log nor a root, its other files show whether it has lost its
	// log or has never begun one.
	if len(all) == 0 && r.root.Generation != m.Home {
		if err := logLost(s.opts.FS, dir); err != nil {
			return err
		}
	}
	segs, err := redolog.Relevant(all, r.last)
	if err != nil {
		return err
	}
	for i := range segs {
		// In the second read, ignore a segment that has appeared since the first read. Its header
		// must not be used to check where the previous segment ends.
		if _, known := limits[segs[i].Number]; limits != nil && !known {
			segs = segs[:i]
			break
		}
	}
	if limits != nil {
		all = nil // the first read has checked the unused segments
	}
	// The function reads the segments in use. Meanwhile CheckUnusedDuring checks that the segments
	// without a valid header are really unused.
	return redolog.CheckUnusedDuring(s.opts.FS, all, m.Home, func() (redolog.LSN, error) {
		for i := range segs {
			if err := ctx.Err(); err != nil {
				return 0, err
			}
			seg := &segs[i]
			if err := seg.Read(s.opts.FS, limits[seg.Number], r.root.LSN, apply); err != nil {
				return 0, err
			}
			if i+1 < len(segs) && seg.Last+1 != segs[i+1].Header.First {
				return 0, endsEarly(seg, segs[i+1].Header.First-1)
			}
			if seg.Last > r.root.LSN {
				r.manifest.Sealed = append(r.manifest.Sealed, *seg)
				r.last = max(r.last, seg.Last)
			}
		}
		return r.last, nil
	})
}

// inOrderUnlessReleased runs the given reads of the files that the manifest m leads to. It runs
// them one after the other if the owner that wrote m may still be writing, and all at the same time
// if that owner has stopped cleanly.
func (s *Store) inOrderUnlessReleased(m *Manifest, reads ...func() error) error {
	if s.followsRelease(m.Generation) {
		return together.Do(reads...)
	}
	for _, read := range reads {
		if err := read(); err != nil {
			return err
		}
	}
	return nil
}

// endsEarly returns the error for a gap in the log: according to the next segment, seg should have
// the records up to last, but it ends earlier.
func endsEarly(seg *redolog.Segment, last uint64) error {
	return &fault.Corruption{File: seg.Name(), Offset: seg.End, What: "log segment",
		Want: "records up to LSN " + strconv.FormatUint(last, 10), Got: "up to LSN " + strconv.FormatUint(seg.Last, 10)}
}

// logLost is called for the directory of a generation that has neither a root nor a log. It returns
// fault.Corrupt if dir has files that are only created after a log, because the log was then lost.
func logLost(fsys fsbackend.FS, dir string) error {
	names, err := fsys.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name == reserveName || strings.HasPrefix(name, "tree-") || strings.HasPrefix(name, "pool-") {
			return &fault.Corruption{File: path.Join(dir, redolog.SegmentName(1)), What: "log segment",
				Want: "a log, since there is " + name, Got: "none"}
		}
	}
	return nil
}
