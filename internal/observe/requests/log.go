package requests

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// keptBytes bounds the records of a gateway's failed and slow requests: about 10,000 usual ones.
// Their buffers can be twice as large.
const keptBytes = 3 << 20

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

// NewLog returns the log of a gateway of a volume. host is for people.
func NewLog(host string, volume uint64) *Log {
	return &Log{name: strings.ToLower(rand.Text()[:8]), host: host, volume: volume, begun: time.Now(),
		shares: map[shareKey]*queue{}}
}

// Name returns the name that answers have for this gateway.
func (l *Log) Name() string { return l.name }

// IsWatched reports whether the log also wants quick requests that have succeeded.
func (l *Log) IsWatched() bool { return l.watched.Load() }

// Add records a request that has just ended. It does not keep r.
func (l *Log) Add(r *Request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.watches) > 0 {
		l.dropIdleWatches(r.end())
		for _, w := range l.watches {
			w.add(r)
		}
	}
	if !r.Failed() && !r.IsSlow() {
		return
	}
	key := shareKey{r.AccountID, r.Status}
	share := l.shares[key]
	if share == nil {
		share = new(queue)
		l.shares[key] = share
	}
	l.kept += share.push(r)
	if l.kept > keptBytes {
		l.shrink()
	}
}

// shrink frees an eighth of the memory, so that it is rarely needed. It cuts all shares to one
// size. If the shares are so many that each has only one record, the oldest of these go.
func (l *Log) shrink() {
	const goal = keptBytes - keptBytes/8
	sizes := make([]int, 0, len(l.shares))
	for _, share := range l.shares {
		sizes = append(sizes, len(share.records))
	}
	slices.Sort(sizes)
	room := goal
	for len(sizes) > 1 && sizes[0] <= room/len(sizes) {
		room -= sizes[0]
		sizes = sizes[1:]
	}
	l.kept = 0
	for _, share := range l.shares {
		share.cut(room / len(sizes))
		l.kept += len(share.records)
	}
	if l.kept <= goal {
		return
	}
	keys := slices.SortedFunc(maps.Keys(l.shares), func(a, b shareKey) int {
		return cmp.Compare(recordTime(l.shares[a].records), recordTime(l.shares[b].records))
	})
	for ; l.kept > goal; keys = keys[1:] {
		l.kept -= len(l.shares[keys[0]].records)
		delete(l.shares, keys[0])
	}
}

// Answer returns what this gateway knows. A gateway of another volume knows nothing.
func (l *Log) Answer(q *Question) (a Answer) {
	if q.Volume != l.volume {
		return a
	}
	if q.Query.End {
		l.endWatch(q)
		return Answer{Gateways: []Gateway{{Name: l.name, Since: l.begun.UTC()}}}
	}
	if q.Query.Cursor != "" { // the first page had what is in memory
		return Answer{Gateways: []Gateway{{Name: l.name, Since: l.begun.UTC()}}}
	}
	var queues [][]byte
	since := l.begun
	if q.Query.Watch == "" {
		queues = l.sharesOf(&q.Scope)
	} else {
		var records []byte
		records, since = l.poll(q, &a)
		if since.IsZero() {
			return Answer{Full: true, Silent: []string{l.host + ": too many are watching"}}
		}
		queues = [][]byte{records}
	}
	found := newestMatches(queues, q, &a.Omitted)
	a.Requests = slices.Grow(a.Requests, len(found))
	for _, r := range found {
		r.showTo(q, l.host)
		a.Requests = append(a.Requests, *r)
	}
	a.Gateways = []Gateway{{Name: l.name, Since: since.UTC()}}
	return a
}

// newestMatches returns the newest records that fit a question, and counts the other ones that fit.
// It never keeps more than twice as many as it returns.
func newestMatches(queues [][]byte, q *Question, omitted *int64) []*Request {
	var found []*Request
	keepNewest := func() {
		slices.SortStableFunc(found, func(a, b *Request) int { return a.end().Compare(b.end()) })
		found = slices.Clone(newest(found, &q.Query, omitted))
	}
	m := newMatcher(q)
	for _, records := range queues {
		for ; len(records) > 0; records = records[recordSize(records):] {
			if r := readRecord(records); !r.end().Before(q.Query.Since) && m.matches(r) {
				found = append(found, r)
			}
			if len(found) > 2*q.Query.Most() {
				keepNewest()
			}
		}
	}
	keepNewest()
	return found
}

// sharesOf returns the records of the accounts in a scope.
func (l *Log) sharesOf(s *Scope) (queues [][]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, share := range l.shares {
		if s.Operator || key.account == s.Account {
			queues = append(queues, share.records)
		}
	}
	return queues
}

// queue has records, the oldest first. It never changes the bytes of a record, so an answer can
// read them without a lock and without a copy.
type queue struct{ records []byte }

// push returns the size of the new record.
func (q *queue) push(r *Request) int {
	before := len(q.records)
	q.records = appendRecord(q.records, r)
	return len(q.records) - before
}

// cut drops the oldest records until the rest fits into a size, and returns their number. The
// newest stays.
func (q *queue) cut(size int) (dropped int64) {
	rest := q.records
	for ; len(rest) > size && recordSize(rest) < len(rest); dropped++ {
		rest = rest[recordSize(rest):]
	}
	if dropped > 0 || cap(q.records) > 2*len(rest) {
		q.records = bytes.Clone(rest)
	}
	return dropped
}
