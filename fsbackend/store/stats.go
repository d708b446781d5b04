package store

import (
	"errors"
	"sync/atomic"
	"time"

	"ostor/fsbackend/btree"
	"ostor/fsbackend/redolog"
	"ostor/internal/fault"
)

// counters has the counts that Store.Stats reports.
type counters struct {
	updates, reruns, views, stalls, checkpoints, checkpointNanos, steps atomic.Uint64
}

// Stats are counts since Open, and the current state.
type Stats struct {
	Updates uint64
	Reruns  uint64 // runs of Update functions that were repeated, because a page was not in memory
	Views   uint64

	// Steps counts the seeks of iterators, and the entries that they visited, including deleted
	// ones. If it is much higher than the number of entries that were returned, there are long runs
	// of deleted keys.
	Steps uint64

	Stalls          uint64        // how often a writer waited for room
	Checkpoints     uint64        // completed checkpoints
	CheckpointTime  time.Duration // time spent on completed checkpoints
	MemtableBytes   int64         // size of the active memtable
	MemtableEntries int
	FrozenBytes     int64         // size of the memtable that a checkpoint is writing to the tree; 0 without one
	FrozenFor       time.Duration // how long ago the running checkpoint began; 0 without one
	NoSpace         bool          // the last checkpoint met a full file system and will be tried again
	Damaged         bool          // the last checkpoint met a damaged page and will be tried again
	Reserve         bool          // the reserve exists; if not, only batches that free space are accepted
	LogBytes        int64         // bytes of log that a recovery would read
	RootLSN         uint64        // the tree contains every record up to this LSN
	Failed          bool
	Log             redolog.Stats
	Tree            btree.Stats
}

// Stats returns counts and state.
func (s *Store) Stats() Stats {
	c := &s.counters
	st := Stats{Updates: c.updates.Load(), Reruns: c.reruns.Load(), Views: c.views.Load(), Steps: c.steps.Load(),
		Stalls:      c.stalls.Load(),
		Checkpoints: c.checkpoints.Load(), CheckpointTime: time.Duration(c.checkpointNanos.Load()),
		RootLSN: s.tree.Root().LSN, Failed: s.Err() != nil, Log: s.redo.Stats(), Tree: s.tree.Stats()}
	s.mu.Lock()
	defer s.mu.Unlock()
	st.Damaged = errors.Is(s.ckpt.stuck, fault.Corrupt)
	st.MemtableBytes = s.active.bytes
	st.MemtableEntries = s.active.tree.Len()
	st.NoSpace = errors.Is(s.ckpt.stuck, fault.NoSpace)
	st.Reserve = s.ckpt.reserve
	st.LogBytes = s.logBytesLocked()
	if s.frozen != nil {
		st.FrozenBytes = s.frozen.bytes
		st.FrozenFor = time.Since(s.ckpt.started)
	}
	return st
}
