package held

import (
	"context"
	"time"

	"ostor/internal/base/hold"
)

// Mount is the service for which a request waits when the gateway itself writes to the mount.
const Mount = 0

// slowWrite is how long such a write takes before its request counts as held.
const slowWrite = time.Second

// ForMount returns the context for a wait for the mount. It ends after d. For a request that can be
// held it lasts longer, as a call to a service does.
func ForMount(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	r, _ := hold.Of(ctx).(*Request)
	if r == nil {
		return context.WithTimeout(ctx, d)
	}
	since := time.Now()
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(min(d, slowWrite), func() { // ends with ctx
		defer cancel()
		r.awaitMount(ctx, since)
		select {
		case <-time.After(d - time.Since(since)):
		case <-r.Gone():
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

// awaitMount holds the request until ctx ends, or for as long as it may wait.
func (r *Request) awaitMount(ctx context.Context, since time.Time) {
	if !r.Begin(Mount) {
		return
	}
	defer r.End(Mount)
	for limit := r.Limit(); ; {
		stalled, cutOff := r.room.opts.Connectivity()
		if stalled {
			limit = hold.StallFactor * r.Limit()
		}
		if cutOff || r.Waited(since) >= limit {
			return
		}
		select {
		case <-time.After(lookEvery):
		case <-r.Gone():
			return
		case <-ctx.Done():
			return
		}
	}
}
