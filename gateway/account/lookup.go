package account

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
)

// Lookup returns the credential of an access key. It is an s3.Lookup. The credential is at most
// [MaxTTL] old, or marked as stale. A cache hit allocates nothing.
//
// It returns s3.ErrInvalidAccessKeyID when there is no such key or its user is disabled, so that a
// client cannot tell these cases apart. Any other error means that the user could not be read.
func (a *Accounts) Lookup(ctx context.Context, accessKey string) (s3.Credential, error) {
	c, ok, err := a.cache.get(accessKey, a.now())
	if !ok || isTooOld(ctx, &c) {
		if !isAccessKey(accessKey) {
			return s3.Credential{}, s3.ErrInvalidAccessKeyID
		}
		c, err = a.fetchShared(ctx, &a.cache, accessKey, a.fetch)
	}
	// A user of single sign-on is refused while a change of their rights is not stored (see Bar).
	if a.bars.has(&c) {
		return s3.Credential{}, errBarred
	}
	return c, err
}

// Identity returns the credential of a user by id, without a secret. It returns the same errors as
// Lookup.
func (a *Accounts) Identity(ctx context.Context, id cluster.UserID) (s3.Credential, error) {
	key := id.String()
	c, ok, err := a.users.get(key, a.now())
	if !ok || isTooOld(ctx, &c) {
		c, err = a.fetchShared(ctx, &a.users, key, func(ctx context.Context, _ string) (fetchResult, error) {
			u, err := a.read(ctx, id)
			if errors.Is(err, fault.NotFound) {
				return fetchResult{}, s3.ErrInvalidAccessKeyID
			}
			if err != nil {
				return fetchResult{}, err
			}
			return a.credentialOf(ctx, u)
		})
	}
	// A user of single sign-on is refused while a change of their rights is not stored (see Bar).
	if a.bars.has(&c) {
		return s3.Credential{}, errBarred
	}
	return c, err
}

type withoutStaleKey struct{}

// WithoutStale returns a context for a request that must not use stale credentials. If the gateway
// can hold that request, its lookups wait for the name server instead. Otherwise ctx is returned
// unchanged, and lookups may still return stale credentials.
func WithoutStale(ctx context.Context) context.Context {
	if hold.Of(ctx) == nil {
		return ctx
	}
	return context.WithValue(ctx, withoutStaleKey{}, true)
}

// wantsFresh reports whether a request waits for the name server rather than use a stale
// credential.
func wantsFresh(ctx context.Context) bool {
	return ctx.Value(withoutStaleKey{}) != nil && hold.Of(ctx) != nil
}

// isTooOld reports whether a credential is stale, and the request must not use a stale one.
func isTooOld(ctx context.Context, c *s3.Credential) bool { return c.Stale && wantsFresh(ctx) }

// fetchResult is the result of reading a credential from the name server.
type fetchResult struct {
	credential s3.Credential
	expires    time.Time // zero = never
	read       time.Time // when the oldest record behind the credential was read
}

type fetcher func(ctx context.Context, key string) (fetchResult, error)

// fetchShared fetches the credential of a key, and stores it in the cache. Concurrent callers share
// one read, which continues even if the client of the first caller disconnects.
//
// The shared read belongs to no single request, so the gateway never holds it while the name server
// moves. If it is slow or fails, a request that can be held and has no usable stale credential
// makes a read of its own.
func (a *Accounts) fetchShared(ctx context.Context, cache *lookupCache, accessKey string, fetch fetcher) (
	s3.Credential, error) {
	key := strings.Clone(accessKey)

	// The name of the shared read includes the cache's count of changes. So a caller does not join
	// a read that began before this process changed a user.
	change := cache.lastChange()
	done := cache.flight.DoChan(key+"/"+strconv.FormatUint(change, 36), func() (any, error) {
		ctx, cancel := sharedContext(ctx, lookupTimeout)
		defer cancel()
		return a.lookup(ctx, cache, key, change, fetch)
	})

	// The channel slow fires when this request should stop waiting and make a read of its own. It
	// stays nil, and never fires, if the request only waits for the shared read.
	var slow <-chan time.Time
	_, hasStale := cache.stale(key, a.now())
	canUseStale := hasStale && !wantsFresh(ctx)
	if hold.Of(ctx) != nil && !canUseStale {
		slow = time.After(sharedWait)
	}
	select {
	case r := <-done:
		c, _ := r.Val.(s3.Credential)
		// Return the shared result, unless the name server was unreachable and this request can be
		// held until it is back, or the credential is stale and the request needs a fresh one.
		if !isWorthWaiting(ctx, r.Err) && !isTooOld(ctx, &c) {
			return c, r.Err
		}
	case <-slow:
	case <-ctx.Done():
		return s3.Credential{}, fault.Wrap(fault.Unavailable, ctx.Err(), "account: look up access key")
	}

	// The shared read was slow, failed, or gave a stale result. Read with the request's own
	// context.
	return a.lookup(ctx, cache, key, change, fetch)
}

const (
	lookupTimeout = 10 * time.Second       // the longest that a shared read may take
	sharedWait    = 100 * time.Millisecond // a shared read counts as slow after this time
)

// sharedContext returns the context for a read that several requests wait for. The read is neither
// cancelled nor held with the request that starts it.
func sharedContext(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(hold.Without(ctx)), timeout)
}

// isWorthWaiting reports whether a request should repeat a failed shared read by itself. It should
// if the name server was unreachable, and the gateway can hold the request until the server is
// back.
func isWorthWaiting(ctx context.Context, err error) bool {
	return isUnreachable(err) && hold.Of(ctx) != nil
}

// lookup fetches the credential of a key, and caches the result. While the name server is
// unreachable, it returns the last credential instead, marked as stale. change is what
// cache.lastChange returned before this call.
func (a *Accounts) lookup(ctx context.Context, cache *lookupCache, key string, change uint64, fetch fetcher) (
	s3.Credential, error) {
	// Take the time before the read, because the record may change as soon as it has been read.
	now := a.now()
	old, hasStale := cache.stale(key, now)
	canUseStale := hasStale && !wantsFresh(ctx)
	if canUseStale {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, staleTimeout)
		defer cancel()
	}
	f, err := fetch(ctx, key)
	next := cached{credential: f.credential, err: err, freshUntil: now.Add(MaxTTL),
		staleUntil: now.Add(MaxTTL + MaxStale)}

	// Decide what to cache, and for how long.
	switch {
	case err == nil:
		// The credential is only as fresh as its oldest part, and is not used after its key
		// expires.
		if f.read.Before(now) {
			next.freshUntil = f.read.Add(MaxTTL)
		}
		if !f.expires.IsZero() && f.expires.Before(next.staleUntil) {
			next.staleUntil = f.expires
		}
	case errors.Is(err, s3.ErrInvalidAccessKeyID): // a refusal is cached too
	case canUseStale && isUnreachable(err): // fall back on the last credential
		next.credential = old.credential
		next.err = nil
		next.staleUntil = old.staleUntil
		next.credential.Stale = true
	default:
		return f.credential, err
	}
	if next.staleUntil.Before(next.freshUntil) {
		next.freshUntil = next.staleUntil
	}
	cache.put(change, key, next)
	return next.credential, next.err
}

// isUnreachable reports whether a name server did not answer.
func isUnreachable(err error) bool {
	return errors.Is(err, fault.Unavailable) || errors.Is(err, context.DeadlineExceeded)
}

// fetch reads the user of an access key, and decrypts its secret.
func (a *Accounts) fetch(ctx context.Context, key string) (f fetchResult, err error) {
	u, err := a.userWithKey(ctx, key)
	if errors.Is(err, fault.NotFound) {
		return f, s3.ErrInvalidAccessKeyID
	}
	if err != nil {
		return f, err
	}

	// userWithKey has checked that the user has the key, so k is not nil.
	keySet, k := u.key(key)
	switch {
	case k.locked:
		refused := u.refuse("The access key is disabled by the operator.")
		refused.Locked = true
		return f, refused
	case k.Inactive:
		return f, u.refuse("The access key is disabled.")
	case !k.works(a.now()):
		return f, u.refuse("The access key expired at " + s3.ErrorTime(k.Expires) + ".")
	case keySet != nil && keySet.Disabled:
		return f, u.refuse("The key set " + keySet.Name + " is disabled.")
	}
	f, err = a.credentialOf(ctx, u)
	if err != nil {
		return f, err
	}
	if keySet != nil && keySet.Policy != nil {
		err = a.restrict(&f.credential, u, keySet)
		if err != nil {
			return f, err
		}
	}
	// The access key of an IAM user never carries administrator roles, because others in the
	// account can make keys for this user.
	if u.Account != 0 {
		f.credential.AdminRoles = nil
	}
	f.expires = k.Expires
	f.credential.AccessKey = key
	f.credential.Expiring = !k.Expires.IsZero()
	f.credential.Application = keySet != nil
	f.credential.Issued = k.Created
	f.credential.Secret, err = a.secretOf(u, *k)
	return f, err
}

// restrict limits a credential by the policy of its key set, which must then allow each request
// too. It also takes away the management API, which such a policy cannot grant.
func (a *Accounts) restrict(c *s3.Credential, u *userRecord, keySet *keySetRecord) error {
	var p *policy.Policy
	var err error
	if keySet.Notes != nil {
		text := customerText{cluster.UserID(c.UserID), string(keySet.Policy), keySet.Notes.Source}
		p, err = a.customerPolicies.parse(text, a.now())
	} else {
		p, err = a.policies.parse(u.policyName(userName(u.ID)+"/"+keySet.Name), keySet.Policy, a.now())
	}
	if err != nil {
		return err
	}
	name := "account " + keySet.Name + " of user " + u.Email
	c.Identity = c.Identity.With(policy.Layer{Of: name, Kind: policy.SessionPolicy,
		Policies: []policy.Named{{Name: name, Policy: p}}})
	c.Restricted = true
	c.System = false
	c.AdminRoles = nil
	return nil
}

// credentialOf returns who a user is and what they may do. It returns s3.ErrInvalidAccessKeyID when
// the user or their account is disabled.
func (a *Accounts) credentialOf(ctx context.Context, u *userRecord) (fetchResult, error) {
	now := a.now()
	f := fetchResult{read: now}
	// An IAM user or role has the id of its account in u.Account. That is also the id of the
	// account's root user.
	root := u
	if u.Account != 0 {
		var err error
		root, err = a.read(ctx, u.Account)
		if errors.Is(err, fault.NotFound) {
			return f, u.refuse("The account of the user is deleted.")
		} else if err != nil {
			return f, err
		}
	}
	a.noteLimits(root, now) // cache the account's limits, since its record is at hand
	switch {
	case root.Disabled:
		refused := u.refuse("The account " + root.Email + " is disabled.")
		refused.Locked = true
		return f, refused
	case u.Disabled:
		refused := u.refuse("The user is disabled.")
		refused.Locked = u.entity().Locked
		return f, refused
	}
	f.credential = s3.Credential{UserID: uint64(root.ID), Email: root.Email, System: u.System}
	if len(u.Roles) > 0 {
		f.credential.System = false // the roles limit even a system account
		f.credential.AdminRoles = adminpolicy.LayerOf(u.Roles)
	}

	// The credential gets a layer of policies for the root user, and one for the IAM user or role.
	all := []*userRecord{root}
	if u != root {
		f.credential.Member = uint64(u.ID)
		f.credential.MemberEmail = u.Email
		all = append(all, u)
	}
	for _, u := range all {
		if u.Account == 0 && u.Policy == nil && len(u.Groups) == 0 && len(u.Roles) == 0 {
			continue // a root user without policies may do everything in their own buckets
		}
		layer, read, err := a.layerOf(ctx, u, now)
		if err != nil {
			return f, err
		}
		// The credential is only as fresh as the oldest policy in it.
		if read.Before(f.read) {
			f.read = read
		}
		f.credential.Identity = f.credential.Identity.With(layer)
	}

	// An IAM user or role with details also has the policies that the customer has given.
	if u.Details != nil {
		err := a.addCustomerRights(ctx, &f, u.entity())
		f.credential.Profile.Link = u.Details.Link
		return f, err
	}
	return f, nil
}

// senderOf returns the id of the user to whom a credential belongs: the IAM user or role, or else
// the root user.
func senderOf(c *s3.Credential) cluster.UserID { return cluster.UserID(cmp.Or(c.Member, c.UserID)) }

// lookupCache caches the results of lookups for a short time. Valid and invalid keys have separate
// tables, so that made-up keys cannot evict real ones.
type lookupCache struct {
	flight singleflight.Group

	mu      sync.RWMutex
	valid   map[string]cached
	invalid map[string]cached
	// changes counts the calls of forget. put uses it to refuse what was read before such a call.
	changes uint64
	swept   sweeper
}

type cached struct {
	credential s3.Credential
	err        error     // nil, or matches s3.ErrInvalidAccessKeyID
	freshUntil time.Time // after this time, the credential is read again
	staleUntil time.Time // after this time, the credential is not used even as a stale one
}

// maxCached is the largest number of entries in one table of a cache.
const maxCached = 32768

// get returns the cached result of a lookup: a credential, or the error that refuses the key. The
// boolean says whether the cache has a fresh result.
func (c *lookupCache) get(key string, now time.Time) (s3.Credential, bool, error) {
	c.mu.RLock()
	e, ok := c.valid[key]
	if !ok {
		e, ok = c.invalid[key]
	}
	c.mu.RUnlock()
	if !ok || !now.Before(e.freshUntil) {
		return s3.Credential{}, false, nil
	}
	return e.credential, true, e.err
}

// stale returns the cached credential of a valid key, and whether it may still be used while the
// name server is unreachable.
func (c *lookupCache) stale(key string, now time.Time) (cached, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	e, ok := c.valid[key]
	return e, ok && now.Before(e.staleUntil)
}

// lastChange returns how often forget was called. Call it before a read, and pass the result to
// put.
func (c *lookupCache) lastChange() uint64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.changes
}

// put caches the result of a read. change is what lastChange returned before the read. If forget
// was called since then, the result may be outdated, and put does nothing.
func (c *lookupCache) put(change uint64, key string, e cached) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if change != c.changes {
		return
	}
	// Drop expired credentials even if the table is not full, because their policies may be large.
	// The cache has no clock, so the time of the new entry's read stands in for the current time.
	if now := e.freshUntil.Add(-MaxTTL); c.swept.isDue(now) {
		maps.DeleteFunc(c.valid, func(_ string, old cached) bool { return old.staleUntil.Before(now) })
	}

	// Store the entry in the table for valid or for invalid keys, and remove it from the other one.
	table := &c.valid
	other := c.invalid
	if e.err != nil {
		table = &c.invalid
		other = c.valid
	}
	delete(other, key)
	if *table == nil {
		*table = make(map[string]cached)
	}
	makeRoom(*table, key, maxCached, func(old cached) bool { return e.freshUntil.After(old.freshUntil.Add(MaxTTL)) })
	(*table)[key] = e
}

// forget drops the cached credentials of a user and of their IAM users, or of all users if id is 0.
// A change made in this process then takes effect here at once. It also drops all invalid keys,
// because the change may have made one of them valid.
func (c *lookupCache) forget(id cluster.UserID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.valid, func(_ string, e cached) bool {
		return id == 0 || e.credential.UserID == uint64(id) || e.credential.Member == uint64(id)
	})
	c.invalid = nil
	c.changes++
}
