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

// For the tests with a server.
var (
	Seal, Unseal = envelope.Seal, envelope.Open
	Calls        = calls
)

func (c *Call) Sealed() (body, reply bool) { return c.form&sealedBody != 0, c.form&sealedReply != 0 }

// TestDeriveLimiter fills the lane of account 1. Account 2 is the next all the same.
func TestDeriveLimiter(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		limiter := newDeriveLimiter()
		next := make(chan struct{})
		begun := make(chan entity.ID, 2*laneCapacity)
		ctx, cancel := context.WithCancel(t.Context())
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
		err := limiter.run(ctx, 1, nil)
		if !errors.Is(err, s3.ErrSlowDown) || !strings.Contains(err.Error(), "are waiting") || len(begun) != 1 {
			t.Errorf("%d run at once, and one too many gets %v", len(begun), err)
		}
		next <- struct{}{}
		if first, second := <-begun, <-begun; first != 1 || second != 2 {
			t.Errorf("accounts %d and %d have run", first, second)
		}
		cancel()
		synctest.Wait()
		close(next)
		err = limiter.run(t.Context(), 1, func() error { return io.EOF })
		if !errors.Is(err, io.EOF) || len(begun) > 0 {
			t.Errorf("%d have run after their clients left, and the next gets %v", len(begun), err)
		}
	})
}
