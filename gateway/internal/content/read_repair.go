package content

import (
	"context"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// repairWait is how long a read that cannot be held waits for its next bytes from a backup.
const repairWait = 30 * time.Second

// repairWaiter paces a read whose object server has answered fault.Repairing.
type repairWaiter struct {
	pauses worker.Backoff
	since  time.Time // of the first such answer after the last bytes
	done   int64     // bytes then
}

// wait returns false if the read should not ask again. done is how many bytes it has. A request is
// held meanwhile, so it leaves its place to others.
func (r *repairWaiter) wait(ctx context.Context, server cluster.ServiceID, done int64, err error) bool {
	if fault.KindOf(err) != fault.Repairing {
		return false
	}
	if r.since.IsZero() || done > r.done {
		*r = repairWaiter{worker.Backoff{First: 5 * time.Millisecond, Max: 250 * time.Millisecond}, time.Now(), done}
	}
	limit := repairWait
	gone := (<-chan struct{})(nil)
	if request := hold.Of(ctx); request != nil {
		if !request.Begin(uint64(server)) {
			return false
		}
		defer request.End(uint64(server))
		limit = request.Limit()
		gone = request.Gone()
	}
	if time.Since(r.since) >= limit {
		return false
	}
	select {
	case <-time.After(r.pauses.Next()):
		return true
	case <-gone:
	case <-ctx.Done():
	}
	return false
}
