package nameserver

import (
	"context"
	"math"
	"sync"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// rateTable has the token buckets of the rate limits that all gateways share. They are only in
// memory. After a restart each bucket is full: it has the tokens of one second.
type rateTable struct {
	mu sync.Mutex
	m  map[string]*budget
}

// budget is a token bucket.
type budget struct {
	left float64   // the tokens that are available
	rate float64   // tokens added per second
	at   time.Time // when the field "left" was last updated
}

// maxBudgets bounds the number of token buckets in a rateTable. At the bound, the full ones are
// dropped, or all of them if none is full.
const maxBudgets = 1 << 20

// maxWait is the longest wait that TakeRates asks of a caller.
const maxWait = time.Hour

// advance adds the tokens that have accrued since the last call. The token bucket holds at most the
// tokens of one second, or one token if that is more.
func (b *budget) advance(now time.Time) {
	if since := now.Sub(b.at).Seconds(); since > 0 {
		b.left = min(b.left+since*b.rate, max(b.rate, 1))
		b.at = now
	}
}

// TakeRates implements [cluster.NameServer].
func (s *Server) TakeRates(_ context.Context, claims []cluster.RateClaim) ([]cluster.RateGrant, error) {
	if len(claims) > cluster.MaxRateClaims {
		return nil, fault.New(fault.TooLarge, "%d claims, at most %d are allowed", len(claims), cluster.MaxRateClaims)
	}
	for i := range claims {
		c := &claims[i]
		// The field Of is the name of the rate limit.
		validName := len(c.Of) > 0 && len(c.Of) <= cluster.MaxKeyBytes
		// A NaN is refused too, because every comparison with it is false.
		validNumbers := c.Rate > 0 && c.Least >= 0 && c.Want >= c.Least && !math.IsInf(c.Rate+c.Want, 0)
		if !validName || !validNumbers {
			return nil, fault.New(fault.Invalid, "a claim of %g from a budget of %g a second", c.Want, c.Rate)
		}
	}
	return s.rates.take(claims, s.opts.Clock()), nil
}

// take grants each claim as many tokens as its token bucket has, up to the claim's Want. It grants
// none if that would be less than the claim's Least. It also tells how long to wait for the missing
// tokens.
func (t *rateTable) take(claims []cluster.RateClaim, now time.Time) []cluster.RateGrant {
	t.mu.Lock()
	defer t.mu.Unlock()
	grants := make([]cluster.RateGrant, len(claims))
	for i, c := range claims {
		b := t.m[c.Of]
		if b == nil {
			b = t.add(c, now)
		}
		b.advance(now)
		b.rate = c.Rate // an administrator may have changed the rate
		// A token bucket holds the tokens of one second, but at least one token. Drop the excess if
		// the rate has been lowered.
		b.left = min(b.left, max(b.rate, 1))
		got := min(c.Want, max(b.left, 0))
		missing := c.Want - got
		if got < c.Least {
			got = 0
			missing = c.Least - b.left
		}
		b.left -= got
		grants[i].Got = got

		// The wait is the time in which the missing tokens accrue, but at most until the bucket is
		// full.
		if missing > 0 {
			wait := min(missing, max(b.rate, 1)) / b.rate
			grants[i].Wait = time.Duration(min(wait, maxWait.Seconds()) * float64(time.Second))
		}
	}
	return grants
}

// add creates a full token bucket for a claim. If the table is at its bound, add first drops the
// full buckets, which are as good as new ones. If that frees nothing, it drops all.
func (t *rateTable) add(c cluster.RateClaim, now time.Time) *budget {
	if len(t.m) >= maxBudgets {
		for of, b := range t.m {
			b.advance(now)
			// A token bucket holds the tokens of one second, but at least one token.
			if b.left >= max(b.rate, 1) {
				delete(t.m, of)
			}
		}
	}
	if t.m == nil || len(t.m) >= maxBudgets {
		t.m = map[string]*budget{}
	}
	b := &budget{left: max(c.Rate, 1), rate: c.Rate, at: now}
	t.m[c.Of] = b
	return b
}
