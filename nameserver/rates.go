package nameserver

import (
	"context"
	"math"
	"sync"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// rateTable has the budgets that gateways share. They are in memory only: after a restart each one
// is full, which is a second's worth.
type rateTable struct {
	mu sync.Mutex
	m  map[string]*budget
}

// budget is a token bucket.
type budget struct {
	left float64
	rate float64
	at   time.Time // when left was right
}

// maxBudgets bounds the table. Budgets that are full again are dropped first.
const maxBudgets = 1 << 20

// maxWait is the longest time that a reply names.
const maxWait = time.Hour

// advance adds what has come since the last call. A budget keeps a second's worth, and at least one
// request.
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
		if len(c.Of) == 0 || len(c.Of) > cluster.MaxKeyBytes || !(c.Rate > 0) || !(c.Least >= 0) ||
			!(c.Want >= c.Least) || math.IsInf(c.Rate+c.Want, 0) {
			return nil, fault.New(fault.Invalid, "a claim of %g from a budget of %g a second", c.Want, c.Rate)
		}
	}
	return s.rates.take(claims, s.opts.Clock()), nil
}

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
		b.rate = c.Rate // an administrator may have changed it
		b.left = min(b.left, max(b.rate, 1))
		got := min(c.Want, max(b.left, 0))
		missing := c.Want - got
		if got < c.Least {
			got = 0
			missing = c.Least - b.left
		}
		b.left -= got
		grants[i].Got = got
		if missing > 0 {
			wait := min(missing, max(b.rate, 1)) / b.rate
			grants[i].Wait = time.Duration(min(wait, maxWait.Seconds()) * float64(time.Second))
		}
	}
	return grants
}

// add makes a full budget.
func (t *rateTable) add(c cluster.RateClaim, now time.Time) *budget {
	if len(t.m) >= maxBudgets {
		for of, b := range t.m {
			b.advance(now)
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
