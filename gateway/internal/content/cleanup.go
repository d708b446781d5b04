package content

import (
	"context"
	"sync"
	"time"

	"ostor/internal/observe/logkey"
)

const (
	cleanupTimeout = 10 * time.Second       // for one call; what it leaves expires, or is found as an orphan
	cleanupWait    = 100 * time.Millisecond // how long a request that can be held waits for one
	maxCleanups    = 4096                   // that run in the background
)

// cleanup owns the goroutines that free what writes have left.
type cleanup struct {
	mu      sync.Mutex
	running int
	idle    chan struct{} // closed when running becomes 0
}

// run calls f, which is never held. A request that can be held leaves a slow f behind: it cleans up
// because a server has failed, and must go on to the next one or to its reply.
func (c *cleanup) run(ctx context.Context, f func(context.Context)) {
	within := func(ctx context.Context, d time.Duration) {
		ctx, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		f(ctx)
	}
	if !canHold(ctx) {
		within(context.WithoutCancel(ctx), cleanupTimeout)
		return
	}
	apart := logkey.WithRequestID(context.Background(), logkey.RequestIDOf(ctx))
	done := make(chan struct{})
	started := c.start(func() {
		defer close(done)
		within(apart, cleanupTimeout)
	})
	if !started {
		within(apart, cleanupWait)
		return
	}
	select {
	case <-done:
	case <-time.After(cleanupWait):
	}
}

// start calls f in a goroutine. It returns false if there are too many.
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

// Wait waits until what writes have left is freed, or until ctx ends.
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
