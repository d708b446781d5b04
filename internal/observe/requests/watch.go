package requests

import (
	"slices"
	"time"
)

// How often a watcher should ask, and after which time without a query its watch ends.
const (
	PollEvery = 250 * time.Millisecond
	WatchFor  = 15 * time.Second
)

// Bounds of the watches of one gateway. Accounts cannot take the places of the operators.
const (
	watchesOfOne      = 8  // of the operators together, and of each account
	watchesOfAccounts = 64 // of all accounts together
	operatorBytes     = 1 << 20
	accountBytes      = 128 << 10
	maxSenders        = 1000
)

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
	if w.waiting.push(r); len(w.waiting.records) > most {
		w.missed += w.waiting.cut(most - most/4)
	}
	t := &w.tally
	t.requests, t.received, t.sent = t.requests+1, t.received+r.Received, t.sent+r.Sent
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
	found := slices.Clone(w.waiting.records)
	a.Omitted, a.Load = w.missed, w.tally.load(now.Sub(w.asked))
	if !q.Query.Keep {
		w.waiting, w.missed = queue{}, 0
	}
	w.matcher, w.asked = newMatcher(q), now
	w.tally = tally{senders: map[Sender]int64{}, durations: map[int]int64{}}
	return found, w.begun
}

// findWatch returns the watch of a question, or a new one. That replaces the watch of the same
// account that was not asked for the longest time, if the account has too many.
func (l *Log) findWatch(q *Question, now time.Time) *watch {
	var stalest *watch
	own, ofAccounts := 0, 0
	for _, w := range l.watches {
		if w.name == q.Query.Watch && w.scope == q.Scope {
			return w
		}
		if !w.scope.Operator {
			ofAccounts++
		}
		if w.scope.Operator == q.Scope.Operator && w.scope.Account == q.Scope.Account {
			if own++; stalest == nil || w.asked.Before(stalest.asked) {
				stalest = w
			}
		}
	}
	switch {
	case own >= watchesOfOne:
		l.watches = slices.DeleteFunc(l.watches, func(w *watch) bool { return w == stalest })
	case !q.Scope.Operator && ofAccounts >= watchesOfAccounts:
		return nil
	}
	w := &watch{name: q.Query.Watch, begun: now, asked: now}
	l.watches = append(l.watches, w)
	l.watched.Store(true)
	return w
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
