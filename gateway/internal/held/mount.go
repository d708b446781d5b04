package held

import (
	"context"
	"time"

	"ostor/internal/base/hold"
)

// Mount stands in for a service id when a request waits for the gateway's own write to the mount.
const Mount = 0

// slowWrite is how long a write to the mount may take before its request counts as held.
const slowWrite = time.Second

// ForMount returns the context in which a request waits for a write to the mount. The context ends
// after d. If the request can be held, the context lasts for as long as the request may be held, as
// it does for a call to a service.
func ForMount(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	r, _ := hold.Of(ctx).(*Request)
	if r == nil {
		return context.WithTimeout(ctx, d)
	}
	since := time.Now()
	ctx, cancel := context.WithCancel(ctx)
	// After slowWrite, hold the request. Cancel ctx when the client has left, or when both the
	// limit for holding the request and d have passed.
	timer := time.AfterFunc(min(d, slowWrite), func() {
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

// awaitMount holds the request until ctx ends, its client leaves, this host is cut off, or its time
// limit is over. The limit is longer once the file system is seen to stall. The parameter "since"
// is when the request's write to the mount began.
func (r *Request) awaitMount(ctx context.Context, since time.Time) {
	if !r.Begin(Mount) {
		return
	}
	defer r.End(Mount)
	limit := r.Limit()
	for {
		stalled, cutOff := r.room.opts.Connectivity()
		if stalled {
			limit = hold.StallFactor * r.Limit()
		}
		if cutOff || r.Waited(since) >= limit {
			return
		}
		select {
		case <-time.After(checkEvery):
		case <-r.Gone():
			return
		case <-ctx.Done():
			return
		}
	}
}
