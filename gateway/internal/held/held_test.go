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

// run calls test with a room in which most requests can be held.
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
	ctx := s.Admit(context.Background(), r, permit, false)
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
	run(t, 100, func(s *site) {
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
		a := s.request(1)
		b := s.request(1)
		mustBegin(a, 7)
		mustBegin(a, 7)
		mustBegin(a, 8)
		mustBegin(b, 7)
		want(map[cluster.ServiceID]int{7: 2, 8: 1}, 2)
		time.Sleep(3 * time.Second)
		a.End(7)
		a.End(8)
		b.End(7)
		want(map[cluster.ServiceID]int{7: 1}, 1)
		b.Finish(false, false)
		a.Finish(true, false)
		a.End(7) // as if a call's goroutine had outlasted the request
		want(nil, 0)
		if a.Begin(7) || !isGone(a) {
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
		var counts [2]int
		for user := range counts {
			r := s.request(uint64(user) + 1)
			for ; r.Begin(7); r = s.request(uint64(user) + 1) {
				counts[user]++
			}
			r.Finish(true, false)
		}
		if counts != [2]int{56, 7} {
			t.Errorf("the tenants hold %v of 64 requests", counts)
		}
		s.wantCounted(map[string]float64{refused: 2}, 0)
		if !s.Close() {
			t.Error("Close has ended no wait")
		}
		if s.request(3).Begin(7) {
			t.Error("a wait begins after Close")
		}

		// Let all clients leave, so that the room's timer stops.
		s.hungUp.Store(true)
		time.Sleep(time.Second)
	})
}

// TestWaited checks that Waited counts from the first failure, and starts again when bytes move.
func TestWaited(t *testing.T) {
	t.Parallel()
	run(t, 100, func(s *site) {
		r := s.request(1)
		want := func(since time.Time, d time.Duration) {
			t.Helper()
			if got := r.Waited(since); got != d {
				t.Errorf("it has waited for %v, want %v", got, d)
			}
		}
		time.Sleep(time.Minute) // the time before the first failure does not count
		first := time.Now()
		time.Sleep(20 * time.Second)
		want(first, 20*time.Second)
		second := time.Now()
		time.Sleep(5 * time.Second)
		want(second, 25*time.Second)
		r.Moved()
		time.Sleep(time.Second)
		want(second, time.Second)
		r.Moved()
		time.Sleep(time.Hour)
		want(time.Now(), 0)
	})
}

func TestClientLeaves(t *testing.T) {
	t.Parallel()
	run(t, 100, func(s *site) {
		r := s.request(1)
		r.Begin(7)
		time.Sleep(time.Minute)
		if isGone(r) || r.Left() {
			t.Error("the client is still there")
		}
		s.hungUp.Store(true)
		time.Sleep(time.Second)
		if !isGone(r) || !r.Left() || r.Begin(8) {
			t.Error("the request still waits")
		}
		r.Finish(true, r.Left())
		s.wantCounted(map[string]float64{clientLeft: 1}, 61*time.Second)
	})
}

func TestLend(t *testing.T) {
	t.Parallel()
	run(t, 100, func(s *site) {
		r := s.request(1)
		returned := 0
		giveBack := r.Lend(func() { returned++ })
		r.Begin(7)
		if returned != 1 {
			t.Error("a held request keeps what others wait for")
		}
		giveBack()
		if returned != 1 {
			t.Error("it was given back twice")
		}
		r.Finish(false, false)
	})
}

// TestForMount checks how long a request waits for the mount, and whether it counts as held
// meanwhile.
func TestForMount(t *testing.T) {
	t.Parallel()
	const usual = 5 * time.Second
	for name, c := range map[string]struct {
		stalled, cutOff, without bool
		want                     time.Duration
	}{
		"slow":     {want: limit},
		"stalled":  {stalled: true, want: hold.StallFactor * limit},
		"cut off":  {cutOff: true, want: usual},
		"optional": {without: true, want: usual},
	} {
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
			time.Sleep(usual - time.Second)
			held := s.Waiting()[Mount] == 1
			if wantHeld := c.want > usual; held != wantHeld {
				t.Errorf("%s: held is %t", name, held)
			}
			<-ctx.Done()
			if time.Since(begun) != c.want {
				t.Errorf("%s: ended after %v, want %v", name, time.Since(begun), c.want)
			}
			r.Finish(true, false)
		})
	}
}
