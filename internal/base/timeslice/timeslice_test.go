package timeslice

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/fault"
)

// tenSeconds works in ten steps of a second each, and returns the time at which it began.
func tenSeconds(ctx context.Context) (time.Time, error) {
	begun := time.Now()
	for range 10 {
		if err := Wait(ctx, stride); err != nil {
			return begun, err
		}
		time.Sleep(time.Second)
	}
	return begun, nil
}

// TestWorkWaitsForItsSlices checks that work makes progress only during its time slices, and that
// it goes on where it has stopped instead of starting again.
func TestWorkWaitsForItsSlices(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var table Table[int, time.Time]
		begun := time.Now()
		// Each slice lets three steps begin, so the work ends in the fourth. The fifth must return
		// the same result again.
		for slice := range 5 {
			done, result, err := table.Give(t.Context(), 1, 2500*time.Millisecond, tenSeconds)
			wantDone := int64(min(3*slice+3, 10)) * stride
			wantResult := slice >= 3
			if err != nil || done != wantDone || (result != nil) != wantResult {
				t.Fatalf("slice %d: %d done, %v, %v", slice, done, result, err)
			}
			if result != nil && !result.Equal(begun) {
				t.Fatalf("slice %d: the work began at %v, want %v", slice, result, begun)
			}
			time.Sleep(Life / 2)
		}
	})
}

// TestAbandonedWorkEnds fills a table with work whose caller never comes back. One more piece of
// work must be refused, and after Life nothing may remain.
func TestAbandonedWorkEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var table Table[int, time.Time]
		for key := range maxRunning + 1 {
			_, _, err := table.Give(t.Context(), key, time.Second, tenSeconds)
			if errors.Is(err, fault.Busy) != (key == maxRunning) {
				t.Errorf("work %d: %v", key, err)
			}
		}
		time.Sleep(Life)
		synctest.Wait()
		if n := table.running.Load(); n > 0 || len(table.work) > 0 {
			t.Errorf("%d are running, and %d are kept", n, len(table.work))
		}
	})
}

// TestFailedWorkBeginsAnew checks that a failure is not kept: the next time slice for the same key
// runs the work again.
func TestFailedWorkBeginsAnew(t *testing.T) {
	t.Parallel()
	var table Table[int, int]
	for _, want := range []error{fault.Unavailable, nil} {
		_, _, err := table.Give(t.Context(), 1, time.Hour, func(context.Context) (int, error) { return 0, want })
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
