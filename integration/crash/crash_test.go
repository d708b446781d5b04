package crash

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// workload is the load before and during the power cuts.
type workload struct {
	workers int
	steps   int // operations for each worker
	huge    int // how many bodies above 1 MiB each worker may send

	// sample says how often the power is cut: on average at one in this many sync points, which are
	// the moments just before and just after a sync. With 1, it is cut at every sync point, three
	// times: keeping none, all and some of the unsynced changes.
	sample int
}

// TestPowerCut cuts the power just before and just after the syncs of a cluster under load, and
// again at the syncs of the recoveries.
func TestPowerCut(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)

	// The numbers are: workers, steps of each worker, huge bodies, and one in how many cuts is
	// tried.
	loads := map[string]workload{"one client": {1, 120, 3, 12}, "three clients": {3, 60, 2, 12}}
	for kind, l := range loads {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()

			// OSTOR_CRASH=long tries every power cut. A quick run does less work, and tries fewer
			// power cuts.
			switch {
			case long():
				l.sample = 1
			case !longtest.On(t):
				l.steps /= 2
				l.huge = 0
				l.sample *= 3
			}
			// Adding the number of workers gives each load another seed.
			cutPower(t, seed+uint64(l.workers), l)
		})
	}
}

// sampler simulates power cuts at a sample of the sync points of a file system. It clones the state
// that each power cut would leave, while the cluster runs on.
type sampler struct {
	fs      *memfs.FS // the mount
	local   *memfs.FS // the host-local files
	boot    uint64    // the boot number with which a cluster recovers from the cuts
	every   int       // one in this many sync points is chosen, on average
	replies *history
	out     func(crashPoint) // receives each crash point
	seed    uint64
	prefix  string // starts the description of each crash point

	mu    sync.Mutex
	rng   *rand.Rand
	seen  int       // the number of sync points so far
	early *memfs.FS // an earlier state of the mount, which serves a recovering host as its stale cache
}

// hook returns the function that the file system calls at each sync point. when is "before" or
// "after" the sync.
func (s *sampler) hook(when string) func(op, file string) {
	return func(op, file string) {
		s.mu.Lock()
		s.seen++
		n := s.seen
		chosen := s.every == 1 || s.rng.IntN(s.every) == 0
		first := s.rng.IntN(3)
		s.mu.Unlock()
		if !chosen {
			return
		}

		// A cut keeps none, all or some of the unsynced changes. A full run tries all three, and a
		// sample tries a random one.
		count := 1
		if s.every == 1 {
			count = 3
		}
		var points []crashPoint

		// Lock the history while the files are cloned, so that both are from the same moment. told
		// is a copy of the history, with the replies that the clients have got so far.
		s.replies.whileLocked(func(told *history) {
			for k := range count {
				// Take the three kinds of power cut in turn, beginning with the random one in
				// "first".
				keep := []memfs.Keep{memfs.Nothing, memfs.Everything, memfs.Some(s.seed + uint64(n))}[(first+k)%3]
				p := crashPoint{fs: s.fs.CrashClone(keep), boot: s.boot, replies: told, seed: s.seed + uint64(3*n+k),
					what: fmt.Sprintf("%spoint %d, %s %s of %s, keep %s", s.prefix, n, when, op, file,
						[]string{"nothing", "everything", "some"}[(first+k)%3])}
				// Half of the recoveries have the host-local files, as after a reboot. The others
				// have lost them, and see a stale cache of the mount.
				if n%2 == 0 {
					p.local = s.local.CrashClone(memfs.Everything)
				} else {
					p.cache = s.earlier()
				}
				points = append(points, p)
			}
		})
		for _, p := range points {
			s.out(p)
		}
	}
}

// earlier returns a past state of the mount. It replaces that state by the present one in about
// every fourth call.
func (s *sampler) earlier() *memfs.FS {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.early == nil || s.rng.IntN(4) == 0 {
		s.early = s.fs.CrashClone(memfs.Everything)
	}
	return s.early
}

// watch starts or stops the sampling.
func (s *sampler) watch(on bool) {
	if !on {
		s.fs.OnSync(nil)
		s.fs.BeforeSync(nil)
		return
	}
	s.fs.OnSync(s.hook("after"))
	s.fs.BeforeSync(s.hook("before"))
}

// cutPower runs a workload, and simulates power cuts at a sample of its syncs. While the workload
// goes on, it checks the recovery from each power cut on a clone of the files.
func cutPower(t *testing.T, seed uint64, l workload) {
	ctx := t.Context()
	m, fs := newMachine(t)
	points := make(chan crashPoint, 8)
	var tried, again atomic.Int64
	var checkers sync.WaitGroup

	// The checkers recover from the power cuts. Start more of them than there are processors,
	// because a recovery may wait for a lease.
	for range min(4*runtime.GOMAXPROCS(0), 16) {
		checkers.Go(func() {
			for p := range points {
				if t.Failed() {
					continue
				}
				tried.Add(1)
				if err := recoverTwice(ctx, p, &again); err != nil {
					t.Errorf("%s: %v", p.what, err)
				}
			}
		})
	}

	// The cluster runs in the first boot of its host, so each recovery is the second.
	h := newHistory()
	s := &sampler{fs: fs, local: m.local.(*memfs.FS), boot: 2, every: l.sample, replies: h,
		out: func(p crashPoint) { points <- p }, seed: seed, rng: rand.New(rand.NewPCG(seed, 1))}
	s.watch(true)
	acked, err := runLoad(ctx, m, h, seed, l)
	s.watch(false)
	close(points)
	checkers.Wait()
	if err != nil {
		t.Errorf("the run itself: %v", err)
	}
	t.Logf("seed %d: %d acknowledged operations, %d sync points before and after, %d crashes tried, %d second "+
		"crashes; orphans in %d recoveries of all so far", seed, acked, s.seen, tried.Load(), again.Load(),
		orphans.Load())

	// A run without any crash would prove nothing. A long run must also have crashed a recovery.
	lacksSecondCrash := again.Load() == 0 && longtest.On(t)
	if !t.Failed() && (tried.Load() == 0 || lacksSecondCrash) {
		t.Error("no crash was tried")
	}
}

// runLoad starts a cluster, runs the workload on it, and stops it. It returns the number of
// acknowledged operations.
func runLoad(ctx context.Context, m machine, h *history, seed uint64, l workload) (acked int, err error) {
	// The unit of the leases must be long enough that they do not lapse during the run. But a new
	// owner that finds an unreadable claim waits for a multiple of that unit, so it must not be
	// very long.
	w, err := start(ctx, m, worldOptions{unit: 2 * time.Second})
	if err != nil {
		return 0, err
	}
	u, err := w.user(ctx)
	if err != nil {
		return 0, err
	}
	h.setUser(u)
	c := &client{w.gateway, u}
	const setUpID = 100 // differs from the ids of the workers below
	if err := newWorker(c, h, seed, setUpID).setUp(); err != nil {
		return 0, err
	}

	// Run all workers at once, and wait for the result of each.
	errs := make(chan error, l.workers)
	for i := range l.workers {
		worker := newWorker(c, h, seed, i)
		worker.huge = l.huge
		go func() {
			for n := range l.steps {
				if err := worker.step(); err != nil {
					errs <- fmt.Errorf("worker %d, step %d: %w", i, n, err)
					return
				}
			}
			errs <- nil
		}()
	}
	for range l.workers {
		if e := <-errs; e != nil {
			err = e
		}
	}
	if err == nil {
		err = w.check(ctx)
	}
	if e := w.end(); err == nil {
		err = e
	}
	return h.copy().acked, err
}

// recoverTwice checks the recovery from a crash point. For every fourth point, it also cuts the
// power a second time: at some syncs of the recovery, and after some more work. The parameter
// "again" counts these second crashes.
func recoverTwice(ctx context.Context, p crashPoint, again *atomic.Int64) error {
	if p.seed%4 != 0 {
		_, err := p.recover(ctx)
		return err
	}
	// Let a cluster recover on a clone of the files, and collect the points at which it could crash
	// a second time. No client sends requests to that cluster, so the history stays the same.
	local := p.local
	if local == nil {
		local = memfs.New()
	}
	fs := p.fs.CrashClone(memfs.Everything)
	var mu sync.Mutex
	var second []crashPoint
	// The sampler chooses one in eight sync points, on average. The 2 is an arbitrary second half
	// of the seed.
	s := &sampler{fs: fs, local: local, boot: p.boot + 1, every: 8, replies: p.replies, seed: p.seed,
		prefix: p.what + "; again at ", rng: rand.New(rand.NewPCG(p.seed, 2)),
		out: func(q crashPoint) {
			mu.Lock()
			defer mu.Unlock()
			second = append(second, q)
		}}
	s.watch(true)
	w, err := start(ctx, machine{fs, local, p.boot}, recovered)
	if err == nil {
		err = w.collect(ctx)
		s.watch(false)
		_ = w.Close()
	}
	if err != nil {
		return fmt.Errorf("recover and collect: %w", err)
	}

	// Check at most three of the crashes that have interrupted the recovery. Then check the
	// recovery from the original crash, without an interruption.
	for _, q := range second[:min(len(second), 3)] {
		again.Add(1)
		if _, err := q.recover(ctx); err != nil {
			return fmt.Errorf("%s: %w", q.what, err)
		}
	}
	h, err := p.recover(ctx)
	if err != nil {
		return err
	}

	// p.recover has sent new requests to the recovered cluster. Cut the power once more after
	// these.
	again.Add(1)
	q := crashPoint{fs: p.fs.CrashClone(memfs.Some(p.seed)), boot: p.boot + 2, replies: h, seed: p.seed + 1}
	maps.Copy(h.inFlight, p.replies.inFlight) // The orphans of the first crash are still there.
	if _, err := q.recover(ctx); err != nil {
		return fmt.Errorf("power cut after recovery: %w", err)
	}
	return nil
}
