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
