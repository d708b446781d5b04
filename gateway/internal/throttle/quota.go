package throttle

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"ostor/gateway/limits"
	"ostor/internal/base/hold"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
)

// quotas tracks the usage of users and buckets that have a quota. The counters of the name servers
// are exact, but asking them for each write would be expensive. So a gateway caches their answer,
// and adds what it has written itself since.
//
// Other gateways write at the same time. So together they can exceed a quota by what the others
// have stored since the cached answer, and by the uploads that run there. quotaUse.ttl decides how
// long an answer is cached.
//
// A name server counts as empty if it does not answer, or if it is still counting its names after
// an update. So a quota never stops uploads because of a server that they do not need.
type quotas struct {
	topology cluster.Topology
	clock    func() time.Time
	flight   singleflight.Group

	mu sync.Mutex
	m  map[Subject]*quotaUse
}

const (
	// The usage from the name servers is cached for less time the fuller a quota is.
	usageLowTTL  = 5 * time.Minute // the cache time when less than half of the quota is used
	usageTTL     = 5 * time.Second // the cache time when more than half of the quota is used
	usageNearTTL = time.Second     // the cache time when more than 90 % of the quota is used

	// Usage is cached for no longer than usageTTL once this gateway has written more than
	// 1/usageFree of the quota's free space.
	usageFree = 16

	// Usage is cached for at least usageShare times as long as it took to read it.
	usageShare = 20

	// A refresh waits until the cached usage is at least usageMinAge old. It never waits for longer
	// than usageMaxPause.
	usageMinAge   = 200 * time.Millisecond
	usageMaxPause = 3 * time.Second

	usageTimeout = 10 * time.Second
	maxQuotaUses = 50_000 // the number of cached buckets and users at which some are evicted
)

// quotaUse is what a bucket or user with a quota uses.
type quotaUse struct {
	read    limits.Quota  // the usage that the name servers reported last
	at      time.Time     // when the name servers were last asked; zero if they never were
	took    time.Duration // how long the name servers took to answer
	running limits.Quota  // what the running requests of this gateway have reserved
	written limits.Quota  // what this gateway's requests have stored since the name servers were asked
}

func plus(a, b limits.Quota) limits.Quota {
	return limits.Quota{Bytes: a.Bytes + b.Bytes, Objects: a.Objects + b.Objects}
}

func minus(a, b limits.Quota) limits.Quota {
	return limits.Quota{Bytes: a.Bytes - b.Bytes, Objects: a.Objects - b.Objects}
}

// Exceeds reports whether adding add to used would exceed quota, in bytes or in objects. If add has
// no bytes, it does not matter whether the bytes are above the quota already, and likewise for
// objects.
func Exceeds(used, add, quota limits.Quota) bool {
	return exceeds(used.Bytes, add.Bytes, quota.Bytes) || exceeds(used.Objects, add.Objects, quota.Objects)
}

// exceeds is Exceeds for one of the two counts. A limit of 0 means that there is no limit.
func exceeds(used, add, limit int64) bool {
	return limit > 0 && add > 0 && used+add > limit
}

// now returns this gateway's estimate of the current usage.
func (u *quotaUse) now() limits.Quota { return plus(plus(u.read, u.running), u.written) }

// ttl returns how long the name servers' last answer stays cached.
func (u *quotaUse) ttl(quota limits.Quota) time.Duration {
	bytes := usageTTLOf(quota.Bytes, u.read.Bytes, u.running.Bytes+u.written.Bytes)
	objects := usageTTLOf(quota.Objects, u.read.Objects, u.running.Objects+u.written.Objects)
	return max(min(bytes, objects), usageShare*u.took)
}

// usageTTLOf returns the cache time for one count, bytes or objects. read is the count that the
// name servers have reported, and own is what this gateway has added since.
func usageTTLOf(quota, read, own int64) time.Duration {
	switch used := read + own; {
	case quota == 0:
		return usageLowTTL
	case used > quota/10*9:
		return usageNearTTL
	// The cache time is also shorter if this gateway fills the quota's free space quickly.
	case used > quota/2, own > (quota-read)/usageFree:
		return usageTTL
	}
	return usageLowTTL
}

// use returns the cached usage of a bucket or a user. It adds an empty entry if there is none.
func (q *quotas) use(of Subject, now time.Time) *quotaUse {
	q.mu.Lock()
	defer q.mu.Unlock()
	u := q.m[of]
	if u != nil {
		return u
	}
	if len(q.m) >= maxQuotaUses {
		q.evictLocked(now)
	}
	u = &quotaUse{}
	q.m[of] = u
	return u
}

// evictLocked makes room in the cache. It never evicts an entry with running requests.
func (q *quotas) evictLocked(now time.Time) {
	// First evict all entries that were not refreshed lately. u.running has the bytes and objects
	// of the entry's running requests, so it is zero if there are none.
	for of, u := range q.m {
		if u.running == (limits.Quota{}) && now.Sub(u.at) > usageTTL {
			delete(q.m, of)
		}
	}

	// Then evict any others, until a quarter of the cache is free.
	for of, u := range q.m {
		if len(q.m) < maxQuotaUses*3/4 {
			break
		}
		if u.running == (limits.Quota{}) {
			delete(q.m, of)
		}
	}
}

// try reserves the amount "add" if the cached usage leaves room for it. It asks no name server. It
// refuses if the cached usage is stale, unless the parameter "fresh" says that the caller has just
// refreshed it.
func (q *quotas) try(u *quotaUse, quota, add limits.Quota, now time.Time, fresh bool) (used limits.Quota, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	used = u.now()
	stale := !fresh && now.Sub(u.at) >= u.ttl(quota)
	if stale || Exceeds(used, add, quota) {
		return used, false
	}
	u.running = plus(u.running, add)
	return used, true
}

// refresh reads the usage from the name servers. Requests that come meanwhile wait for the same
// answer. If the last answer is very recent, refresh first pauses, so that a flood of refused
// requests does not keep the name servers busy.
func (q *quotas) refresh(ctx context.Context, of Subject, u *quotaUse) {
	_, _, _ = q.flight.Do(fmt.Sprint(of), func() (any, error) {
		// Pause until the last answer is old enough. The longer the name servers took for that
		// answer, the older it must be.
		q.mu.Lock()
		early := max(usageMinAge, 4*u.took) - q.clock().Sub(u.at)
		q.mu.Unlock()
		// The answer serves all waiting requests, so the read is neither held nor cancelled with
		// this request.
		ctx := context.WithoutCancel(hold.Without(ctx))
		if early > 0 {
			_ = pause.For(ctx, min(early, usageMaxPause))
		}

		// Ask the name servers.
		ctx, cancel := context.WithTimeout(ctx, usageTimeout)
		defer cancel()
		begun := q.clock()
		q.mu.Lock()
		writtenBefore := u.written
		q.mu.Unlock()
		read, err := q.readUse(ctx, of)

		// Store the answer. After an error, the old figures stay cached for another period.
		q.mu.Lock()
		defer q.mu.Unlock()
		u.at = begun
		u.took = q.clock().Sub(begun)
		if err == nil {
			total := read.Total()
			u.read = limits.Quota{Bytes: total.TotalBytes(), Objects: total.Objects + total.OldVersions + total.Uploads}
			// The answer includes what this gateway had written before it asked.
			u.written = minus(u.written, writtenBefore)
		}
		return nil, nil
	})
}

// readUse asks the name servers for the usage of a user or a bucket. The result is a lower bound,
// because a server that does not answer counts as empty.
func (q *quotas) readUse(ctx context.Context, of Subject) (cluster.Usage, error) {
	if of.User != 0 {
		return cluster.ReadLeastUserUsage(ctx, q.topology, of.User)
	}
	all, err := cluster.ReadLeastUsage(ctx, q.topology, []cluster.BucketID{of.Bucket})
	if err != nil {
		return cluster.Usage{}, err
	}
	return all[0], nil
}
