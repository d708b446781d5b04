package bucketlog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/internal/cluster"
)

// counter counts the lines that a Log drops.
type counter struct {
	prometheus.Counter
	n int
}

func (c *counter) Add(n float64) { c.n += int(n) }

// target collects what a Log delivers.
type target struct {
	*Log
	dropped  counter
	warnings strings.Builder

	mu      sync.Mutex
	batches []string // the delivered batches, each as "bucket day lines"
	down    error    // if set, deliveries fail with it, except for the bucket "healthy"
	tries   int
	onBatch func(Batch)
}

func (s *target) deliver(_ context.Context, b Batch) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tries++
	if s.down != nil && b.Source.Name != "healthy" {
		return s.down
	}
	s.batches = append(s.batches, fmt.Sprintf("%s %s %s", b.Source.Name, b.Day.Format(time.DateOnly), b.Lines))
	if s.onBatch != nil {
		s.onBatch(b)
	}
	return nil
}

// set makes deliveries fail with an error, or work again.
func (s *target) set(down error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = down
}

// got returns the batches since the last call, sorted.
func (s *target) got() []string {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	out := slices.Sorted(slices.Values(s.batches))
	s.batches = nil
	return out
}

// start returns a started Log that delivers once a minute. It must be called in a bubble of
// synctest.
func start() *target {
	s := &target{}
	s.Log = New(Options{Deliver: s.deliver, Every: func() time.Duration { return time.Minute },
		Dropped: &s.dropped, Logger: slog.New(slog.NewTextHandler(&s.warnings, nil))})
	s.Start()
	return s
}

// used returns the memory that the Log counts.
func (s *target) used() int {
	s.Log.mu.Lock()
	defer s.Log.mu.Unlock()
	return s.bytes
}

func bucket(id int) *cluster.Bucket {
	return &cluster.Bucket{ID: cluster.BucketID(id), Name: fmt.Sprintf("box%d", id)}
}

// add adds a line to the log of the bucket with the given id, at the present time.
func (s *target) add(id int, line string) { s.Add(bucket(id), time.Now(), []byte(line)) }

// wait sleeps, and then waits until the Log sleeps too.
func wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// want checks that got has exactly the wanted batches. Without any, it checks that nothing was
// delivered.
func want(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %.200q, want %.200q", got, want)
	}
}

// TestDelivery checks that lines are delivered after exactly one interval, in one batch for each
// bucket and day, and that Close delivers the rest.
func TestDelivery(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start()
		s.add(1, "a\n")
		s.add(2, "b\n")
		s.add(1, "c\n")
		s.Add(bucket(1), time.Now().Add(-24*time.Hour), []byte("old\n")) // a long request that began yesterday
		wait(time.Minute - 1)                                            // one nanosecond before the delivery
		want(t, s.got())
		wait(1)
		want(t, s.got(), "box1 1999-12-31 old\n", "box1 2000-01-01 a\nc\n", "box2 2000-01-01 b\n")
		wait(time.Hour)
		want(t, s.got())

		// Close delivers at once, and later lines are ignored.
		s.add(1, "d\n")
		s.Close(t.Context())
		s.Close(t.Context()) // a gateway may be closed twice
		want(t, s.got(), "box1 2000-01-01 d\n")
		s.add(1, "late\n")
		if len(s.all) != 0 || s.bytes != 0 {
			t.Errorf("%d batches and %d bytes are left", len(s.all), s.bytes)
		}
	})
}

// TestLoop checks that a bucket that logs into itself gets one log object in each delivery
// interval, and only one more when the Log is closed.
func TestLoop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start()
		// Each delivery is itself a request to the bucket, and so adds a line to its log.
		s.onBatch = func(b Batch) { s.Add(b.Source, time.Now(), []byte("put\n")) }
		s.add(1, "a\n")
		wait(10*time.Minute + time.Second)
		if got := s.got(); len(got) != 10 {
			t.Errorf("%d log objects in ten minutes", len(got))
		}
		s.Close(t.Context())
		want(t, s.got(), "box1 2000-01-01 put\n")
	})
}

// TestLargeBatch checks that a batch of largeBytes is delivered at once, and that other batches are
// not delivered early with it.
func TestLargeBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start()
		// Four of these lines fill a batch, and the fifth begins the next.
		line := strings.Repeat("x", largeBytes/4-1) + "\n"
		// The first argument of s.add is the id of the bucket, box1 or box2.
		s.add(2, "b\n")
		for range 5 {
			s.add(1, line)
		}
		want(t, s.got(), "box1 2000-01-01 "+strings.Repeat(line, 4))
		wait(time.Minute)
		want(t, s.got(), "box1 2000-01-01 "+line, "box2 2000-01-01 b\n")
		s.Close(t.Context())
	})
}

// TestTargetGone checks that lines wait for up to a day until the target is back, and that the
// failures cause only one warning.
func TestTargetGone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start()
		s.set(errors.New("no such bucket"))
		for i := range 10 {
			s.add(1, fmt.Sprintf("%d\n", i))
			wait(time.Minute)
		}
		if s.tries != 10 || strings.Count(s.warnings.String(), "\n") != 1 {
			t.Errorf("%d tries, warnings %s", s.tries, &s.warnings)
		}
		s.set(nil)
		wait(time.Minute)
		want(t, s.got(), "box1 2000-01-01 0\n1\n2\n3\n4\n5\n6\n7\n8\n9\n")

		// Lines are dropped after keepFor, and by a Close that cannot deliver them.
		s.set(errors.New("no such bucket"))
		s.add(1, "a\nb\n")
		wait(keepFor + 2*time.Minute)
		if n := s.dropped.n; n != 2 || len(s.all) != 0 {
			t.Errorf("after a day: %d lines dropped, %d batches left", n, len(s.all))
		}
		s.add(1, "c\n")
		s.Close(t.Context())
		if n := s.dropped.n; n != 3 {
			t.Errorf("at the end: %d lines dropped", n)
		}
	})
}

// TestFairness checks that other buckets lose no lines because of a busy bucket whose logs cannot
// be delivered.
func TestFairness(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start()
		// Deliveries fail for all buckets except the one with the name "healthy". The busy bucket 2
		// then gets more lines than the Log may keep.
		s.set(errors.New("no such bucket"))
		s.Add(&cluster.Bucket{ID: 1, Name: "healthy"}, time.Now(), []byte("a\n"))
		line := strings.Repeat("x", largeBytes/2) + "\n"
		for range 3 * maxBytes / largeBytes {
			s.add(2, line)
			synctest.Wait()
		}
		wait(time.Minute)
		want(t, s.got(), "healthy 2000-01-01 a\n")
		if s.dropped.n == 0 {
			t.Error("no lines were dropped")
		}
		s.Close(t.Context())
	})
}

// TestBound checks that the Log keeps the newest lines, in bounded memory, while nothing can be
// delivered.
func TestBound(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start()
		s.set(errors.New("storage full"))
		// Add twice as many bytes as the Log may keep.
		line := strings.Repeat("x", 64<<10) + "\n"
		const lines = 2 * maxBytes / (64 << 10)
		for i := range lines {
			s.add(i%100, line)
			if n := s.used(); n > maxBytes {
				t.Fatalf("%d bytes after %d lines", n, i)
			}
		}

		// Once deliveries work again, each line must be either counted as dropped or delivered.
		wait(time.Minute)
		dropped := s.dropped.n
		s.set(nil)
		wait(time.Minute)
		delivered := strings.Count(strings.Join(s.got(), ""), "\n")
		if dropped+delivered != lines || delivered < lines/3 || !strings.Contains(s.warnings.String(), "were dropped") {
			t.Errorf("%d lines: %d dropped, %d delivered, %s", lines, dropped, delivered, &s.warnings)
		}
		s.Close(t.Context())
		if s.bytes != 0 {
			t.Errorf("%d bytes are left", s.bytes)
		}
	})
}
