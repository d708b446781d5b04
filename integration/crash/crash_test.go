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
	workers, steps, huge int
	// On average, the test cuts the power at one of this many sync points. With 1 it cuts at each
	// sync point, and tries each way in which unsynced writes can survive.
	sample int
}

// TestPowerCut cuts the power at sync points of a cluster under load, and again at sync points of
// the recoveries.
func TestPowerCut(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	loads := map[string]workload{"one client": {1, 120, 3, 12}, "three clients": {3, 60, 2, 12}}
	for kind, l := range loads {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			switch {
			case long():
				l.sample = 1
			case !longtest.On(t):
				l.steps /= 2
				l.huge = 0
				l.sample *= 3
			}
			cutPower(t, seed+uint64(l.workers), l)
		})
	}
}

// sampler watches the syncs of a file system, and records at some of them what a power cut would
// leave.
type sampler struct {
	fs     *memfs.FS
	local  *memfs.FS
	boot   uint64 // the boot number that the recoveries get
	every  int
	told   *history
	out    func(point)
	seed   uint64
	prefix string

	mu   sync.Mutex
	rng  *rand.Rand
	seen int
	// early has earlier states of the mount. Another host may have one of them in its cache when it
	// recovers.
	early *memfs.FS
}

// hook returns the function that the file system calls at each sync point.
func (s *sampler) hook(when string) func(op, file string) {
	return func(op, file string) {
		s.mu.Lock()
		s.seen++
		n := s.seen
		chosen := s.every == 1 || s.rng.IntN(s.every) == 0
		first := s.rng.IntN(3)
		count := 1
		s.mu.Unlock()
		if !chosen {
			return
		}
		if s.every == 1 {
			count = 3
		}
		var points []point
		// Freeze the history, so that it and the files are of the same moment.
		s.told.frozen(func(told *history) {
			for k := range count {
				keep := []memfs.Keep{memfs.Nothing, memfs.Everything, memfs.Some(s.seed + uint64(n))}[(first+k)%3]
				p := point{fs: s.fs.CrashClone(keep), boot: s.boot, told: told, seed: s.seed + uint64(3*n+k),
					what: fmt.Sprintf("%spoint %d, %s %s of %s, keep %s", s.prefix, n, when, op, file,
						[]string{"nothing", "everything", "some"}[(first+k)%3])}
				// In every second case the local files survive, as after a kill or a reboot of the
				// same host. In the others, only the higher boot number shows that the old owner
				// has ended.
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

// earlier returns the state of the mount at a random earlier sync point, or its present state.
func (s *sampler) earlier() *memfs.FS {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.early == nil || s.rng.IntN(4) == 0 {
		s.early = s.fs.CrashClone(memfs.Everything)
	}
	return s.early
}

func (s *sampler) watch(on bool) {
	if !on {
		s.fs.OnSync(nil)
		s.fs.BeforeSync(nil)
		return
	}
	s.fs.OnSync(s.hook("after"))
	s.fs.BeforeSync(s.hook("before"))
}

func cutPower(t *testing.T, seed uint64, l workload) {
	ctx := t.Context()
	m, fs := newMachine(t)
	points := make(chan point, 8)
	var tried, again atomic.Int64
	var crews sync.WaitGroup
	// Use more goroutines than processors, because a recovery may wait for a lease.
	for range min(4*runtime.GOMAXPROCS(0), 16) {
		crews.Go(func() {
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
	h := newHistory()
	s := &sampler{fs: fs, local: m.local.(*memfs.FS), boot: 2, every: l.sample, told: h,
		out: func(p point) { points <- p }, seed: seed, rng: rand.New(rand.NewPCG(seed, 1))}
	s.watch(true)
	acked, err := runLoad(ctx, m, h, seed, l)
	s.watch(false)
	close(points)
	crews.Wait()
	if err != nil {
		t.Errorf("the run itself: %v", err)
	}
	t.Logf("seed %d: %d acknowledged operations, %d sync points before and after, %d crashes tried, %d second "+
		"crashes; orphans in %d recoveries of all so far", seed, acked, s.seen, tried.Load(), again.Load(),
		orphans.Load())
	lacksSecondCrash := again.Load() == 0 && longtest.On(t)
	if !t.Failed() && (tried.Load() == 0 || lacksSecondCrash) {
		t.Error("no crash was tried")
	}
}

// runLoad runs a cluster and its clients to the end.
func runLoad(ctx context.Context, m machine, h *history, seed uint64, l workload) (acked int, err error) {
	// The lease must be long enough for a busy machine. But it cannot be much longer, because the
	// next owner waits by this unit after an unreadable claim.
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
	if err := newWorker(c, h, seed, 100).setUp(); err != nil {
		return 0, err
	}
	errs := make(chan error, l.workers)
	for i := range l.workers {
		k := newWorker(c, h, seed, i)
		k.huge = l.huge
		go func() {
			for n := range l.steps {
				if err := k.step(); err != nil {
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

// recoverTwice recovers from a crash. Every fourth time it cuts the power again at some sync points
// of the recovery, and after some more work.
func recoverTwice(ctx context.Context, p point, again *atomic.Int64) error {
	if p.seed%4 != 0 {
		_, err := p.recover(ctx)
		return err
	}
	// The second crash happens on a clone of the first crash's files. No client sends requests to
	// that clone, so the history stays the same.
	local := p.local
	if local == nil {
		local = memfs.New()
	}
	fs := p.fs.CrashClone(memfs.Everything)
	var mu sync.Mutex
	var second []point
	s := &sampler{fs: fs, local: local, boot: p.boot + 1, every: 8, told: p.told, seed: p.seed,
		prefix: p.what + "; again at ", rng: rand.New(rand.NewPCG(p.seed, 2)),
		out: func(q point) {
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
	// Cut the power once more after the new work.
	again.Add(1)
	q := point{fs: p.fs.CrashClone(memfs.Some(p.seed)), boot: p.boot + 2, told: h, seed: p.seed + 1}
	maps.Copy(h.flying, p.told.flying) // The orphans of the first crash are still there.
	if _, err := q.recover(ctx); err != nil {
		return fmt.Errorf("power cut after recovery: %w", err)
	}
	return nil
}
