package minioapi

import (
	"context"

	"ostor/gateway/s3"
	"ostor/internal/iam/entity"
)

// turns lets one request at a time derive a key, which takes 64 MiB. A request first waits in the
// lane of its account. So a busy account delays those of other lanes by one derivation.
type turns struct {
	running chan struct{}
	lanes   [64]struct{ places, first chan struct{} }
}

const lanePlaces = 32

func newTurns() *turns {
	t := &turns{running: make(chan struct{}, 1)}
	for i := range t.lanes {
		t.lanes[i].places = make(chan struct{}, lanePlaces)
		t.lanes[i].first = make(chan struct{}, 1)
	}
	return t
}

// run calls f in its turn. It returns s3.ErrSlowDown if the lane is full.
func (t *turns) run(ctx context.Context, account entity.ID, f func() error) error {
	lane := &t.lanes[uint64(account)%uint64(len(t.lanes))]
	select {
	case lane.places <- struct{}{}:
		defer func() { <-lane.places }()
	default:
		return s3.ErrSlowDown.With("Too many encrypted admin requests are waiting at this gateway. Try again later.")
	}
	return holding(ctx, lane.first, func() error { return holding(ctx, t.running, f) })
}

func holding(ctx context.Context, lock chan struct{}, f func() error) error {
	select {
	case lock <- struct{}{}:
		defer func() { <-lock }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}
