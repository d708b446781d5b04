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

// These are the size limits of keys, values and batches.
const (
	MaxKeyBytes      = 3072
	MaxValueBytes    = 64 << 10 // limit for the value of a key that is not volatile
	MaxVolatileBytes = 1 << 20  // limit for the value of a volatile key
	MaxBatchBytes    = 8 << 20  // limit for the encoded batch of one Update, which must also fit in a segment
)

// Owner is the right to write to a service's files, such as a lease. Its methods must be safe for
// concurrent use.
type Owner interface {
	Generation() uint64

	// Inherits reports whether this owner may continue to write the files of the generation prior.
	Inherits() (prior uint64, ok bool)

	// Check returns nil while the owner has the right to write. It is cheap, but it may wait while
	// the right is in doubt.
	Check() error

	// Fail is called after an I/O error. It ends the ownership without leaving a release.
	Fail(err error)
}

// Options say where a store is and how much it may use.
type Options struct {
	FS    fsbackend.FS
	Dir   string // service directory, e.g. services/0800000000000000
	Owner Owner

	SegmentBytes  int64 // size of one log segment; 0 = LogBytes/8 rounded to 1 MiB, 16 MiB at most
	LogBytes      int64 // limit for the log since the last checkpoint, which a recovery must read; 0 = 64 MiB
	MemtableBytes int64 // size of one memtable; two may exist, one of them up to twice as large; 0 = 32 MiB
	CacheBytes    int64 // size of the cache for the tree's pages; 0 = 64 MiB

	// StallFor is how long updates wait for a checkpoint. After that they return fault.Busy, until
	// there is room again. Time in which the mount hangs does not count. With 0, updates wait as
	// long as their contexts allow.
	StallFor time.Duration

	// Volatile reports whether a key exists in the log and in memory only, and is never written to
	// the tree. The function must be cheap, and must give the same answer for a key as long as the
	// store is open. nil = no key is volatile.
	Volatile func(key []byte) bool

	// Sweep copies volatile entries to their final location outside of the store. Each checkpoint
	// calls Sweep before writing the tree. Sweep gets the volatile entries of the memtable that the
	// checkpoint writes, in key order and without deleted ones. The entries come from log records
	// up to lsn, which are all durable. When Sweep returns nil, the copies must be durable, because
	// the checkpoint then removes the entries from the store.
	//
	// Sweep may be called again with the same entries: after a checkpoint that met a full file
	// system, and after a crash. It may keep keys and values but not modify them. After
	// fault.NoSpace it is called again later; any other error fails the store.
	Sweep func(ctx context.Context, lsn uint64, entries iter.Seq2[[]byte, []byte]) error

	// Replay is called when a recovery begins to read the log records that are newer than a root of
	// the tree. A recovery may do that several times. The function that Replay returns is called
	// for each key of these records, as with [Store.Follow]. Replay may be nil.
	Replay func(root Position) (follow func(lsn uint64, key []byte))

	// BeforeCheckpoint is called before each try to write a checkpoint, whose records are durable
	// by then. May be nil.
	BeforeCheckpoint func(Position)

	// Unswept is the key prefix of entries that Sweep has missed. An owner can die while volatile
	// entries are only in its log. If the next owner's function Volatile returns false for their
	// keys, the store writes these entries to the tree and never passes them to Sweep. The user of
	// the store must then copy their values to their final location and delete the keys. For
	// example, the object server copies such values, the bytes of small objects, to new blocks.
	//
	// While the tree has a key with this prefix, the store keeps the logs of older generations, so
	// that Salvage can find the key's value there if the tree is lost. nil means that there are no
	// such entries.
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

	// CheckWorkers is the number of goroutines that Check uses. 0 means one for each processor, and
	// more for reading pages.
	CheckWorkers int

	Logger *slog.Logger // nil = slog.Default

	MaxDelay  time.Duration // how long a group commit may wait for more writers; 0 = 6 ms, negative = no wait
	LazyDelay time.Duration // how long batches of UpdateLazy may stay in memory; 0 = 50 ms

	HighWaterEvery time.Duration // time between two high-water marks (highwater.go); 0 = 5 s
}

// EnsureDefaults replaces zero fields by their defaults.
func (o *Options) EnsureDefaults() {
	if o.LogBytes == 0 {
		o.LogBytes = 64 << 20
	}
	if o.SegmentBytes == 0 {
		const mib = 1 << 20
		wholeMiBs := (o.LogBytes / 8) &^ (mib - 1)
		o.SegmentBytes = min(max(wholeMiBs, mib), 16*mib)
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
	begun bool         // the home generation already had a log segment in use at Open
	check func() error // the method Check of opts.Owner

	// quarantine remembers the failed calls of the file system that may still take effect. It is
	// the same value as opts.FS.
	quarantine *fsbackend.Quarantine

	// manifest is the generation whose manifest describes the files. That is the owner's
	// generation, unless the owner has resumed a generation that wrote no manifest: then it is an
	// older one.
	manifest uint64

	failure  atomic.Pointer[error] // why the store has failed; nil while it works
	prepared atomic.Bool           // PrepareClose was called
	counters counters

	// writer is the writer lock, a channel of capacity 1. It holds a token while an Update runs,
	// and guards the other fields of this group.
	writer chan struct{}
	watch  func(key []byte)             // the function that was passed to Watch, or nil
	follow func(lsn uint64, key []byte) // the function that was passed to Follow, or nil
	tx     Tx                           // the transaction of the running Update
	closed bool                         // Close has begun

	// mu guards the fields from here to the field "pub". It is also the log's lock.
	mu     sync.Mutex
	active *memtable // takes new changes; changing it needs the writer lock, too
	// frozen is the memtable that a checkpoint is writing to the tree, or nil. Setting the field
	// needs the writer lock, too.
	frozen *memtable
	live   *treeRef // the current tree, which lies below active and frozen

	// writing has a state for each group of records that the log is writing, oldest first. Readers
	// get that state when the group is durable. The state's fields frozen and tree are set only at
	// that time.
	writing []state

	sealed  []redolog.Segment // log segments of older generations with records that the tree does not have yet
	changed chan struct{}     // closed and replaced when waiting writers should check again
	ckpt    checkpointer

	// stalledSince is when writers began to wait for room. It is reset to zero when there is room
	// again.
	stalledSince time.Time
	stalledLast  time.Time // when a writer last found no room
	probing      bool      // a writer is in probeMountLocked, and waits for the mount to answer
	probed       time.Time // when the mount last answered probeMountLocked

	pub       sync.Mutex
	published state // the state that readers see; guarded by pub

	// These two fields are used by highWaterLoop, and after its end by Close.
	highWater      uint64   // highest LSN in the high-water marks of the home generation
	highWaterNames []string // file names of the high-water marks of the home generation
}

// volatile reports whether key exists in the log and in memory only.
func (s *Store) volatile(key []byte) bool { return s.opts.Volatile != nil && s.opts.Volatile(key) }

// Home returns the generation to whose directory this store writes: the owner's own, or an
// inherited one. Other packages that keep files for the service write to the same directory.
func (s *Store) Home() uint64 { return s.home }

// FS returns the file system through which the store accesses the mount. Packages that create files
// in the directory of the home generation must use this file system, too. Otherwise the store could
// miss a failed sync of the directory, or a failed call that may still take effect
// (fsbackend.Quarantine).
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

// readTree names the span in a request's trace during which the request waits for pages of the
// tree.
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

// ViewFor is like View. If ctx has the trace of a request, ViewFor also records in that trace how
// long fn waited for pages of the tree.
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
