package requests

import (
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// keptBytes bounds the failed and slow requests of a gateway: about 8,000 usual ones.
const keptBytes = 4 << 20

// Log has the requests of one gateway. It is safe for concurrent use.
type Log struct {
	name, host string
	volume     uint64
	begun      time.Time
	watched    atomic.Bool // watches is not empty

	mu      sync.Mutex
	shares  map[shareKey]*queue // the failed and slow requests
	kept    int                 // bytes in shares
	watches []*watch
}

// shareKey divides the memory for failed and slow requests (rule 3).
type shareKey struct {
	account ID
	status  int
}

// record is a request that is not modified any more. Several queues can have it.
type record struct {
	Request
	bytes int
}

// NewLog returns the log of a gateway of a volume. host is for people.
func NewLog(host string, volume uint64) *Log {
	return &Log{name: strings.ToLower(rand.Text()[:8]), host: host, volume: volume, begun: time.Now(),
		shares: map[shareKey]*queue{}}
}

// Name returns the name that answers have for this gateway.
func (l *Log) Name() string { return l.name }

// IsWatched reports whether the log also wants quick requests that have succeeded.
func (l *Log) IsWatched() bool { return l.watched.Load() }

// Add records a request that has just ended.
func (l *Log) Add(request *Request) {
	r := &record{Request: *request}
	r.bytes = r.detach()
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.watches) > 0 {
		l.dropIdleWatches(r.end())
		for _, w := range l.watches {
			w.add(r)
		}
	}
	if r.Failed() || r.IsSlow() {
		l.keep(r)
	}
}

func (l *Log) keep(r *record) {
	key := shareKey{r.AccountID, r.Status}
	share := l.shares[key]
	if share == nil {
		share = new(queue)
		l.shares[key] = share
	}
	share.push(r)
	if l.kept += r.bytes; l.kept > keptBytes {
		l.shrink()
	}
}

// shrink frees an eighth of the memory, so that it is rarely needed. It cuts all shares to one
// size. If the shares are so many that each has only one record, the oldest of these go.
func (l *Log) shrink() {
	const goal = keptBytes - keptBytes/8
	sizes := make([]int, 0, len(l.shares))
	for _, share := range l.shares {
		sizes = append(sizes, share.bytes)
	}
	slices.Sort(sizes)
	room := goal
	for len(sizes) > 1 && sizes[0] <= room/len(sizes) {
		room, sizes = room-sizes[0], sizes[1:]
	}
	for _, share := range l.shares {
		for share.bytes > room/len(sizes) && len(share.records) > 1 {
			l.kept -= share.pop().bytes
		}
	}
	if l.kept <= goal {
		return
	}
	keys := make([]shareKey, 0, len(l.shares))
	for key := range l.shares {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b shareKey) int { return l.shares[a].newest().Compare(l.shares[b].newest()) })
	for ; l.kept > goal; keys = keys[1:] {
		l.kept -= l.shares[keys[0]].bytes
		delete(l.shares, keys[0])
	}
}

// Answer returns what this gateway knows. A gateway of another volume knows nothing.
func (l *Log) Answer(q *Question) (a Answer) {
	if q.Volume != l.volume {
		return a
	}
	var found []*record
	since := l.begun
	if q.Query.Watch == "" {
		found = l.search(q)
	} else if found, since = l.poll(q, &a); since.IsZero() {
		return Answer{Silent: []string{l.host + ": too many are watching"}}
	}
	a.Gateways = []Gateway{{Name: l.name, Since: since.UTC()}}
	for _, r := range newest(found, q.Query.Limit, &a.Omitted) {
		a.Requests = append(a.Requests, r.shownTo(&q.Scope, l.host))
	}
	return a
}

// search returns the failed and slow requests that fit, the oldest first.
func (l *Log) search(q *Question) []*record {
	var all []*record
	l.mu.Lock()
	for key, share := range l.shares {
		if q.Scope.Operator || key.account == q.Scope.Account {
			all = append(all, share.records...)
		}
	}
	l.mu.Unlock()
	m := newMatcher(q)
	all = slices.DeleteFunc(all, func(r *record) bool {
		return r.end().Before(q.Query.Since) || !m.matches(&r.Request)
	})
	slices.SortStableFunc(all, func(a, b *record) int { return a.end().Compare(b.end()) })
	return all
}

// queue has records, the oldest first.
type queue struct {
	records []*record
	bytes   int
}

func (q *queue) push(r *record) { q.records, q.bytes = append(q.records, r), q.bytes+r.bytes }

func (q *queue) pop() *record {
	r := q.records[0]
	q.records[0] = nil
	q.records, q.bytes = q.records[1:], q.bytes-r.bytes
	return r
}

func (q *queue) newest() time.Time { return q.records[len(q.records)-1].end() }
