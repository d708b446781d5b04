package fair

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

// newQueue returns a queue on busy processors: n requests run, and the others wait.
func newQueue(n int) *Queue {
	q := New(100, 1<<30)
	// The limit is n for reads, and twice that for writes.
	q.minRunning = [kinds]int{n, 2 * n}
	q.busy = func() bool { return true }
	return q
}

// crowd runs one client for each of the senders, for the given duration. A client sends one request
// after the other, and each request works for a millisecond. crowd returns how many requests have
// run for each sender.
func crowd(q *Queue, duration time.Duration, senders ...Sender) map[Sender]int {
	var mu sync.Mutex
	var all sync.WaitGroup
	served := map[Sender]int{}
	end := time.Now().Add(duration)
	for _, s := range senders {
		all.Go(func() {
			for time.Now().Before(end) {
				var p Permit
				if p.Enter(context.Background(), q, s, Reads) != nil {
					continue
				}
				time.Sleep(time.Millisecond)
				mu.Lock()
				served[s]++
				mu.Unlock()
				p.Leave()
			}
		})
	}
	all.Wait()
	return served
}

// times returns n copies of a sender, so that crowd runs n clients for it.
func times(n int, s Sender) []Sender { return slices.Repeat([]Sender{s}, n) }

// TestShares checks that all tenants get the same share of a busy gateway, however many connections
// they have. Within a tenant, all buckets and addresses get the same share.
func TestShares(t *testing.T) {
	t.Parallel()
	a := netip.MustParseAddr("192.0.2.1")
	b := netip.MustParseAddr("192.0.2.2")
	for _, tc := range []struct {
		name    string
		senders []Sender
		shares  map[Sender]float64
	}{
		{"users", append(times(500, Sender{User: 1}), times(20, Sender{User: 2})...),
			map[Sender]float64{{User: 1}: 0.5, {User: 2}: 0.5}},
		{"buckets", slices.Concat(times(300, Sender{User: 1, Bucket: 1}), times(20, Sender{User: 1, Bucket: 2}),
			times(20, Sender{User: 2, Bucket: 3})),
			map[Sender]float64{{User: 1, Bucket: 1}: 0.25, {User: 1, Bucket: 2}: 0.25, {User: 2, Bucket: 3}: 0.5}},
		{"readers of public buckets", slices.Concat(times(300, Sender{Public: 1, Client: a}),
			times(20, Sender{Public: 1, Client: b}), times(20, Sender{User: 1, Client: b})),
			map[Sender]float64{{Public: 1, Client: a}: 0.25, {Public: 1, Client: b}: 0.25, {User: 1, Client: b}: 0.5}},
		{"strangers", append(times(300, Sender{Client: a}), times(20, Sender{Client: b})...),
			map[Sender]float64{{Client: a}: 0.5, {Client: b}: 0.5}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				const seconds, running = 2, 8
				q := newQueue(running)
				served := crowd(q, seconds*time.Second, tc.senders...)
				total := 0
				for _, n := range served {
					total += n
				}
				// Each request takes a millisecond, so each turn serves 1000 requests a second.
				if total < seconds*1000*running {
					t.Errorf("only %d requests in %d s", total, seconds)
				}
				for s, want := range tc.shares {
					if got := float64(served[s]) / float64(total); got < want-0.05 || got > want+0.05 {
						t.Errorf("%+v got a share of %.2f, want %.2f", s, got, want)
					}
				}
				checkEmpty(t, q)
			})
		})
	}
}

// TestLightClient checks that a client with one request at a time hardly waits beside a tenant with
// a thousand connections.
func TestLightClient(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(4)
		var others sync.WaitGroup
		defer others.Wait()
		others.Go(func() { crowd(q, time.Second, times(1000, Sender{User: 1})...) })
		time.Sleep(100 * time.Millisecond)
		for range 50 {
			begun := time.Now()
			var p Permit
			if err := p.Enter(t.Context(), q, Sender{User: 2}, Reads); err != nil {
				t.Fatal(err)
			}
			if waited := time.Since(begun); waited > time.Millisecond {
				t.Errorf("waited %v", waited)
			}
			p.Leave()
		}
	})
}

// TestNewAddresses checks that clients who use a new address for each request are not always first
// in the queue.
func TestNewAddresses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(1)
		end := time.Now().Add(2 * time.Second)

		// Fifty clients send requests for two seconds, each time from another address.
		for i := range 50 {
			go func() {
				addr := netip.AddrFrom4([4]byte{10, 0, 0, byte(i)})
				for time.Now().Before(end) {
					for range 8 {
						addr = addr.Next()
					}
					crowd(q, time.Millisecond, Sender{Client: addr})
				}
			}()
		}
		synctest.Wait()

		// Ten requests of a user must be done long before those clients stop.
		begun := time.Now()
		n := 0
		for ; n < 10; n++ {
			var p Permit
			if err := p.Enter(t.Context(), q, Sender{User: 2}, Reads); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Millisecond)
			p.Leave()
		}
		if took := time.Since(begun); took > time.Second {
			t.Errorf("%d requests took %v", n, took)
		}
		time.Sleep(3 * time.Second) // lets the other clients finish
	})
}

// TestTimeoutAfterPause checks that a pause of the process does not make the queue refuse a waiting
// request. The timeout starts again after the pause.
func TestTimeoutAfterPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := New(1, 1<<20)
		s := Sender{User: 1}

		// One request takes the only turn and keeps it, so a second request waits.
		if err := new(Permit).Enter(t.Context(), q, s, Reads); err != nil {
			t.Fatal(err)
		}
		refused := make(chan error, 1)
		go func() { refused <- new(Permit).Enter(t.Context(), q, s, Reads) }()
		synctest.Wait()

		// Simulate a pause of the process by a minute without ticks. The request must survive
		// queueTimeout after that, and be refused only later.
		q.timer.Reset(time.Minute)
		time.Sleep(time.Minute + queueTimeout)
		synctest.Wait()
		if len(refused) > 0 {
			t.Fatalf("after the pause: %v", <-refused)
		}
		if err := <-refused; !errors.Is(err, ErrBusy) {
			t.Errorf("got %v, want ErrBusy", err)
		}
	})
}

// TestQueueTimeout checks that a request is refused after it has waited for queueTimeout. While
// that overdue request is still queued, new requests of its sender are refused at once.
func TestQueueTimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(1)
		var stuck Permit
		if err := stuck.Enter(t.Context(), q, Sender{User: 1}, Reads); err != nil {
			t.Fatal(err)
		}
		// Use up the turns that tenants with few running requests get even on busy processors.
		for range 5 {
			_ = new(Permit).Enter(t.Context(), q, Sender{User: 9}, Reads)
			_ = new(Permit).Enter(t.Context(), q, Sender{User: 8}, Reads)
		}

		// wait enters a request, and returns how long that took.
		wait := func(s Sender) (time.Duration, error) {
			begun := time.Now()
			err := new(Permit).Enter(t.Context(), q, s, Reads)
			return time.Since(begun), err
		}
		first := make(chan time.Duration, 1)
		go func() {
			took, err := wait(Sender{User: 1})
			if !errors.Is(err, ErrBusy) {
				t.Errorf("a request that waits for %v: %v", took, err)
			}
			first <- took
		}()

		// The waiting request is overdue after this sleep. It is still queued, because the queue
		// looks for overdue requests only once a second.
		time.Sleep(queueTimeout + time.Millisecond)
		if took, err := wait(Sender{User: 1}); !errors.Is(err, ErrBusy) || took != 0 {
			t.Errorf("behind a request that has waited for long: %v after %v", err, took)
		}
		if took := <-first; took < queueTimeout || took > queueTimeout+time.Second {
			t.Errorf("refused after %v", took)
		}
	})
}

// TestFixedQueue checks that the next free permit goes to the user with the fewest permits, and
// that a queue from NewFixed has no timeout.
func TestFixedQueue(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const permits = 8
		q := NewFixed(permits)

		// User 1 takes all permits.
		taken := make([]Permit, permits)
		for i := range taken {
			if err := taken[i].Enter(t.Context(), q, Sender{User: 1}, Reads); err != nil {
				t.Fatal(err)
			}
		}

		// enter queues a request, which sends its user to next when it gets a permit.
		var work sync.WaitGroup
		next := make(chan uint64, 100)
		enter := func(user uint64) {
			work.Go(func() {
				var p Permit
				if err := p.Enter(t.Context(), q, Sender{User: user}, Reads); err != nil {
					t.Error(err)
				}
				next <- user
				p.Leave()
			})
			synctest.Wait()
		}

		// Many requests of user 1 wait for an hour. A later request of user 2 must overtake them.
		for range 99 {
			enter(1)
		}
		time.Sleep(time.Hour)
		enter(2)
		taken[0].Leave()
		if user := <-next; user != 2 {
			t.Errorf("user %d is the next", user)
		}
		work.Wait()
		for i := range taken[1:] {
			taken[1+i].Leave()
		}
		checkEmpty(t, q)
	})
}

// TestPause checks that other requests run while a request waits for its client. When that request
// resumes, it goes on after resumeTimeout, even if no other request ends.
func TestPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(1)

		// Many requests pause. Those of other tenants must then start without waiting.
		slow := make([]Permit, 200)
		for i := range slow {
			if err := slow[i].Enter(t.Context(), q, Sender{User: 1}, Reads); err != nil {
				t.Fatal(err)
			}
			slow[i].Pause()
		}
		begun := time.Now()
		others := make([]Permit, 4)
		for i := range others {
			if err := others[i].Enter(t.Context(), q, Sender{User: uint64(2 + i)}, Reads); err != nil {
				t.Fatal(err)
			}
		}
		if time.Since(begun) != 0 {
			t.Errorf("others waited %v for paused requests", time.Since(begun))
		}

		// With a request waiting in the queue, a request that resumes has to wait for a turn too.
		go func() { _ = new(Permit).Enter(t.Context(), q, Sender{User: 2}, Reads) }()
		synctest.Wait()
		slow[0].Resume()
		if waited := time.Since(begun); waited != resumeTimeout {
			t.Errorf("went on after %v, want %v", waited, resumeTimeout)
		}
		for i := range slow {
			slow[i].Leave()
		}
		for i := range others {
			others[i].Leave()
		}
	})
}

// TestYield starts long requests of one tenant on an idle gateway. Another tenant must then wait
// for no more than one of their steps. If the first tenant has too many long requests, some are
// refused.
func TestYield(t *testing.T) {
	t.Parallel()
	const step = 10 * time.Millisecond
	for long, wantRefusals := range map[int]bool{20: false, 2000: true} {
		synctest.Test(t, func(t *testing.T) {
			q := New(long, 1<<30)
			q.minRunning = [kinds]int{2, 2}
			var busy, refused atomic.Bool
			q.busy = busy.Load
			ctx, stop := context.WithCancel(t.Context())
			var all sync.WaitGroup

			// Start the long requests while the processors are free. Each yields after every step.
			for range long {
				var p Permit
				must.Succeed(t, p.Enter(ctx, q, Sender{User: 1}, Reads))
				all.Go(func() {
					defer p.Leave()
					var err error
					for err == nil && ctx.Err() == nil {
						time.Sleep(step)
						err = p.Yield(ctx)
					}
					if errors.Is(err, ErrBusy) {
						refused.Store(true)
					}
				})
			}

			// Then the processors are busy, and another tenant sends short requests.
			busy.Store(true)
			for end := time.Now().Add(2 * queueTimeout); time.Now().Before(end); time.Sleep(step / 3) {
				var p Permit
				must.Succeed(t, p.Enter(ctx, q, Sender{User: 2}, Reads))
				if p.Waited() > step {
					t.Fatalf("beside %d long requests, a short one waited for %s", long, p.Waited())
				}
				p.Leave()
			}
			stop()
			all.Wait()
			if refused.Load() != wantRefusals {
				t.Errorf("%d long requests: refusals are %t, want %t", long, refused.Load(), wantRefusals)
			}
			checkEmpty(t, q)
		})
	}
}

// TestMemory checks that each tenant gets at most half of the free memory, so that something is
// left for the next tenant. All memory comes back when the requests leave.
func TestMemory(t *testing.T) {
	t.Parallel()
	const request = requestBytes
	// The queue can run 1000 requests, but has memory for only 100.
	q := New(1000, 100*request)
	var permits []*Permit
	for user, want := range []int{50, 25, 12, 6, 3, 2, 1} { // each user gets half of what is left
		got := 0
		for range 100 {
			p := &Permit{}
			if err := p.Enter(t.Context(), q, Sender{User: uint64(user + 1)}, Reads); err == nil {
				got++
				permits = append(permits, p)
			} else if !errors.Is(err, ErrBusy) {
				t.Fatal(err)
			}
		}
		if got != want {
			t.Errorf("user %d got memory for %d requests, want %d", user+1, got, want)
		}
	}

	// The last user gets more memory only after the first user's 50 requests have left.
	last := permits[len(permits)-1]
	if err := last.Reserve(request); !errors.Is(err, ErrBusy) {
		t.Errorf("reserved more than there is: %v", err)
	}
	for _, p := range permits[:50] {
		p.Leave()
	}
	if err := last.Reserve(request); err != nil {
		t.Error(err)
	}
	for _, p := range permits[50:] {
		p.Leave()
	}
	checkEmpty(t, q)
}

// TestRandom runs requests of random senders, which end, are cancelled, pause and change their
// sender at random. At the end the queue must be empty.
func TestRandom(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(3)
		var all sync.WaitGroup
		for i := range uint64(60) {
			rng := rand.New(rand.NewPCG(seed, i))
			all.Go(func() {
				for range 100 {
					waiting := time.Duration(rng.IntN(40)) * time.Millisecond
					ctx, cancel := context.WithTimeout(context.Background(), waiting)
					var p Permit
					for range 1 + rng.IntN(3) {
						sender := Sender{User: rng.Uint64N(4), Bucket: rng.Uint64N(3)}
						if p.Enter(ctx, q, sender, Kind(rng.IntN(2))) != nil {
							break
						}
						_ = p.Reserve(rng.Int64N(1 << 29))
						for range rng.IntN(3) {
							p.Pause()
							time.Sleep(time.Duration(rng.IntN(3)) * time.Millisecond)
							p.Resume()
						}
						time.Sleep(time.Duration(rng.IntN(3)) * time.Millisecond)
					}
					if rng.IntN(4) == 0 {
						p.Pause()
					}
					p.Leave()
					p.Leave() // a second Leave must do nothing
					cancel()
				}
			})
		}
		all.Wait()
		checkEmpty(t, q)
	})
}

// checkEmpty fails the test when q counts requests although there are none.
func checkEmpty(t *testing.T, q *Queue) {
	t.Helper()
	q.sweep()
	all := &q.all
	if all.running != 0 || q.running != [kinds]int{} || all.bytes != 0 || all.waiting != 0 ||
		len(all.line)+len(q.parts)+len(q.tenants) != 0 {
		t.Errorf("left: %d running, %d bytes, %d waiting, %d in line, %d parts of %d tenants",
			all.running, all.bytes, all.waiting, len(all.line), len(q.parts), len(q.tenants))
	}
	if a := &q.aside; a.permits != 0 || a.bytes != 0 || len(a.tenants) != 0 {
		t.Errorf("left aside: %d requests of %d tenants, %d bytes", a.permits, len(a.tenants), a.bytes)
	}
}

// TestNetwork checks that each poll of the network is followed by its callback.
func TestNetwork(t *testing.T) {
	t.Parallel()
	polled := make(chan bool, 1)
	n := network{polled: func() { polled <- true }}
	for range 100 {
		n.poll()
		select {
		case <-polled:
		case <-time.After(10 * time.Second):
			t.Fatal("the runtime did not poll the network for 10 s")
		}
	}
}

// BenchmarkEnter measures a request that enters twice: first with only its address, and then with
// its account and bucket.
func BenchmarkEnter(b *testing.B) {
	q := New(1000, 1<<30)
	for b.Loop() {
		var p Permit
		_ = p.Enter(b.Context(), q, Sender{Client: netip.AddrFrom4([4]byte{127, 0, 0, 1})}, Reads)
		_ = p.Enter(b.Context(), q, Sender{User: 1, Bucket: 2, Client: netip.AddrFrom4([4]byte{127, 0, 0, 1})}, Reads)
		p.Leave()
	}
}

// TestWaited checks that a permit remembers its wait, also after it has entered again.
func TestWaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewFixed(1)
		var first, second Permit
		if err := first.Enter(t.Context(), q, Sender{User: 1}, Reads); err != nil {
			t.Fatal(err)
		}

		// The second request waits one second when it first enters, and not at all the next time.
		time.AfterFunc(time.Second, first.Leave)
		for user := range uint64(2) {
			if err := second.Enter(t.Context(), q, Sender{User: 2 + user}, Reads); err != nil {
				t.Fatal(err)
			}
		}
		if got := second.Waited(); got != time.Second {
			t.Errorf("the request has waited for %v", got)
		}
	})
}
