package gateway

import (
	"testing"
	"testing/synctest"

	"ostor/internal/fault"
)

// TestBucketLocks checks that a change of a bucket waits for a running change of the same bucket,
// and gives up if that takes too long.
func TestBucketLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bucket, otherBucket = 7, 8
		locks := newBucketLocks()
		unlock, err := locks.lock(t.Context(), bucket)
		if err != nil {
			t.Fatal(err)
		}
		if unlockOther, err := locks.lock(t.Context(), otherBucket); err != nil {
			t.Errorf("another bucket waits: %v", err)
		} else {
			unlockOther()
		}

		// A second change of the same bucket gets the lock only after the first has released it.
		second := make(chan error, 1)
		go func() {
			unlock, err := locks.lock(t.Context(), bucket)
			if err == nil {
				unlock()
			}
			second <- err
		}()
		synctest.Wait()
		if len(second) > 0 {
			t.Error("the second change did not wait")
		}
		unlock()
		if err := <-second; err != nil {
			t.Error(err)
		}

		// The wait for a lock that is never released times out.
		unlock, err = locks.lock(t.Context(), bucket)
		if err != nil {
			t.Fatal(err)
		}
		defer unlock()
		if _, err := locks.lock(t.Context(), bucket); fault.KindOf(err) != fault.Unavailable {
			t.Errorf("waiting for ever: %v", err)
		}
	})
}
