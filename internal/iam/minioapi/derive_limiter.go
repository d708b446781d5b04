package minioapi

import (
	"context"

	"ostor/gateway/s3"
	"ostor/internal/iam/entity"
)

// deriveLimiter lets only one request at a time derive an encryption key, which takes 64 MiB.
// Accounts are spread over queues, called lanes, and only the first request of each lane competes
// for the next derivation. So a busy account delays a request in another lane by one derivation
// only.
type deriveLimiter struct {
	running chan struct{} // a lock that is held while a derivation runs

	// In a lane, waiting has an element for each request that waits or runs. first is a lock, whose
	// holder is the lane's first request.
	lanes [64]struct{ waiting, first chan struct{} }
}

const laneCapacity = 32

func newDeriveLimiter() *deriveLimiter {
	l := &deriveLimiter{running: make(chan struct{}, 1)}
	for i := range l.lanes {
		l.lanes[i].waiting = make(chan struct{}, laneCapacity)
		l.lanes[i].first = make(chan struct{}, 1)
	}
	return l
}

// run calls f when no other derivation runs. It returns s3.ErrSlowDown if the lane is full.
func (l *deriveLimiter) run(ctx context.Context, account entity.ID, f func() error) error {
	lane := &l.lanes[uint64(account)%uint64(len(l.lanes))]
	// Take a place in the lane, without waiting for one.
	select {
	case lane.waiting <- struct{}{}:
		defer func() { <-lane.waiting }()
	default:
		return s3.ErrSlowDown.With("Too many encrypted admin requests are waiting at this gateway. Try again later.")
	}

	// Become the first request of the lane, and then compete with the other lanes.
	return withLock(ctx, lane.first, func() error { return withLock(ctx, l.running, f) })
}

// withLock calls f while it holds lock, a channel of capacity 1. It stops waiting for the lock when
// ctx is cancelled.
func withLock(ctx context.Context, lock chan struct{}, f func() error) error {
	select {
	case lock <- struct{}{}:
		defer func() { <-lock }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}
