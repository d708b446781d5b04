package bulky

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/base/fair"
)

// TestLimiter checks that a request waits only for requests of its own tenant, and how its wait
// ends.
func TestLimiter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const alice, bob = 1, 2
		var limiter Limiter
		// take calls Acquire, and checks how long the call has waited and which error it returns.
		take := func(ctx context.Context, tenant uint64, wantWait time.Duration, wantErr error) (end func()) {
			t.Helper()
			begin := time.Now()
			end, err := limiter.Acquire(ctx, tenant)
			if waited := time.Since(begin); waited != wantWait || !errors.Is(err, wantErr) {
				t.Fatalf("tenant %d got %v after %v, want %v after %v", tenant, err, waited, wantErr, wantWait)
			}
			return end
		}

		// While Alice reads a document, Bob need not wait, and her second request times out.
		endFirst := take(t.Context(), alice, 0, nil)
		endBob := take(t.Context(), bob, 0, nil)
		endBob()
		take(t.Context(), alice, waitTimeout, fair.ErrBusy)

		// A request stops waiting when its context ends.
		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		take(brief, alice, time.Second, context.DeadlineExceeded)

		// Alice's next request goes on as soon as her first one has ended.
		time.AfterFunc(time.Second, endFirst)
		endNext := take(t.Context(), alice, time.Second, nil)
		endNext()
		if len(limiter.lanes) > 0 {
			t.Errorf("%d lanes are left without a request", len(limiter.lanes))
		}
	})
}
