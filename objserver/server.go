package objserver

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"iter"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/base/timeslice"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/pools"
)

var _ cluster.ObjectServer = (*Server)(nil)

// MaxSmallBytes is the largest possible Options.SmallBytes. After a crash, a payload that the sweep
// has not written yet may become a value of the tree, so it must fit there.
const MaxSmallBytes = store.MaxValueBytes

// Options configures an object server. EnsureDefaults replaces zeros by the defaults.
type Options struct {
	FS    fsbackend.FS
	Dir   string // directory of the service: services/<16hex>
	Owner store.Owner
	ID    cluster.ServiceID

	Served uint64 // newest generation that is known to have served from Dir: see store.Options

	// SmallBytes is the largest payload that is committed together with its record. 0 = 64 KiB,
	// which is also the maximum; negative = none.
	SmallBytes  int64
	BufferBytes int64      // total size of the 1 MiB buffers. 0 = 48 MiB
	ReadCache   *ReadCache // the cache for large objects. nil = none

	SegmentBytes, LogBytes, MemtableBytes, CacheBytes int64 // sizes for the store; 0 = its defaults
	// StallFor is how long updates wait for a checkpoint before they return fault.Busy: see
	// store.Options.
	StallFor time.Duration

	JanitorEvery time.Duration // the janitor's interval. 0 = 2 s; negative = only Collect does rounds
	Logger       *slog.Logger  // nil = slog.Default

	// Names returns the name servers of the volume. They are asked which objects are orphans, and
	// which names damaged objects have. nil disables both.
	Names       func() ([]cluster.NameServer, error)
	OrphanAge   time.Duration // younger objects are never orphans. Must be longer than any guard lasts. 0 = 48 h
	OrphanEvery time.Duration // interval of orphan searches. 0 = 24 h; negative = only FreeOrphans searches
	TrashFor    time.Duration // how long orphans stay in the trash. 0 = 7 days; negative = not at all

	// Tally receives the result of a search for orphans, and returns the sum of the latest results
	// of all object servers of the volume. It returns fault.Unavailable when one of them has no
	// recent result. nil means that this is the only object server.
	Tally func(ctx context.Context, here cluster.OrphanCount) (volume cluster.OrphanCount, err error)
	// BelieveOrphans is set when an administrator has confirmed that every object without a name is
	// an orphan. Then their number is not limited.
	BelieveOrphans bool

	ScrubRate  int64         // bytes per second that the scrub reads. 0 = 8 MiB
	ScrubReads int64         // reads per second of the scrub. 0 = 100
	ScrubEvery time.Duration // the interval of scrubs. 0 = 24 h; negative = only ScrubObjects scrubs
	// ScrubFound is called for each damaged object that a regular scrub finds, and ScrubEnded at
	// the end of the scrub. whole says that it has read all objects. Both may be nil.
	ScrubFound func(Damage)
	ScrubEnded func(whole bool)

	Repairs *RepairOptions // nil = damage is only reported

	CheckWorkers int // goroutines of Check; 0 = one for each processor

	// Geometry returns the layout of new pool files. nil = pools.DefaultGeometry. Tests use smaller
	// files.
	Geometry func(pools.Pool) pools.Geometry
}

// EnsureDefaults replaces zeros by the defaults.
func (o *Options) EnsureDefaults() {
	if o.SmallBytes == 0 {
		o.SmallBytes = MaxSmallBytes
	}
	o.SmallBytes = min(o.SmallBytes, MaxSmallBytes)
	o.BufferBytes = cmp.Or(o.BufferBytes, 48<<20)
	if o.ReadCache == nil {
		o.ReadCache = NewReadCache(0)
	}
	o.JanitorEvery = cmp.Or(o.JanitorEvery, 2*time.Second)
	o.OrphanAge = cmp.Or(o.OrphanAge, 48*time.Hour)
	o.OrphanEvery = cmp.Or(o.OrphanEvery, 24*time.Hour)
	o.TrashFor = cmp.Or(o.TrashFor, 7*24*time.Hour)
	o.ScrubRate = cmp.Or(o.ScrubRate, 8<<20)
	o.ScrubReads = cmp.Or(o.ScrubReads, 100)
	o.ScrubEvery = cmp.Or(o.ScrubEvery, 24*time.Hour)
	o.Logger = cmp.Or(o.Logger, slog.Default())
}

// Validate returns fault.Invalid if a required option is missing.
func (o *Options) Validate() error {
	if o.FS == nil || o.Owner == nil || o.Dir == "" || o.ID.Type() != cluster.TypeObject {
		return fault.New(fault.Invalid,
			"objserver: the options need FS, Dir, Owner and the ID of an object server, not %v", o.ID)
	}
	return nil
}

// Server is an object server that was opened. It is safe for concurrent use.
type Server struct {
	opts    Options
	log     *slog.Logger
	home    uint64 // the home generation, whose files this server writes
	store   *store.Store
	pools   *pools.Pools
	pins    *pins
	writes  writeGauge  // tells whether writes to the mount are slow
	writing backlog     // limits the concurrent writes of uploads
	stripes stripeGauge // decides whether new objects are spread over several files
	space   space
	repairs *repairer // nil without Options.Repairs
	reader

	// Each running call takes one of the maxCalls units of this semaphore. Close takes all units,
	// and so waits for the calls.
	calls      *semaphore.Weighted
	closed     bool
	closing    context.Context // ends when Close begins
	stop       context.CancelFunc
	poolsReady chan struct{} // closed when pools is set, or when Open has failed
	jobs       worker.Group

	// janitorMu is a channel of capacity 1 that serves as a lock. It is held during a round of the
	// janitor, and guards the field janitor.
	janitorMu chan struct{}
	janitor   janitor

	// orphansMu is a channel of capacity 1 that serves as a lock. It is held during a search for
	// orphans, and while objects are deleted from the trash.
	orphansMu chan struct{}
	// uncountedSince is when searches for orphans began to wait for the orphan counts of other
	// object servers. Only the orphan job uses it.
	uncountedSince time.Time
	emptyRequested chan struct{} // signals that an administrator wants the trash emptied; capacity 1
	outOfSpace     chan struct{} // signals that a write found the file system full; capacity 1
	wakeOrphans    chan struct{} // wakes the orphan job for a request about the trash; capacity 1
	trashed        atomic.Int64  // objects in the trash; may be too large during a transaction, never too small
	trashedBytes   atomic.Int64

	located   atomic.Int64 // the number of ranges that Locate and Pin have pinned
	pinTimers pinTimers
	pinLonger time.Duration // tests add this to the time for which a pin lasts
	// The field "objects" is the number of objects. liveBytes is the total size of the payloads in
	// all blocks that are in use.
	objects, liveBytes atomic.Int64
	n                  counters

	checks timeslice.Table[cluster.CheckPartRequest, []error]
}

// Open recovers the object server in opts.Dir, and starts to serve. opts.Owner has claimed the
// generation. Open returns fault.Stale when the service is no longer owned.
func Open(ctx context.Context, opts Options) (*Server, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	s := newServer(ctx, opts)

	// 1. Recover the records.
	var err error
	s.home, err = homeGeneration(opts)
	if err != nil {
		s.stop()
		return nil, err
	}
	s.store, err = store.Open(ctx, s.storeOptions())
	if err != nil {
		s.stop()
		return nil, err
	}

	// 2. Open the pool files, and mark the blocks that the records refer to.
	if err := s.openPools(ctx); err != nil {
		s.stop()
		close(s.poolsReady)
		_ = s.store.Close(ctx) // the first error is more useful
		return nil, err
	}
	close(s.poolsReady)

	// 3. Begin to write.
	s.initSpace()
	err = s.countTrash()
	if err == nil {
		err = s.store.Begin(ctx)
	}
	if err != nil {
		_ = s.Close(context.WithoutCancel(ctx)) // the first error is more useful
		return nil, err
	}
	s.catchUp(ctx)
	s.startJobs()
	return s, nil
}

// maxCalls is the capacity of the semaphore Server.calls. It is more calls than can ever run at the
// same time.
const maxCalls = 1 << 40

// newServer returns a server without store and pools.
func newServer(ctx context.Context, opts Options) *Server {
	s := &Server{
		opts:           opts,
		log:            opts.Logger.With("component", "objserver", logkey.Service, opts.ID.String()),
		pins:           newPins(),
		stripes:        stripeGauge{mayPay: fsbackend.QueuesWrites(opts.FS) && !fsbackend.OnCephFUSE(opts.FS)},
		reader:         reader{bufs: newBuffers(opts.BufferBytes), cache: opts.ReadCache, mount: speedOf(opts.FS)},
		calls:          semaphore.NewWeighted(maxCalls),
		janitorMu:      make(chan struct{}, 1),
		orphansMu:      make(chan struct{}, 1),
		poolsReady:     make(chan struct{}),
		janitor:        janitor{payloadsFrom: []byte{prefixPayload}, stuck: make(map[pools.RegionID]stuckRegion)},
		emptyRequested: make(chan struct{}, 1),
		outOfSpace:     make(chan struct{}, 1),
		wakeOrphans:    make(chan struct{}, 1),
	}
	s.repairs = newRepairer(s, opts.Repairs)
	s.closing, s.stop = context.WithCancel(context.WithoutCancel(ctx))
	return s
}

// storeOptions returns the options of the engine. With them, the engine keeps the payloads of small
// objects out of the tree, and passes them to Server.sweep at each checkpoint.
func (s *Server) storeOptions() store.Options {
	o := &s.opts
	return store.Options{
		FS: o.FS, Dir: o.Dir, Owner: o.Owner, Served: o.Served, Logger: o.Logger,
		SegmentBytes: o.SegmentBytes, LogBytes: o.LogBytes, MemtableBytes: o.MemtableBytes, CacheBytes: o.CacheBytes,
		StallFor: o.StallFor, CheckWorkers: o.CheckWorkers, Volatile: s.isVolatile, Sweep: s.sweep,
		Unswept: []byte{prefixPayload},
	}
}

// homeGeneration returns the generation whose files this server writes. It must be known before the
// store is opened, because the store calls isVolatile while it recovers.
func homeGeneration(opts Options) (uint64, error) {
	prior, ok := opts.Owner.Inherits()
	if !ok {
		return opts.Owner.Generation(), nil
	}
	m, err := store.ReadManifest(opts.FS, opts.Dir, prior)
	if err != nil {
		return 0, fault.Wrap(fault.KindOf(err), err, "objserver: inherit generation %d", prior)
	}
	return m.Home, nil
}

// isVolatile reports whether a key is never written to the tree. That is true for payloads that the
// next sweep writes to blocks of the home generation. Payloads of earlier generations cannot be
// written to their blocks any more. They stay in the tree until the janitor has found other blocks
// for them.
func (s *Server) isVolatile(key []byte) bool {
	// In the key of a payload, the generation follows the prefix.
	return key[0] == prefixPayload && len(key) == payloadKeyBytes && binary.BigEndian.Uint64(key[1:]) == s.home
}

// openPools opens the pool files, and tells them which blocks the region records have in use. It
// also counts the objects and their bytes.
func (s *Server) openPools(ctx context.Context) error {
	if got := s.store.Home(); got != s.home {
		return fault.New(fault.Internal, "objserver: home generation is %d in the store, but %d in the pools",
			got, s.home)
	}
	sn := s.store.Snapshot()
	defer sn.Close()

	// Read the highest number of an unlinked file for each pool, so that no number is used again.
	var lastUnlinked [pools.PoolCount]uint32
	for k := range lastUnlinked {
		v, ok, err := sn.Get(appendLastKey(nil, s.home, pools.Pool(k)))
		if err != nil {
			return err
		}
		if ok && len(v) == 4 {
			lastUnlinked[k] = binary.LittleEndian.Uint32(v)
		}
	}

	// pools.Open iterates over the region records. Add up the server's totals on the way. An
	// iterator cannot return an error, so regionRecords leaves its error in recordErr, which is
	// returned at the end.
	var recordErr error
	records := func(yield func(pools.RegionID, pools.RegionRecord) bool) {
		for id, r := range regionRecords(sn, &recordErr) {
			s.objects.Add(int64(r.Objects))
			s.liveBytes.Add(int64(r.LiveBytes))
			if !yield(id, r) {
				return
			}
		}
	}
	opts := s.poolOptions()
	opts.LastUnlinked = func(k pools.Pool) uint32 { return lastUnlinked[k] }
	var err error
	// It is enough to read KeepsOld once. Only an administrator changes it, while the service is
	// stopped.
	opts.KeepOld, err = store.KeepsOld(s.opts.FS, s.opts.Dir)
	if err != nil {
		return err
	}
	p, err := pools.Open(ctx, opts, records)
	s.pools = p
	s.blocks = p
	return errors.Join(recordErr, err)
}

func (s *Server) poolOptions() pools.Options {
	o := &s.opts
	return pools.Options{
		FS: s.store.FS(), Dir: o.Dir, Service: o.ID, Home: s.home, Fail: o.Owner.Fail, Geometry: o.Geometry,
		Logger: o.Logger,
	}
}

// regionRecords yields the region records of a snapshot, in the order of their keys. It stops at
// the first error, and sets *failed to it.
func regionRecords(sn *store.Snapshot, failed *error) iter.Seq2[pools.RegionID, pools.RegionRecord] {
	return func(yield func(pools.RegionID, pools.RegionRecord) bool) {
		it := sn.Iter([]byte{prefixRegion}, []byte{prefixRegion + 1})
		defer it.Close()
		for it.Next() {
			id, err := decodeRegionKey(it.Key())
			if err != nil {
				*failed = err
				return
			}
			r, err := pools.DecodeRegionRecord(it.Value())
			if err != nil {
				*failed = fault.Wrap(fault.KindOf(err), err, "region %v/%d", id.FileID, id.Region)
				return
			}
			if !yield(id, r) {
				return
			}
		}
		*failed = it.Err()
	}
}

// enter begins a call, which leave must end. It returns fault.Unavailable when the server is closed
// or has failed.
func (s *Server) enter() error {
	if s.closing.Err() != nil || !s.calls.TryAcquire(1) {
		return fault.New(fault.Unavailable, "objserver: closed")
	}
	err := s.pools.Err()
	if err != nil {
		s.leave()
	}
	return err
}

func (s *Server) leave() { s.calls.Release(1) }

// Close stops the server. Long reads and writes are interrupted. When it returns nil, everything is
// durable and no goroutine is running, so the lease may be released.
//
// When ctx ends first, Close returns its error, and the server continues to close. Call Close again
// to wait for the end.
func (s *Server) Close(ctx context.Context) error {
	s.stop()
	s.store.StopWaiting()
	// Wait for the running calls by taking the whole semaphore. Try without ctx first, because
	// Acquire fails if ctx has ended, even if no call is running.
	if !s.calls.TryAcquire(maxCalls) {
		if err := s.calls.Acquire(ctx, maxCalls); err != nil {
			return err
		}
	}
	defer s.calls.Release(maxCalls)
	if s.closed {
		return nil
	}
	s.jobs.Stop()
	failed := s.pools.Err()
	if err := s.store.Close(ctx); err != nil {
		return errors.Join(err, failed)
	}
	s.closed = true
	return errors.Join(failed, s.pools.Close())
}

// jobsEndWithin is how long PrepareClose waits for the background jobs to stop. A job may be
// blocked by a running call, or wait for room on a full disk, and only Close interrupts that.
const jobsEndWithin = time.Second

// PrepareClose does the slow part of Close while requests go on. It ends the background jobs, and
// makes the last checkpoint: see store.PrepareClose.
func (s *Server) PrepareClose(ctx context.Context) error {
	// Wait until the jobs have stopped, but at most for jobsEndWithin. The goroutine may outlive
	// this call, because Close waits for the jobs too.
	ending, ended := context.WithTimeout(ctx, jobsEndWithin)
	go func() {
		defer ended()
		s.jobs.Stop()
	}()
	<-ending.Done()
	return s.store.PrepareClose(ctx)
}

// Checkpoint writes all payloads that wait for the sweep to their blocks, and all records to the
// tree.
func (s *Server) Checkpoint(ctx context.Context) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	return s.store.Checkpoint(ctx)
}
