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
	since  time.Time // when the server first answered fault.Repairing after the read's last progress
	done   int64     // how many bytes the read had got when the current wait for a repair began
}

// wait pauses and returns true if err is fault.Repairing and the read should be retried. The
// parameter "done" is how many bytes the read has got so far. If the request can be held, it is
// held during the pause, so that other requests can run.
func (r *repairWaiter) wait(ctx context.Context, server cluster.ServiceID, done int64, err error) bool {
	if fault.KindOf(err) != fault.Repairing {
		return false
	}
	if r.since.IsZero() || done > r.done {
		// Start the timeout and the backoff again, because the repair makes progress.
		*r = repairWaiter{
			pauses: worker.Backoff{First: 5 * time.Millisecond, Max: 250 * time.Millisecond},
			since:  time.Now(),
			done:   done,
		}
	}

	// A request that can be held has its own time limit, and stops waiting if its client leaves.
	limit := repairWait
	var gone <-chan struct{}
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
