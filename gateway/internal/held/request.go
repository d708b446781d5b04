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

// Request implements hold.Request. It is also the context in which calls to services find it. The
// zero value is a request that is never held.
//
// The methods of hold.Request may be called from any goroutine. The other methods may be used by
// only one goroutine at a time, like the request's fair.Permit.
type Request struct {
	context.Context // the context of the client's HTTP request

	room   *Room
	permit *fair.Permit
	client netip.Addr
	user   atomic.Uint64 // the sender's fair.Sender.Number, or 0 while only the address is known
	kept   atomic.Int64  // bytes of memory that the request uses beyond those that its permit counts
	moved  atomic.Int64  // the value of Room.now when bytes last went to the client or came from it
	state  atomic.Int32  // running, troubled or ended

	// Room.mu guards these fields.
	wait *wait    // nil until a call has failed
	lent []func() // the functions to call when the request is held; see Lend
}

var _ hold.Request = (*Request)(nil)

// States of a request.
const (
	running  = iota
	troubled // a call to a service has failed, and has asked to wait (see Begin)
	ended
)

// wait is the state of a request with a failed call.
type wait struct {
	calls []uint64      // the service of each call that waits
	since time.Duration // the value of Room.now when the current hold began
	total time.Duration // the length of all earlier holds
	// The field "first" is the value of Room.now from which the method Waited counts. It is
	// negative until Waited is called.
	first time.Duration
	last  uint64        // the service of the last call that began to wait
	gone  chan struct{} // closed when the request must stop waiting

	held    bool // the request was held at least once
	refused bool // the fair queue had no room to set the request aside
	left    bool // the client was seen to leave
	over    bool // the channel w.gone is closed
}

// end tells all calls of the request to stop waiting.
func (w *wait) end() {
	if !w.over {
		w.over = true
		close(w.gone)
	}
}

// Admit prepares r for a request that has the given permit of the fair queue. It returns the
// context for the request's calls. tls says whether the connection uses TLS, which needs more
// memory.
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

// Without returns a context in which the request is not held, as hold.Without does, but with no
// allocation. It returns the context that was passed to Admit, so values that were added later are
// lost.
func (r *Request) Without(ctx context.Context) context.Context {
	// r.room is nil if holding is turned off. Admit has then returned the context unchanged.
	if r.room == nil {
		return ctx
	}
	return r.Context
}

// From records the client's address, and how many bytes of memory the request's headers take. Call
// it before the request enters the queue.
func (r *Request) From(client netip.Addr, headers int64) {
	r.client = client
	r.kept.Add(headers)
}

// For records who has sent the request. user is a fair.Sender.Number.
func (r *Request) For(user uint64) { r.user.Store(user) }

// Begin implements hold.Request. It records that a call waits for a service, and returns false if
// the request may not wait: it has ended, its client has left, the gateway shuts down, or too many
// requests are held.
func (r *Request) Begin(service uint64) bool {
	room := r.room
	room.mu.Lock()
	defer room.mu.Unlock()
	// Set the state "troubled", which says that a call has asked to wait, unless the request has
	// ended. The swap also fails if an earlier call has set that state.
	if !r.state.CompareAndSwap(running, troubled) && r.state.Load() == ended {
		return false
	}
	w := r.waitLocked()
	// Refuse if the gateway shuts down, or if the request has been told to stop waiting.
	if room.closed || w.over {
		return false
	}
	if len(w.calls) == 0 {
		// This is the first call that waits, so set the request aside. opts.Memory bounds the bytes
		// of all held requests, and opts.Most their number. The queue knows only the bound on
		// bytes, so each request counts with at least Memory/Most bytes.
		bytes := max(requestBytes+r.kept.Load(), room.opts.Memory/int64(room.opts.Most))
		if !room.opts.Queue.SetAside(r.permit, fair.Sender{User: r.user.Load(), Client: r.client}, bytes) {
			w.refused = true
			return false
		}
		w.held = true
		w.since = room.now()
		room.asleep.Add(1)
		room.watch(r)

		// Release the locks and the like that other requests wait for (see Lend).
		for _, giveBack := range r.lent {
			giveBack()
		}
		r.lent = nil
	}

	// A request counts once for each service, however many of its calls wait for that service.
	if !slices.Contains(w.calls, service) {
		room.services[service]++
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

// endLocked records that one call has stopped waiting for a service. After the last such call, it
// tells the fair queue that the request can run again. The caller holds the room's mutex.
func (r *Request) endLocked(service uint64) {
	room := r.room
	w := r.wait
	i := slices.Index(w.calls, service)
	if i < 0 { // Finish has already ended this call's wait
		return
	}
	w.calls = slices.Delete(w.calls, i, i+1)
	if !slices.Contains(w.calls, service) {
		room.services[service]--
		if room.services[service] == 0 {
			delete(room.services, service)
		}
	}
	if len(w.calls) == 0 {
		w.total += room.now() - w.since
		room.asleep.Add(-1)
		room.opts.Queue.Wake(r.permit)
	}
}

// Limit implements hold.Request.
func (r *Request) Limit() time.Duration { return r.room.opts.Limit }

// Waited implements hold.Request. The parameter "since" is when a call began that has failed.
// Waited returns the time since the request's earliest failed call began, but leaves out the time
// before bytes last went to the client or came from it.
func (r *Request) Waited(since time.Time) time.Duration {
	room := r.room
	room.mu.Lock()
	defer room.mu.Unlock()
	w := r.waitLocked()

	// All times here are offsets from the creation of the room. Replace the remembered start,
	// w.first, if bytes have moved after it, or if this call began earlier.
	moved := time.Duration(r.moved.Load())
	from := max(since.Sub(room.began), moved)
	if w.first < moved || from < w.first {
		w.first = from
	}
	return room.now() - w.first
}

// Gone implements hold.Request. The channel is closed when the request must stop waiting.
func (r *Request) Gone() <-chan struct{} {
	r.room.mu.Lock()
	defer r.room.mu.Unlock()
	w := r.waitLocked()
	if r.room.closed || r.state.Load() == ended {
		w.end()
	}
	return w.gone
}

// waitLocked returns the state of the request's waiting, and creates it on first use. The caller
// holds the room's mutex.
func (r *Request) waitLocked() *wait {
	if r.wait == nil {
		// A negative value in the field "first" says that Waited has not been called yet.
		r.wait = &wait{first: -1, gone: make(chan struct{})}
	}
	return r.wait
}

// Moved records that bytes have just gone to the client or come from it.
func (r *Request) Moved() {
	if r.room != nil {
		r.moved.Store(int64(r.room.now()))
	}
}

// KeptWaiting reports whether a call of the request has failed, and no bytes have moved for a
// while. That time must not count against the client.
func (r *Request) KeptWaiting() bool {
	if r.state.Load() != troubled {
		return false
	}
	idle := r.room.now() - time.Duration(r.moved.Load())
	return idle >= time.Second
}

// Keep records memory that the request is about to use. This memory counts against a limit only
// while the request is aside. So a request that is aside waits until the memory is free, and Keep
// returns fair.ErrBusy if that takes too long.
func (r *Request) Keep(bytes int64) error {
	if r.IsAside() {
		return r.Await(bytes)
	}
	r.kept.Add(bytes)
	return nil
}

// IsAside reports whether the request is held, or was held and the fair queue has not yet let it
// rejoin the running requests.
func (r *Request) IsAside() bool {
	return r.state.Load() == troubled && r.room.opts.Queue.IsAside(r.permit)
}

// Await reserves memory for a request that is aside, as fair.Permit.Await does.
func (r *Request) Await(bytes int64) error {
	ctx, cancel := context.WithTimeout(r.Context, r.Limit())
	defer cancel()
	return r.permit.Await(ctx, bytes, r.Gone())
}

// Lend registers a resource that the request has and other requests wait for, such as a lock.
// giveBack releases the resource, and must not block. It is called exactly once: when the request
// is held, or when the caller calls the returned function, whichever comes first.
func (r *Request) Lend(giveBack func()) func() {
	// A request without a room is never held.
	if r.room == nil {
		return giveBack
	}
	once := sync.OnceFunc(giveBack)
	r.room.mu.Lock()
	defer r.room.mu.Unlock()
	r.lent = append(r.lent, once)
	return once
}

// Total returns how long the request was held in all, and the last service that it waited for.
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
	// A request is troubled once one of its calls has asked to wait.
	if r.state.Load() != troubled {
		return false
	}
	r.room.mu.Lock()
	defer r.room.mu.Unlock()
	return r.wait.left
}

// Finish ends the request's waits, and counts its outcome in the metrics. Call it before the
// request gives up its permit. unavailable says whether the request has failed with 503. left says
// whether its client has left.
func (r *Request) Finish(unavailable, left bool) {
	// Only a request in the state "troubled" has had a call that asked to wait.
	if r.state.Swap(ended) != troubled {
		return
	}
	room := r.room
	room.mu.Lock()
	defer room.mu.Unlock()
	w := r.wait
	for len(w.calls) > 0 {
		r.endLocked(w.calls[0])
	}
	w.end()
	delete(room.requests, r)

	// Choose the outcome for the metrics.
	outcome := served
	couldNotWait := w.refused || !w.held
	switch {
	case unavailable && !left && couldNotWait:
		outcome = refused
	case !w.held: // a request that never waited is not counted
		return
	case left:
		outcome = clientLeft
	case unavailable:
		outcome = timedOut
	}
	room.outcomes.WithLabelValues(outcome).Inc()
	if w.held {
		room.waits.Observe(w.total.Seconds())
	}
}
