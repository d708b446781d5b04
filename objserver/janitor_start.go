package objserver

import (
	"context"
	"time"

	"ostor/fsbackend"
)

// After a start, the janitor normally waits before its first round, because requests have been
// waiting for the server. But in a crash loop each server would end before that round, and the
// files of their generations would pile up. So a server that finds many such files merges them at
// once.

const (
	// If this many recent generations have left files to merge, the janitor begins without delay.
	crowdedGenerations = 4
	catchUpTime        = 500 * time.Millisecond // the timeout of each step of catchUp
)

// isCrowded reports whether at least half of the last eight generations have left files that should
// be merged.
func (s *Server) isCrowded() bool {
	recent := map[uint64]bool{}
	for _, r := range s.pools.OldRegions() {
		// The constant crowdedGenerations is four, so twice that reaches back eight generations.
		if r.Generation+2*crowdedGenerations >= s.home {
			recent[r.Generation] = true
		}
	}
	return len(recent) >= crowdedGenerations
}

// catchUp merges the files of recent generations before the server answers, if there are many. It
// does so only on a local disk, because on a cluster mount it would delay a failover too much.
func (s *Server) catchUp(ctx context.Context) {
	// A negative JanitorEvery turns the janitor off, and Room fails on a full disk.
	if !fsbackend.OnLocalDisk(s.opts.FS) || s.opts.JanitorEvery < 0 || s.store.Room() != nil || !s.isCrowded() {
		return
	}
	for _, step := range []func(context.Context) error{s.Collect, s.store.Checkpoint} {
		ctx, cancel := context.WithTimeout(ctx, catchUpTime)
		_ = step(ctx) // the background jobs continue the work, and report its errors
		cancel()
	}
}

// firstRound returns the time until the first round of the janitor. It does not wait if many recent
// generations have left files to merge.
func (s *Server) firstRound() time.Duration {
	if s.isCrowded() {
		return 0
	}
	return s.opts.JanitorEvery
}
