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

// keptBytes limits the memory for the records of a gateway's failed and slow requests. It is enough
// for about 10,000 usual requests. The buffers that hold the records can be twice as large.
const keptBytes = 3 << 20

// Log keeps recent requests of one gateway in memory. It is safe for concurrent use.
type Log struct {
	name, host string
	volume     uint64
	begun      time.Time
	watched    atomic.Bool // the field "watches" is not empty; readable without mu

	mu      sync.Mutex
	shares  map[shareKey]*queue // the failed and slow requests, grouped by account and status
	kept    int                 // the size in bytes of all records in the map "shares"
	watches []*watch
}

// shareKey identifies a group of failed or slow requests. When memory is short, the largest groups
// lose records first, so that one client's errors cannot displace all others.
type shareKey struct {
	account ID
	status  int
}

// NewLog returns an empty log for a gateway of the given volume. host is the name of its host, for
// display.
func NewLog(host string, volume uint64) *Log {
	return &Log{name: strings.ToLower(rand.Text()[:8]), host: host, volume: volume, begun: time.Now(),
		shares: map[shareKey]*queue{}}
}

// Name returns the random name that identifies this gateway in answers.
func (l *Log) Name() string { return l.name }

// IsWatched reports whether anybody watches. Only then does the log need requests that are neither
// slow nor failed.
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

	// Every request was offered to the watches above. The log itself keeps only failed and slow
	// requests.
	if !r.Failed() && !r.IsSlow() {
		return
	}
	// The requests of one account with one status share a queue. When memory is short, the largest
	// queues lose records first.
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

// shrink frees an eighth of the memory at once, so that it rarely has to run. The records are
// grouped by account and status, and shrink cuts the largest groups down to a common size. If one
// record in each group is still too much, it deletes the oldest groups.
func (l *Log) shrink() {
	const goal = keptBytes - keptBytes/8

	// Find the common size to which the large groups of records are cut. Small groups stay whole,
	// and the large ones divide the remaining room equally. After the second loop, "sizes" has only
	// the large groups, so the common size is room / len(sizes).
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

	// Cut each group of records that is larger than the common size.
	l.kept = 0
	for _, share := range l.shares {
		share.cut(room / len(sizes))
		l.kept += len(share.records)
	}
	if l.kept <= goal {
		return
	}

	// Delete whole groups of records, beginning with the group that has the oldest record.
	keys := slices.SortedFunc(maps.Keys(l.shares), func(a, b shareKey) int {
		return cmp.Compare(recordTime(l.shares[a].records), recordTime(l.shares[b].records))
	})
	for ; l.kept > goal; keys = keys[1:] {
		l.kept -= len(l.shares[keys[0]].records)
		delete(l.shares, keys[0])
	}
}

// Answer returns the requests of this gateway that match a question. The answer is empty if the
// question is for another volume.
func (l *Log) Answer(q *Question) (a Answer) {
	if q.Volume != l.volume {
		return a
	}

	// A query that only ends a watch gets no requests.
	if q.Query.End {
		l.endWatch(q)
		return Answer{Gateways: []Gateway{{Name: l.name, Since: l.begun.UTC()}}}
	}
	// A later page of a search gets nothing, because the first page had all that is in memory.
	if q.Query.Cursor != "" {
		return Answer{Gateways: []Gateway{{Name: l.name, Since: l.begun.UTC()}}}
	}

	// The records come from the kept failed and slow requests, or from the query's watch. The
	// variable "since" is when the log or the watch began.
	var queues [][]byte
	since := l.begun
	if q.Query.Watch == "" {
		queues = l.sharesOf(&q.Scope)
	} else {
		var records []byte
		records, since = l.poll(q, &a)
		if since.IsZero() { // there is no room for a new watch
			return Answer{Full: true, Silent: []string{l.host + ": too many are watching"}}
		}
		queues = [][]byte{records}
	}
	// Take the newest matches up to the query's limit, and remove from each what the user who asks
	// may not see.
	found := newestMatches(queues, q, &a.Omitted)
	a.Requests = slices.Grow(a.Requests, len(found))
	for _, r := range found {
		r.showTo(q, l.host)
		a.Requests = append(a.Requests, *r)
	}
	a.Gateways = []Gateway{{Name: l.name, Since: since.UTC()}}
	return a
}

// newestMatches returns the newest records that match a question, up to its limit, and adds the
// number of older matches to *omitted. It never holds more than twice the limit in memory.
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

// sharesOf returns the kept records of the accounts in a scope, in one slice for each group.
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

// queue is a sequence of encoded records, the oldest first. It never changes the bytes of a record,
// so an answer can read them without a lock and without a copy.
type queue struct{ records []byte }

// push appends the record of a request, and returns the record's size.
func (q *queue) push(r *Request) int {
	before := len(q.records)
	q.records = appendRecord(q.records, r)
	return len(q.records) - before
}

// cut drops the oldest records until the rest fits into size bytes, and returns how many it has
// dropped. It always keeps the newest record.
func (q *queue) cut(size int) (dropped int64) {
	rest := q.records
	for ; len(rest) > size && recordSize(rest) < len(rest); dropped++ {
		rest = rest[recordSize(rest):]
	}

	// Copy the rest, to free the memory of dropped records or of a buffer that is much too large.
	if dropped > 0 || cap(q.records) > 2*len(rest) {
		q.records = bytes.Clone(rest)
	}
	return dropped
}
