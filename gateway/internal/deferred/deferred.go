// Package deferred keeps the decoded rules that are too large for the record of their bucket
// (package overflow).
//
// The rules of one bucket can take megabytes, so they have a cache of their own, and never push the
// records of other buckets out of memory. Three measures keep one account from hurting the others:
//
//  1. When the cache is full, it evicts a value of the account that has the most bytes in it.
//  2. An account reads one value at a time. So requests that miss the same value share one read.
//  3. Only a few values are read at a time, which bounds the memory that reads need.
//
// A request should drop a value as soon as it has used it, so that a slow client does not keep an
// evicted value in memory.
//
// The package runs no goroutines. A read takes the lock of its account first, and then the
// semaphore Cache.reads. Cache.mu comes last, and is not held during a read.
package deferred

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
	"ostor/internal/fault"
)

const (
	// maxReads is how many values are read from name servers at the same time.
	maxReads = 2
	// readTimeout limits a read, including its wait for other reads.
	readTimeout = 10 * time.Second
)

// Cache keeps decoded values. It is safe for concurrent use.
type Cache struct {
	topology cluster.Topology
	limit    int

	locks [64]chan struct{} // accounts with ids that are equal modulo 64 share a lock
	reads chan struct{}     // a semaphore with capacity maxReads
	uses  atomic.Int64      // a logical clock that advances with each use of an entry

	mu      sync.RWMutex
	entries map[key]*entry
	bytes   int
}

// key identifies a cached value. It does not name the bucket, so that buckets of one account share
// a value if their rules are equal.
type key struct {
	owner cluster.UserID
	id    uint16 // the id of the bucket attribute
	ref   overflow.Ref
}

type entry struct {
	decoded any          // shared by all requests, and never modified
	used    atomic.Int64 // the value of Cache.uses at the last use
}

// New returns a cache that keeps about limit bytes, and at least one value.
func New(t cluster.Topology, limit int) *Cache {
	c := &Cache{topology: t, limit: limit, reads: make(chan struct{}, maxReads), entries: map[key]*entry{}}
	for i := range c.locks {
		c.locks[i] = make(chan struct{}, 1)
	}
	return c
}

// Get returns the decoded value of the attribute id of the bucket b. The caller must not modify the
// value. If the value was replaced since b was read, Get may return the newer one, or nil if there
// is none. All callers must pass the same decode for an id. Get does not wait for a name server
// that is down.
func Get[T any](ctx context.Context, c *Cache, b *cluster.Bucket, id uint16,
	decode func([]byte) (*T, error)) (*T, error) {
	if ref, ok := overflow.RefOf(b, id); ok {
		if found, ok := c.find(key{b.Owner, id, ref}).(*T); ok {
			return found, nil
		}
	}

	// The value is not cached. Take the account's lock, so that requests for the same value share
	// one read.
	server, err := c.topology.NameServerOfBucket(b.Name)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(hold.Without(ctx), readTimeout)
	defer cancel()
	lock := c.locks[uint64(b.Owner)%uint64(len(c.locks))]
	if err := enter(ctx, lock); err != nil {
		return nil, err
	}
	defer func() { <-lock }() // the lock is a channel with room for one value; receiving unlocks it

	return overflow.Follow(ctx, server, b, id, func(a cluster.Attribute) (*T, error) {
		if a.Value == nil {
			return nil, nil
		}
		ref, ok := overflow.RefIn(a)
		if !ok {
			// The value is small enough to be in the bucket's record.
			return decode(a.Value)
		}

		// Another request may have read the value while this one waited for the lock.
		k := key{b.Owner, id, ref}
		if found, ok := c.find(k).(*T); ok {
			return found, nil
		}

		// Limit the number of reads by the semaphore c.reads, and fetch the value.
		if err := enter(ctx, c.reads); err != nil {
			return nil, err
		}
		defer func() { <-c.reads }()
		value, err := ref.Fetch(ctx, server, b.Name)
		if err != nil {
			return nil, err
		}
		decoded, err := decode(value)
		if err != nil {
			return nil, err
		}
		c.add(k, decoded)
		return decoded, nil
	})
}

// enter acquires a semaphore. It returns fault.Unavailable if ctx ends first.
func enter(ctx context.Context, semaphore chan<- struct{}) error {
	select {
	case semaphore <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, context.Cause(ctx), "wait for other reads of large settings")
	}
}

// find returns the cached value for k and marks it as used. It returns nil if there is none.
func (c *Cache) find(k key) any {
	c.mu.RLock()
	defer c.mu.RUnlock()
	e := c.entries[k]
	if e == nil {
		return nil
	}
	e.used.Store(c.uses.Add(1))
	return e.decoded
}

// add adds a value that the cache does not have, and evicts others to make room. The caller holds
// the lock of the value's account.
func (c *Cache) add(k key, decoded any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.entries) > 0 && c.bytes+sizeOf(k) > c.limit {
		victim := c.victim()
		c.bytes -= sizeOf(victim)
		delete(c.entries, victim)
	}
	e := &entry{decoded: decoded}
	e.used.Store(c.uses.Add(1))
	c.entries[k] = e
	c.bytes += sizeOf(k)
}

// victim returns the key to evict: the least recently used one of the account that has the most
// bytes in the cache. A linear search is fast enough, because values are large and the cache has
// only a few hundred.
func (c *Cache) victim() (victim key) {
	shares := map[cluster.UserID]int{}
	most := 0
	for k := range c.entries {
		shares[k.owner] += sizeOf(k)
		most = max(most, shares[k.owner])
	}
	var oldest *entry
	for k, e := range c.entries {
		if shares[k.owner] != most {
			continue
		}
		if oldest == nil || e.used.Load() < oldest.used.Load() {
			victim = k
			oldest = e
		}
	}
	return victim
}

// sizeOf estimates the memory of a decoded value. Once decoded, short rules take several times the
// size of their text. But a document has a limited number of elements, so this overhead is limited
// too.
func sizeOf(k key) int {
	const mostOverhead = 4 << 20
	return min(4*k.ref.Bytes, k.ref.Bytes+mostOverhead)
}
