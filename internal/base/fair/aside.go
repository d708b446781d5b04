package fair

import (
	"context"
	"time"
)

// A request that waits for an unavailable server is "set aside". It does not count as running, and
// its memory comes from a second allowance, which is as large as the main one. After its wait the
// request stays aside, until it leaves or the main allowance has ample room. So when thousands of
// requests wake together, they displace no others, and none of them is refused.

const (
	// asideRatio limits one tenant's share of the memory for requests that are set aside. The
	// tenant may have this many times as much as remains free, so it can take at most seven
	// eighths.
	asideRatio = 7
	// surgeTimeout replaces queueTimeout during a surge, that is, while requests that were set
	// aside wake up and finish. Those requests bypass the queue, so a long wait is then no sign
	// that the queued requests are too many.
	surgeTimeout = 10 * queueTimeout
)

// asides counts the permits of a queue that are set aside.
type asides struct {
	permits int
	bytes   int64
	tenants map[Sender]*asideTenant
	surge   time.Time // when a request that was set aside last woke up or stopped being aside
}

// asideTenant counts the permits of one tenant that are set aside.
type asideTenant struct {
	of      Sender // the tenant, as the key in asides.tenants
	permits int
	bytes   int64

	// first is a lock, made of a channel with capacity 1. Of the tenant's requests that wait in
	// Await, the one that holds it gets the next free memory.
	first chan struct{}
}

// aside is the state of a permit that is set aside.
type aside struct {
	tenant *asideTenant
	bytes  int64
	asleep bool // the request still waits for its server: true between SetAside and Wake
}

// SetAside frees the turn and the memory of a request that begins to wait for a server. bytes is
// the memory that the request keeps while it waits, besides its reservations. SetAside returns
// false if the tenant of s already has too much memory set aside, or if the request has no permit.
// Any goroutine may call it, even while another one uses p.
func (q *Queue) SetAside(p *Permit, s Sender, bytes int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if p.part == nil {
		return false
	}
	if p.aside == nil {
		// Move the request's reservations to the allowance for requests that are set aside. The
		// caller's figure replaces the flat requestBytes that Enter has reserved.
		bytes += p.bytes - requestBytes
		if !q.fitsAside(s.tenant(), bytes) {
			return false
		}
		q.stop(p)
		q.count(p.part, -p.bytes)
		p.aside = &aside{bytes: bytes}
		q.aside.add(p.aside, s.tenant())
		q.admit()
	}
	p.aside.asleep = true
	return true
}

// Wake notes that the wait of a request has ended. Any goroutine may call it.
func (q *Queue) Wake(p *Permit) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if p.aside != nil {
		p.aside.asleep = false
		q.aside.surge = time.Now()
	}
}

// IsAside reports whether a permit is set aside. Any goroutine may call it.
func (q *Queue) IsAside(p *Permit) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return p.aside != nil
}

// Aside returns how many requests are set aside, and their memory.
func (q *Queue) Aside() (permits int, bytes int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.aside.permits, q.aside.bytes
}

// Await is like [Permit.Reserve], for a permit that is set aside. Unlike Reserve it waits for the
// memory, because all requests that wake together ask for theirs at the same moment. It returns
// ErrBusy when ctx ends or stop is closed.
func (p *Permit) Await(ctx context.Context, bytes int64, stop <-chan struct{}) error {
	q := p.queue
	q.mu.Lock()
	tenantLock := p.aside.tenant.first
	q.mu.Unlock()

	// Only one request of a tenant polls for memory at a time. The lock is a channel, so that the
	// wait for it can be cancelled.
	select {
	case tenantLock <- struct{}{}:
		defer func() { <-tenantLock }()
	case <-ctx.Done():
		return ErrBusy
	case <-stop:
		return ErrBusy
	}
	for !q.grow(p, bytes) {
		select {
		case <-time.After(tickEvery):
		case <-ctx.Done():
			return ErrBusy
		case <-stop:
			return ErrBusy
		}
	}
	return nil
}

// grow reserves more memory for a permit that is set aside, and reports whether it could. If the
// allowance for such permits is full, it tries to move the permit back to the main allowance.
func (q *Queue) grow(p *Permit, bytes int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.fitsAside(p.aside.tenant.of, bytes) {
		q.aside.grow(p.aside, bytes)
	} else if !q.bringBack(p, bytes) {
		return false
	}
	p.bytes += bytes
	return true
}

// bringBack moves a request back to the main allowance of memory, after it was set aside and has
// woken up. It also reserves "more" additional bytes for the request, and reports whether it has
// succeeded. It refuses unless half of the memory that the tenant may have stays free for new
// requests.
func (q *Queue) bringBack(p *Permit, more int64) bool {
	if p.aside.asleep {
		return false
	}

	bytes := p.bytes + more
	own := p.part.parent.bytes + bytes
	left := q.maxBytes - q.all.bytes - bytes
	// A tenant may have as much memory as remains free. If it doubled its memory, it would have
	// 2*own, and left-own would remain free. So it could double if 2*own <= left-own.
	couldDouble := 3*own <= left
	if !couldDouble || !q.fitsBoth(more) {
		return false
	}
	q.aside.remove(p.aside)
	p.aside = nil
	q.count(p.part, bytes)
	return true
}

// fitsAside reports whether a tenant may set this many more bytes aside.
func (q *Queue) fitsAside(tenant Sender, bytes int64) bool {
	own := bytes
	if t := q.aside.tenants[tenant]; t != nil {
		own += t.bytes
	}
	left := q.maxBytes - q.aside.bytes - bytes
	// A tenant may have up to asideRatio times as much as remains free afterwards.
	return own/asideRatio <= left && q.fitsBoth(bytes)
}

// fitsBoth reports whether the main allowance and the one for requests that are set aside together
// have room for more bytes. The two are rarely needed at the same time, so their sum is limited to
// one and a half times the main allowance.
func (q *Queue) fitsBoth(bytes int64) bool {
	total := q.all.bytes + q.aside.bytes + bytes
	// maxBytes is subtracted on the left, because adding it on the right would overflow in a queue
	// from NewFixed.
	return total-q.maxBytes <= q.maxBytes/2
}

// overdue reports whether a request has waited in the queue for too long. If the whole process was
// paused meanwhile, only the time since it resumed counts.
func (q *Queue) overdue(w *waiter, now time.Time) bool {
	q.notePause(now)
	waited := min(now.Sub(w.since), now.Sub(q.resumed))
	if waited > surgeTimeout {
		return true
	}

	// The shorter timeout applies only if no requests that were set aside have woken up lately.
	surgeIsOver := now.Sub(q.aside.surge) > queueTimeout
	return waited > queueTimeout && surgeIsOver
}

// add counts a permit that has been set aside, both in total and for its tenant.
func (all *asides) add(a *aside, tenant Sender) {
	t := all.tenants[tenant]
	if t == nil {
		if all.tenants == nil {
			all.tenants = map[Sender]*asideTenant{}
		}
		t = &asideTenant{of: tenant, first: make(chan struct{}, 1)}
		all.tenants[tenant] = t
	}
	a.tenant = t
	t.permits++
	t.bytes += a.bytes
	all.permits++
	all.bytes += a.bytes
}

// grow adds bytes to the memory of a permit that is set aside, of its tenant, and of the total.
func (all *asides) grow(a *aside, bytes int64) {
	a.bytes += bytes
	a.tenant.bytes += bytes
	all.bytes += bytes
}

// remove stops counting a permit as set aside, and forgets its tenant if that has no other such
// permit. It also records the time, because queued requests get a longer timeout for a while.
func (all *asides) remove(a *aside) {
	t := a.tenant
	t.permits--
	if t.permits == 0 {
		delete(all.tenants, t.of)
	}
	t.bytes -= a.bytes
	all.permits--
	all.bytes -= a.bytes
	all.surge = time.Now()
}
