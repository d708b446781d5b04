package requests

import (
	"context"
	"slices"
	"time"

	"ostor/internal/fault"
)

// How often a watcher should ask, and after which time without a query its watch ends.
const (
	PollEvery = 250 * time.Millisecond
	WatchFor  = 15 * time.Second
)

// Bounds of what one watch keeps between two queries.
const (
	operatorBytes = 1 << 20
	accountBytes  = 128 << 10
	maxSenders    = 1000
)

// Bounds of the watches of one gateway. Operators and customers are counted apart, so customers
// cannot take the places of operators.
const (
	watchesOfOne = 8 // of one party

	// Beyond the shared places, only a party without a watch gets one. So those who use up their
	// watches lock out nobody else.
	sharedByOperators, ofAllOperators = 16, 48
	sharedByCustomers, ofAllCustomers = 64, 256
)

// ErrTooManyWatchers refuses a watch for which a gateway has no place.
var ErrTooManyWatchers = fault.New(fault.Busy, "too many are watching the requests: one account may have %d "+
	"watchers, or fewer while many accounts watch. End another ostor trace, mc admin trace or page Requests, and "+
	"try again", watchesOfOne)

// party is who shares watchesOfOne places. The users of an account who see only their own requests
// are a party apart, so they cannot lock out the account's administrators.
type party struct {
	operator, wholeAccount bool
	account                ID
}

func (s *Scope) party() party { return party{s.Operator, s.isAccount(), s.Account} }

// watch collects the requests for one watcher, between two of its queries.
type watch struct {
	matcher
	name         string
	begun, asked time.Time

	waiting queue
	missed  int64
	tally   tally
}

// tally counts the requests of a watch since its last query.
type tally struct {
	requests, failed, received, sent int64

	senders   map[Sender]int64
	durations map[int]int64
}

func (w *watch) add(r *Request) {
	if !w.matches(r) {
		return
	}
	most := accountBytes
	if w.scope.Operator {
		most = operatorBytes
	}
	w.waiting.push(r)
	if len(w.waiting.records) > most {
		w.missed += w.waiting.cut(most - most/4)
	}
	t := &w.tally
	t.requests++
	t.received += r.Received
	t.sent += r.Sent
	if r.Failed() {
		t.failed++
	}
	t.durations[step(r.Duration)]++
	if who := (Sender{Account: r.Account, User: r.User}); len(t.senders) < maxSenders || t.senders[who] > 0 {
		t.senders[who]++
	}
}

// poll returns the records of a watch and the time of its beginning, and fills the counts of a. It
// begins a watch that it does not know. Without room for that, the time is zero.
func (l *Log) poll(q *Question, a *Answer) ([]byte, time.Time) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropIdleWatches(now)
	w := l.findWatch(q, now)
	if w == nil {
		return nil, time.Time{}
	}
	found := w.waiting.records
	a.Omitted, a.Load = w.missed, w.tally.load(now.Sub(w.asked))
	if !q.Query.Keep {
		w.waiting = queue{}
		w.missed = 0
	}
	w.matcher = newMatcher(q)
	w.asked = now
	w.tally = tally{senders: map[Sender]int64{}, durations: map[int]int64{}}
	return found, w.begun
}

// findWatch returns the watch of a question, or a new one. It returns nil if there is no place for
// a new one, because no watch ever gives way to another.
func (l *Log) findWatch(q *Question, now time.Time) *watch {
	if i := slices.IndexFunc(l.watches, q.isFor); i >= 0 {
		return l.watches[i]
	}
	if !l.hasRoomFor(q.Scope.party()) {
		return nil
	}
	w := &watch{name: q.Query.Watch, begun: now, asked: now}
	l.watches = append(l.watches, w)
	l.watched.Store(true)
	return w
}

func (q *Question) isFor(w *watch) bool { return w.name == q.Query.Watch && w.scope == q.Scope }

func (l *Log) hasRoomFor(p party) bool {
	own := 0
	all := 0
	for _, w := range l.watches {
		if w.scope.party() == p {
			own++
		}
		if w.scope.Operator == p.operator {
			all++
		}
	}
	shared := sharedByCustomers
	most := ofAllCustomers
	if p.operator {
		shared = sharedByOperators
		most = ofAllOperators
	}
	if own == 0 {
		return all < most
	}
	return own < watchesOfOne && all < shared
}

// endWatch frees the place of a question's watch.
func (l *Log) endWatch(q *Question) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watches = slices.DeleteFunc(l.watches, q.isFor)
	l.watched.Store(len(l.watches) > 0)
}

func (l *Log) dropIdleWatches(now time.Time) {
	l.watches = slices.DeleteFunc(l.watches, func(w *watch) bool { return now.Sub(w.asked) > WatchFor })
	if len(l.watches) == 0 {
		l.watched.Store(false)
	}
}

func (t *tally) load(in time.Duration) Load {
	if t.requests == 0 || in <= 0 {
		return Load{}
	}
	rate := func(n int64) float64 { return float64(n) / in.Seconds() }
	l := Load{Requests: rate(t.requests), Failed: rate(t.failed), Received: rate(t.received), Sent: rate(t.sent),
		Senders: map[string]float64{}, Durations: t.durations}
	for who, n := range t.senders {
		l.Senders[who.String()] += rate(n)
	}
	return l
}

// endTimeout is how long a watcher that leaves waits for the gateways.
const endTimeout = time.Second

// EndWatch frees the places of a watch, also after ctx has ended. A gateway that does not hear of
// it frees its place after [WatchFor].
func EndWatch(ctx context.Context, name string, ask func(context.Context, *Query) (Answer, error)) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()
	_, _ = ask(ctx, &Query{Watch: name, End: true}) // an older version refuses the field
}
