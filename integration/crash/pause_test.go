package crash

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/lease"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

// pausedRun is a cluster under load whose machine and mount the test can pause.
type pausedRun struct {
	*world
	fs      *memfs.FS
	local   *memfs.FS
	mount   *faultfs.FS
	clock   *fake.Clock // the clock of the leases
	replies *history
	steps   atomic.Int64 // counts the operations of all clients
	ending  atomic.Bool  // tells the clients to stop
	running sync.WaitGroup
}

// startPausedRun starts a cluster and three clients. faulty says whether their requests may fail.
func startPausedRun(t *testing.T, seed uint64, faulty bool) *pausedRun {
	m, fs := newMachine(t)
	r := &pausedRun{fs: fs, local: m.local.(*memfs.FS), mount: faultfs.New(fs, seed),
		clock: fake.RunningClock(), replies: newHistory()}
	m.mount = r.mount
	var err error
	r.world, err = start(t.Context(), m, worldOptions{unit: pauseProfile.N, leaseClock: r.clock.Uptime()})
	must.Succeed(t, err)
	t.Cleanup(func() {
		r.endLoad()
		_ = r.Close()
	})
	u, err := r.user(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	r.replies.setUser(u)
	c := &client{r.gateway, u}
	const setUpID = 100 // differs from the ids of the workers below
	if err := newWorker(c, r.replies, seed, setUpID).setUp(); err != nil {
		t.Fatal(err)
	}

	// Each client works until endLoad is called, or until one of its requests fails.
	for i := range 3 {
		worker := newWorker(c, r.replies, seed, i)
		worker.faulty = faulty
		r.running.Go(func() {
			for !r.ending.Load() && worker.failed == 0 {
				if err := worker.step(); err != nil {
					t.Errorf("worker %d: %v", i, err)
					return
				}
				r.steps.Add(1)
			}
		})
	}
	r.work(t)
	return r
}

// work waits until the clients have made some more requests.
func (r *pausedRun) work(t *testing.T) {
	for want := r.steps.Load() + 15; r.steps.Load() < want && !t.Failed(); {
		time.Sleep(time.Millisecond)
	}
}

func (r *pausedRun) endLoad() {
	r.ending.Store(true)
	r.running.Wait()
}

// pause simulates a machine that hangs for the time d. It advances the clock of the leases by d,
// and delays the results of all operations on the mount until end is called.
func (r *pausedRun) pause(d time.Duration) (end func()) {
	thaw := make(chan struct{})
	// A rule without a delay would return an error, so this one has a delay of 1 ns. The function
	// in its field Then does the real blocking.
	r.mount.Add(faultfs.Rule{Delay: 1, Then: func() { <-thaw }})
	r.clock.Advance(d)
	return sync.OnceFunc(func() {
		r.mount.Clear()
		close(thaw)
	})
}

// cut returns what a power cut would leave now. The mount keeps some of its unsynced writes, which
// the seed chooses, and the host-local files keep all of theirs. The host recovers in its second
// boot.
func (r *pausedRun) cut(seed uint64) (p crashPoint) {
	r.replies.whileLocked(func(told *history) {
		p = crashPoint{fs: r.fs.CrashClone(memfs.Some(seed)), local: r.local.CrashClone(memfs.Everything), boot: 2,
			replies: told, seed: seed}
	})
	return p
}

var pauseProfile = lease.Test

// pauses has the lengths of the pauses. The first is shorter than a renewal interval. The next two
// are just below a lease's validity, and equal to it. Then come the time that a new owner waits,
// twice that time, and three days.
var pauses = []time.Duration{pauseProfile.N, pauseProfile.Validity() - pauseProfile.N, pauseProfile.Validity(),
	pauseProfile.Wait(), 2 * pauseProfile.Wait(), 72 * time.Hour}

// TestPauses pauses a cluster again and again. No request fails, and a power cut during a pause or
// just after it loses nothing.
func TestPauses(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	const requestsMayFail = false
	r := startPausedRun(t, seed, requestsMayFail)
	var points []crashPoint
	for i, d := range pauses {
		end := r.pause(d)

		// Every other power cut comes just after the pause, and the rest during it. It does no harm
		// to call end twice.
		if i%2 == 1 {
			end()
		}
		points = append(points, r.cut(seed+uint64(i)))
		end()
		r.work(t)
	}
	r.endLoad()
	if _, err := r.verify(t.Context(), r.replies); err != nil {
		t.Errorf("after the pauses: %v", err)
	}

	// The cuts were made on clones of the files, so recover from each of them now.
	for i, p := range points {
		if _, err := p.recover(t.Context()); err != nil {
			t.Errorf("power cut at the pause of %v: %v", pauses[i], err)
		}
	}
}

// TestSuccessorDuringAPause lets another host take over the services while the first host is
// paused. The new host must have everything that the first host has acknowledged, before or after
// its pause. The same must hold after a power cut.
func TestSuccessorDuringAPause(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	for i, d := range pauses {
		t.Run(fmt.Sprint(d), func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			seed := seed + uint64(i)
			const requestsMayFail = true
			r := startPausedRun(t, seed, requestsMayFail)
			end := r.pause(d)
			defer end()

			// The second host has the same files on the mount, but is not paused.
			const firstBoot = 1
			m := machine{r.fs, memfs.New(), firstBoot}
			next, err := start(ctx, m, worldOptions{unit: pauseProfile.N, leaseClock: fake.RunningClock().Uptime(),
				otherHost: true})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = next.Close() }()

			// When the first host wakes up, it must notice that it has lost all its leases.
			end()
			r.running.Wait() // Each client stops at its first error.
			for _, id := range r.services() {
				if l := r.Owner(id); l.Check() == nil {
					t.Errorf("generation %d goes on", l.Generation())
				}
			}
			replies, err := next.verify(ctx, r.replies)
			if err != nil {
				t.Fatalf("the successor: %v", err)
			}

			// Tolerate a stop that gives up waiting for the mount. A stop waits for a running
			// renewal of a lease only while that lease is valid. These leases are so short that a
			// renewal on a busy machine can take longer.
			if err := next.end(); err != nil && !strings.Contains(err.Error(), "still waits for the mount") {
				t.Fatalf("the stop of the successor: %v", err)
			}
			p := crashPoint{fs: r.fs.CrashClone(memfs.Some(seed)), boot: 2, replies: replies, seed: seed, mayLeak: true}
			if _, err := p.recover(ctx); err != nil {
				t.Errorf("after a power cut: %v", err)
			}
		})
	}
}
