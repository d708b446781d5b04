package watch

import (
	"context"
	"fmt"
	"sync"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// Limits on the watchers of one gateway. An account with many watchers must not lock out others. So
// even when the gateway has sharedSeats watchers, each account may still have keptForAccount, and
// an operator may have maxOfCustomer.
const (
	maxOfCustomer  = 32   // the most watchers of one account
	sharedSeats    = 512  // up to this many watchers in all, any account may add more
	keptForAccount = 2    // each account may have this many watchers, even above sharedSeats
	maxOfCustomers = 1024 // above this many watchers in all, only operators may add more
)

var errClosed = s3.ErrServiceUnavailable.With("The server is shutting down.")

// Seats counts the watchers of a gateway, and can cancel them all. Its zero value is ready for use.
type Seats struct {
	mu     sync.Mutex
	taken  map[*seat]struct{}
	closed bool
}

type seat struct {
	customer cluster.UserID
	end      context.CancelCauseFunc
}

// Take admits a watcher of a customer's account. All anonymous watchers count as customer 0. The
// returned context is cancelled by [Seats.Close]. The watcher must call leave when it ends.
func (s *Seats) Take(ctx context.Context, customer cluster.UserID, operator bool) (
	_ context.Context, leave func(), _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// Count the watchers that the account has already.
	own := 0
	for other := range s.taken {
		if other.customer == customer {
			own++
		}
	}
	switch {
	case s.closed:
		return nil, nil, errClosed
	case !s.hasSeat(own, operator):
		return nil, nil, s3.ErrSlowDown.With(fmt.Sprintf(
			"Too many clients are watching. A gateway admits %d of one account, or fewer while many accounts watch.",
			maxOfCustomer))
	}

	if s.taken == nil {
		s.taken = map[*seat]struct{}{}
	}
	ctx, end := context.WithCancelCause(ctx)
	mine := &seat{customer, end}
	s.taken[mine] = struct{}{}
	return ctx, func() {
		end(nil)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.taken, mine)
	}, nil
}

// hasSeat reports whether an account may add another watcher. The parameter "own" is how many it
// has already.
func (s *Seats) hasSeat(own int, operator bool) bool {
	switch {
	case own >= maxOfCustomer:
		return false
	case operator:
		return true
	case own < keptForAccount:
		// An account with few watchers may go beyond sharedSeats, so that accounts with many cannot
		// lock it out.
		return len(s.taken) < maxOfCustomers
	}
	return len(s.taken) < sharedSeats
}

// Close tells all watchers to end, and admits no others.
func (s *Seats) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for taken := range s.taken {
		taken.end(errClosed)
	}
}
