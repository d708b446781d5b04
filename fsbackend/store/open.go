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

// Recovery. Invariants:
//
//  1. Recovery starts from the newest generation with a durable manifest. A generation without one
//     has written nothing that counts.
//  2. Files of another generation are read and never written, unless they are inherited. They are
//     synced before recovery relies on them. Writes to them after the seal are ignored: the
//     manifest names root, segments, lengths and checksums.
//  3. The owner's manifest is durable before any other file is created or written. The owner's
//     right to write is checked after that, and before the store serves anything.
//  4. An owner that has resumed a generation writes no manifest. It writes to the home of the
//     newest manifest, where the next recovery looks anyway (resume.go).

// found is the state that recovery has read.
type found struct {
	manifest Manifest          // the manifest that this generation is going to write
	existing []redolog.Segment // log segments of an inherited generation; nil when nothing is inherited
	mem      *memtable         // the changes of the log records above root
	root     btree.Root        // the newest root of the tree
	last     uint64            // LSN of the newest record
	resumed  bool              // the owner has resumed a generation, so the manifest exists already
}

// Open recovers the store in opts.Dir: it reads the newest root and the log, and seals the files of
// older generations. An owner may open its store once. Open returns fault.Corrupt when durable
// records are damaged, fault.Stale when ownership is lost meanwhile, and fault.NoSpace when there
// is no room for the first files.
//
// Cancelling ctx has an effect only until Open begins to write. So a stop never leaves half-written
// files, and the owner can release its lease.
func Open(ctx context.Context, opts Options) (*Store, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	quarantine := fsbackend.NewQuarantine(fsbackend.FinalDirSyncs(opts.FS))
	opts.FS = quarantine
	s := &Store{opts: opts, log: opts.Logger.With("component", "store"), check: opts.Owner.Check,
		quarantine: quarantine,
		changed:    make(chan struct{}),
		writer:     make(chan struct{}, 1)}

	// Read the files of the earlier owners.
	r, err := s.recoverAll(ctx)
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return nil, fault.Wrap(openKind(err), err, "store: recover %s", opts.Dir)
	}
	s.home = r.manifest.Home
	s.sealed = r.manifest.Sealed
	s.manifest = r.manifest.Generation
	// A store that starts anew gets its manifest from Adopt. A resumed generation has one already.
	if !opts.Anew && !r.resumed {
		if err := r.manifest.write(opts.FS, opts.Dir); err != nil {
			return nil, s.failOwner(fault.Wrap(openKind(err), err, "store: write the manifest of generation %d",
				r.manifest.Generation))
		}
	}

	// Start the store. Check the owner's right to write before the first write, and again before
	// the store serves anything.
	if err := s.check(); err != nil {
		return nil, err
	}
	if err := s.start(context.WithoutCancel(ctx), r); err != nil {
		return nil, s.failOwner(fault.Wrap(openKind(err), err, "store: start in %s",
			fsbackend.GenerationDir(opts.Dir, s.home)))
	}
	if err := s.check(); err != nil {
		_ = s.Close(ctx)
		return nil, err
	}
	s.log.Debug("store is open", logkey.Generation, r.manifest.Generation, "home", s.home, logkey.LSN, r.last,
		"root_lsn", r.root.LSN, logkey.Count, r.mem.tree.Len())
	return s, nil
}

// failOwner reports an error of Open to the owner, so that the owner leaves no clean release. It
// returns err.
//
// It does not report errors after which the files are as they should be: a full file system, and a
// file that is missing, damaged or written by a newer ostor. But it reports every error if
// s.quarantine has recorded a failed call that may still take effect.
func (s *Store) failOwner(err error) error {
	harmless := errors.Is(err, fault.NoSpace) || errors.Is(err, fault.Corrupt) || errors.Is(err, fs.ErrNotExist) ||
		fault.IsNewer(err)
	if !harmless || s.quarantine.Err() != nil {
		s.opts.Owner.Fail(err)
	}
	return err
}

// openKind returns the kind of fault to report for err, in Open and elsewhere: the kind that err
// has, or Unavailable if it has none.
func openKind(err error) fault.Kind {
	if k := fault.KindOf(err); k != fault.Other {
		return k
	}
	if errors.Is(err, fault.NoSpace) {
		return fault.NoSpace
	}
	return fault.Unavailable
}

// These are the sizes of the first log segment after a handover and after a takeover. They are
// small, because requests wait while that segment is filled with zeroes, which can take seconds on
// a cluster mount. The next segments are made in the background.
const (
	handoverSegmentBytes = 1 << 20
	takeoverSegmentBytes = 4 << 20 // larger, because more writes pile up during a takeover
)

// firstSegmentBytes returns the size of the log segment that a start creates, or 0 for the usual
// size.
func (s *Store) firstSegmentBytes() int64 {
	own := s.opts.Owner.Generation()
	// An owner that inherits has a log already, and no request waits for the very first owner.
	if s.home != own || own == 1 {
		return 0
	}
	usual := s.opts.SegmentBytes &^ 4095 // rounded down to a multiple of 4 KiB
	if s.followsRelease(own - 1) {
		return min(usual, handoverSegmentBytes)
	}
	space, known := fsbackend.SpaceOf(s.opts.FS)
	isClusterMount := known && !space.OfThisKernel()
	if isClusterMount {
		return min(usual, takeoverSegmentBytes)
	}
	return 0
}

// start opens the tree and the log, and starts the goroutines.
func (s *Store) start(ctx context.Context, r *found) (err error) {
	o := &s.opts
	// Remove the reserves of older generations, so that there is room for the first files on a full
	// file system.
	for i, seg := range r.manifest.Sealed {
		// Consecutive segments of one generation need only one removal.
		if i > 0 && seg.Header.Home == r.manifest.Sealed[i-1].Header.Home {
			continue
		}
		if err := s.removeReserve(seg.Header.Home); err != nil {
			return err
		}
	}
	// The home generation has begun its log if it has a valid segment of the configured size, which
	// is rounded down to 4 KiB. Segments of another size do not count, because the log removes
	// them.
	s.begun = slices.ContainsFunc(r.existing, func(seg redolog.Segment) bool {
		return seg.Valid && seg.SizeBytes == o.SegmentBytes&^4095
	})
	s.highWaterNames, s.highWater, err = highWaterMarks(o.FS, o.Dir, s.home)
	if err != nil {
		return err
	}

	// Open the tree, and publish the recovered state to readers. The files of older generations are
	// kept during a rebuild (Anew), and while the file KeepName exists.
	kept, err := KeepsOld(o.FS, o.Dir)
	if err != nil {
		return err
	}
	err = s.withRoom(func() (err error) {
		s.tree, err = btree.Open(ctx, btree.Options{
			FS: o.FS, Dir: o.Dir, Home: s.home, Base: r.manifest.Base,
			CacheBytes: o.CacheBytes, Check: s.check, Keep: o.Anew || kept, Logger: o.Logger,
		})
		return err
	})
	if err != nil {
		return err
	}
	if got := s.tree.Root(); got != r.root {
		_ = s.tree.Close()
		return fault.New(fault.Corrupt, "tree is at LSN %d, recovery saw LSN %d", got.LSN, r.root.LSN)
	}
	s.live = s.newTreeRef()
	s.active = r.mem
	s.published = state{lsn: r.last, epoch: r.mem.epoch, tree: s.live}
	if r.mem.tree.Len() > 0 {
		s.published.active = r.mem.tree.Copy()
	}
	s.live.refs.Add(1) // one reference is for s.live, and one for s.published

	// Prepare the checkpointer's state, which the log's callbacks use.
	s.ckpt.kick = make(chan struct{}, 1)
	s.ckpt.tidy.finished = make(chan struct{}, 1)
	// Set the first pause between the tries to create the reserve.
	s.restartPauses(firstRestore)
	s.ckpt.reserveFile = newReserveFile(o.FS, fsbackend.GenerationDir(o.Dir, s.home), o.MemtableBytes)
	s.ckpt.reserveLock = make(chan struct{}, 1)
	s.ckpt.stop, s.ckpt.cancel = context.WithCancel(context.Background())

	// Open the log. On a full file system, try each way to get room for it.
	logOptions := redolog.Options{
		FS: o.FS, Dir: fsbackend.GenerationDir(o.Dir, s.home), Home: s.home, Generation: o.Owner.Generation(),
		SegmentBytes: o.SegmentBytes, MaxSegments: int(max(o.LogBytes/o.SegmentBytes, 4)) + 1,
		Next: r.last + 1, Existing: r.existing, Obsolete: r.root.LSN, Resume: r.resumed,
		Mu: &s.mu, OnGroupEnd: s.groupEnds, OnDurable: s.groupDurable, OnFail: s.fail, OnFull: s.onFull,
		Check: s.check, Logger: o.Logger, MaxDelay: o.MaxDelay, LazyDelay: o.LazyDelay,
		FirstBytes: s.firstSegmentBytes(),
	}
	err = s.withRoom(func() (err error) {
		s.redo, err = redolog.Open(ctx, logOptions)
		return err
	})
	// The log of a resumed generation erases a half-written last record. A file system that copies
	// on write needs free space for that, so take some from the reserve.
	for errors.Is(err, fault.NoSpace) && r.resumed && s.ckpt.reserveFile.copyOnWrite && LendReserve(o.FS, o.Dir) {
		s.redo, err = redolog.Open(ctx, logOptions)
	}
	if errors.Is(err, fault.NoSpace) && o.SegmentBytes > smallSegmentBytes {
		logOptions.FirstBytes = smallSegmentBytes
		s.redo, err = redolog.Open(ctx, logOptions)
	}
	if err != nil {
		s.ckpt.cancel()
		_ = s.tree.Close()
		return err
	}

	// Create the reserve, and start the background work.
	if err := s.firstReserve(); err != nil {
		s.ckpt.cancel()
		_ = s.redo.Close(ctx)
		_ = s.tree.Close()
		return err
	}
	s.mu.Lock()
	if r.resumed && s.redo.UsedBytesLocked() > 0 {
		s.begun = true // a resumed log continues its last segment, whatever its size
	}
	s.maybeFreezeLocked()
	// If there was no room for the reserve, the checkpointer keeps trying to create it.
	if !s.ckpt.reserve {
		s.ckpt.wake()
	}
	s.mu.Unlock()
	s.ckpt.wg.Add(2)
	go s.checkpointLoop()
	go s.highWaterLoop()
	return nil
}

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
