package nameserver

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

// manyLinks takes the place of an object server's id for the garbage entries that stand for many
// links, such as those of a whole bucket or of a part table.
const manyLinks cluster.ServiceID = 0

// enqueue adds an entry to the garbage queue of an object server, or to that of manyLinks.
func (s *Server) enqueue(tx *store.Tx, server cluster.ServiceID, g table.Garbage) {
	// An object must be in the link index until it is deleted. It is not there yet if it only had a
	// guard, and it may be missing while the index is being built.
	if g.Kind == table.GarbageLink && (g.Source == table.FromGuard || s.indexer.active.Load()) {
		putLink(tx, cluster.Link{Server: server, Object: g.ID}, linkName{g.Bucket, g.Key})
	}
	tx.Put(table.GarbageKey(server, s.nextVersion()), g.Encode())
	s.counters.queued.Add(1)
}

// delayMs returns GarbageDelay in milliseconds.
func (s *Server) delayMs() int64 { return s.opts.GarbageDelay.Milliseconds() }

// collectsAtOnce reports whether GarbageDelay is so short that garbage should be deleted at once,
// without waiting for the gateways' lists of downloads.
func (s *Server) collectsAtOnce() bool { return s.opts.GarbageDelay < time.Second }

// isDue reports whether the collector may process an entry that is due at the given time.
func (s *Server) isDue(due, now int64) bool {
	// No entry can be due later than GarbageDelay from now. If one is, the clock was set back after
	// it was queued. Process such an entry too, because it might otherwise wait for years. One hour
	// allows for small changes of the clock.
	clockWasSetBack := due > now+s.delayMs()+time.Hour.Milliseconds()
	return due <= now || clockWasSetBack
}

// collector is the state of garbage collection.
type collector struct {
	// The field "pass" is a lock, made of a channel of capacity 1. The running pass holds it, and
	// takes it before all other locks.
	pass chan struct{}

	mu sync.Mutex
	// abandoned has the objects whose guards have ended in this generation before the object got a
	// name. A link stays here until its object is deleted, so that a late guard for it is refused.
	abandoned map[cluster.Link]struct{}
	failing   map[cluster.ServiceID]*failure // the object servers whose last deletion has failed
}

// failure is the state of an object server that has failed.
type failure struct {
	backoff worker.Backoff
	until   time.Time
	err     error
}

const (
	firstBackoff = time.Second
	maxBackoff   = time.Minute
)

func (c *collector) init() {
	c.abandoned = make(map[cluster.Link]struct{})
	c.failing = make(map[cluster.ServiceID]*failure)
}

func (c *collector) addAbandoned(l cluster.Link) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.abandoned[l] = struct{}{}
}

func (c *collector) removeAbandoned(l cluster.Link) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.abandoned, l)
}

func (c *collector) isAbandoned(l cluster.Link) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, ok := c.abandoned[l]
	return ok
}

// isPaused reports whether an object server has failed recently, and its backoff is not over yet.
func (c *collector) isPaused(id cluster.ServiceID, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.failing[id]
	return f != nil && now.Before(f.until)
}

// trouble returns the errors of the object servers that keep failing, or nil.
func (c *collector) trouble(now time.Time) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(c.failing)) {
		// Leave out a server whose backoff ended long ago without another attempt. The collector
		// has no garbage for it any more.
		if f := c.failing[id]; now.Sub(f.until) < maxBackoff {
			err = errors.Join(err, fmt.Errorf("garbage of %s: %w", id, f.err))
		}
	}
	return err
}

// failed begins a backoff for an object server. Each backoff is twice as long as the one before.
func (c *collector) failed(id cluster.ServiceID, now time.Time, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.failing[id]
	if f == nil {
		f = &failure{backoff: worker.Backoff{First: firstBackoff, Max: maxBackoff}}
		c.failing[id] = f
	}
	f.until = now.Add(f.backoff.Next())
	f.err = err
}

// succeeded resets the backoff of an object server.
func (c *collector) succeeded(id cluster.ServiceID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.failing, id)
}
