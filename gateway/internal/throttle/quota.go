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

// quotas says how much users and buckets with a quota use. The counters of the name servers are
// exact, but asking them for each write would be expensive. So a gateway asks now and then, and
// adds what it has written itself since.
//
// Other gateways write at the same time. So together they can exceed a quota by what the others
// have stored since the last question, and by the uploads that run there. See quotaUse.ttl for the
// time between two questions.
//
// Name servers that do not answer, or that still count their names after an update, count as empty.
// So a quota never stops uploads because of a server that they do not need.
type quotas struct {
	topology cluster.Topology
	clock    func() time.Time
	flight   singleflight.Group

	mu sync.Mutex
	m  map[Subject]*quotaUse
}

const (
	usageLowTTL  = 5 * time.Minute // while less than half of a quota is used
	usageTTL     = 5 * time.Second
	usageNearTTL = time.Second // from nine tenths
	usageFree    = 16          // ask again when one part in so many of the free space was written here
	usageShare   = 20          // asking takes at most one part in this many of the time
	usageMinAge  = 200 * time.Millisecond

	usageMaxPause = 3 * time.Second

	usageTimeout = 10 * time.Second
	maxQuotaUses = 50_000
)

// quotaUse is what a bucket or user with a quota uses.
type quotaUse struct {
	read    limits.Quota  // by the last answer
	at      time.Time     // when that was asked; zero: never
	took    time.Duration // for the answer
	running limits.Quota  // of requests that this gateway is answering
	written limits.Quota  // by requests that have ended since the question
}

func plus(a, b limits.Quota) limits.Quota {
	return limits.Quota{Bytes: a.Bytes + b.Bytes, Objects: a.Objects + b.Objects}
}

func minus(a, b limits.Quota) limits.Quota {
	return limits.Quota{Bytes: a.Bytes - b.Bytes, Objects: a.Objects - b.Objects}
}

// Exceeds reports whether a quota does not allow to add something. What is not added may be above
// the quota already.
func Exceeds(used, add, quota limits.Quota) bool {
	return quota.Bytes > 0 && add.Bytes > 0 && used.Bytes+add.Bytes > quota.Bytes ||
		quota.Objects > 0 && add.Objects > 0 && used.Objects+add.Objects > quota.Objects
}

func (u *quotaUse) now() limits.Quota { return plus(plus(u.read, u.running), u.written) }

// ttl is how long the last answer is used.
func (u *quotaUse) ttl(quota limits.Quota) time.Duration {
	bytes := usageTTLOf(quota.Bytes, u.read.Bytes, u.running.Bytes+u.written.Bytes)
	objects := usageTTLOf(quota.Objects, u.read.Objects, u.running.Objects+u.written.Objects)
	return max(min(bytes, objects), usageShare*u.took)
}

// usageTTLOf is ttl for bytes or objects. own is what this gateway has added since the answer.
func usageTTLOf(quota, read, own int64) time.Duration {
	switch used := read + own; {
	case quota == 0:
		return usageLowTTL
	case used > quota/10*9:
		return usageNearTTL
	case used > quota/2, own > (quota-read)/usageFree:
		return usageTTL
	}
	return usageLowTTL
}

// use returns what is known about a bucket or a user.
func (q *quotas) use(of Subject, now time.Time) *quotaUse {
	q.mu.Lock()
	defer q.mu.Unlock()
	u := q.m[of]
	if u != nil {
		return u
	}
	if len(q.m) >= maxQuotaUses {
		for of, u := range q.m { // first the entries that nobody has needed lately
			if u.running == (limits.Quota{}) && now.Sub(u.at) > usageTTL {
				delete(q.m, of)
			}
		}
		for of, u := range q.m {
			if len(q.m) < maxQuotaUses*3/4 {
				break
			}
			if u.running == (limits.Quota{}) {
				delete(q.m, of)
			}
		}
	}
	u = &quotaUse{}
	q.m[of] = u
	return u
}

// try is Reserve without a question. If the last answer is too old, it refuses, unless fresh is
// set.
func (q *quotas) try(u *quotaUse, quota, add limits.Quota, now time.Time, fresh bool) (used limits.Quota, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	used = u.now()
	if !fresh && now.Sub(u.at) >= u.ttl(quota) || Exceeds(used, add, quota) {
		return used, false
	}
	u.running = plus(u.running, add)
	return used, true
}

// refresh asks the name servers. Requests that come meanwhile wait for the same answer. So many
// refused requests do not ask all the time.
func (q *quotas) refresh(ctx context.Context, of Subject, u *quotaUse) {
	_, _, _ = q.flight.Do(fmt.Sprint(of), func() (any, error) {
		q.mu.Lock()
		early := max(usageMinAge, 4*u.took) - q.clock().Sub(u.at)
		q.mu.Unlock()
		ctx := context.WithoutCancel(hold.Without(ctx))
		if early > 0 {
			_ = pause.For(ctx, min(early, usageMaxPause))
		}
		ctx, cancel := context.WithTimeout(ctx, usageTimeout)
		defer cancel()
		begun := q.clock()
		q.mu.Lock()
		before := u.written
		q.mu.Unlock()
		read, err := q.readUse(ctx, of)
		q.mu.Lock()
		defer q.mu.Unlock()
		u.at, u.took = begun, q.clock().Sub(begun)
		if err == nil {
			total := read.Total()
			u.read = limits.Quota{Bytes: total.TotalBytes(), Objects: total.Objects + total.OldVersions + total.Uploads}
			u.written = minus(u.written, before) // the answer has what was written before the question
		}
		return nil, nil
	})
}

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
