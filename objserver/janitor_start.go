package objserver

import (
	"context"
	"time"

	"ostor/fsbackend"
)

// Requests have waited for a start, so they come before the janitor. But servers that each end
// before its first round must not pile up files.

const (
	crowdedGenerations = 4
	catchUpTime        = 500 * time.Millisecond // for each step
)

// isCrowded reports whether many of the last servers have left files that should be merged.
func (s *Server) isCrowded() bool {
	recent := map[uint64]bool{}
	for _, r := range s.pools.OldRegions() {
		if r.Generation+2*crowdedGenerations >= s.home {
			recent[r.Generation] = true
		}
	}
	return len(recent) >= crowdedGenerations
}

// catchUp merges crowded files before the server answers. On a cluster mount that would delay a
// failover too much.
func (s *Server) catchUp(ctx context.Context) {
	if !fsbackend.OnLocalDisk(s.opts.FS) || s.opts.JanitorEvery < 0 || s.store.Room() != nil || !s.isCrowded() {
		return
	}
	for _, step := range []func(context.Context) error{s.Collect, s.store.Checkpoint} {
		ctx, cancel := context.WithTimeout(ctx, catchUpTime)
		_ = step(ctx) // the jobs go on with it, and report its errors
		cancel()
	}
}

// firstRound returns the time until the first round of the janitor.
func (s *Server) firstRound() time.Duration {
	if s.isCrowded() {
		return 0
	}
	return s.opts.JanitorEvery
}
