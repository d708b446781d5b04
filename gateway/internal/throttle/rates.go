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
// server keeps a token bucket for each limit, which this package calls its budget. A gateway takes
// the tokens that it needs for the next tenth of a second, and keeps them as its share. So most
// requests need no call.
//
// While the name server does not answer, a gateway goes on with the rate that it got before, or
// with a tenth of the limit if that is more.
type rates struct {
	topology     cluster.Topology
	clock        func() time.Time
	maxTransfers int // how many transfers may share one limit on bandwidth
	flight       singleflight.Group

	mu        sync.Mutex
	m         map[rateOf]*share
	transfers map[rateOf]int // how many running transfers share each limit on bandwidth
}

// rateOf identifies a rate limit: the user or bucket, and the kind of request or the direction of a
// transfer.
type rateOf struct {
	Subject
	kind string
}

func (of rateOf) String() string { return fmt.Sprintf("%s/%s/%s", of.Bucket, of.User, of.kind) }

// share holds the tokens that this gateway has taken from the token bucket of one rate limit. A
// token is a request or a byte.
type share struct {
	left       float64   // the tokens that may still be used; negative after a transfer that was too fast
	at         time.Time // when the share was last refilled
	emptyUntil time.Time // until this time the name server's token bucket counts as empty
	downUntil  time.Time // until this time the name server is not asked, because it did not answer
	waiting    float64   // the tokens that requests are waiting for
	used       float64   // the tokens that were used since the last attempt to refill
	demand     float64   // a moving average of the tokens that are used each second
	got        float64   // a moving average of the tokens that the name server grants each second
}

const (
	// A gateway takes as many tokens in advance as it expects to use within rateAhead.
	rateAhead   = 100 * time.Millisecond
	rateKept    = time.Second      // unused tokens expire after this time
	debtKept    = 10 * time.Second // the debt of a transfer that was too fast is forgiven after this time
	rateTimeout = time.Second      // the timeout of a call to the name server
	rateBackoff = 5 * time.Second  // how long the name server is not asked after a failed call
	rateTries   = 10               // how many refills of tokens one request waits for at most
	// New transfers are refused if the debt takes more than maxDebt seconds to pay off.
	maxDebt = 5

	// The transfers that share one limited bandwidth may be at most 1/transferShare of the requests
	// that a gateway runs at a time.
	transferShare = 8

	maxShares = 100_000 // the number of cached rate limits at which some are evicted
)

// take takes n tokens from a limit of rate tokens a second. It uses the tokens that this gateway
// has in stock, and gets more from the name server if necessary. It returns 0 on success, and
// otherwise how long to wait before the next attempt.
func (r *rates) take(ctx context.Context, of rateOf, rate, n float64) (wait time.Duration) {
	for range rateTries {
		wait = r.takeHere(of, n, r.clock())
		if wait != askServer {
			return wait
		}
		r.refill(ctx, of, rate, n)
	}
	return rateAhead // after each refill, other requests have taken the tokens first
}

// askServer is the result of takeHere if the gateway must get more tokens from the name server.
const askServer time.Duration = -1

// takeHere takes n of the tokens that this gateway has in stock for a rate limit. It returns 0 on
// success, and otherwise how long to wait, or askServer.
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

// has reports whether n tokens can be taken from the gateway's stock s: it has enough left, is not
// in debt, and has not expired.
func (s *share) has(n float64, now time.Time) bool {
	return s.left >= n && s.left >= 0 && now.Sub(s.at) < rateKept
}

// refill gets more tokens for a rate limit from its name server, for a request that needs n.
// Requests that come meanwhile wait for the same answer.
func (r *rates) refill(ctx context.Context, of rateOf, rate, n float64) {
	r.mu.Lock()
	s := r.m[of]
	if s == nil {
		r.makeRoom(r.clock())
		s = &share{}
		r.m[of] = s
	}
	s.waiting += n // so that the call asks for enough for all waiting requests
	r.mu.Unlock()
	_, _, _ = r.flight.Do(of.String(), func() (any, error) {
		r.ask(ctx, of, s, rate, n)
		return nil, nil
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	s.waiting -= n
}

// makeRoom drops the token stocks of rate limits that were not refilled lately, when there are too
// many. If that is not enough, it drops all. The next request then asks the name server again. The
// caller holds r.mu.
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

// ask refills s, the gateway's stock of tokens for a rate limit, from the name server. n is how
// many tokens the calling request needs. If the name server does not answer, the gateway grants
// itself tokens at a reduced rate.
func (r *rates) ask(ctx context.Context, of rateOf, s *share, rate, n float64) {
	now := r.clock()
	r.mu.Lock()
	if s.has(n, now) { // another request has just refilled the stock
		r.mu.Unlock()
		return
	}

	// Drop what has expired since the last refill, at s.at. s.left is the number of unused tokens,
	// or a debt if it is negative. Unused tokens expire after rateKept, and a debt after debtKept.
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

	// Ask for what the waiting requests need, and for the demand of the near future. A request
	// needs a minimum, because half a token is useless to it. A transfer, whose n is 0, can use any
	// amount to pay off its debt.
	claim := cluster.RateClaim{Of: of.String(), Rate: rate}
	if n > 0 {
		claim.Least = max(0, n-s.left)
	}
	claim.Want = max(claim.Least, s.waiting-s.left) + s.demand*rateAhead.Seconds()
	serverDown := now.Before(s.downUntil)
	r.mu.Unlock()

	var grant cluster.RateGrant
	var err error
	if !serverDown {
		grant, err = r.claim(ctx, claim)
	}

	// Add the granted tokens. Without an answer, use the rate that the name server granted before,
	// or a tenth of the limit if that is more.
	r.mu.Lock()
	defer r.mu.Unlock()
	now = r.clock()
	if err != nil {
		s.downUntil = now.Add(rateBackoff)
	}
	answered := !serverDown && err == nil
	if answered {
		// Update the moving average of the tokens that the name server grants each second.
		s.got += (grant.Got/seconds - s.got) * weight
	} else {
		grant = ownGrant(&claim, max(s.got, rate/10), since)
	}
	s.left += grant.Got
	if answered || grant.Got > 0 {
		s.at = now
	}

	// If the name server's token bucket is exhausted, do not ask again at once.
	if s.left < n || s.left < 0 || grant.Wait > 0 {
		s.emptyUntil = now.Add(max(min(grant.Wait, rateAhead), time.Millisecond))
	}
}

// ownGrant answers a request for tokens in place of a name server that is unreachable. rate is how
// many tokens this gateway may use each second, and since is the time since its last refill.
func ownGrant(c *cluster.RateClaim, rate float64, since time.Duration) cluster.RateGrant {
	// Tokens accrue up to a second's worth, or up to one token if that is more.
	available := min(rate*since.Seconds(), max(rate, 1))
	if available < c.Least {
		return cluster.RateGrant{Wait: time.Duration((c.Least - available) / rate * float64(time.Second))}
	}
	return cluster.RateGrant{Got: min(c.Want, available), Wait: rateAhead}
}

// claim sends a request for tokens to the name server that keeps the limit's token bucket.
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
