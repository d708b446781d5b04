// Package fair decides which request is worked on next, so that nobody can take a gateway away from
// the others.
//
// While processors are free, each request starts at once. Otherwise requests wait in a [Queue]. The
// next request to run comes from the tenant with the fewest running requests. A tenant's requests
// are divided into parts, such as one for each bucket, and again the part with the fewest goes
// first. So a tenant who sends one request after the other hardly waits beside one with thousands
// of connections, and nobody needs settings. A long request counts for longer than a short one, so
// nobody has to guess what a request costs.
//
//	tenants          parts
//	user 7     ─┬─   bucket a    2 requests run, 1,900 wait
//	            └─   bucket b    1 runs
//	user 8     ───   bucket c    1 waits. It is the next, because nothing of user 8 runs
//	192.0.2.1  ───               1 runs. Nobody knows yet who sent it
//
// A request counts as running only while the gateway works on it, and not while it waits for its
// client or for an unreachable server: see [Permit.Pause] and [Queue.SetAside]. A request that
// works for seconds goes back into the queue between its steps: see [Permit.Yield].
package fair

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/netip"
	"runtime"
	"runtime/metrics"
	"sync"
	"time"

	"ostor/internal/observe/trace"
)

// ErrBusy is the error for a request that has waited too long, or would have to, and for one that
// needs more memory than its tenant gets.
var ErrBusy = errors.New("fair: too many requests")

const (
	// queueTimeout limits how long requests wait in the queue of one part of a tenant, such as a
	// bucket. Once the first request has waited this long, it is refused within a second. New
	// requests of that part are refused at once, because they would wait even longer. The timeout
	// is below the 5 s of silence after which a gateway believes that a name server has stopped.
	queueTimeout = 3 * time.Second
	// resumeTimeout is how long a transfer waits for its turn after a pause. Then it goes on
	// without a turn, because other requests may need the resources that it holds.
	resumeTimeout = 20 * time.Millisecond
	// tickEvery is how often the queue checks for free processors while requests wait.
	tickEvery = 2 * time.Millisecond
	// minPerTenant is how many requests each tenant may run even when the processors are busy,
	// unless very many requests run in total. See mayRun.
	minPerTenant = 2

	maxIdle      = 8192     // how many parts (see Sender) without requests a queue remembers
	requestBytes = 64 << 10 // the memory of a request, with its connection and headers
)

// Sender says whose request it is. The tenant is the first of User, Public and Client that is set.
// The other fields divide its requests into parts.
type Sender struct {
	User    uint64 // the account that signed the request
	Public  uint64 // the owner of the bucket, when the request is anonymous
	Client  netip.Addr
	IAMUser uint64 // the IAM user within the account
	Bucket  uint64
}

// ClientOf returns the Client of a [Sender] with the address a. An IPv6 client has at least a /64,
// so the last half of its address does not count.
func ClientOf(a netip.Addr) netip.Addr {
	if !a.Is6() {
		return a
	}
	b := a.As16()
	clear(b[8:])
	return netip.AddrFrom16(b)
}

// Kind says what a request does most of the time.
type Kind int

// The kinds of requests. A busy gateway runs many more writes than reads at the same time, because
// writes wait for the disk. The more writes wait together, the less each of them costs.
const (
	Reads Kind = iota
	Writes
	kinds
)

// tenant returns a Sender with only the field that identifies the tenant of s.
func (s *Sender) tenant() Sender {
	switch {
	case s.User != 0:
		return Sender{User: s.User}
	case s.Public != 0:
		return Sender{Public: s.Public}
	}
	return Sender{Client: s.Client}
}

// Queue has the requests that run or wait. It is safe for concurrent use.
type Queue struct {
	maxRunning int        // the limit on requests that run at the same time
	maxBytes   int64      // the limit on the memory of all requests, including waiting and paused ones
	minRunning [kinds]int // this many requests of each kind may run even when the processors are busy

	// busy reports whether goroutines are waiting for a processor. If it is nil, only maxRunning
	// limits the running requests.
	busy func() bool
	// pollNetwork makes the Go runtime poll the network, and call networkPolled afterwards. It is
	// nil unless WatchNetwork was called.
	pollNetwork func()

	mu       sync.Mutex
	all      share // the root of the tree of shares, which counts for the whole queue
	aside    asides
	running  [kinds]int
	tenants  map[Sender]*share
	parts    map[Sender]*share
	sweepAt  int         // when the map "parts" reaches this size, its idle entries are dropped
	sequence uint64      // a counter that orders shares with equally many running requests
	timer    *time.Timer // calls tick while requests wait
	ticking  bool
	polling  bool      // no waiting request is admitted until the runtime has polled the network
	polledAt time.Time // when the runtime last polled the network for this queue
	expired  time.Time // when expire was last called
	awake    time.Time // when the process last ran while requests waited
	resumed  time.Time // when the process last resumed after a pause of more than a second
}

// New returns a queue that runs up to maxRunning requests at the same time. All requests together
// may reserve maxBytes of memory.
func New(maxRunning int, maxBytes int64) *Queue {
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	threads := runtime.GOMAXPROCS(0)
	return &Queue{
		maxRunning: maxRunning,
		maxBytes:   maxBytes,
		minRunning: [kinds]int{Reads: 4 * threads, Writes: 128 * threads},
		sweepAt:    maxIdle,
		tenants:    map[Sender]*share{},
		parts:      map[Sender]*share{},
		// The processors count as busy if at least one goroutine for each thread is waiting to run.
		busy: func() bool {
			metrics.Read(runnable) // takes 0.1 µs
			return runnable[0].Value.Uint64() >= uint64(threads)
		},
	}
}

// WaitsForServers tells the queue that reads spend most of their time in other processes. The queue
// then runs more reads even when the processors are busy, because calls that are sent together cost
// less each. Call it before the first request.
func (q *Queue) WaitsForServers() { q.minRunning[Reads] *= 4 }

// NewFixed returns a queue that shares out a fixed number n of some resource, such as connections.
// Requests wait for as long as their contexts allow.
func NewFixed(n int) *Queue {
	return &Queue{maxRunning: n, maxBytes: math.MaxInt64, sweepAt: maxIdle, tenants: map[Sender]*share{},
		parts: map[Sender]*share{}}
}

// WatchNetwork makes the queue poll the network regularly while requests wait, so that the process
// notices new requests of other clients: see [network]. Call it before the first request arrives
// over a network.
func (q *Queue) WatchNetwork() { q.pollNetwork = (&network{polled: q.networkPolled}).poll }

// Permit is the admission of one request to a queue. The zero value has not entered any queue. Only
// one goroutine at a time may use a Permit.
type Permit struct {
	queue  *Queue
	part   *share // the share in which the request counts; nil while the request is in no queue
	kind   Kind
	bytes  int64
	paused bool
	waited time.Duration // the total time for which the request has waited for turns

	// Queue.mu guards these fields, because SetAside changes them from another goroutine.
	runs  bool   // the request counts as running
	aside *aside // nil unless the request is set aside
}

// Enter waits until it is the turn of the request. If it fails, it returns ErrBusy or the error of
// ctx. A request may enter again when more is known about its sender; it then gives up its earlier
// permit first. A request that is set aside stays aside, and does not wait.
func (p *Permit) Enter(ctx context.Context, q *Queue, s Sender, k Kind) error {
	q.mu.Lock()

	// p.part is the share in which the sender's requests are counted. For a request that is set
	// aside, only move its counts to the new sender. It does not wait for a turn.
	if p.aside != nil {
		p.part.permits--
		p.part = q.find(&s)
		p.kind = k
		q.aside.remove(p.aside)
		q.aside.add(p.aside, s.tenant())
		q.mu.Unlock()
		return nil
	}

	// Give up an earlier permit, and reserve the memory that every request needs.
	if p.part != nil {
		q.forget(p)
	}
	// q.find counts one more permit in the sender's share, so a refusal must take that back.
	part := q.find(&s)
	if !q.reserve(part, requestBytes) {
		part.permits--
		q.mu.Unlock()
		return ErrBusy
	}
	p.queue = q
	p.part = part
	p.kind = k
	p.bytes = requestBytes

	// Start at once if there is room, and every waiting tenant runs more requests than this one.
	// q.all.line[0] is the waiting tenant that runs the fewest.
	tenant := part.parent
	isNext := q.all.waiting == 0 || tenant.running < q.all.line[0].running
	if isNext && q.mayRun(tenant, k) {
		q.begin(part, k)
		p.runs = true
		q.mu.Unlock()
		return nil
	}

	if q.waitIsHopeless(part) {
		q.forget(p)
		q.mu.Unlock()
		return ErrBusy
	}

	// Join the queue, and wait for the turn without the lock.
	w := q.join(part, k)
	q.mu.Unlock()
	itsTurn := p.awaitTurn(ctx, w)
	q.mu.Lock()
	defer q.mu.Unlock()
	if itsTurn {
		// The queue has already counted the request as running. Mark the permit accordingly.
		q.take(p)
		return nil
	}
	q.forget(p)
	return cmp.Or(ctx.Err(), ErrBusy)
}

// waitIsHopeless reports whether a new request should be refused rather than queued. That is so if
// the queue runs nothing, or if the oldest waiter of the same sender is already overdue.
func (q *Queue) waitIsHopeless(part *share) bool {
	if q.maxRunning == 0 {
		return true
	}
	hasTimeout := q.busy != nil // a queue from NewFixed has none
	return hasTimeout && part.first != nil && q.overdue(part.first, time.Now())
}

// Reserve reserves memory that the request will need until it leaves, or returns ErrBusy. A tenant
// may have as much memory as remains free for all others. So one tenant can take at most half, and
// there is always something left for the next.
func (p *Permit) Reserve(bytes int64) error {
	if p.part == nil || bytes <= 0 {
		return nil
	}
	q := p.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	// A request that is set aside gets the memory without a check. It may have been set aside after
	// the caller chose Reserve rather than Await.
	if p.aside != nil {
		q.aside.grow(p.aside, bytes)
	} else if !q.reserve(p.part, bytes) {
		return ErrBusy
	}
	p.bytes += bytes
	return nil
}

// Pause lets others run while the request waits for its client.
func (p *Permit) Pause() {
	// p.part is nil while the request is in no queue.
	if p.part == nil || p.paused {
		return
	}
	p.paused = true
	q := p.queue
	q.mu.Lock()
	q.stop(p)
	q.admit()
	q.mu.Unlock()
}

// Resume ends a pause. The request waits for its turn, but only briefly. A request that is set
// aside does not wait, and counts as running again only if there is ample room.
func (p *Permit) Resume() {
	if !p.paused {
		return
	}
	p.paused = false
	q := p.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if p.aside != nil {
		ampleRoom := q.all.waiting == 0 && q.all.running < q.maxRunning/2
		// bringBack ends the state "aside" if there is enough memory. The 0 asks for no further
		// bytes.
		if !ampleRoom || !q.bringBack(p, 0) {
			return
		}
	}

	// Wait for a turn only if others wait too, and enough requests of this kind are running.
	if q.all.waiting > 0 && q.running[p.kind] >= q.minRunning[p.kind] {
		w := q.join(p.part, p.kind)
		q.mu.Unlock()
		itsTurn := await(q, w, time.After(resumeTimeout))
		p.waited += time.Since(w.since)
		q.mu.Lock()
		if itsTurn {
			q.take(p)
			return
		}
	}

	// No turn was needed, or none came in time. The request runs in either case.
	q.begin(p.part, p.kind)
	q.take(p)
}

// Yield lets waiting requests run between two steps of a long request, and waits for its next turn
// like a new request. The request keeps its memory. If the request gets no turn, Yield returns
// ErrBusy or the error of ctx, and the request should end. A request that is set aside has no turn
// to give.
func (p *Permit) Yield(ctx context.Context) error {
	// A permit that has not entered the queue has no turn to give either.
	if p.part == nil {
		return nil
	}
	q := p.queue
	q.mu.Lock()
	if p.aside != nil || q.all.waiting == 0 {
		q.mu.Unlock()
		return nil
	}
	q.stop(p)
	w := q.join(p.part, p.kind)
	q.mu.Unlock()
	if !p.awaitTurn(ctx, w) {
		return cmp.Or(ctx.Err(), ErrBusy)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.take(p)
	return nil
}

// awaitTurn waits until it is the turn of w, and returns false if w is refused or ctx ends. It
// records the wait in the request's trace and for [Permit.Waited].
func (p *Permit) awaitTurn(ctx context.Context, w *waiter) bool {
	span := trace.Of(ctx)
	begin := span.Now()
	itsTurn := await(p.queue, w, ctx.Done())
	span.Past("wait for a turn", begin).End(nil)
	p.waited += time.Since(w.since)
	return itsTurn
}

// Leave gives the permit back. It does nothing if the request is in no queue.
func (p *Permit) Leave() {
	if p.part == nil {
		return
	}
	q := p.queue
	q.mu.Lock()
	q.forget(p)
	q.admit()
	q.mu.Unlock()
}

// Waited returns how long the request has waited for its turns.
func (p *Permit) Waited() time.Duration { return p.waited }

// Waiting returns how many requests wait.
func (q *Queue) Waiting() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.all.waiting
}

// reserve reserves memory for the tenant to which part belongs, and reports whether it could. A
// tenant may have as much as remains free afterwards.
func (q *Queue) reserve(part *share, bytes int64) bool {
	own := part.parent.bytes + bytes
	left := q.maxBytes - q.all.bytes - bytes
	if own > left || !q.fitsBoth(bytes) {
		return false
	}
	q.count(part, bytes)
	return true
}

// count adds bytes to the memory in use by the part's tenant, and to the queue's total.
func (q *Queue) count(part *share, bytes int64) {
	part.parent.bytes += bytes
	q.all.bytes += bytes
}

// take marks a request as running, after the method begin has counted it. If the request was set
// aside while it waited, its turn passes on to the next request.
func (q *Queue) take(p *Permit) {
	p.runs = true
	if p.aside != nil {
		q.stop(p)
		q.admit()
	}
}

// stop ends the turn of a request, if it has one.
func (q *Queue) stop(p *Permit) {
	if p.runs {
		p.runs = false
		q.end(p.part, p.kind)
	}
}

// forget releases the turn and the memory of a permit, and resets the permit. The request must not
// be waiting for a turn.
func (q *Queue) forget(p *Permit) {
	q.stop(p)
	p.part.permits--
	if p.aside != nil {
		q.aside.remove(p.aside)
	} else {
		q.count(p.part, -p.bytes)
	}
	*p = Permit{waited: p.waited}
}

// mayRun reports whether one more request of a tenant may run.
func (q *Queue) mayRun(tenant *share, k Kind) bool {
	if q.all.running >= q.maxRunning {
		return false
	}
	if q.busy == nil {
		return true
	}

	// Some requests run even on busy processors: a minimum of each kind, and beyond that a few for
	// each tenant.
	running := q.running[k]
	minimum := q.minRunning[k]
	if running < minimum {
		return true
	}
	// The minimum for each tenant has a bound too, in case there are very many tenants.
	if tenant.running < minPerTenant && running < 4*minimum {
		return true
	}
	return !q.busy()
}

// admit lets waiting requests run while there is room.
func (q *Queue) admit() {
	if q.all.waiting == 0 || q.polling {
		return
	}

	// Let the runtime poll the network first, so that new requests of other clients can join the
	// queue. networkPolled calls admit again.
	if q.pollNetwork != nil && time.Since(q.polledAt) > pollEvery {
		q.polling = true
		q.pollNetwork()
		return
	}

	// Take the tenant with the fewest running requests, its sender ("part") with the fewest, and
	// the oldest waiter of that sender. Each "line" is a heap with that share at index 0.
	for q.all.waiting > 0 {
		tenant := q.all.line[0]
		part := tenant.line[0]
		w := part.first
		if !q.mayRun(tenant, w.kind) {
			return
		}
		q.unlink(w)
		q.begin(part, w.kind)
		w.admitted <- true
	}
}

// networkPolled is called when the runtime has polled the network. It admits waiting requests
// again.
func (q *Queue) networkPolled() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.polling = false
	q.polledAt = time.Now()
	q.admit()
}

// join adds a request to the end of the queue of its sender, whose share is part. The request may
// be admitted before join returns.
func (q *Queue) join(part *share, k Kind) *waiter {
	w := &waiter{part: part, kind: k, since: time.Now(), admitted: make(chan bool, 1)}
	part.push(w)
	q.sequence++

	// Count the waiter in the part, in its tenant and in the whole queue.
	for s := part; s != nil; s = s.parent {
		if s.waiting == 0 {
			// A share that starts to wait goes behind the others. Otherwise a client that keeps
			// changing its address would always be first.
			s.sequence = q.sequence
		}
		s.waiting++
		s.sort()
	}
	q.admit()

	// Start the ticks that admit or refuse waiting requests. A queue from NewFixed, which has no
	// busy function, needs none.
	if q.all.waiting > 0 && !q.ticking && q.busy != nil {
		q.ticking = true
		// q.awake is when the process last ran while requests waited.
		q.awake = w.since
		if q.timer == nil {
			q.timer = time.AfterFunc(tickEvery, q.tick)
		} else {
			q.timer.Reset(tickEvery)
		}
	}
	return w
}

// await waits until it is the turn of w. It returns false when w was refused, or when stop came
// first.
func await[T any](q *Queue, w *waiter, stop <-chan T) bool {
	select {
	case itsTurn := <-w.admitted:
		return itsTurn
	case <-stop:
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	// If w was admitted or refused just as stop came, it has already left the queue, which its nil
	// field "part" shows. The decision is then waiting in w.admitted.
	if w.part == nil {
		return <-w.admitted
	}
	q.unlink(w)
	return false
}

// tick refuses overdue requests, and checks again for free processors. Processors may be free
// although no request has ended, because the running requests wait for the disk.
func (q *Queue) tick() {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	q.notePause(now)
	if now.Sub(q.expired) > time.Second {
		q.expired = now
		q.expire(now)
	}
	q.admit()
	q.ticking = q.all.waiting > 0
	if q.ticking {
		q.timer.Reset(tickEvery)
	}
}

// notePause detects that the whole process was paused, from a gap of more than a second between
// ticks, and records when it resumed.
func (q *Queue) notePause(now time.Time) {
	if now.Sub(q.awake) > time.Second {
		q.resumed = now
	}
	q.awake = now
}

// expire refuses all waiting requests that are overdue.
func (q *Queue) expire(now time.Time) {
	for _, part := range q.parts {
		for part.first != nil && q.overdue(part.first, now) {
			w := part.first
			q.unlink(w)
			w.admitted <- false
		}
	}
}

// unlink removes a request from the queue of its part.
func (q *Queue) unlink(w *waiter) {
	part := w.part
	part.remove(w)
	for s := part; s != nil; s = s.parent {
		s.waiting--
		s.sort()
	}
}

// begin counts a request as running. Its part and its tenant move behind the other shares that have
// equally many running requests.
func (q *Queue) begin(part *share, k Kind) {
	q.sequence++
	q.running[k]++
	for s := part; s != nil; s = s.parent {
		s.running++
		s.sequence = q.sequence
		s.sort()
	}
}

// end stops counting a request as running.
func (q *Queue) end(part *share, k Kind) {
	q.running[k]--
	for s := part; s != nil; s = s.parent {
		s.running--
		s.sort()
	}
}

// find returns the share that counts the requests of a sender, and counts one more permit in it. It
// creates that share, and the share of the tenant, if necessary.
func (q *Queue) find(s *Sender) *share {
	part := q.parts[*s]
	if part == nil {
		if len(q.parts) >= q.sweepAt {
			q.sweep()
		}
		tenantKey := s.tenant()
		tenant := q.tenants[tenantKey]
		if tenant == nil {
			// The index -1 says that the share is not in its parent's line.
			tenant = &share{parent: &q.all, index: -1}
			q.tenants[tenantKey] = tenant
		}
		part = &share{parent: tenant, index: -1}
		q.parts[*s] = part
	}
	part.permits++
	return part
}

// sweep forgets the tenants that have no requests. It does the same for the parts into which the
// requests of each tenant are divided, such as one for each bucket.
func (q *Queue) sweep() {
	used := map[*share]bool{}
	for key, part := range q.parts {
		if part.permits == 0 {
			delete(q.parts, key)
		} else {
			used[part.parent] = true
		}
	}
	for key, tenant := range q.tenants {
		if !used[tenant] {
			delete(q.tenants, key)
		}
	}

	// The threshold grows with the parts that remain, so that sweeps stay rare.
	q.sweepAt = 2*len(q.parts) + maxIdle
}
