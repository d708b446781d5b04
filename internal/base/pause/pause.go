// Package pause has helpers to sleep with a context, to wake a goroutine, and to call a function
// periodically.
package pause

import (
	"context"
	"time"
)

// For waits for d. It returns earlier, with an error, if ctx ends.
func For(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Wake wakes the goroutine that receives from c, and does not block. c must have capacity 1, so
// that a goroutine that is not waiting yet gets the signal later.
func Wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Every calls f every d on a new goroutine. stop ends that goroutine, and waits for it.
func Every(d time.Duration, f func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		ticker := time.NewTicker(d)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				f()
			}
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}
