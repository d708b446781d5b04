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

// Turns says whose document may be read. The zero value is ready for use. The requests that wait
// are bounded by the fair queue, in which each of them has a place.
type Turns struct {
	mu    sync.Mutex
	lanes map[uint64]*lane
}

// lane belongs to a tenant for as long as a request of that tenant waits or has its turn.
type lane struct {
	turn     chan struct{} // full while a request has its turn
	requests int
}

// Take waits for the turn of a tenant's request, and returns the function that ends this turn. It
// returns fair.ErrBusy if the turn does not come soon.
func (t *Turns) Take(ctx context.Context, tenant uint64) (end func(), err error) {
	l := t.join(tenant)
	select {
	case l.turn <- struct{}{}:
		return func() {
			<-l.turn
			t.leave(tenant, l)
		}, nil
	case <-time.After(waitTimeout):
		err = fair.ErrBusy
	case <-ctx.Done():
		err = ctx.Err()
	}
	t.leave(tenant, l)
	return nil, err
}

func (t *Turns) join(tenant uint64) *lane {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.lanes == nil {
		t.lanes = map[uint64]*lane{}
	}
	l := t.lanes[tenant]
	if l == nil {
		l = &lane{turn: make(chan struct{}, 1)}
		t.lanes[tenant] = l
	}
	l.requests++
	return l
}

func (t *Turns) leave(tenant uint64, l *lane) {
	t.mu.Lock()
	defer t.mu.Unlock()
	l.requests--
	if l.requests == 0 {
		delete(t.lanes, tenant)
	}
}
