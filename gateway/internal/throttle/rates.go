package throttle

import (
	"context"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"ostor/internal/cluster"
)

// rates hold the requests and bytes of users and buckets to their limits, in the whole cluster. A
// name server has the budget of each limit. A gateway takes from it what it needs for the next
// tenth of a second. So most requests ask nobody.
//
// While the name server does not answer, a gateway goes on with the rate that it got before, or
// with a tenth of the limit if that is more.
type rates struct {
	topology     cluster.Topology
	clock        func() time.Time
	maxTransfers int // for each budget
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
	left    float64   // below 0 after a transfer that was too fast
	at      time.Time // of the last answer
	none    time.Time // the budget is empty until then
	alone   time.Time // the name server does not answer: do not ask before
	waiting float64   // what requests need that wait for an answer
	used    float64   // since at
	demand  float64   // used a second, lately
	got     float64   // granted a second, lately
}

const (
	rateAhead   = 100 * time.Millisecond // a gateway takes budget for so long in advance
	rateKept    = time.Second            // unused budget is lost after this time
	debtKept    = 10 * time.Second       // and so are the bytes of a transfer that was too fast
	rateTimeout = time.Second
	rateAlone   = 5 * time.Second
	rateTries   = 10
	maxDebt     = 5 // seconds; above it, transfers are refused

	transferShare = 8 // transfers that share a limited bandwidth use one slot in this many, at most

	maxShares = 100_000
)

// take takes n from a budget. It returns 0, or when to try again.
func (r *rates) take(ctx context.Context, of rateOf, rate, n float64) (wait time.Duration) {
	for range rateTries {
		wait = r.takeHere(of, n, r.clock())
		if wait != askServer {
			return wait
		}
		r.refill(ctx, of, rate, n)
	}
	return rateAhead // so many others were faster each time
}

// askServer says that the name server must be asked.
const askServer time.Duration = -1

// takeHere takes n from what this gateway has of a budget.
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
	case now.Before(s.none):
		return s.none.Sub(now)
	}
	return askServer
}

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

// ask asks the name server for a share.
func (r *rates) ask(ctx context.Context, of rateOf, s *share, rate, n float64) {
	now := r.clock()
	r.mu.Lock()
	if s.has(n, now) { // the answer to another request was enough
		r.mu.Unlock()
		return
	}
	since := now.Sub(s.at)
	switch {
	case since >= debtKept:
		s.left = 0
	case since >= rateKept:
		s.left = min(s.left, 0)
	}
	seconds := max(since, time.Millisecond).Seconds()
	weight := min(seconds, 1) // of the new figure
	s.demand += (s.used/seconds - s.demand) * weight
	s.used = 0
	claim := cluster.RateClaim{Of: of.String(), Rate: rate}
	if n > 0 { // half a request is useless, but a part of a debt is not
		claim.Least = max(0, n-s.left)
	}
	claim.Want = max(claim.Least, s.waiting-s.left) + s.demand*rateAhead.Seconds()
	alone := now.Before(s.alone)
	r.mu.Unlock()

	var grant cluster.RateGrant
	var err error
	if !alone {
		grant, err = r.claim(ctx, claim)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now = r.clock()
	switch {
	case alone || err != nil:
		if err != nil {
			s.alone = now.Add(rateAlone)
		}
		grant = ownGrant(&claim, max(s.got, rate/10), since)
	default:
		s.got += (grant.Got/seconds - s.got) * weight
	}
	s.left += grant.Got
	if grant.Got > 0 || !alone && err == nil {
		s.at = now
	}
	if s.left < n || s.left < 0 || grant.Wait > 0 {
		s.none = now.Add(max(min(grant.Wait, rateAhead), time.Millisecond))
	}
}

// ownGrant is the answer to a claim when the name server has none. rate is for this gateway alone.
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
