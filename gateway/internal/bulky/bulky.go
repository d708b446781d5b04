// Package bulky lets each tenant have one very large document in a gateway at a time. Amazon allows
// such documents, but hardly any client sends them. Hundreds of them at once would take the memory
// and the processors that other tenants need.
package bulky

import (
	"context"
	"sync"
	"time"

	"ostor/internal/base/fair"
)

const (
	// Bytes is the size above which a document must wait for its turn. The list of an upload's
	// 10,000 parts is not larger.
	Bytes = 4 << 20

	// waitTimeout is how long a request waits. It ends before the deadline for the request's body.
	waitTimeout = 10 * time.Second
)

// Limiter lets each tenant read one document at a time. The zero value is ready for use. The
// requests that wait are bounded by the fair queue, in which each of them has a permit.
type Limiter struct {
	mu    sync.Mutex
	lanes map[uint64]*lane
}

// lane belongs to a tenant for as long as a request of that tenant waits or has its turn.
type lane struct {
	semaphore chan struct{} // full while a request has its turn
	requests  int
}

// Acquire waits for the turn of a tenant's request, and returns the function that ends this turn.
// It returns fair.ErrBusy if the turn does not come soon.
func (lim *Limiter) Acquire(ctx context.Context, tenant uint64) (end func(), err error) {
	l := lim.join(tenant)
	select {
	case l.semaphore <- struct{}{}:
		return func() {
			<-l.semaphore
			lim.leave(tenant, l)
		}, nil
	case <-time.After(waitTimeout):
		err = fair.ErrBusy
	case <-ctx.Done():
		err = ctx.Err()
	}
	lim.leave(tenant, l)
	return nil, err
}

func (lim *Limiter) join(tenant uint64) *lane {
	lim.mu.Lock()
	defer lim.mu.Unlock()
	if lim.lanes == nil {
		lim.lanes = map[uint64]*lane{}
	}
	l := lim.lanes[tenant]
	if l == nil {
		l = &lane{semaphore: make(chan struct{}, 1)}
		lim.lanes[tenant] = l
	}
	l.requests++
	return l
}

func (lim *Limiter) leave(tenant uint64, l *lane) {
	lim.mu.Lock()
	defer lim.mu.Unlock()
	l.requests--
	if l.requests == 0 {
		delete(lim.lanes, tenant)
	}
}
