package nameserver

import (
	"errors"
	"math"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestRates checks the token buckets that limit rates. Each is named by a claim, refills at the
// claim's rate per second, and starts full.
func TestRates(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	st := newSite(memfs.New())
	s := st.mustOpen(t, noCleanStop)
	// take asks the named token bucket for an amount. The server must grant the amount "granted",
	// and tell the caller to wait for the given time.
	take := func(name string, rate, amount, granted float64, wait time.Duration) {
		t.Helper()
		g, err := s.TakeRates(ctxb, []cluster.RateClaim{{Of: name, Rate: rate, Want: amount}})
		if err != nil || math.Abs(g[0].Got-granted) > 1e-6 || g[0].Wait.Round(time.Millisecond) != wait {
			t.Errorf("%s: %g of %g a second: %+v, %v; want %g and %v", name, amount, rate, g, err, granted, wait)
		}
	}
	take("a", 10, 4, 4, 0)
	take("a", 10, 8, 6, 200*time.Millisecond) // 6 are left, and the other 2 take 200 ms
	take("b", 10, 10, 10, 0)
	st.clock.Advance(500 * time.Millisecond)
	take("a", 10, 10, 5, 500*time.Millisecond)
	st.clock.Advance(time.Hour)
	take("a", 10, 100, 10, time.Second) // at most one second of the rate is saved up
	take("slow", 0.1, 1, 1, 0)          // but even a low rate saves up one whole token
	take("slow", 0.1, 1, 0, 10*time.Second)
	st.clock.Advance(10 * time.Second)
	take("slow", 0.1, 1, 1, 0)
	take("a", 2, 5, 2, time.Second) // a request can change the rate

	// If the token bucket has less than the request's Least, it grants nothing, and keeps what it
	// has.
	least := func(got float64, wait time.Duration) {
		t.Helper()
		g, err := s.TakeRates(ctxb, []cluster.RateClaim{{Of: "slow", Rate: 0.1, Want: 2, Least: 1}})
		if err != nil || g[0].Got != got || g[0].Wait.Round(time.Second) != wait {
			t.Errorf("%+v, %v; want %g and %v", g, err, got, wait)
		}
	}
	least(0, 10*time.Second)
	st.clock.Advance(5 * time.Second)
	least(0, 5*time.Second)
	st.clock.Advance(5 * time.Second)
	least(1, 10*time.Second)

	// A request needs a name, a finite positive rate, and an amount that is not negative.
	for _, c := range []cluster.RateClaim{{Rate: 1}, {Of: "x"}, {Of: "x", Rate: 1, Want: -1},
		{Of: "x", Rate: math.NaN()}, {Of: "x", Rate: math.Inf(1)}} {
		if _, err := s.TakeRates(ctxb, []cluster.RateClaim{c}); !errors.Is(err, fault.Invalid) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
