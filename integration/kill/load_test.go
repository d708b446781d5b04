//go:build linux

package kill

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

// buckets names the two buckets of the load. Half of the workers use each.
var buckets = [...]string{"kill", "versions"}

// load is a group of workers that send requests. A worker never retries, and stops at its first
// error.
type load struct {
	t       testing.TB
	client  *awss3.Client
	workers []*worker
	errs    chan error
	ended   atomic.Bool
	running sync.WaitGroup
}

// newLoad creates the two buckets in a running store, and returns a load of twelve workers that are
// not started yet.
func newLoad(t testing.TB, s *rig.Store) *load {
	t.Helper()
	for _, bucket := range buckets {
		s.Put("/"+bucket, "")
	}
	const count = 12
	seed := testseed.New(t)
	l := &load{t: t, client: s.SDK(harness.NoRetries), errs: make(chan error, count)}
	for i := range count {
		// Each worker gets its own stream of random numbers from the seed.
		rng := rand.New(rand.NewPCG(seed, uint64(i)+2))
		l.workers = append(l.workers, &worker{id: i, bucket: &buckets[i%2], rng: rng, state: map[string]*value{}})
	}
	t.Cleanup(l.running.Wait) // This wait is short, because the end of the test cancels the requests.
	return l
}

// start starts the workers, and waits until all of them make progress.
func (l *load) start() {
	l.t.Helper()
	l.ended.Store(false)
	for _, w := range l.workers {
		l.running.Go(func() {
			for !l.ended.Load() {
				if err := w.step(l.t.Context(), l.client); err != nil {
					l.errs <- err
					return
				}
				w.steps.Add(1)
			}
		})
	}
	l.awaitProgress()
}

// awaitProgress waits until every worker has finished a request that it began after this call.
func (l *load) awaitProgress() {
	l.t.Helper()
	var before []int64
	for _, w := range l.workers {
		before = append(before, w.steps.Load())
	}

	// The first request that a worker finishes may have begun before this call, so wait for two
	// requests.
	for i, w := range l.workers {
		rig.Wait.Every(5*time.Millisecond).Until(l.t, "the progress of a worker", func() bool {
			return w.steps.Load() >= before[i]+2 || len(l.errs) > 0
		})
	}
	if len(l.errs) > 0 {
		l.t.Fatalf("requests have failed:\n%v", errors.Join(l.end()...))
	}
}

// end stops the workers, waits for their running requests, and returns their errors.
func (l *load) end() (errs []error) {
	l.ended.Store(true)
	l.running.Wait()
	for len(l.errs) > 0 {
		errs = append(errs, <-l.errs)
	}
	return errs
}

// endAfterFault stops the workers after the server was killed or has exited. Requests may have
// failed, but no read may have returned a wrong value.
func (l *load) endAfterFault() {
	l.t.Helper()
	for _, err := range l.end() {
		if _, wrong := errors.AsType[*lost](err); wrong {
			l.t.Errorf("while serving: %v", err)
		}
	}
}

// verify reads every key and lists the buckets. Both must show exactly the acknowledged state.
func (l *load) verify(s *rig.Store) {
	l.t.Helper()
	client := s.SDK(harness.NoRetries)
	want := map[string]bool{}
	for _, w := range l.workers {
		for key, v := range w.state {
			if err := w.read(l.t.Context(), client, key); err != nil {
				l.t.Errorf("after the restart: %v", err)
			}
			if v.acked != nil {
				want[key] = true
			}
		}
	}

	// The listings, in small pages, must show exactly the keys that exist.
	for i := range buckets {
		listed, err := harness.Objects(l.t.Context(), client,
			&awss3.ListObjectsV2Input{Bucket: &buckets[i], MaxKeys: aws.Int32(7)})
		must.Succeed(l.t, err)
		for _, o := range listed {
			if !want[*o.Key] {
				l.t.Errorf("the listing shows %s, which is not there", *o.Key)
			}
			delete(want, *o.Key)
		}
	}
	for key := range want {
		l.t.Errorf("the listing lacks %s", key)
	}
}
