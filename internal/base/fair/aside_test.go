package fair

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/testkit/testseed"
)

// asleepBytes is the memory that a request of these tests keeps while it waits for a server.
const asleepBytes = 40 << 10

// fill enters requests of a user and sets them aside, as if they waited for a server, until
// SetAside refuses one. It returns the permits that are set aside.
func fill(t *testing.T, q *Queue, user uint64) (all []*Permit) {
	t.Helper()
	for {
		p := new(Permit)
		s := Sender{User: user}
		if err := p.Enter(t.Context(), q, s, Reads); err != nil {
			t.Fatalf("beside %d that are aside: %v", len(all), err)
		}
		if !q.SetAside(p, s, asleepBytes) {
			p.Leave()
			return all
		}
		all = append(all, p)
	}
}

// TestAsideTakesNothing checks that one tenant gets most of the memory for requests that are set
// aside, and a second tenant gets some. Those requests must take no turns and no memory from the
// requests that run.
func TestAsideTakesNothing(t *testing.T) {
	t.Parallel()
	const memory = 256 << 20
	q := New(4, memory)

	// Two tenants set aside as many requests as they can.
	first := fill(t, q, 1)
	second := fill(t, q, 2)
	if len(first) < 5000 || len(second) < 500 {
		t.Errorf("the tenants have %d and %d aside, want 5000 and 500", len(first), len(second))
	}
	if n, bytes := q.Aside(); n != len(first)+len(second) || bytes != int64(n)*asleepBytes || bytes > memory {
		t.Errorf("%d are aside, with %d bytes", n, bytes)
	}

	// The first tenant still gets its half of the main allowance, and a third tenant can enter.
	var own, other Permit
	if err := errors.Join(own.Enter(t.Context(), q, Sender{User: 1}, Reads), own.Reserve(memory/2-requestBytes),
		other.Enter(t.Context(), q, Sender{User: 3}, Reads)); err != nil {
		t.Error(err)
	}
	// A further reservation is refused, because of the limit on the sum of the main allowance and
	// the one for requests that are set aside.
	if other.Reserve(memory/8) == nil {
		t.Error("both allowances together are above one and a half")
	}
	for _, p := range append(append(first, second...), &own, &other) {
		p.Leave()
	}
	checkEmpty(t, q)
}

// TestWakeTogether sets aside as many requests as fit, and wakes them all at once. Each then needs
// much more memory for a second. No request may be refused, and the memory must stay within its
// limit.
func TestWakeTogether(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const memory, stream = 16 << 20, 256 << 10
		q := New(100, memory)
		s := Sender{User: 1}
		var all sync.WaitGroup
		var streaming atomic.Int64

		// Each request wakes up, waits for the memory of a download, and keeps it for a second.
		for _, p := range fill(t, q, 1) {
			all.Go(func() {
				defer p.Leave()
				q.Wake(p)
				err := errors.Join(p.Enter(t.Context(), q, s, Reads), p.Await(t.Context(), stream, nil))
				if err != nil {
					t.Errorf("one that has woken: %v", err)
				}
				if n := streaming.Add(stream); n > memory {
					t.Errorf("%d bytes are in use", n)
				}
				time.Sleep(time.Second)
				streaming.Add(-stream)
			})
		}

		// Meanwhile, new requests of the same tenant must still get memory.
		for range 100 {
			var p Permit
			if err := errors.Join(p.Enter(t.Context(), q, s, Reads), p.Reserve(memory/8)); err != nil {
				t.Errorf("a new one: %v", err)
			}
			time.Sleep(100 * time.Millisecond)
			p.Leave()
		}
		all.Wait()
		checkEmpty(t, q)
	})
}

// TestTimeoutDuringSurge checks that a queued request is not refused after queueTimeout, as long as
// requests that were set aside keep finishing.
func TestTimeoutDuringSurge(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// The queue lets one request run at a time. fill sets as many requests of user 1 aside as
		// the queue allows.
		q := New(1, 1<<20)
		s := Sender{User: 1}
		woken := fill(t, q, 1)

		// One request takes the only turn. It keeps the turn until the requests that are set aside
		// have left one by one, which takes more than twice queueTimeout.
		var runs, waits Permit
		if err := runs.Enter(t.Context(), q, s, Reads); err != nil {
			t.Fatal(err)
		}
		go func() {
			for _, p := range woken {
				time.Sleep(queueTimeout / 3)
				p.Leave()
			}
			runs.Leave()
		}()

		// A second request must wait for all that time, and then get the turn.
		begun := time.Now()
		if err := waits.Enter(t.Context(), q, s, Reads); err != nil || time.Since(begun) < 2*queueTimeout {
			t.Errorf("after %v: %v", time.Since(begun), err)
		}
		waits.Leave()
	})
}

// TestAsideFromAnotherGoroutine sets requests aside at random moments, also while they wait for a
// turn. At the end the queue must be empty.
func TestAsideFromAnotherGoroutine(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(3)
		var all sync.WaitGroup
		for i := range uint64(40) {
			rng := rand.New(rand.NewPCG(seed, i))
			moment := func() time.Duration { return time.Duration(rng.IntN(8)) * time.Millisecond }
			all.Go(func() {
				for range 50 {
					var p Permit
					s := Sender{User: rng.Uint64N(3)}
					before := 3 * moment()
					asleep := moment()
					// Another goroutine sets the request aside and wakes it, while this one takes
					// the request through its usual steps.
					all.Go(func() {
						time.Sleep(before)
						if q.SetAside(&p, s, asleepBytes) {
							time.Sleep(asleep)
							q.Wake(&p)
						}
					})
					for range 2 {
						if p.Enter(t.Context(), q, Sender{User: rng.Uint64N(3)}, Reads) != nil {
							break
						}
						_ = p.Reserve(rng.Int64N(1 << 20))
						p.Pause()
						time.Sleep(moment())
						p.Resume()
						time.Sleep(moment())
					}
					p.Leave()
				}
			})
		}
		all.Wait()
		checkEmpty(t, q)
	})
}
