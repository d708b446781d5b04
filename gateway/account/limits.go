package account

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"ostor/gateway/limits"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// defaultsName is the record with the limits of users and buckets that have none of their own.
const defaultsName = directory + "defaults"

var defaultsKind = control.Kind{Name: "defaults", Version: 1}

// Defaults returns the limits of users and buckets that have none of their own, and the epoch of
// the record that stores them. The epoch is 0 if there is no record. If the record is damaged, its
// epoch is returned together with the error.
func (a *Accounts) Defaults(ctx context.Context) (d limits.Defaults, epoch cluster.Epoch, err error) {
	r, err := a.record(ctx, defaultsName)
	if errors.Is(err, fault.NotFound) {
		return d, 0, nil
	}
	if err != nil {
		return d, 0, fmt.Errorf("account: read default limits: %w", err)
	}
	err = control.Decode(r.Value, defaultsKind, &d)
	if err == nil {
		err = errors.Join(d.User.Check(), d.Bucket.Check())
	}
	if err != nil {
		return limits.Defaults{}, r.Epoch, fault.Wrap(fault.Corrupt, err, "account: read default limits")
	}
	return d, r.Epoch, nil
}

// ChangeDefaults changes the default limits. It returns fault.Precondition when their record does
// not have the expected epoch. cluster.AnyEpoch matches every epoch. It replaces a damaged record.
func (a *Accounts) ChangeDefaults(ctx context.Context, expect cluster.Epoch, user, bucket limits.Change) (
	d limits.Defaults, epoch cluster.Epoch, err error) {
	for range maxTries {
		d, epoch, err = a.Defaults(ctx)
		if err != nil && !errors.Is(err, fault.Corrupt) {
			return d, 0, err
		}
		if expect != cluster.AnyEpoch && expect != epoch {
			return d, 0, fault.New(fault.Precondition,
				"account: the default limits were changed meanwhile: read them again")
		}
		d.User, err = d.User.Changed(user)
		if err != nil {
			return d, 0, err
		}
		d.Bucket, err = d.Bucket.Changed(bucket)
		if err != nil {
			return d, 0, err
		}
		// Keep the record even if it has no limits left. Deleting it would restart its epochs at 1.
		err = a.apply(ctx, []cluster.RecordChange{
			{Name: defaultsName, Expect: epoch, Value: control.Append(nil, defaultsKind, d)}})
		if err == nil {
			a.limits.forget(0) // the id 0 stands for the default limits
			return d, epoch + 1, nil
		}
		if !errors.Is(err, fault.Precondition) {
			return d, 0, fmt.Errorf("account: change default limits: %w", err)
		}
	}
	return d, 0, errGaveUp("change default limits")
}

// Effective holds the limits that apply to a user, and the default limits for their buckets.
type Effective struct {
	User   limits.Values
	Bucket limits.Limits
}

// limitCache caches the limits of users by id. The entry with the id 0 has the default limits.
type limitCache struct {
	flight singleflight.Group

	mu sync.RWMutex
	m  map[cluster.UserID]cachedLimits
}

type cachedLimits struct {
	// The entry of a user sets only Defaults.User. The entry of the default limits also sets
	// Defaults.Bucket.
	limits.Defaults
	err        error     // why the limits could not be read
	freshUntil time.Time // after this time, the limits are read again
	staleUntil time.Time // after this time, the limits are not used even if they cannot be read
}

// forget makes the next request read the limits of a user again. The id 0 stands for the default
// limits.
func (c *limitCache) forget(id cluster.UserID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.m, id)
}

// get returns the defaults and the limits of a user.
func (c *limitCache) get(id cluster.UserID) (defaults, own cachedLimits) {
	c.mu.RLock()
	defaults = c.m[0] // the id 0 stands for the default limits
	own = c.m[id]
	c.mu.RUnlock()
	return defaults, own
}

func (c *limitCache) put(id cluster.UserID, l cachedLimits, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.m == nil {
		c.m = map[cluster.UserID]cachedLimits{}
	}
	makeRoom(c.m, id, maxCached, func(old cachedLimits) bool { return !now.Before(old.freshUntil) })
	c.m[id] = l
}

// makeRoom evicts entries from a full cache before the key k is added. It removes all outdated
// entries, and then arbitrary ones until the map has fewer than three quarters of limit.
func makeRoom[K comparable, V any](m map[K]V, k K, limit int, outdated func(V) bool) {
	if _, known := m[k]; known || len(m) < limit {
		return
	}
	maps.DeleteFunc(m, func(_ K, v V) bool { return outdated(v) })
	for k := range m {
		if len(m) < limit*3/4 {
			return
		}
		delete(m, k)
	}
}

// Limits returns the limits of a user. The answer is at most [MaxTTL] old. While the name server
// does not answer, the last known limits apply for up to [MaxStale].
func (a *Accounts) Limits(ctx context.Context, id cluster.UserID) (Effective, error) {
	knownDefaults, knownOwn := a.limits.get(id)
	now := a.now()
	const defaultsID = 0 // the key of the default limits in the cache
	defaults, err := a.readLimits(ctx, defaultsID, &knownDefaults, now,
		func(ctx context.Context) (limits.Defaults, error) {
			d, _, err := a.Defaults(ctx)
			// Ignore defaults that are damaged or of a newer format, or all requests would fail.
			if errors.Is(err, fault.Corrupt) || fault.IsNewer(err) {
				err = nil
			}
			return d, err
		})
	if err != nil {
		return Effective{}, err
	}
	own, err := a.readLimits(ctx, id, &knownOwn, now, func(ctx context.Context) (limits.Defaults, error) {
		u, err := a.read(ctx, id)
		if errors.Is(err, fault.NotFound) { // the user was deleted, but still owns a bucket
			return limits.Defaults{}, nil
		}
		if err != nil {
			return limits.Defaults{}, err
		}
		return limits.Defaults{User: u.Limits}, nil
	})
	// Where the user has no limit of their own, the default applies.
	return Effective{own.User.Values(&defaults.User), defaults.Bucket}, err
}

// readLimits returns the limits in the cache entry old while it is fresh, and otherwise calls read.
// If the name server is unreachable and the entry is too old to use, a request that the gateway can
// hold waits for the server.
func (a *Accounts) readLimits(ctx context.Context, id cluster.UserID, old *cachedLimits, now time.Time,
	read func(context.Context) (limits.Defaults, error)) (limits.Defaults, error) {
	d, err := a.sharedLimits(ctx, id, old, now, read)
	if isWorthWaiting(ctx, err) {
		// This read uses the request's own context, so the gateway holds the request until the name
		// server is back.
		return read(ctx)
	}
	return d, err
}

// sharedLimits returns the limits in the cache entry old while it is fresh. Otherwise it reads and
// caches the limits, with one read for all concurrent requests. If the read fails, it falls back on
// the entry until old.staleUntil.
func (a *Accounts) sharedLimits(ctx context.Context, id cluster.UserID, old *cachedLimits, now time.Time,
	read func(context.Context) (limits.Defaults, error)) (limits.Defaults, error) {
	if now.Before(old.freshUntil) {
		return old.Defaults, old.err
	}
	v, err, _ := a.limits.flight.Do(id.String(), func() (any, error) {
		ctx, cancel := sharedContext(ctx, staleTimeout)
		defer cancel()
		next := cachedLimits{freshUntil: now.Add(MaxTTL), staleUntil: now.Add(MaxTTL + MaxStale)}
		next.Defaults, next.err = read(ctx)
		// After a failure, keep the old limits while they may be used. Otherwise cache the error
		// for a short time.
		if next.err != nil {
			next.staleUntil = old.staleUntil
			if now.Before(old.staleUntil) {
				next.Defaults = old.Defaults
				next.err = nil
			} else {
				next.freshUntil = a.now().Add(retryAfter) // read the clock again: the failed read may have been slow
			}
		}
		a.limits.put(id, next, now)
		return next.Defaults, next.err
	})
	d, _ := v.(limits.Defaults)
	return d, err
}

// noteLimits caches the limits of a user whose record was read for another reason.
func (a *Accounts) noteLimits(u *userRecord, now time.Time) {
	a.limits.put(u.ID, cachedLimits{Defaults: limits.Defaults{User: u.Limits}, freshUntil: now.Add(MaxTTL),
		staleUntil: now.Add(MaxTTL + MaxStale)}, now)
}
