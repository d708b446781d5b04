package requests

import (
	"context"
	"slices"
	"time"

	"ostor/internal/fault"
)

// PollEvery is how often a watcher should poll. A watch expires if its watcher has not polled for
// WatchFor.
const (
	PollEvery = 250 * time.Millisecond
	WatchFor  = 15 * time.Second
)

// These limit what one watch keeps between two polls: the bytes of records for an operator and for
// an account, and the number of senders that are counted.
const (
	operatorBytes = 1 << 20
	accountBytes  = 128 << 10
	maxSenders    = 1000
)

// These limit the number of watches on one gateway. Operators and customers are counted separately,
// so customers cannot crowd out operators.
const (
	watchesPerParty = 8 // the limit for one party, such as the watchers of one account

	// Each pair has two limits for the watches of operators or of customers. Once the first limit
	// is reached, only a party that has no watch yet gets one. The second limit is absolute. So
	// parties with many watches cannot lock out the others.
	sharedByOperators, ofAllOperators = 16, 48
	sharedByCustomers, ofAllCustomers = 64, 256
)

// ErrTooManyWatchers is the error for a new watch when a gateway has reached its limit of watches.
var ErrTooManyWatchers = fault.New(fault.Busy, "too many are watching the requests: one account may have %d "+
	"watchers, or fewer while many accounts watch. End another ostor trace, mc admin trace or page Requests, and "+
	"try again", watchesPerParty)

// party is a group of watchers that share one limit on their watches. The users of an account who
// see only their own requests form a separate party, so they cannot lock out the account's
// administrators.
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

// add queues and counts a request if it matches the watch. If the queue is full, its oldest quarter
// is dropped.
func (w *watch) add(r *Request) {
	if !w.matches(r) {
		return
	}
	maxBytes := accountBytes
	if w.scope.Operator {
		maxBytes = operatorBytes
	}
	w.waiting.push(r)
	if len(w.waiting.records) > maxBytes {
		w.missed += w.waiting.cut(maxBytes - maxBytes/4)
	}

	// Count the request for the watcher's rates, even if its record is dropped later.
	t := &w.tally
	t.requests++
	t.received += r.Received
	t.sent += r.Sent
	if r.Failed() {
		t.failed++
	}
	t.durations[durationBucket(r.Duration)]++
	// Once maxSenders senders are known, only their requests are still counted by sender.
	if who := (Sender{Account: r.Account, User: r.User}); len(t.senders) < maxSenders || t.senders[who] > 0 {
		t.senders[who]++
	}
}

// poll returns the queued records of a question's watch, and the time at which that watch began. It
// also sets a.Omitted and a.Load. If the watch is unknown, poll starts it. If there is no room for
// a new watch, the returned time is zero.
func (l *Log) poll(q *Question, a *Answer) ([]byte, time.Time) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropIdleWatches(now)
	w := l.findWatch(q, now)
	if w == nil {
		return nil, time.Time{}
	}

	// Hand out what was collected. With Keep, the records stay for the next query.
	found := w.waiting.records
	a.Omitted = w.missed
	a.Load = w.tally.load(now.Sub(w.asked))
	if !q.Query.Keep {
		w.waiting = queue{}
		w.missed = 0
	}

	// Begin the next interval of the watch, with the filter of this query.
	w.matcher = newMatcher(q)
	w.asked = now
	w.tally = tally{senders: map[Sender]int64{}, durations: map[int]int64{}}
	return found, w.begun
}

// findWatch returns the watch of a question, and creates it if necessary. It returns nil if there
// is no room for a new watch. It never ends another watch to make room.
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

// isFor reports whether a question concerns w. The scope must match too, so that nobody can use
// another's watch by its name.
func (q *Question) isFor(w *watch) bool { return w.name == q.Query.Watch && w.scope == q.Scope }

// hasRoomFor reports whether a party, such as the watchers of one account, may start another watch.
func (l *Log) hasRoomFor(p party) bool {
	// Count the party's own watches, and all watches of its class: operators or customers.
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

	// A party's first watch is allowed until its class has "most" watches. Further watches are
	// allowed only up to the lower limit "shared", which leaves room for other parties.
	if own == 0 {
		return all < most
	}
	return own < watchesPerParty && all < shared
}

// endWatch removes the watch of a question.
func (l *Log) endWatch(q *Question) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watches = slices.DeleteFunc(l.watches, q.isFor)
	l.watched.Store(len(l.watches) > 0)
}

// dropIdleWatches removes the watches that nobody has polled for WatchFor. The caller must have
// locked l.mu.
func (l *Log) dropIdleWatches(now time.Time) {
	l.watches = slices.DeleteFunc(l.watches, func(w *watch) bool { return now.Sub(w.asked) > WatchFor })
	if len(l.watches) == 0 {
		l.watched.Store(false)
	}
}

// load turns the counts into rates per second. elapsed is the time in which they were collected.
func (t *tally) load(elapsed time.Duration) Load {
	if t.requests == 0 || elapsed <= 0 {
		return Load{}
	}
	rate := func(n int64) float64 { return float64(n) / elapsed.Seconds() }
	l := Load{Requests: rate(t.requests), Failed: rate(t.failed), Received: rate(t.received), Sent: rate(t.sent),
		Senders: map[string]float64{}, Durations: t.durations}
	for who, n := range t.senders {
		l.Senders[who.String()] += rate(n)
	}
	return l
}

// endTimeout is how long EndWatch waits for the gateways.
const endTimeout = time.Second

// EndWatch tells the gateways to end the named watch, even if ctx is cancelled already. A gateway
// that does not get the message drops the watch after [WatchFor].
func EndWatch(ctx context.Context, name string, ask func(context.Context, *Query) (Answer, error)) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTimeout)
	defer cancel()
	_, _ = ask(ctx, &Query{Watch: name, End: true}) // an older version refuses End, and lets the watch expire
}
