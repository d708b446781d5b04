package crash

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// failingOps lists the kinds of file operations that TestNthOperationFails lets fail.
var failingOps = []struct {
	name string
	ops  faultfs.Op
}{
	{"write", faultfs.OpWrite},
	{"datasync", faultfs.OpDatasync},
	{"sync", faultfs.OpSync},
	{"dirsync", faultfs.OpSyncDir},
	{"create", faultfs.OpCreate},
	{"change", faultfs.Changes},
	{"read", faultfs.OpRead | faultfs.OpOpen | faultfs.OpStat | faultfs.OpList | faultfs.OpSize},
}

// TestNthOperationFails lets the n-th file operation of each kind fail under load. With
// OSTOR_CRASH=long it tries all n, and otherwise a sample. Requests may then get 5xx. After a
// restart on the healthy file system, everything acknowledged must be there.
func TestNthOperationFails(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "runs a cluster for each failing operation")
	seed := testseed.New(t)
	for i, way := range failingOps {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			// The shift keeps the seeds of the kinds far apart.
			failNth(t, seed+uint64(i)<<32, way.ops)
		})
	}
}

// faultSteps is the number of client operations in one run. It is small, because the run is
// repeated for each file operation that is made to fail.
const faultSteps = 30

// failNth counts the file operations of the kinds ops in a run without faults. Then it repeats the
// run for each of them, or for a sample, and lets that operation fail.
func failNth(t *testing.T, seed uint64, ops faultfs.Op) {
	ctx := t.Context()
	m, fs := newMachine(t)
	const anyFile = ""
	total := faultfs.CountOps(fs, ops, anyFile, func(mount fsbackend.FS) {
		m.mount = mount
		if _, _, err := faultRun(ctx, m, seed); err != nil {
			t.Fatalf("without a fault: %v", err)
		}
	})

	// Choose the operations that will fail. They are numbered from 1.
	var tries []int
	const sample = 24
	if long() || sample >= total {
		for n := range total {
			tries = append(tries, n+1)
		}
	} else {
		// The 3 is an arbitrary second half of the seed.
		rng := rand.New(rand.NewPCG(seed, 3))
		for range sample {
			tries = append(tries, 1+rng.IntN(total))
		}
	}

	// Do the runs in parallel, one on each processor.
	var fired, refused atomic.Int64
	var checkers sync.WaitGroup
	next := make(chan int)
	for range runtime.GOMAXPROCS(0) {
		checkers.Go(func() {
			for n := range next {
				// After a failure, only empty the channel, so that the sender does not block.
				if t.Failed() {
					continue
				}
				// "failed" counts the requests that have failed, and "hit" says whether the run has
				// reached operation n.
				failed, hit, err := failOne(ctx, t, seed, ops, n)
				if hit {
					fired.Add(1)
				}
				refused.Add(int64(failed))
				if err != nil {
					t.Errorf("operation %d of %d: %v", n, total, err)
				}
			}
		})
	}
	for _, n := range tries {
		next <- n
	}
	close(next)
	checkers.Wait()
	t.Logf("seed %d: %d operations in a run, %d made to fail, %d requests refused", seed, total, fired.Load(),
		refused.Load())
}

// failOne does a run in which the n-th file operation of the kinds ops fails, and checks the
// recovery. It returns how many requests failed, and whether the run reached that operation.
func failOne(ctx context.Context, t *testing.T, seed uint64, ops faultfs.Op, n int) (refused int, fired bool,
	err error) {
	m, fs := newMachine(t)
	local := m.local.(*memfs.FS)
	broken := faultfs.FailNth(fs, ops, n)
	m.mount = broken
	h, refused, err := faultRun(ctx, m, seed)
	if err != nil {
		return refused, true, err
	}

	// The process has ended, as it does after a service has failed. In two of three runs the
	// machine crashes too, and loses all or some of the unsynced changes.
	keep := []memfs.Keep{memfs.Everything, memfs.Nothing, memfs.Some(seed + uint64(n))}[n%3]
	p := crashPoint{fs: fs.CrashClone(keep), local: local.CrashClone(memfs.Everything), boot: 2, replies: h,
		seed: seed + uint64(n), mayLeak: true}
	_, err = p.recover(ctx)
	return refused, broken.Fired() > 0, err
}

// faultRun runs a cluster and one client on m. It stops early if the cluster does not start, or if
// many requests fail. Such failures are expected, and the result "refused" counts them. faultRun
// returns an error only for a failure that an I/O error cannot excuse, such as a wrong reply or a
// panic.
func faultRun(ctx context.Context, m machine, seed uint64) (h *history, refused int, err error) {
	h = newHistory()
	w, err := start(ctx, m, worldOptions{unit: time.Minute})
	if err != nil {
		return h, 1, nil // This counts as one refusal. A cluster that does not start loses no data.
	}
	defer func() {
		_ = w.Close() // A service that has failed may also fail to close.
		if e := w.log.problem(); e != nil && err == nil {
			err = e
		}
	}()
	u, err := w.user(ctx)
	if err != nil {
		return h, 1, nil
	}
	h.setUser(u)

	// The client uses few keys, so that it often overwrites them, and tolerates 5xx.
	worker := newWorker(&client{w.gateway, u}, h, seed, 0)
	worker.faulty = true
	worker.keys = 4
	worker.huge = 1
	if err := worker.setUp(); err != nil {
		return h, worker.failed, err
	}

	// The run ends here if the fault has kept a bucket from being created.
	for _, b := range buckets {
		if !h.copy().buckets[b] {
			return h, worker.failed, nil
		}
	}

	const maxFailures = 6
	for i := range faultSteps {
		if err := worker.step(); err != nil {
			return h, worker.failed, fmt.Errorf("step %d: %w", i, err)
		}
		if worker.failed > maxFailures {
			break
		}
	}
	return h, worker.failed, nil
}

// TestHarnessSees checks that these tests can notice a loss of data. It runs the cluster on a disk
// that ignores syncs, and the comparison with the history must fail.
func TestHarnessSees(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	m, fs := newMachine(t)

	// After the first 20 calls, fdatasync reports success without doing anything.
	const faultSeed, loadSeed = 1, 7
	lying := faultfs.New(fs, faultSeed, faultfs.Rule{Ops: faultfs.OpDatasync, Skip: 20, Lie: true})
	m.mount = lying
	h, _, err := faultRun(ctx, m, loadSeed)
	if err != nil {
		t.Fatal(err)
	}
	if lying.Fired() == 0 {
		t.Fatal("no sync was skipped")
	}

	// Cut the power, and lose all that was not synced.
	p := crashPoint{fs: fs.CrashClone(memfs.Nothing), boot: 2, replies: h}
	if _, err := p.recover(ctx); err == nil {
		t.Fatal("the loss of acknowledged requests went unseen")
	}
}
