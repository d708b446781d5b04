package fair

import (
	"context"
	"time"
)

// A request that waits for a server is set aside. It does not count as running, and its memory
// comes from a second allowance, which is as large as the first. It stays aside after its wait,
// until it leaves or there is ample room. So thousands that wake together displace nobody, and
// none of them is refused.

const (
	// asideTimes is how many times as much of the second allowance a tenant may have as is left for
	// all others. So one can take seven eighths.
	asideTimes = 7
	// surgeTimeout replaces queueTimeout while requests that were set aside are ending. They go
	// ahead of the queue, and their number says nothing about those who wait in it.
	surgeTimeout = 10 * queueTimeout
)

// asides counts the permits of a queue that are set aside.
type asides struct {
	permits int
	bytes   int64
	tenants map[Sender]*asideTenant
	surge   time.Time // when one has last woken or ended
}

// asideTenant counts those of one tenant.
type asideTenant struct {
	of      Sender
	permits int
	bytes   int64
	first   chan struct{} // lock, capacity 1: held by the request that gets the next free memory
}

// aside is the state of a permit that is set aside.
type aside struct {
	tenant *asideTenant
	bytes  int64
	asleep bool // between SetAside and Wake
}

// SetAside frees the turn and the memory of a request that begins to wait for a server. bytes is
// what it keeps meanwhile, besides its reservations. SetAside returns false if the tenant of s has
// too much aside, or the request has no permit. Any goroutine may call it, while another one uses
// p.
func (q *Queue) SetAside(p *Permit, s Sender, bytes int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if p.part == nil {
		return false
	}
	if p.aside == nil {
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

// Await is [Permit.Reserve] for a permit that is set aside. It waits for the memory, because all
// that have woken ask for it at the same moment. It returns ErrBusy when ctx ends or stop closes.
func (p *Permit) Await(ctx context.Context, bytes int64, stop <-chan struct{}) error {
	q := p.queue
	q.mu.Lock()
	first := p.aside.tenant.first
	q.mu.Unlock()
	select {
	case first <- struct{}{}:
		defer func() { <-first }()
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

// grow finds more memory for a permit that is set aside, in either allowance.
func (q *Queue) grow(p *Permit, bytes int64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.fitsAside(p.aside.tenant.of, bytes):
		q.aside.grow(p.aside, bytes)
	case !q.bringBack(p, bytes):
		return false
	}
	p.bytes += bytes
	return true
}

// bringBack counts a request that has woken with the others again, with so many more bytes. It does
// that only if half of its tenant's memory stays free for new requests.
func (q *Queue) bringBack(p *Permit, more int64) bool {
	bytes := p.bytes + more
	if p.aside.asleep || 3*(p.part.above.bytes+bytes) > q.bytes-q.all.bytes-bytes || !q.fitsBoth(more) {
		return false
	}
	q.aside.remove(p.aside)
	p.aside = nil
	q.count(p.part, bytes)
	return true
}

func (q *Queue) fitsAside(tenant Sender, bytes int64) bool {
	own := bytes
	if t := q.aside.tenants[tenant]; t != nil {
		own += t.bytes
	}
	return own/asideTimes <= q.bytes-q.aside.bytes-bytes && q.fitsBoth(bytes)
}

// fitsBoth reports whether the two allowances together have room. They are rarely needed at the
// same time, so their sum is bounded by one and a half.
func (q *Queue) fitsBoth(bytes int64) bool {
	return q.all.bytes+q.aside.bytes+bytes-q.bytes <= q.bytes/2
}

// overdue reports whether a request has waited in the queue for too long. The time before
// the end of a pause of the process does not count.
func (q *Queue) overdue(w *waiter, now time.Time) bool {
	q.notePause(now)
	waited := min(now.Sub(w.since), now.Sub(q.resumed))
	return waited > surgeTimeout || waited > queueTimeout && now.Sub(q.aside.surge) > queueTimeout
}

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

func (all *asides) grow(a *aside, bytes int64) {
	a.bytes += bytes
	a.tenant.bytes += bytes
	all.bytes += bytes
}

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
