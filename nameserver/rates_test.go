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

func TestRates(t *testing.T) {
	t.Parallel()
	st := newSite(memfs.New())
	s := st.mustOpen(t, false)
	// take asks for the amount want from the budget named of. The server must grant got, and tell
	// the caller to wait for wait.
	take := func(of string, rate, want, got float64, wait time.Duration) {
		t.Helper()
		g, err := s.TakeRates(ctxb, []cluster.RateClaim{{Of: of, Rate: rate, Want: want}})
		if err != nil || math.Abs(g[0].Got-got) > 1e-6 || g[0].Wait.Round(time.Millisecond) != wait {
			t.Errorf("%s: %g of %g a second: %+v, %v; want %g and %v", of, want, rate, g, err, got, wait)
		}
	}
	take("a", 10, 4, 4, 0)
	take("a", 10, 8, 6, 200*time.Millisecond)
	take("b", 10, 10, 10, 0)
	st.clock.Advance(500 * time.Millisecond)
	take("a", 10, 10, 5, 500*time.Millisecond)
	st.clock.Advance(time.Hour)
	take("a", 10, 100, 10, time.Second) // a budget saves up at most one second of its rate
	take("slow", 0.1, 1, 1, 0)
	take("slow", 0.1, 1, 0, 10*time.Second)
	st.clock.Advance(10 * time.Second)
	take("slow", 0.1, 1, 1, 0)
	take("a", 2, 5, 2, time.Second) // a claim can change the rate of a budget

	// If the budget has less than the claim's Least, it grants nothing, and keeps what it has.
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
	for _, c := range []cluster.RateClaim{{Rate: 1}, {Of: "x"}, {Of: "x", Rate: 1, Want: -1},
		{Of: "x", Rate: math.NaN()}, {Of: "x", Rate: math.Inf(1)}} {
		if _, err := s.TakeRates(ctxb, []cluster.RateClaim{c}); !errors.Is(err, fault.Invalid) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
