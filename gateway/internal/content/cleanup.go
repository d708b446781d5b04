package content

import (
	"context"
	"sync"
	"time"

	"ostor/internal/observe/logkey"
)

const (
	// cleanupTimeout limits one call that cleans up after a write. If the call fails, the guard
	// expires by itself, or the object is later found as an orphan.
	cleanupTimeout = 10 * time.Second

	// cleanupWait is how long a request that can be held waits for a cleanup.
	cleanupWait = 100 * time.Millisecond

	// maxCleanups is how many cleanups may run in the background.
	maxCleanups = 4096
)

// cleanup owns the goroutines that free the guards, objects and spool files that writes leave
// behind.
type cleanup struct {
	mu      sync.Mutex
	running int
	idle    chan struct{} // closed when running becomes 0
}

// run calls the cleanup f, with a context that the client cannot cancel and whose calls are never
// held.
//
// A request that can be held waits only for cleanupWait, and then lets f finish in the background.
// Such a request cleans up because a server has failed, and must go on to the next server or to its
// reply.
func (c *cleanup) run(ctx context.Context, f func(context.Context)) {
	// within calls f with a timeout of d.
	within := func(ctx context.Context, d time.Duration) {
		ctx, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		f(ctx)
	}
	if !canHold(ctx) {
		within(context.WithoutCancel(ctx), cleanupTimeout)
		return
	}

	// Start from an empty context, so that the calls of f are never held.
	detached := logkey.WithRequestID(context.Background(), logkey.RequestIDOf(ctx))
	done := make(chan struct{})
	started := c.start(func() {
		defer close(done)
		within(detached, cleanupTimeout)
	})
	if !started {
		// Too many cleanups run in the background, so run this one in the calling goroutine, with a
		// short timeout.
		within(detached, cleanupWait)
		return
	}
	select {
	case <-done:
	case <-time.After(cleanupWait):
	}
}

// start calls f in a goroutine. It returns false, and does not call f, if maxCleanups goroutines
// run already.
func (c *cleanup) start(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running == maxCleanups {
		return false
	}
	c.running++
	if c.running == 1 {
		c.idle = make(chan struct{})
	}
	go func() {
		f()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.running--
		if c.running == 0 {
			close(c.idle)
		}
	}()
	return true
}

// Wait waits until all background cleanups have finished, or until ctx ends.
func (s *Store) Wait(ctx context.Context) {
	c := &s.cleanup
	c.mu.Lock()
	idle := c.idle
	c.mu.Unlock()
	if idle == nil {
		return
	}
	select {
	case <-idle:
	case <-ctx.Done():
	}
}
