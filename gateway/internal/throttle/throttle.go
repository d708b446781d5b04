// Package throttle enforces the quotas, request rates and bandwidths of users and buckets, across
// all gateways. The caller says which limit applies. The package counts, and answers whether there
// is room, or when to try again. It knows no HTTP.
//
// Name servers have the exact figures. A gateway asks them now and then, so most requests ask
// nobody, and gateways together can exceed a limit a little: quota.go and rates.go say how much. A
// name server that does not answer never stops a request that does not need it.
//
// The package starts no goroutines: the request that finds a figure too old asks for a new one, and
// requests that come meanwhile wait for the same answer. Quotas and rates have one mutex each. The
// two never nest, and no name server is called under them.
package throttle

import (
	"context"
	"time"

	"ostor/gateway/limits"
	"ostor/internal/cluster"
)

// Throttle is one gateway's view of all quotas and rates. It is safe for concurrent use.
type Throttle struct {
	quotas quotas
	rates  rates
}

// New returns a Throttle. requests is how many requests the gateway works on at the same time.
func New(t cluster.Topology, clock func() time.Time, requests int) *Throttle {
	return &Throttle{
		quotas: quotas{topology: t, clock: clock, m: map[Subject]*quotaUse{}},
		rates: rates{topology: t, clock: clock, m: map[rateOf]*share{},
			transfers: map[rateOf]int{}, maxTransfers: requests / transferShare},
	}
}

// Subject is the bucket or the user that has a limit. Only one of its fields is set.
type Subject struct {
	Bucket cluster.BucketID
	User   cluster.UserID
}

// Kind returns "user" or "bucket".
func (s Subject) Kind() string {
	if s.User != 0 {
		return "user"
	}
	return "bucket"
}

// Request counts one request against a limit of rate requests a second. Each kind of request is
// counted separately. Request returns 0 if the request may run, and otherwise how long to wait.
func (t *Throttle) Request(ctx context.Context, of Subject, kind string, rate float64) (wait time.Duration) {
	return t.rates.take(ctx, rateOf{of, kind}, rate, 1)
}

// Reservation is what a running request will add to the usage of a bucket or a user.
type Reservation struct {
	use *quotaUse
	add limits.Quota
}

// Reserve reports whether a quota has room for the amount "add". If so, that amount counts as used
// until Release. The result "used" is the usage without it.
func (t *Throttle) Reserve(ctx context.Context, of Subject, quota, add limits.Quota) (
	r Reservation, used limits.Quota, ok bool) {
	q := &t.quotas
	now := q.clock()
	use := q.use(of, now)
	const cached, refreshed = false, true
	used, ok = q.try(use, quota, add, now, cached)
	if !ok {
		// The cached usage is stale, or leaves no room. Ask the name servers before refusing,
		// because somebody may have deleted objects since it was read.
		q.refresh(ctx, of, use)
		used, ok = q.try(use, quota, add, now, refreshed)
	}
	return Reservation{use, add}, used, ok
}

// Release ends the reservations of a request. stored says that the request has stored what it had
// reserved. Then that amount stays counted until the name servers are asked again.
func (t *Throttle) Release(reserved []Reservation, stored bool) {
	t.quotas.mu.Lock()
	defer t.quotas.mu.Unlock()
	for _, r := range reserved {
		r.use.running = minus(r.use.running, r.add)
		if stored {
			r.use.written = plus(r.use.written, r.add)
		}
	}
}
