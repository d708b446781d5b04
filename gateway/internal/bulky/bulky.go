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
	// Bytes is the size above which a request's document is bulky, and must pass the Limiter. The
	// list of an upload's 10,000 parts fits into this size.
	Bytes = 4 << 20

	// waitTimeout is the longest time that Acquire waits. It is shorter than the deadline for
	// reading the request's body.
	waitTimeout = 10 * time.Second
)

// Limiter lets each tenant read one document at a time. The zero value is ready for use. It needs
// no bound on waiting requests: each of them has a permit of the fair queue, which bounds them.
type Limiter struct {
	mu    sync.Mutex
	lanes map[uint64]*lane
}

// lane is the queue of one tenant. It exists while a request of that tenant waits or reads.
type lane struct {
	semaphore chan struct{} // full while a request reads its document
	requests  int           // how many requests wait or read
}

// Acquire waits until no other request of the tenant reads a bulky document. The caller must call
// end to let the tenant's next request in. Acquire returns fair.ErrBusy after waitTimeout.
func (lim *Limiter) Acquire(ctx context.Context, tenant uint64) (end func(), err error) {
	queue := lim.join(tenant)
	select {
	// The semaphore has room for one value. Sending takes it, and receiving releases it.
	case queue.semaphore <- struct{}{}:
		return func() {
			<-queue.semaphore
			lim.leave(tenant, queue)
		}, nil
	case <-time.After(waitTimeout):
		err = fair.ErrBusy
	case <-ctx.Done():
		err = ctx.Err()
	}
	lim.leave(tenant, queue)
	return nil, err
}

// join adds a request to the count of the tenant's queue, and returns the queue. It creates the
// queue if the tenant has none.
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

// leave takes a request off the count of the tenant's queue l. The last request to leave removes
// the queue.
func (lim *Limiter) leave(tenant uint64, l *lane) {
	lim.mu.Lock()
	defer lim.mu.Unlock()
	l.requests--
	if l.requests == 0 {
		delete(lim.lanes, tenant)
	}
}
