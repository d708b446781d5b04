package store

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/redolog"
	"ostor/internal/fault"
	"ostor/internal/observe/trace"
)

// Limits.
const (
	MaxKeyBytes      = 3072
	MaxValueBytes    = 64 << 10 // of keys that are not volatile
	MaxVolatileBytes = 1 << 20  // of volatile keys
	MaxBatchBytes    = 8 << 20  // of one Update, encoded; a batch must also fit in a segment
)

// Owner is the right to write to a service's files, such as a lease. Its methods must be safe for
// concurrent use.
type Owner interface {
	Generation() uint64
	Inherits() (prior uint64, ok bool) // ok: this owner may continue the files of generation prior
	Check() error                      // nil while the right lasts; cheap, but it may wait while that is in doubt
	Fail(err error)                    // after an I/O error: ends the right, without a release
}

// Options say where a store is and how much it may use.
type Options struct {
	FS    fsbackend.FS
	Dir   string // service directory, e.g. services/0800000000000000
	Owner Owner

	SegmentBytes  int64 // of one log segment; 0 = LogBytes/8 rounded to 1 MiB, 16 MiB at most
	LogBytes      int64 // bound of the log since the last checkpoint, and so of recovery; 0 = 64 MiB
	MemtableBytes int64 // of one memtable; two may exist, one of them up to twice as large; 0 = 32 MiB
	CacheBytes    int64 // of tree pages; 0 = 64 MiB

	// StallFor is how long updates wait for a checkpoint. After that they return fault.Busy, until
	// there is room again. Time in which the mount stands still does not count. 0 = they wait as
	// long as their contexts allow.
	StallFor time.Duration

	// Volatile reports whether a key exists in the log and in memory only, and is never written to
	// the tree. It must be cheap and always give the same answer for a key. nil = no key is
	// volatile.
	Volatile func(key []byte) bool

	// Sweep stores volatile entries elsewhere. Each checkpoint calls it before it writes the tree,
	// with the volatile entries of the frozen memtable in key order, without deleted ones. They
	// come from records up to lsn, all durable. When Sweep returns nil, the data of the entries
	// must be durable elsewhere: the checkpoint then removes them from the store.
	//
	// Sweep may be called again with the same entries: after a checkpoint that met a full file
	// system, and after a crash. It may keep keys and values but not modify them. After
	// fault.NoSpace it is called again later; any other error fails the store.
	Sweep func(ctx context.Context, lsn uint64, entries iter.Seq2[[]byte, []byte]) error

	// Replay is called when a recovery begins to read the log above a root, which it may do several
	// times. The result hears of these records, as with [Store.Follow]. May be nil.
	Replay func(root Position) (follow func(lsn uint64, key []byte))
	// BeforeCheckpoint is called before each try to write a checkpoint, whose records are durable
	// by then. May be nil.
	BeforeCheckpoint func(Position)

	// Unswept is the prefix of keys that were volatile for an earlier owner, and that the caller
	// has to store elsewhere itself. While the tree has such a key, the logs of older generations
	// stay, so that Salvage finds its value if the tree is lost. nil = there are none.
	Unswept []byte

	// Anew starts with an empty store, for a rebuild from other sources. Files of earlier
	// generations are neither read nor removed. Adopt writes the manifest at the end, so a store
	// that is only half rebuilt is never used: until then, Open of a later generation returns
	// fault.Corrupt, unless it starts anew, too.
	Anew bool

	// Served is a generation that has served requests. The caller knows this from a source outside
	// of Dir. Open returns fault.Corrupt when the files that such a generation must have left are
	// missing. So a directory that was restored only in part is not taken for a new or empty store.
	// 0 = none is known.
	Served uint64

	CheckWorkers int // goroutines of Check; 0 = one for each processor, and more for reading pages

	Logger *slog.Logger // nil = slog.Default

	MaxDelay  time.Duration // for which a group commit waits for more writers; 0 = 6 ms, negative = none
	LazyDelay time.Duration // for which batches of UpdateLazy may stay in memory; 0 = 50 ms

	HighWaterEvery time.Duration // time between two high-water marks (highwater.go); 0 = 5 s
}

// EnsureDefaults replaces zero fields by their defaults.
func (o *Options) EnsureDefaults() {
	if o.LogBytes == 0 {
		o.LogBytes = 64 << 20
	}
	if o.SegmentBytes == 0 {
		o.SegmentBytes = min(max(o.LogBytes/8&^(1<<20-1), 1<<20), 16<<20)
	}
	if o.MemtableBytes == 0 {
		o.MemtableBytes = 32 << 20
	}
	if o.CacheBytes == 0 {
		o.CacheBytes = 64 << 20
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.HighWaterEvery <= 0 {
		o.HighWaterEvery = highWaterEvery
	}
}

// Validate returns fault.Invalid when an option is missing or impossible.
func (o *Options) Validate() error {
	switch {
	case o.FS == nil || o.Owner == nil || o.Dir == "":
		return fault.New(fault.Invalid, "store: the options FS, Dir and Owner are required")
	case o.Owner.Generation() == 0:
		return fault.New(fault.Invalid, "store: the owner has no generation")
	case o.SegmentBytes < redolog.MinSegmentBytes || o.LogBytes < 0 || o.MemtableBytes < 0:
		return fault.New(fault.Invalid, "store: impossible sizes: segments of %d bytes, log of %d, memtables of %d",
			o.SegmentBytes, o.LogBytes, o.MemtableBytes)
	}
	return nil
}

// Store is an open store. It is safe for concurrent use.
type Store struct {
	opts  Options
	log   *slog.Logger
	redo  *redolog.Log
	tree  *btree.Tree
	home  uint64       // generation whose files this store writes
	begun bool         // the home already had a log segment in use at Open
	check func() error // Owner.Check

	quarantine *fsbackend.Quarantine // the same as opts.FS

	// manifest is the generation whose manifest describes the files: the owner's, unless that has
	// resumed a generation without one.
	manifest uint64

	failure  atomic.Pointer[error] // why the store has failed; nil = it has not
	prepared atomic.Bool           // PrepareClose was called
	counters counters

	writer chan struct{}                // a lock: holds a token while an Update runs; capacity 1
	watch  func(key []byte)             // see Watch; nil = nobody. Guarded by writer
	follow func(lsn uint64, key []byte) // see Follow
	tx     Tx                           // of the running Update; guarded by writer
	closed bool                         // Close has begun; guarded by writer

	mu     sync.Mutex // also the log's lock
	active *memtable  // changed only while writer is held, too
	frozen *memtable  // nil = no checkpoint runs; set only while writer is held, too
	live   *treeRef   // the tree below active and frozen
	// States at the ends of groups that the log is writing, oldest first; without frozen and tree.
	writing []state
	sealed  []redolog.Segment // log segments of older generations with records that the tree does not have yet
	changed chan struct{}     // closed and replaced when waiting writers should check again
	ckpt    checkpointer
	// stalledSince is when writers began to wait for room. It is zero when one of them has found
	// some since.
	stalledSince time.Time
	stalledLast  time.Time // when a writer last found no room
	probing      bool      // a writer waits for the mount: see probeMountLocked
	probed       time.Time // when the mount has answered it

	pub       sync.Mutex
	published state // the state for readers

	highWater      uint64   // highest LSN in the home's high-water marks; used by highWaterLoop, then by Close
	highWaterNames []string // file names of the home's high-water marks; used likewise
}

// volatile reports whether key exists in the log and in memory only.
func (s *Store) volatile(key []byte) bool { return s.opts.Volatile != nil && s.opts.Volatile(key) }

// SealedHome returns the generation whose directory this store writes: its own, or the one that it
// inherited. Other packages that keep files for the service write to the same one.
func (s *Store) SealedHome() uint64 { return s.home }

// FS returns the mount as the store uses it. Packages that create files in the home must use it,
// too, so that nobody misses a failed sync of the directory, or a call that is in doubt.
func (s *Store) FS() fsbackend.FS { return s.opts.FS }

// errClosed is the error of every call after Close.
var errClosed = fault.New(fault.Unavailable, "store: closed")

// fail ends the store for good: the owner loses its right to write, and all calls return an error.
func (s *Store) fail(err error) {
	kind := fault.Unavailable
	if errors.Is(err, fault.Stale) {
		kind = fault.Stale
	}
	wrapped := fault.Wrap(kind, err, "store: failed")
	if !s.failure.CompareAndSwap(nil, &wrapped) {
		return
	}
	s.opts.Owner.Fail(err)
	s.log.Error("store failed", "error", err)
	s.mu.Lock()
	s.signalLocked()
	s.mu.Unlock()
	s.ckpt.cancel()
}

// Err returns why the store has failed, nil while it has not.
func (s *Store) Err() error {
	if p := s.failure.Load(); p != nil {
		return *p
	}
	return nil
}

// usable returns why the store must not reply now: it has failed, or ownership is lost
// (fault.Stale).
func (s *Store) usable() error {
	if err := s.Err(); err != nil {
		return err
	}
	if err := s.check(); err != nil {
		return fault.Wrap(fault.Stale, err, "store: not the owner")
	}
	return nil
}

// signalLocked wakes writers that wait for room and callers that wait for a checkpoint. mu is held.
func (s *Store) signalLocked() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// readTree is the name of the step of a trace that waits for files of the tree.
const readTree = "read tree pages"

// Snapshot returns the newest durable state. A caller that replies from it must call the owner's
// Check afterwards, as View does. Close the snapshot. After Close of the store, every read of a
// snapshot returns fault.Unavailable.
func (s *Store) Snapshot() *Snapshot {
	s.pub.Lock()
	sn := &Snapshot{state: s.published}
	if sn.tree != nil {
		sn.tree.refs.Add(1)
	}
	s.pub.Unlock()
	return sn
}

// View calls fn with the newest durable state and returns fn's error. When ownership is lost
// meanwhile it returns fault.Stale instead, because fn may have seen an old state. The snapshot
// must not be used after fn returns.
func (s *Store) View(fn func(*Snapshot) error) error { return s.ViewFor(context.Background(), fn) }

// ViewFor is View for a request. Its trace shows how long fn waited for files of the tree.
func (s *Store) ViewFor(ctx context.Context, fn func(*Snapshot) error) error {
	if err := s.Err(); err != nil {
		return err
	}
	sn := s.Snapshot()
	defer sn.Close()
	if sn.tree == nil {
		return errClosed
	}
	if reads := trace.Of(ctx).IO(readTree); reads != nil {
		defer reads.End()
		sn.traced = sn.tree.snap.Traced(reads)
	}
	err := fn(sn)
	s.counters.views.Add(1)
	if e := s.usable(); e != nil {
		return e
	}
	return err
}
