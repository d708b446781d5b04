package nameserver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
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
	"ostor/nameserver/internal/table"
)

// Server is a name server. It is safe for concurrent use.
type Server struct {
	*records          // the server's own bucket and service records
	copy     *records // the copy of the partner's records; nil if this server keeps none

	store *store.Store
	opts  Options
	log   *slog.Logger

	generation uint64 // the generation of this service's owner

	// versions is the generation that the ids of new versions get. It is usually the owner's
	// generation. It is higher once versions with higher ids have come from elsewhere, as with
	// received slots.
	versions atomic.Uint64
	sequence atomic.Uint64 // the last sequence number that was assigned to an id

	guards       guardIndex
	seals        sealIndex
	refused      refusedIndex
	suspects     suspectedOrphans
	gc           collector
	indexer      indexer
	usage        usageCounter
	space        space
	rates        rateTable
	slots        slotTable
	changes      changeLog
	feed         feed
	cuts         cutTable
	downloads    downloadTable
	journal      *journal
	completeness atomic.Pointer[completeness]

	run  context.Context // ends when Close begins
	stop context.CancelFunc
	jobs worker.Group

	// Each running view holds one unit of readers. Close acquires all units, and so waits until no
	// snapshot is in use.
	readers *semaphore.Weighted

	counters counters

	// checks has the online checks that are running, or waiting for their next time slice.
	checks timeslice.Table[cluster.CheckPartRequest, []error]
}

var _ cluster.NameServer = (*Server)(nil)

// maxReaders is the size of the semaphore Server.readers. It is so large that it limits nobody.
const maxReaders = 1 << 40

// Options of Open.
type Options struct {
	FS      fsbackend.FS
	Dir     string      // the service's directory: services/<16hex>
	Owner   store.Owner // proof of ownership; its generation orders versions
	Objects cluster.ObjectServers
	// HasObjects reports whether an object server belongs to the volume. Guards for other object
	// servers are refused. If it is nil, all object servers belong to the volume.
	HasObjects func(cluster.ServiceID) bool
	Partners   *Partners  // nil: only this name server has its bucket and service records
	Moves      *Moves     // nil: no slots can move to or from this name server
	Lifecycle  *Lifecycle // nil: lifecycle rules are not applied

	// Served is the newest generation that is known to have served from Dir: see store.Options.
	Served uint64
	// Tool says that a command-line tool opens the server, and not the service. A tool does not
	// know how the volume divides names into slots, so it can keep usage counters only if they
	// exist already. It collects no garbage.
	Tool bool
	// KeepGarbage turns garbage collection off. Set it when a command-line tool runs the server for
	// a while without knowing the store's settings, such as the garbage delay.
	KeepGarbage bool
	// NamesLost says that names from Dir may be missing, and that an administrator gave them up.
	// Then nothing is freed until ConfirmNames is called.
	NamesLost bool

	// GarbageDelay is the time between the removal of a name and the deletion of its bytes, so that
	// running reads can finish, or ask for more time (KeepDownloads). 0 = 60 s, negative = none.
	GarbageDelay time.Duration
	// Clock is used for deadlines and delays, never to order versions. If it is nil, time.Now is
	// used.
	Clock func() time.Time

	// Sizes of the store: see store.Options. Zero selects the store's default, except that a
	// segment of the log is always large enough for the largest batch of a name server.
	SegmentBytes, LogBytes    int64
	MemtableBytes, CacheBytes int64
	// StallFor is how long updates wait for a checkpoint before they return fault.Busy: see
	// store.Options.
	StallFor time.Duration

	// MaxChanges returns how many changes can wait in each queue (cluster.Changes). Further changes
	// are not queued, and are never delivered. If it is nil, the limit is a million.
	MaxChanges func() int

	CheckWorkers int // goroutines of Check; 0 = one for each processor

	Logger *slog.Logger // nil = discard
}

// largestBatchBytes bounds the batch of one request. The largest batch completes an upload of
// 10,000 parts with the longest ETags and checksums: 157 chunks of 16 KiB, and their keys.
const largestBatchBytes = 4 << 20

// EnsureDefaults sets the options that are zero.
func (o *Options) EnsureDefaults() {
	if o.GarbageDelay == 0 {
		o.GarbageDelay = time.Minute
	}
	o.GarbageDelay = max(o.GarbageDelay, 0) // a negative delay means none
	// Divide the log into 8 segments, but keep each large enough for any batch, and within 16 MiB.
	if o.SegmentBytes == 0 && o.LogBytes > 0 {
		o.SegmentBytes = min(max(o.LogBytes/8, largestBatchBytes), 16<<20)
	}
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.MaxChanges == nil {
		o.MaxChanges = func() int { return defaultMaxChanges }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate returns fault.Invalid when a required option is missing.
func (o *Options) Validate() error {
	if o.FS == nil || o.Owner == nil || o.Objects == nil || o.Dir == "" {
		return fault.New(fault.Invalid, "nameserver: FS, Dir, Owner and Objects must be set")
	}
	return nil
}

// storeOptions returns the options of the underlying store.
func (o *Options) storeOptions() store.Options {
	return store.Options{FS: o.FS, Dir: o.Dir, Owner: o.Owner, SegmentBytes: o.SegmentBytes, LogBytes: o.LogBytes,
		MemtableBytes: o.MemtableBytes, CacheBytes: o.CacheBytes, StallFor: o.StallFor,
		CheckWorkers: o.CheckWorkers, Logger: o.Logger}
}

// Open recovers the tables of a name server and starts to serve. ctx applies to the opening only.
// The caller holds the lease, and must not release it before Close has returned nil.
func Open(ctx context.Context, opts Options) (*Server, error) {
	opts.EnsureDefaults()
	if err := opts.Validate(); err != nil {
		return nil, err
	}

	// The journal opens the store, because it must see the changes that the log replays.
	o := opts.storeOptions()
	o.Served = opts.Served
	changed := &journal{}
	st, err := changed.openStore(ctx, o)
	if err != nil {
		return nil, fmt.Errorf("nameserver: open %s: %w", opts.Dir, err)
	}
	s := &Server{store: st, journal: changed, opts: opts, log: opts.Logger.With("component", "nameserver"),
		generation: opts.Owner.Generation(),
		gc:         collector{pass: make(chan struct{}, 1)}, readers: semaphore.NewWeighted(maxReaders)}
	s.guards.init()
	s.gc.init()
	s.indexer.init()
	s.slots.init()
	s.changes.init()
	s.usage.wake = make(chan struct{}, 1)
	s.versions.Store(s.generation)
	// Earlier processes may have had the same generation. Each has its own range of 2^32 sequence
	// numbers, so begin above all their ranges.
	s.sequence.Store(uint64(store.Resumed(opts.Owner)) << 32)
	if err := s.start(ctx); err != nil {
		_ = st.Close(context.WithoutCancel(ctx)) // report the error of start, which is the cause
		return nil, fmt.Errorf("nameserver: open %s: %w", opts.Dir, err)
	}
	if err := s.Unconfirmed(); err != nil {
		s.log.Warn("garbage collection is paused", logkey.Error, err)
	}
	s.downloads.init()
	// Readers may still work on changes that the previous owner gave them. Let them come back
	// first.
	firstOwn := cluster.VersionID{Generation: s.versions.Load(), Sequence: s.sequence.Load() + 1}
	s.changes.inherit(inheritance{below: firstOwn, since: s.now()})
	s.run, s.stop = context.WithCancel(context.Background())
	s.initSpace()
	s.startJobs()
	return s, nil
}

// start loads the indexes and states that the server keeps in memory. It also writes a first record
// to the log, so that a later Open can tell a lost log from an empty store.
func (s *Server) start(ctx context.Context) error {
	if err := s.loadIndexes(); err != nil {
		return err
	}
	if err := s.loadCompleteness(ctx); err != nil {
		return err
	}
	if err := s.store.Begin(ctx); err != nil {
		return err
	}
	if err := s.loadSlots(ctx); err != nil {
		return err
	}
	if err := s.openIndex(ctx); err != nil {
		return err
	}
	return s.openRecords()
}

// loadIndexes fills the indexes of guards, of object servers that are being removed, and of sealed
// buckets. It reads their whole tables, which are small.
func (s *Server) loadIndexes() error {
	if err := errors.Join(s.loadGuards(), s.loadRefused()); err != nil {
		return err
	}
	return s.view(func(snap *store.Snapshot) error {
		return scan(snap, []byte{table.TagSeal}, func(k, _ []byte) error {
			id, _, ok := table.SplitBucketKey(k)
			if !ok {
				return fault.New(fault.Corrupt, "the seal table has a malformed entry")
			}
			s.seals.add(id)
			return nil
		})
	})
}

// loadGuards adds all guards to their index.
func (s *Server) loadGuards() error {
	return s.view(func(snap *store.Snapshot) error {
		// Refuse to start on the files of an unfinished restore.
		if err := checkRestored(snap); err != nil {
			return err
		}
		err := scan(snap, []byte{table.TagGuard}, func(k, v []byte) error {
			l, ok := table.LinkOfKey(k)
			g, err := table.DecodeGuard(v)
			if !ok || err != nil {
				return fault.New(fault.Corrupt, "the guard table has a malformed entry")
			}
			s.guards.set(l, g.Deadline)
			return nil
		})
		if errors.Is(err, fault.Corrupt) {
			// Start anyway. The guards that were not loaded are still valid, and a committed write
			// still ends them. The only harm is that they never expire. The object servers' search
			// for orphans finds the bytes that these guards leave behind.
			s.log.Error("guards cannot be read and will not expire", logkey.Error, err)
			return nil
		}
		return err
	})
}

// Close stops the background work, waits for readers, and closes the store. After an error the
// lease must not be released. Later calls return fault.Unavailable.
func (s *Server) Close(ctx context.Context) error {
	s.stop()
	// Make the updates fail that wait for free space, so that the work below can end.
	s.store.StopWaiting()
	s.closeRecords()
	s.jobs.Stop()
	// Acquiring all units waits until no view is running. It cannot fail without a deadline.
	_ = s.readers.Acquire(context.Background(), maxReaders)
	defer s.readers.Release(maxReaders)
	for _, c := range s.cuts.all() {
		c.end()
	}
	if err := s.store.Close(ctx); err != nil {
		return fmt.Errorf("nameserver: close: %w", err)
	}
	return nil
}

// PrepareClose does the slow part of Close while requests go on: see store.PrepareClose.
func (s *Server) PrepareClose(ctx context.Context) error { return s.store.PrepareClose(ctx) }

// Flush writes a checkpoint, so that a restart has no log to replay.
func (s *Server) Flush(ctx context.Context) error { return s.store.Checkpoint(ctx) }

// Stats describes a server. Counts are since Open.
type Stats struct {
	Store store.Stats

	Guards        int    // current guards; each protects an object that is being written
	GuardsExpired uint64 // guards that passed their deadline
	Queued        uint64 // entries added to the garbage queue
	Collected     uint64 // objects that object servers have deleted
	Spared        uint64 // queued objects that were kept because they were in use; more than a few mean a bug
	CollectErrors uint64 // batches of deletions that an object server refused or did not answer
	Unconfirmed   int    // 1 while nothing is freed because the names are not confirmed: see ConfirmNames
	Indexing      int    // 1 while the link index is being built; no search for orphans can run then
	LinksIndexed  uint64 // entries that were added by building the link index
	Expired       uint64 // versions and delete markers that lifecycle rules have removed or hidden
	Transitioned  uint64 // versions that lifecycle rules have moved to other storage classes
	Aborted       uint64 // uploads that lifecycle rules have aborted
	Waiting       int    // changes for event notifications that were not reported yet
	Replicating   int    // changes that replication has not finished yet
	Dropped       uint64 // changes that were not queued, because too many were waiting
	RecordCopies  int    // name servers that have this server's bucket and service records now: 1 or 2
}

// counters are the sources of Stats.
type counters struct {
	expired, queued, collected, spared, refused atomic.Uint64
	lifecycle, transitioned, aborted            atomic.Uint64

	keyRequests atomic.Uint64 // requests of clients; a backup slows down while this number grows
	sent        atomic.Int64  // entries that went to other name servers
}

// Stats returns counters and gauges.
func (s *Server) Stats() Stats {
	st := Stats{Store: s.store.Stats(), Guards: s.guards.len(),
		GuardsExpired: s.counters.expired.Load(), Queued: s.counters.queued.Load(),
		Collected: s.counters.collected.Load(), Spared: s.counters.spared.Load(),
		CollectErrors: s.counters.refused.Load(), LinksIndexed: s.indexer.added.Load(),
		Expired: s.counters.lifecycle.Load(), Transitioned: s.counters.transitioned.Load(),
		Aborted: s.counters.aborted.Load(), RecordCopies: s.member.Copies(), Dropped: s.changes.dropped.Load()}
	_ = s.view(func(snap *store.Snapshot) (err error) { // ignore errors: damage is reported elsewhere
		st.Waiting, err = waitingChanges(snap, cluster.QueueEvents)
		if err == nil {
			st.Replicating, err = waitingChanges(snap, cluster.QueueReplication)
		}
		return err
	})
	if s.indexer.active.Load() {
		st.Indexing = 1
	}
	if s.Unconfirmed() != nil {
		st.Unconfirmed = 1
	}
	return st
}

// view calls fn with a snapshot of the newest durable state: see store.View.
func (s *Server) view(fn func(*store.Snapshot) error) error {
	return s.viewFor(context.Background(), fn)
}

// viewFor is like view, but for a client's request with the context ctx: see store.ViewFor. It
// returns fault.Unavailable once Close has begun.
func (s *Server) viewFor(ctx context.Context, fn func(*store.Snapshot) error) error {
	if !s.readers.TryAcquire(1) { // Close has begun
		return fault.New(fault.Unavailable, "nameserver: closed")
	}
	defer s.readers.Release(1)
	return s.store.ViewFor(ctx, fn)
}

// nextVersion returns the id for a new version. It is called only in write transactions, except by
// ReserveVersion. The ids of a failed batch are not used again.
func (s *Server) nextVersion() cluster.VersionID {
	return cluster.VersionID{Generation: s.versions.Load(), Sequence: s.sequence.Add(1)}
}

// now returns the time of the server's clock, in milliseconds since 1970.
func (s *Server) now() int64 { return table.Millis(s.opts.Clock()) }

// getter reads single values. Transactions, snapshots and views of records implement it.
type getter interface {
	Get(key []byte) (value []byte, ok bool, err error)
}

// reader reads values and ranges. Transactions and snapshots implement it.
type reader interface {
	getter
	Iter(lo, hi []byte) *store.Iter
}

// scan calls fn for every entry whose key begins with prefix, in order. Key and value are valid
// only during the call.
func scan(r reader, prefix []byte, fn func(k, v []byte) error) error {
	it := r.Iter(prefix, table.Successor(prefix))
	defer it.Close()
	for it.Next() {
		if err := fn(it.Key(), it.Value()); err != nil {
			return err
		}
	}
	return it.Err()
}

// cancelCheck lets a long walk notice that its context has ended. Only every 1024th call checks the
// context, because that takes a lock.
type cancelCheck struct {
	ctx   context.Context
	calls int
}

// err returns the error of the context in every 1024th call, and nil in all others.
func (c *cancelCheck) err() error {
	c.calls++
	if c.calls%1024 != 0 {
		return nil
	}
	// Yield the processor. Short requests would otherwise wait for up to 10 ms behind the walk.
	runtime.Gosched()
	return c.ctx.Err()
}
