package minioapi

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"ostor/gateway/s3"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/minioapi/envelope"
)

// These names are exported for the tests in package minioapi_test, which run a server.
var (
	Seal, Unseal = envelope.Seal, envelope.Open
	Calls        = calls
)

// Sealed reports whether the call encrypts the body of its request, and that of its reply.
func (c *Call) Sealed() (body, reply bool) { return c.form&sealedBody != 0, c.form&sealedReply != 0 }

// TestDeriveLimiter fills the lane of account 1, and checks that account 2 still runs next. It also
// checks that a full lane refuses a request, and that cancelled requests do not run.
func TestDeriveLimiter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		limiter := newDeriveLimiter()
		next := make(chan struct{})
		begun := make(chan entity.ID, 2*laneCapacity)
		ctx, cancel := context.WithCancel(t.Context())

		// When a request runs, it sends its account to the channel "begun". It ends when it
		// receives from the channel "next".
		for _, account := range append(slices.Repeat([]entity.ID{1}, laneCapacity), 2) {
			go func() {
				_ = limiter.run(ctx, account, func() error {
					begun <- account
					<-next
					return nil
				})
			}()
			synctest.Wait()
		}

		// One request runs, and the lane of account 1 has no room for another.
		err := limiter.run(ctx, 1, nil)
		if !errors.Is(err, s3.ErrSlowDown) || !strings.Contains(err.Error(), "are waiting") || len(begun) != 1 {
			t.Errorf("%d run at once, and one too many gets %v", len(begun), err)
		}

		// When the first request ends, account 2 goes before the other requests of account 1.
		next <- struct{}{}
		first := <-begun
		second := <-begun
		if first != 1 || second != 2 {
			t.Errorf("accounts %d and %d have run", first, second)
		}

		// The waiting requests are cancelled. None of them may run, and a new request must.
		cancel()
		synctest.Wait()
		close(next)
		err = limiter.run(t.Context(), 1, func() error { return io.EOF })
		if !errors.Is(err, io.EOF) || len(begun) > 0 {
			t.Errorf("%d have run after their clients left, and the next gets %v", len(begun), err)
		}
	})
}
