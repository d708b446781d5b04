package kms

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Limits of a Cache. A key may still be used for keyTTL after the service has begun to refuse it.
const (
	keyTTL  = 5 * time.Minute
	maxKeys = 10_000
)

// Cache saves calls to a key management service. It remembers outer keys for some minutes, in
// memory only. Objects of a bucket can share an outer key (S3 User Guide, "Reducing the cost of
// SSE-KMS with Amazon S3 Bucket Keys"). Errors are not remembered.
type Cache struct {
	service Service
	now     func() time.Time
	flight  singleflight.Group // one call for many requests that need the same key

	mu     sync.Mutex
	opened map[string]cached // the decrypted outer keys, by the service's key name and ciphertext
	shared map[string]cached // the outer keys of buckets, by the service's key name and bucket
}

type cached struct {
	Outer
	until time.Time
}

// NewCache returns a cache for a service. The parameter "now" is the clock.
func NewCache(s Service, now func() time.Time) *Cache {
	return &Cache{service: s, now: now, opened: map[string]cached{}, shared: map[string]cached{}}
}

// NewKey returns a new outer key, encrypted with the service's key of this name.
func (c *Cache) NewKey(ctx context.Context, name string) (Outer, error) {
	made, err := c.service.NewKey(ctx, name)
	if err == nil { // cache the key, because new objects are often read soon
		// The id in the cache is the name and the encrypted key, separated by a zero byte.
		c.put(c.opened, name+"\x00"+string(made.Sealed), made)
	}
	return made, err
}

// BucketKey returns an outer key that objects of a bucket share. There is a new one every few
// minutes.
func (c *Cache) BucketKey(ctx context.Context, name string, bucket cluster.BucketID) (Outer, error) {
	return c.get(ctx, c.shared, name+"\x00"+bucket.String(), func(ctx context.Context) (Outer, error) {
		return c.NewKey(ctx, name)
	})
}

// Open decrypts an outer key.
func (c *Cache) Open(ctx context.Context, name string, sealed []byte) (sse.Key, error) {
	// The id in the cache is the name and the encrypted key, separated by a zero byte.
	found, err := c.get(ctx, c.opened, name+"\x00"+string(sealed), func(ctx context.Context) (Outer, error) {
		key, err := c.service.Open(ctx, name, sealed)
		return Outer{Key: key}, err
	})
	return found.Key, err
}

// get returns the key with the given id from the cache m. If it is missing or expired, get calls
// load once for all who wait for it.
func (c *Cache) get(ctx context.Context, m map[string]cached, id string,
	load func(context.Context) (Outer, error)) (Outer, error) {
	c.mu.Lock()
	found, ok := m[id]
	c.mu.Unlock()
	if ok && c.now().Before(found.until) {
		return found.Outer, nil
	}
	done := c.flight.DoChan(id, func() (any, error) {
		// Ignore the cancellation of the first request, because other requests may still wait for
		// the key.
		loaded, err := load(context.WithoutCancel(ctx))
		if err == nil {
			c.put(m, id, loaded)
		}
		return loaded, err
	})
	select {
	case r := <-done:
		return r.Val.(Outer), r.Err
	case <-ctx.Done():
		return Outer{}, fault.Wrap(fault.Unavailable, ctx.Err(), "kms: waiting for a key")
	}
}

// put adds a key to the cache m. If m is full, put removes the expired keys, or all keys if that is
// not enough.
func (c *Cache) put(m map[string]cached, id string, key Outer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	if len(m) >= maxKeys {
		for other, k := range m {
			if !now.Before(k.until) {
				delete(m, other)
			}
		}
	}
	if len(m) >= maxKeys {
		clear(m)
	}
	m[id] = cached{key, now.Add(keyTTL)}
}
