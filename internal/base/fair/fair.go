// Package fair decides which request is worked on next, so that nobody can take a gateway away from
// the others.
//
// While processors are free, each request starts at once. Otherwise requests wait in a [Queue]. The
// next one belongs to the tenant with the fewest running requests, and among its parts to the one
// with the fewest. So a tenant who sends one request after the other hardly waits beside one with
// thousands of connections, and nobody needs settings. A long request counts for longer than a
// short one, so nobody has to guess what a request costs.
//
//	tenants          parts
//	user 7     ─┬─   bucket a    2 requests run, 1,900 wait
//	            └─   bucket b    1 runs
//	user 8     ───   bucket c    1 waits. It is the next, because nothing of user 8 runs
//	192.0.2.1  ───               1 runs. Nobody knows yet who sent it
//
// A request counts as running only while the gateway works on it, and not while it waits for its
// client or for a server that is away: see [Permit.Pause] and [Queue.SetAside]. A request that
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
	// queueTimeout bounds the queue of a part. When its first request has waited so long, it is
	// refused within a second. New ones are refused at once, because they would wait even longer.
	// Gateways believe that a name server has stopped when it says nothing for 5 s.
	queueTimeout = 3 * time.Second
	// polite is how long a transfer waits for its turn after a pause. Others may need what it
	// holds, so it goes on after that.
	polite = 20 * time.Millisecond
	// tickEvery is the time between two looks at the processors while requests wait.
	tickEvery = 2 * time.Millisecond
	// atOnce is how many requests of a tenant run on busy processors, while others have few.
	atOnce = 2

	maxIdle      = 8192     // shares without requests that a queue remembers
	requestBytes = 64 << 10 // memory of a request, with its connection and headers
)

// Sender says whose request it is. The tenant is the first of User, Public and Client that is set.
// The other fields divide its requests into parts.
type Sender struct {
	User    uint64 // the account that signed the request
	Public  uint64 // the owner of the bucket, when the request is anonymous
	Client  netip.Addr
	IAMUser uint64 // of the account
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
// they wait for the disk, and the more wait together, the less each costs.
const (
	Reads Kind = iota
	Writes
	kinds
)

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
	most  int         // requests that run at the same time
	bytes int64       // memory of all requests, also of waiting and paused ones
	least [kinds]int  // so many run even when the processors are busy
	busy  func() bool // work waits for a processor; nil = only most bounds the running requests
	look  func()      // lets the runtime look at the network, and calls looked then; nil = not needed

	mu       sync.Mutex
	all      share
	aside    asides
	running  [kinds]int
	tenants  map[Sender]*share
	parts    map[Sender]*share
	sweepAt  int // size of parts at which idle ones are dropped
	sequence uint64
	timer    *time.Timer // calls tick while requests wait
	ticking  bool
	looking  bool      // nothing starts until the runtime has looked at the network
	seen     time.Time // when it did
	expired  time.Time // when expire was last called
	awake    time.Time // when the process last ran while requests waited
	resumed  time.Time // when its last pause ended
}

// New returns a queue that lets at most most requests run at the same time. Together, all requests
// may need so many bytes of memory.
func New(most int, bytes int64) *Queue {
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	threads := runtime.GOMAXPROCS(0)
	return &Queue{
		most: most, bytes: bytes, least: [kinds]int{4 * threads, 128 * threads}, sweepAt: maxIdle,
		tenants: map[Sender]*share{}, parts: map[Sender]*share{},
		busy: func() bool {
			metrics.Read(runnable) // takes 0.1 µs
			return runnable[0].Value.Uint64() >= uint64(threads)
		},
	}
}

// WaitsForServers tells the queue that reads spend most of their time in other processes. Then more
// of them run on busy processors, because the more calls are sent together, the less each costs.
// Call it before the first request.
func (q *Queue) WaitsForServers() { q.least[Reads] *= 4 }

// NewFixed returns a queue for something of which there are n, such as connections. Requests wait
// for as long as their contexts allow.
func NewFixed(n int) *Queue {
	return &Queue{most: n, bytes: math.MaxInt64, sweepAt: maxIdle, tenants: map[Sender]*share{},
		parts: map[Sender]*share{}}
}

// WatchNetwork makes new requests seen while others wait: see [network]. Call it before the first
// request comes from a network.
func (q *Queue) WatchNetwork() { q.look = (&network{seen: q.looked}).look }

// Permit is the admission of one request to a queue. The zero value has none. Only one
// goroutine at a time may use it.
type Permit struct {
	queue  *Queue
	part   *share // nil = no permit
	kind   Kind
	bytes  int64
	paused bool
	waited time.Duration // for its turns

	// Under Queue.mu, because SetAside changes them:
	runs  bool   // it counts as running
	aside *aside // nil = it is not set aside
}

// Enter waits until it is the turn of the request. It returns ErrBusy, or the error of ctx. When
// the request has a permit already, it gives that back first: now more is known about its sender.
// A request that is set aside stays so, and does not wait.
func (p *Permit) Enter(ctx context.Context, q *Queue, s Sender, k Kind) error {
	q.mu.Lock()
	if p.aside != nil {
		p.part.permits--
		p.part = q.find(&s)
		p.kind = k
		q.aside.remove(p.aside)
		q.aside.add(p.aside, s.tenant())
		q.mu.Unlock()
		return nil
	}
	if p.part != nil {
		q.forget(p)
	}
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
	if tenant := part.above; (q.all.waiting == 0 || tenant.running < q.all.line[0].running) && q.free(tenant, k) {
		q.begin(part, k)
		p.runs = true
		q.mu.Unlock()
		return nil
	}
	if q.most == 0 || q.busy != nil && part.first != nil && q.overdue(part.first, time.Now()) {
		q.forget(p)
		q.mu.Unlock()
		return ErrBusy
	}
	w := q.join(part, k)
	q.mu.Unlock()
	itsTurn := p.awaitTurn(ctx, w)
	q.mu.Lock()
	defer q.mu.Unlock()
	if itsTurn {
		q.take(p)
		return nil
	}
	q.forget(p)
	return cmp.Or(ctx.Err(), ErrBusy)
}

// Reserve counts memory that the request will need until it leaves. A tenant may have as much as is
// left for all others. So one can take at most half, and there is always something left for the
// next.
func (p *Permit) Reserve(bytes int64) error {
	if p.part == nil || bytes <= 0 {
		return nil
	}
	q := p.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if p.aside != nil { // since the caller has looked; see Await
		q.aside.grow(p.aside, bytes)
	} else if !q.reserve(p.part, bytes) {
		return ErrBusy
	}
	p.bytes += bytes
	return nil
}

// Pause lets others run while the request waits for its client.
func (p *Permit) Pause() {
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

// Resume ends a pause. It waits for its turn, but not long. A request that is set aside does not
// wait, and joins the others again if there is ample room.
func (p *Permit) Resume() {
	if !p.paused {
		return
	}
	p.paused = false
	q := p.queue
	q.mu.Lock()
	defer q.mu.Unlock()
	if p.aside != nil && (q.all.waiting > 0 || q.all.running >= q.most/2 || !q.bringBack(p, 0)) {
		return
	}
	if q.all.waiting > 0 && q.running[p.kind] >= q.least[p.kind] {
		w := q.join(p.part, p.kind)
		q.mu.Unlock()
		itsTurn := await(q, w, time.After(polite))
		p.waited += time.Since(w.since)
		q.mu.Lock()
		if itsTurn {
			q.take(p)
			return
		}
	}
	q.begin(p.part, p.kind)
	q.take(p)
}

// Yield lets waiting requests run between two steps of a long request, and waits for its next turn
// like a new request. The request keeps its memory. Yield returns ErrBusy, or the error of ctx. The
// request should then end. A request that is set aside has no turn to give.
func (p *Permit) Yield(ctx context.Context) error {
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

// awaitTurn is await for a wait that the request's trace and [Permit.Waited] show.
func (p *Permit) awaitTurn(ctx context.Context, w *waiter) bool {
	span := trace.Of(ctx)
	begin := span.Now()
	itsTurn := await(p.queue, w, ctx.Done())
	span.Past("wait for a turn", begin).End(nil)
	p.waited += time.Since(w.since)
	return itsTurn
}

// Leave gives the permit back. It does nothing when there is none.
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

// reserve counts memory if the tenant may have it.
func (q *Queue) reserve(part *share, bytes int64) bool {
	if part.above.bytes+bytes > q.bytes-q.all.bytes-bytes || !q.fitsBoth(bytes) {
		return false
	}
	q.count(part, bytes)
	return true
}

// count counts memory of a tenant, and of all.
func (q *Queue) count(part *share, bytes int64) {
	part.above.bytes += bytes
	q.all.bytes += bytes
}

// take gives a request the turn that was begun for it. It passes the turn on if the request was set
// aside meanwhile.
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

// forget ends the permit of a request that does not wait for a turn.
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

// free reports whether one more request of a tenant may run.
func (q *Queue) free(tenant *share, k Kind) bool {
	n := q.running[k]
	least := q.least[k]
	return q.all.running < q.most && (q.busy == nil || n < least || tenant.running < atOnce && n < 4*least || !q.busy())
}

// admit lets waiting requests run while there is room.
func (q *Queue) admit() {
	if q.all.waiting == 0 || q.looking {
		return
	}
	if q.look != nil && time.Since(q.seen) > lookEvery {
		q.looking = true
		q.look()
		return
	}
	for q.all.waiting > 0 {
		tenant := q.all.line[0]
		part := tenant.line[0]
		w := part.first
		if !q.free(tenant, w.kind) {
			return
		}
		q.unlink(w)
		q.begin(part, w.kind)
		w.admitted <- true
	}
}

// looked is called when the runtime has looked at the network.
func (q *Queue) looked() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.looking = false
	q.seen = time.Now()
	q.admit()
}

// join adds a request to the end of the queue of a part. It may be its turn at once.
func (q *Queue) join(part *share, k Kind) *waiter {
	w := &waiter{part: part, kind: k, since: time.Now(), admitted: make(chan bool, 1)}
	part.push(w)
	q.sequence++
	for s := part; s != nil; s = s.above {
		if s.waiting == 0 {
			// Behind the others. Otherwise somebody with ever new addresses would always be first.
			s.sequence = q.sequence
		}
		s.waiting++
		s.sort()
	}
	q.admit()
	if q.all.waiting > 0 && !q.ticking && q.busy != nil {
		q.ticking = true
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
	if w.part == nil { // both came at the same time
		return <-w.admitted
	}
	q.unlink(w)
	return false
}

// tick looks at the processors again. They may be free although no request has ended, because the
// running ones wait for the disk.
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

// notePause notices that the process has paused, because the ticks have stopped for a second.
func (q *Queue) notePause(now time.Time) {
	if now.Sub(q.awake) > time.Second {
		q.resumed = now
	}
	q.awake = now
}

// expire refuses the requests that have waited for longest.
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
	for s := part; s != nil; s = s.above {
		s.waiting--
		s.sort()
	}
}

// begin counts a running request. Its shares go behind others that have as many.
func (q *Queue) begin(part *share, k Kind) {
	q.sequence++
	q.running[k]++
	for s := part; s != nil; s = s.above {
		s.running++
		s.sequence = q.sequence
		s.sort()
	}
}

func (q *Queue) end(part *share, k Kind) {
	q.running[k]--
	for s := part; s != nil; s = s.above {
		s.running--
		s.sort()
	}
}

// find returns the part of a sender, with one more permit.
func (q *Queue) find(s *Sender) *share {
	part := q.parts[*s]
	if part == nil {
		if len(q.parts) >= q.sweepAt {
			q.sweep()
		}
		of := s.tenant()
		tenant := q.tenants[of]
		if tenant == nil {
			tenant = &share{above: &q.all, at: -1}
			q.tenants[of] = tenant
		}
		part = &share{above: tenant, at: -1}
		q.parts[*s] = part
	}
	part.permits++
	return part
}

// sweep forgets the shares of those who have no requests.
func (q *Queue) sweep() {
	used := map[*share]bool{}
	for key, part := range q.parts {
		if part.permits == 0 {
			delete(q.parts, key)
		} else {
			used[part.above] = true
		}
	}
	for key, tenant := range q.tenants {
		if !used[tenant] {
			delete(q.tenants, key)
		}
	}
	q.sweepAt = 2*len(q.parts) + maxIdle
}
