package held

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/base/fair"
	"ostor/internal/base/hold"
)

// Request is a hold.Request, and the context in which calls find it. The zero value is a request
// that is never held.
//
// The methods of hold.Request may be called from any goroutine. The others follow the rule of its
// fair.Permit: one goroutine at a time.
type Request struct {
	context.Context // of the client

	room   *Room
	permit *fair.Permit
	client netip.Addr
	user   atomic.Uint64 // fair.Sender.Number; 0 = only the address is known
	kept   atomic.Int64  // bytes that the place does not count
	moved  atomic.Int64  // Room.now when bytes last went to the client or came from it
	state  atomic.Int32

	// Under Room.mu:
	wait *wait    // nil until a call has failed
	lent []func() // see Lend
}

var _ hold.Request = (*Request)(nil)

// States of a request.
const (
	running  = iota
	troubled // Begin was called
	ended
)

// wait is the state of a request with a failed call.
type wait struct {
	calls []uint64      // the service of each call that waits
	since time.Duration // Room.now when calls was last empty
	total time.Duration // in which calls was not empty, up to since
	first time.Duration // Room.now from which Waited counts; negative = not yet
	last  uint64        // the service of the last call that began to wait
	gone  chan struct{}

	held, refused, left, over bool // over: gone is closed
}

func (w *wait) end() {
	if !w.over {
		w.over = true
		close(w.gone)
	}
}

// Admit prepares r for a request with a place in the queue, and returns the context for its calls.
func (m *Room) Admit(ctx context.Context, r *Request, permit *fair.Permit, tls bool) context.Context {
	if m.opts.Limit == 0 {
		return ctx
	}
	r.Context = ctx
	r.room = m
	r.permit = permit
	if tls {
		r.kept.Store(tlsBytes)
	}
	return r
}

// Value implements context.Context.
func (r *Request) Value(key any) any {
	if _, ok := key.(hold.Key); ok {
		return r
	}
	return r.Context.Value(key)
}

// Without is hold.Without for the context of the request, with no allocation. It also drops the
// values that were added since Admit.
func (r *Request) Without(ctx context.Context) context.Context {
	if r.room == nil {
		return ctx
	}
	return r.Context
}

// From says at which address the client is, and how much memory its headers take. Call it before
// the request enters the queue.
func (r *Request) From(client netip.Addr, headers int64) {
	r.client = client
	r.kept.Add(headers)
}

// For says whose request it is: a fair.Sender.Number.
func (r *Request) For(user uint64) { r.user.Store(user) }

// Begin implements hold.Request.
func (r *Request) Begin(service uint64) bool {
	m := r.room
	m.mu.Lock()
	defer m.mu.Unlock()
	if !r.state.CompareAndSwap(running, troubled) && r.state.Load() == ended {
		return false
	}
	w := r.waitLocked()
	if m.closed || w.over {
		return false
	}
	if len(w.calls) == 0 {
		// With a least size, the bound on bytes also bounds the number.
		bytes := max(requestBytes+r.kept.Load(), m.opts.Memory/int64(m.opts.Most))
		if !m.opts.Queue.SetAside(r.permit, fair.Sender{User: r.user.Load(), Client: r.client}, bytes) {
			w.refused = true
			return false
		}
		w.held = true
		w.since = m.now()
		m.asleep.Add(1)
		m.watch(r)
		for _, giveBack := range r.lent {
			giveBack()
		}
		r.lent = nil
	}
	if !slices.Contains(w.calls, service) {
		m.services[service]++
	}
	w.calls = append(w.calls, service)
	w.last = service
	return true
}

// End implements hold.Request.
func (r *Request) End(service uint64) {
	r.room.mu.Lock()
	defer r.room.mu.Unlock()
	r.endLocked(service)
}

func (r *Request) endLocked(service uint64) {
	m := r.room
	w := r.wait
	i := slices.Index(w.calls, service)
	if i < 0 { // Finish has ended the call
		return
	}
	w.calls = slices.Delete(w.calls, i, i+1)
	if !slices.Contains(w.calls, service) {
		m.services[service]--
		if m.services[service] == 0 {
			delete(m.services, service)
		}
	}
	if len(w.calls) == 0 {
		w.total += m.now() - w.since
		m.asleep.Add(-1)
		m.opts.Queue.Wake(r.permit)
	}
}

// Limit implements hold.Request.
func (r *Request) Limit() time.Duration { return r.room.opts.Limit }

// Waited implements hold.Request.
func (r *Request) Waited(since time.Time) time.Duration {
	m := r.room
	m.mu.Lock()
	defer m.mu.Unlock()
	w := r.waitLocked()
	moved := time.Duration(r.moved.Load())
	if from := max(since.Sub(m.began), moved); w.first < moved || from < w.first {
		w.first = from
	}
	return m.now() - w.first
}

// Gone implements hold.Request.
func (r *Request) Gone() <-chan struct{} {
	r.room.mu.Lock()
	defer r.room.mu.Unlock()
	w := r.waitLocked()
	if r.room.closed || r.state.Load() == ended {
		w.end()
	}
	return w.gone
}

func (r *Request) waitLocked() *wait {
	if r.wait == nil {
		r.wait = &wait{first: -1, gone: make(chan struct{})}
	}
	return r.wait
}

// Moved notes that bytes went to the client or came from it.
func (r *Request) Moved() {
	if r.room != nil {
		r.moved.Store(int64(r.room.now()))
	}
}

// KeptWaiting reports whether a call of the request has failed, and no bytes have moved for a
// while. That time must not count against the client.
func (r *Request) KeptWaiting() bool {
	return r.state.Load() == troubled && r.room.now()-time.Duration(r.moved.Load()) >= time.Second
}

// Keep notes memory that the request is about to use, and that counts only while it is held. A
// request that has woken waits for it. Keep returns fair.ErrBusy when that takes too long.
func (r *Request) Keep(bytes int64) error {
	if r.IsAside() {
		return r.Await(bytes)
	}
	r.kept.Add(bytes)
	return nil
}

// IsAside reports whether the request is held, or has woken and is not among the others again.
func (r *Request) IsAside() bool {
	return r.state.Load() == troubled && r.room.opts.Queue.IsAside(r.permit)
}

// Await reserves memory for a request that is aside, as fair.Permit.Await does.
func (r *Request) Await(bytes int64) error {
	ctx, cancel := context.WithTimeout(r.Context, r.Limit())
	defer cancel()
	return r.permit.Await(ctx, bytes, r.Gone())
}

// Lend notes something for which other requests wait, such as a lock. The request loses it when it
// is held. giveBack must not block, and is called once: then, or by the returned function.
func (r *Request) Lend(giveBack func()) func() {
	if r.room == nil {
		return giveBack
	}
	once := sync.OnceFunc(giveBack)
	r.room.mu.Lock()
	defer r.room.mu.Unlock()
	r.lent = append(r.lent, once)
	return once
}

// Total returns how long the request was held, and for which service last.
func (r *Request) Total() (_ time.Duration, service uint64) {
	if r.state.Load() != troubled {
		return 0, 0
	}
	r.room.mu.Lock()
	defer r.room.mu.Unlock()
	w := r.wait
	if len(w.calls) > 0 {
		return w.total + r.room.now() - w.since, w.last
	}
	return w.total, w.last
}

// Left reports whether the client was seen to leave while the request was held.
func (r *Request) Left() bool {
	if r.state.Load() != troubled {
		return false
	}
	r.room.mu.Lock()
	defer r.room.mu.Unlock()
	return r.wait.left
}

// Finish ends the request, before it leaves its place. unavailable says that it has failed with
// 503, and left that its client has left.
func (r *Request) Finish(unavailable, left bool) {
	if r.state.Swap(ended) != troubled {
		return
	}
	m := r.room
	m.mu.Lock()
	defer m.mu.Unlock()
	w := r.wait
	for len(w.calls) > 0 {
		r.endLocked(w.calls[0])
	}
	w.end()
	delete(m.requests, r)
	outcome := served
	switch {
	case unavailable && !left && (w.refused || !w.held):
		outcome = refused
	case !w.held: // it got its answer without a wait
		return
	case left:
		outcome = clientLeft
	case unavailable:
		outcome = timedOut
	}
	m.outcomes.WithLabelValues(outcome).Inc()
	if w.held {
		m.waits.Observe(w.total.Seconds())
	}
}
