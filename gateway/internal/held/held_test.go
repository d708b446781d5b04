package held

import (
	"context"
	"maps"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/internal/base/fair"
	"ostor/internal/base/hold"
	"ostor/internal/cluster"
)

const limit = 50 * time.Second

// site is a Room with switches for what its options report about clients and the mount.
type site struct {
	*Room
	t                       *testing.T
	hungUp, stalled, cutOff atomic.Bool
}

// run calls test with a new Room, under the fake clock of synctest. The parameter "most" is the
// room's limit on held requests.
func run(t *testing.T, most int, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		const memory = 1 << 30
		s := &site{t: t}
		s.Room = NewRoom(Options{Limit: limit, Queue: fair.New(1024, memory), Memory: memory, Most: most,
			HungUp:       func(context.Context) bool { return s.hungUp.Load() },
			Connectivity: func() (bool, bool) { return s.stalled.Load(), s.cutOff.Load() }})
		test(s)
	})
}

// request returns a new request of a user, which the queue has admitted.
func (s *site) request(user uint64) *Request {
	s.t.Helper()
	r := new(Request)
	permit := new(fair.Permit)
	const usesTLS = false
	ctx := s.Admit(context.Background(), r, permit, usesTLS)
	if err := permit.Enter(ctx, s.opts.Queue, fair.Sender{User: user}, fair.Reads); err != nil || hold.Of(ctx) != r {
		s.t.Fatalf("the context has %v: %v", hold.Of(ctx), err)
	}
	r.For(user)
	return r
}

// wantCounted checks the room's metrics: the counters of outcomes that are not 0, and the sum of
// all waits.
func (s *site) wantCounted(outcomes map[string]float64, waited time.Duration) {
	s.t.Helper()
	reg := prometheus.NewPedanticRegistry()
	reg.MustRegister(s.Room)
	families, err := reg.Gather()
	got := map[string]float64{}
	sum := 0.0
	// The only counter has the outcome as its label, and the only histogram has the waits. For
	// other kinds of metrics, the getters return 0.
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if n := m.GetCounter().GetValue(); n > 0 {
				got[m.GetLabel()[0].GetValue()] = n
			}
			sum += m.GetHistogram().GetSampleSum()
		}
	}
	if err != nil || !maps.Equal(got, outcomes) || sum != waited.Seconds() {
		s.t.Errorf("counted %v in %v s, want %v in %v: %v", got, sum, outcomes, waited, err)
	}
}

// isGone reports whether the request was told to stop waiting.
func isGone(r *Request) bool {
	select {
	case <-r.Gone():
		return true
	default:
		return false
	}
}

// TestCounts checks that a request counts once for each service, however many of its calls wait.
func TestCounts(t *testing.T) {
	t.Parallel()
	// The room holds up to 100 requests, which is more than the test needs.
	run(t, 100, func(s *site) {
		// want checks how many requests wait for each service, and how many wait for any.
		want := func(counts map[cluster.ServiceID]int, asleep int64) {
			t.Helper()
			if got := s.Waiting(); !maps.Equal(got, counts) || s.Asleep() != asleep {
				t.Errorf("%d requests wait for %v, want %d for %v", s.Asleep(), got, asleep, counts)
			}
		}
		mustBegin := func(r *Request, service uint64) {
			t.Helper()
			if !r.Begin(service) {
				t.Fatalf("the wait for service %d is refused", service)
			}
		}

		// Request a has two calls that wait for the first service, and one for the second. Request
		// b has one call that waits for the first.
		const user, first, second = 1, 7, 8
		a := s.request(user)
		b := s.request(user)
		mustBegin(a, first)
		mustBegin(a, first)
		mustBegin(a, second)
		mustBegin(b, first)
		want(map[cluster.ServiceID]int{first: 2, second: 1}, 2)

		// After three seconds, end all calls except one call of request a.
		time.Sleep(3 * time.Second)
		a.End(first)
		a.End(second)
		b.End(first)
		want(map[cluster.ServiceID]int{first: 1}, 1)

		// Request b succeeds, and a fails with 503. Each has waited for three seconds.
		const succeeded, unavailable, clientStays = false, true, false
		b.Finish(succeeded, clientStays)
		a.Finish(unavailable, clientStays)
		a.End(first) // as if a call's goroutine had outlasted the request
		want(nil, 0)
		if a.Begin(first) || !isGone(a) {
			t.Error("a request can wait after its end")
		}
		s.wantCounted(map[string]float64{served: 1, timedOut: 1}, 6*time.Second)
	})
}

// TestBoundInNumber lets two tenants hold as many requests as they can, one after the other. The
// first tenant must leave room for the second.
func TestBoundInNumber(t *testing.T) {
	t.Parallel()
	run(t, 64, func(s *site) {
		// Each tenant starts requests until one may not wait. That one fails with 503.
		const service = 7
		var counts [2]int
		for user := range counts {
			r := s.request(uint64(user) + 1)
			for ; r.Begin(service); r = s.request(uint64(user) + 1) {
				counts[user]++
			}
			const unavailable, left = true, false
			r.Finish(unavailable, left)
		}
		// A tenant gets seven eighths of what the others have left: 56 of 64, and then 7 of 8.
		if counts != [2]int{56, 7} {
			t.Errorf("the tenants hold %v of 64 requests", counts)
		}
		s.wantCounted(map[string]float64{refused: 2}, 0)

		// After Close, not even a third tenant may wait.
		if !s.Close() {
			t.Error("Close has ended no wait")
		}
		if s.request(3).Begin(service) {
			t.Error("a wait begins after Close")
		}

		// Let all clients leave, so that the room's timer stops.
		s.hungUp.Store(true)
		time.Sleep(time.Second)
	})
}

// TestWaited checks that Request.Waited counts from the request's first failed call, and starts
// again when bytes go to the client or come from it.
func TestWaited(t *testing.T) {
	t.Parallel()
	const maxHeld, user = 100, 1
	run(t, maxHeld, func(s *site) {
		r := s.request(user)
		// wantWaited asks how long the request has waited, on behalf of a failed call that began at
		// callBegan.
		wantWaited := func(callBegan time.Time, want time.Duration) {
			t.Helper()
			if got := r.Waited(callBegan); got != want {
				t.Errorf("it has waited for %v, want %v", got, want)
			}
		}

		// The minute before the first failed call does not count.
		time.Sleep(time.Minute)
		firstCall := time.Now()
		time.Sleep(20 * time.Second)
		wantWaited(firstCall, 20*time.Second)

		// A second failed call does not restart the count. So its 5 s add to the earlier 20 s.
		secondCall := time.Now()
		time.Sleep(5 * time.Second)
		wantWaited(secondCall, 25*time.Second)

		// A transfer of bytes, which Moved reports, does restart the count.
		r.Moved()
		time.Sleep(time.Second)
		wantWaited(secondCall, time.Second)

		// After a transfer, an hour without a failure does not count. A call that then fails at
		// once has not waited at all.
		r.Moved()
		time.Sleep(time.Hour)
		wantWaited(time.Now(), 0)
	})
}

// TestClientLeaves checks that a held request stops waiting within a second after its client has
// hung up, and that the metrics count this outcome.
func TestClientLeaves(t *testing.T) {
	t.Parallel()
	const maxHeld, user, service, otherService = 100, 1, 7, 8
	run(t, maxHeld, func(s *site) {
		r := s.request(user)
		r.Begin(service)
		time.Sleep(time.Minute)
		if isGone(r) || r.Left() {
			t.Error("the client is still there")
		}
		s.hungUp.Store(true)
		time.Sleep(time.Second)
		if !isGone(r) || !r.Left() || r.Begin(otherService) {
			t.Error("the request still waits")
		}

		// The request was held for the minute and the second that the test has slept.
		const unavailable = true
		r.Finish(unavailable, r.Left())
		s.wantCounted(map[string]float64{clientLeft: 1}, 61*time.Second)
	})
}

// TestLend checks that a resource which was registered with Lend is released when the request is
// held, and not a second time when its user releases it.
func TestLend(t *testing.T) {
	t.Parallel()
	const maxHeld, user, service = 100, 1, 7
	run(t, maxHeld, func(s *site) {
		r := s.request(user)
		returned := 0
		giveBack := r.Lend(func() { returned++ })
		r.Begin(service)
		if returned != 1 {
			t.Error("a held request keeps what others wait for")
		}
		giveBack()
		if returned != 1 {
			t.Error("it was given back twice")
		}
		const unavailable, left = false, false
		r.Finish(unavailable, left)
	})
}

// TestForMount checks how long a request waits for the mount, and whether it counts as held
// meanwhile.
func TestForMount(t *testing.T) {
	t.Parallel()
	const usual = 5 * time.Second // the timeout of a request that is not held
	for name, c := range map[string]struct {
		stalled, cutOff bool          // the connectivity that the gateway sees
		without         bool          // the write uses a context in which the request cannot be held
		want            time.Duration // when the context for the write must end
	}{
		"slow":     {want: limit},
		"stalled":  {stalled: true, want: hold.StallFactor * limit},
		"cut off":  {cutOff: true, want: usual},
		"optional": {without: true, want: usual},
	} {
		// The room holds up to 100 requests, which is more than the test needs.
		run(t, 100, func(s *site) {
			s.stalled.Store(c.stalled)
			s.cutOff.Store(c.cutOff)
			r := s.request(1)
			begun := time.Now()
			var ctx context.Context = r
			if c.without {
				ctx = r.Without(ctx)
			}
			ctx, cancel := ForMount(ctx, usual)
			defer cancel()

			// Look shortly before the usual timeout. A request that is going to wait beyond that
			// timeout must count as held by then.
			time.Sleep(usual - time.Second)
			held := s.Waiting()[Mount] == 1
			if wantHeld := c.want > usual; held != wantHeld {
				t.Errorf("%s: held is %t", name, held)
			}
			<-ctx.Done()
			if time.Since(begun) != c.want {
				t.Errorf("%s: ended after %v, want %v", name, time.Since(begun), c.want)
			}
			const unavailable, left = true, false
			r.Finish(unavailable, left)
		})
	}
}
