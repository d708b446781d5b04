package throttle

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"ostor/internal/cluster"
)

// rates limits the requests and bytes a second of users and buckets, in the whole cluster. A name
// server keeps the budget of each limit, as a token bucket. A gateway takes from the budget what it
// needs for the next tenth of a second. So most requests need no call.
//
// While the name server does not answer, a gateway goes on with the rate that it got before, or
// with a tenth of the limit if that is more.
type rates struct {
	topology     cluster.Topology
	clock        func() time.Time
	maxTransfers int // how many transfers may share one budget
	flight       singleflight.Group

	mu        sync.Mutex
	m         map[rateOf]*share
	transfers map[rateOf]int // running transfers that share a limited bandwidth
}

// rateOf names a budget.
type rateOf struct {
	Subject
	kind string
}

func (of rateOf) String() string { return fmt.Sprintf("%s/%s/%s", of.Bucket, of.User, of.kind) }

// share is what this gateway has of a budget.
type share struct {
	left       float64   // the requests or bytes that may still be used; negative after a transfer that was too fast
	at         time.Time // when the share was last refilled
	emptyUntil time.Time // until this time the budget counts as empty
	downUntil  time.Time // until this time the name server is not asked, because it did not answer
	waiting    float64   // how much the requests need that wait for a refill
	used       float64   // how much was used since the last attempt to refill
	demand     float64   // a moving average of what is used each second
	got        float64   // a moving average of what the name server grants each second
}

const (
	rateAhead   = 100 * time.Millisecond // a gateway takes the budget for this time in advance
	rateKept    = time.Second            // unused budget is lost after this time
	debtKept    = 10 * time.Second       // the debt of a transfer that was too fast is forgiven after this time
	rateTimeout = time.Second            // the timeout of a call to the name server
	rateBackoff = 5 * time.Second        // how long the name server is not asked after a failed call
	rateTries   = 10                     // how many refills one request waits for at most
	maxDebt     = 5                      // new transfers are refused while the debt is worth more seconds than this

	// The transfers that share one limited bandwidth may be at most 1/transferShare of the requests
	// that a gateway runs at a time.
	transferShare = 8

	maxShares = 100_000 // the number of shares at which some are evicted
)

// take takes n from a budget. It returns 0 on success, and otherwise how long to wait before the
// next attempt.
func (r *rates) take(ctx context.Context, of rateOf, rate, n float64) (wait time.Duration) {
	for range rateTries {
		wait = r.takeHere(of, n, r.clock())
		if wait != askServer {
			return wait
		}
		r.refill(ctx, of, rate, n)
	}
	return rateAhead // other requests have used up each refill first
}

// askServer is the result of takeHere if the share must be refilled from the name server.
const askServer time.Duration = -1

// takeHere takes n from this gateway's share of a budget. It returns 0 on success, and otherwise
// how long to wait, or askServer.
func (r *rates) takeHere(of rateOf, n float64, now time.Time) (wait time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.m[of]
	switch {
	case s == nil:
		return askServer
	case s.has(n, now):
		s.left -= n
		s.used += n
		return 0
	case now.Before(s.emptyUntil):
		return s.emptyUntil.Sub(now)
	}
	return askServer
}

// has reports whether n can be taken from the share: it has enough left, is not in debt, and has
// not expired.
func (s *share) has(n float64, now time.Time) bool {
	return s.left >= n && s.left >= 0 && now.Sub(s.at) < rateKept
}

// refill takes more of a budget from its name server. Requests that come meanwhile wait for the
// same answer.
func (r *rates) refill(ctx context.Context, of rateOf, rate, n float64) {
	r.mu.Lock()
	s := r.m[of]
	if s == nil {
		r.makeRoom(r.clock())
		s = &share{}
		r.m[of] = s
	}
	s.waiting += n
	r.mu.Unlock()
	_, _, _ = r.flight.Do(of.String(), func() (any, error) {
		r.ask(ctx, of, s, rate, n)
		return nil, nil
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	s.waiting -= n
}

// makeRoom drops shares that were not used lately, when there are too many. The next request asks
// the name server again.
func (r *rates) makeRoom(now time.Time) {
	if len(r.m) < maxShares {
		return
	}
	for of, s := range r.m {
		if now.Sub(s.at) > debtKept && s.waiting == 0 {
			delete(r.m, of)
		}
	}
	if len(r.m) >= maxShares {
		r.m = map[rateOf]*share{}
	}
}

// ask refills a share from the name server, for a request that needs n. If the name server does not
// answer, the gateway grants the budget itself.
func (r *rates) ask(ctx context.Context, of rateOf, s *share, rate, n float64) {
	now := r.clock()
	r.mu.Lock()
	if s.has(n, now) { // the refill for another request was enough
		r.mu.Unlock()
		return
	}

	// Drop what has expired: unused budget after rateKept, and also a debt after debtKept.
	since := now.Sub(s.at)
	switch {
	case since >= debtKept:
		s.left = 0
	case since >= rateKept:
		s.left = min(s.left, 0)
	}

	// Update the average demand. The longer the last period was, the more weight it gets.
	seconds := max(since, time.Millisecond).Seconds()
	weight := min(seconds, 1)
	s.demand += (s.used/seconds - s.demand) * weight
	s.used = 0

	// Claim what the waiting requests need, and the demand of the near future. A request needs a
	// minimum, because half a request is useless. A transfer, whose n is 0, can use any amount to
	// pay off its debt.
	claim := cluster.RateClaim{Of: of.String(), Rate: rate}
	if n > 0 {
		claim.Least = max(0, n-s.left)
	}
	claim.Want = max(claim.Least, s.waiting-s.left) + s.demand*rateAhead.Seconds()
	alone := now.Before(s.downUntil)
	r.mu.Unlock()

	var grant cluster.RateGrant
	var err error
	if !alone {
		grant, err = r.claim(ctx, claim)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	now = r.clock()
	if err != nil {
		s.downUntil = now.Add(rateBackoff)
	}
	answered := !alone && err == nil
	if answered {
		s.got += (grant.Got/seconds - s.got) * weight
	} else {
		grant = ownGrant(&claim, max(s.got, rate/10), since)
	}
	s.left += grant.Got
	if answered || grant.Got > 0 {
		s.at = now
	}

	// If the budget is exhausted, do not ask again at once.
	if s.left < n || s.left < 0 || grant.Wait > 0 {
		s.emptyUntil = now.Add(max(min(grant.Wait, rateAhead), time.Millisecond))
	}
}

// ownGrant answers a claim in place of a name server that is unreachable. rate is what this gateway
// may use each second, and since is the time since its last refill.
func ownGrant(c *cluster.RateClaim, rate float64, since time.Duration) cluster.RateGrant {
	budget := min(rate*since.Seconds(), max(rate, 1))
	if budget < c.Least {
		return cluster.RateGrant{Wait: time.Duration((c.Least - budget) / rate * float64(time.Second))}
	}
	return cluster.RateGrant{Got: min(c.Want, budget), Wait: rateAhead}
}

// claim asks the name server that has a budget.
func (r *rates) claim(ctx context.Context, c cluster.RateClaim) (cluster.RateGrant, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rateTimeout)
	defer cancel()
	ns, err := r.topology.NameServerOfRecord("/rates/" + c.Of)
	if err != nil {
		return cluster.RateGrant{}, err
	}
	grants, err := ns.TakeRates(ctx, []cluster.RateClaim{c})
	if err != nil {
		return cluster.RateGrant{}, err
	}
	return grants[0], nil
}
