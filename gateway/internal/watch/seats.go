package watch

import (
	"context"
	"fmt"
	"sync"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// Limits of the watchers of one gateway. Customers who use up their seats lock out nobody else:
// beyond the shared seats, each account still gets a few, and an operator all of their own.
const (
	maxOfCustomer  = 32
	sharedSeats    = 512
	keptForAccount = 2
	maxOfCustomers = 1024
)

var errClosed = s3.ErrServiceUnavailable.With("The server is shutting down.")

// Seats counts the watchers of a gateway, and ends them. Its zero value is ready for use.
type Seats struct {
	mu     sync.Mutex
	taken  map[*seat]struct{}
	closed bool
}

type seat struct {
	customer cluster.UserID
	end      context.CancelCauseFunc
}

// Take admits a watcher. All anonymous ones are the customer 0. Close ends the returned context.
// The watcher must call leave.
func (s *Seats) Take(ctx context.Context, customer cluster.UserID, operator bool) (
	_ context.Context, leave func(), _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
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
	case s.taken == nil:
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

// hasSeat reports whether an account that has own seats gets another.
func (s *Seats) hasSeat(own int, operator bool) bool {
	switch {
	case own >= maxOfCustomer:
		return false
	case operator:
		return true
	case own < keptForAccount:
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
