// Package cache keeps a bounded number of results of slow reads. It runs no goroutines, and holds
// no lock during a read.
package cache

import (
	"context"
	"sync"
)

// Cache keeps some results of reads, and drops a random one when it is full. It is safe for
// concurrent use. Set its fields before the first call.
type Cache[K comparable, V any] struct {
	Limit int // the largest number of results that are kept

	// Lasts reports whether a read would fail with this error again. Such an error is kept like a
	// value. If Lasts is nil, no error is kept.
	Lasts func(error) bool

	mu      sync.Mutex
	results map[K]*result[V]
}

// result is the outcome of one read, which may still be running.
type result[V any] struct {
	done  chan struct{} // closed when the other fields are set
	value V
	err   error

	// abandoned means that the read failed after its caller's context had ended. The error then
	// says nothing about the key, so the callers that wait for this result read again.
	abandoned bool
}

// Get returns the result for a key, and calls read if there is none. Callers that want the same
// result share one read. ctx must be the context that read uses. If it is cancelled, the other
// callers do not fail, but read again.
func (c *Cache[K, V]) Get(ctx context.Context, key K, read func() (V, error)) (none V, _ error) {
	for {
		r, isNew := c.entry(key)
		if isNew {
			// This caller is the first, and reads for all who want the key.
			r.value, r.err = read()
			// Cache a value, or an error that a new read would give again (c.Lasts).
			keep := r.err == nil || (c.Lasts != nil && c.Lasts(r.err))
			if !keep {
				r.abandoned = ctx.Err() != nil
				c.Drop(key)
			}
			close(r.done)
			return r.value, r.err
		}

		// Another caller reads, or has read. Use its result, unless that caller gave up.
		select {
		case <-r.done:
		case <-ctx.Done():
			return none, ctx.Err()
		}
		if !r.abandoned {
			return r.value, r.err
		}
	}
}

// entry returns the result for a key, and adds an empty one if there is none. If isNew is true, the
// caller must fill in the result and close its done channel.
func (c *Cache[K, V]) entry(key K) (r *result[V], isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	r = c.results[key]
	if r != nil {
		return r, false
	}
	if c.results == nil {
		c.results = map[K]*result[V]{}
	}
	// Make room by evicting whatever the map's random order yields first.
	for other := range c.results {
		if len(c.results) < c.Limit {
			break
		}
		delete(c.results, other)
	}
	r = &result[V]{done: make(chan struct{})}
	c.results[key] = r
	return r, true
}

// Drop forgets the result for a key.
func (c *Cache[K, V]) Drop(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.results, key)
}
