package gateway

import (
	"cmp"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"ostor/gateway/s3"
	"ostor/gateway/traffic"
	"ostor/internal/cluster"
	"ostor/internal/observe/accesslog"
	"ostor/internal/observe/requests"
	"ostor/internal/observe/trace"
)

// The last step records a finished request: in the metrics, in the traffic of its user and bucket,
// in its trace, for ostor trace, and in the access logs.

// recorder has the logs and traces in which finished requests are recorded, besides the metrics.
type recorder struct {
	accessLog   *slog.Logger      // nil = none
	accessLines *accesslog.Writer // nil = none
	tracer      *trace.Tracer     // nil = none
	traffic     *traffic.Log      // nil = none
	requests    *requests.Log     // nil = none
	warnedFull  atomic.Int64      // time of the last warning about a full storage, in ns since 1970
}

// recordState has the facts about one request that are kept for the logs and traces.
type recordState struct {
	span    *trace.Span        // nil if the request is not traced
	kmsTime atomic.Int64       // nanoseconds that the KMS has taken
	size    int64              // the size of the object in bytes; -1 if it is unknown
	copied  *copySource        // the source of a copy, set even if the copy is refused
	deleted []s3.DeletedObject // the results of DeleteObjects
}

// statusClientGone is the status in logs and metrics when the client left before the reply was
// complete.
const statusClientGone = 499

// finish counts and logs a request that has ended. start is when the request arrived.
func (g *Gateway) finish(c *call, start time.Time) {
	// Find when the request had arrived completely, and when its reply began.
	w := c.w
	replied := w.first
	if replied.IsZero() {
		replied = time.Now() // the request was cut off before its reply began
	}
	received := start
	if !c.body.End.IsZero() {
		received = c.body.End
	}

	// Choose the status that the logs and the metrics show.
	status := cmp.Or(c.result.status, w.status)
	if status == 0 { // no status was ever sent
		status = http.StatusInternalServerError
	}
	if c.clientLeft() {
		g.metrics.cancelled.Inc()
		status = min(status, statusClientGone) // a 5xx becomes 499, and is no error of the server
	}
	observed := status
	if c.limits.wereReached() {
		observed = http.StatusTooManyRequests // the 503 of a limit is no error of the server
	}

	// Count the request, and record that its access key was used.
	turnAround := max(replied.Sub(received), 0)
	g.metrics.observe(c.op, observed, turnAround, c.body.Bytes, w.bytes)
	g.metrics.usage.add(c, c.body.Bytes, w.bytes)
	g.countTraffic(c, status)
	if status < http.StatusMultipleChoices {
		g.readiness.NoteServed()
	}
	if c.sig != nil {
		key := c.sig.Credential.AccessKey
		if c.sig.Credential.Temporary {
			key = c.sig.Credential.Parent // the permanent key that has made the temporary one
		}
		if key != "" {
			g.accounts.Used(key)
		}
	}

	// Write the trace, the log of this process, and the access logs of the buckets.
	if c.record.span != nil {
		c.endSpan(status)
	}
	g.recordRequest(c, start, replied, status)
	if src := c.record.copied; src != nil && isLogged(src.target.bucket) {
		g.logCopySource(c, src, start, status)
	}
	if b := c.knownBucket(); isLogged(b) {
		g.logRequest(c, b, start, status, turnAround)
	}
}

// knownBucket returns the record of the request's bucket, or nil. If the request was refused before
// it had looked up its bucket, for example because of its signature, knownBucket takes the record
// from the cache.
func (c *call) knownBucket() *cluster.Bucket {
	if c.bkt == nil && c.bucket != "" {
		if known := c.g.buckets.find(c.bucket); known != nil {
			return known.b
		}
	}
	return c.bkt
}

// isLogged reports whether a bucket has an access log. b may be nil.
func isLogged(b *cluster.Bucket) bool { return b != nil && attr(b.Attrs, cluster.AttrLogging) != nil }

// observe counts a finished request. op is nil when the request was refused before its operation
// was known.
func (m *metrics) observe(op *operation, status int, latency time.Duration, in, out int64) {
	o := &m.operations[numberNone]
	if op != nil {
		o = &m.operations[op.number]
	}
	class := min(max(status/100, 2), 5) // the first digit of the status, from 2 to 5
	o.requests[class].Inc()
	if class == 5 {
		o.errors.Inc()
	}
	ms := float64(latency) / float64(time.Millisecond)
	o.latency.Observe(ms)
	// GetObject also has a histogram of its own.
	if o.get != nil {
		o.get.Observe(ms)
	}
	if in > 0 {
		m.in.Add(float64(in))
	}
	if out > 0 {
		m.out.Add(float64(out))
	}
}

// usage counts requests and bytes by bucket and by user. Clients can create any number of both, so
// it keeps at most maxUsage of each. When there are more, it drops the least recently used entries,
// and adds their counts to usageOther. So a sum over all labels never falls.
// Counting a request takes three map lookups and no allocation.
//
// Only existing buckets and users with a valid signature are counted by name. Everything else is
// counted as usageOther.
//
//	ostor_s3gw_bucket_req_total{bucket,kind}         kind: get, put, list, delete, other
//	ostor_s3gw_bucket_bytes_total{bucket,direction}  bytes of bodies, in and out
//	ostor_s3gw_user_req_total{user,kind}             user: an id, or "anonymous"
//	ostor_s3gw_user_bytes_total{user,direction}
//	ostor_s3gw_sender_req_total{sender,kind}         user is the account; sender is the user in it
//	ostor_s3gw_sender_bytes_total{sender,direction}
type usage struct {
	buckets usageTable[string]
	users   usageTable[cluster.UserID]
	senders usageTable[cluster.UserID]
}

const (
	maxUsage = 1000
	// usageOther cannot be a bucket's name, because none begins with an underscore.
	usageOther     = "_other"
	usageAnonymous = "anonymous" // the label for all anonymous requests
	directionIn    = 0
	directionOut   = 1
)

// add counts a finished request.
func (u *usage) add(c *call, in, out int64) {
	kind := classOther
	if c.op != nil {
		kind = c.op.class
	}
	if c.bkt != nil {
		u.buckets.add(c.bkt.Name, kind, in, out)
	} else {
		u.buckets.other.add(kind, in, out)
	}
	// A request whose sender is not known counts as "other".
	if c.sig != nil || c.who.anonymous {
		u.users.add(c.who.user, kind, in, out)
		u.senders.add(cmp.Or(c.who.iamUser, c.who.user), kind, in, out)
	} else {
		u.users.other.add(kind, in, out)
		u.senders.other.add(kind, in, out)
	}
}

// countTraffic counts a finished request in the traffic that the management API shows. A request
// that gets 403 counts for the bucket only if the bucket's owner has signed it.
func (g *Gateway) countTraffic(c *call, status int) {
	if g.recorder.traffic == nil || c.op == nil {
		return
	}
	k := traffic.Key{User: c.who.user}
	byOwner := c.bkt != nil && c.sig != nil && c.who.user == c.bkt.Owner
	countsForBucket := c.bkt != nil && (status != http.StatusForbidden || byOwner)
	if !countsForBucket && c.sig == nil { // there is neither a bucket nor a user to count for
		return
	}
	if countsForBucket {
		k.Bucket = c.bkt.Name
		k.Created = c.bkt.Created.Unix()
		k.Owner = c.bkt.Owner
	}

	// Count the bytes, and one request in the class of the operation.
	n := traffic.Counts{In: c.body.Bytes, Out: c.w.bytes}
	byClass := [classCount]*int64{
		classOther: &n.Other, classGet: &n.Get, classPut: &n.Put, classList: &n.List, classDelete: &n.Delete,
	}
	*byClass[c.op.class] = 1
	g.recorder.traffic.Count(k, n)
}

// usageTable has the counters by bucket or by user.
type usageTable[K comparable] struct {
	mu    sync.RWMutex
	m     map[K]*counters
	clock atomic.Uint64 // goes up with each insertion; the age of entries is measured by it
	other counters
}

// counters has the counts of one bucket or user. They are incremented under the read lock of their
// table. When the table evicts them, it adds them to usageTable.other under its write lock.
type counters struct {
	requests [classCount]atomic.Uint64
	bytes    [2]atomic.Uint64
	seen     atomic.Uint64 // the table's clock when these counters were last used
}

// add counts one request of a class, with the bytes that it has received and sent.
func (c *counters) add(kind class, in, out int64) {
	c.requests[kind].Add(1)
	if in > 0 {
		c.bytes[directionIn].Add(uint64(in))
	}
	if out > 0 {
		c.bytes[directionOut].Add(uint64(out))
	}
}

// add counts a request for k, a bucket or a user. Only the first request for k takes the write
// lock.
func (t *usageTable[K]) add(k K, kind class, in, out int64) {
	t.mu.RLock()
	c, ok := t.m[k]
	if ok {
		// Mark the entry as used, with t.clock, which counts insertions and so measures the age of
		// entries. Write only if the clock has moved, because many requests share the entry.
		if now := t.clock.Load(); c.seen.Load() != now {
			c.seen.Store(now)
		}
		c.add(kind, in, out)
	}
	t.mu.RUnlock()
	if ok {
		return
	}

	// Insert the entry, unless another request has just done so.
	t.mu.Lock()
	defer t.mu.Unlock()
	c, ok = t.m[k]
	if !ok {
		if len(t.m) >= maxUsage {
			t.drop()
		}
		if t.m == nil {
			t.m = make(map[K]*counters)
		}
		c = new(counters)
		t.m[k] = c
	}
	c.seen.Store(t.clock.Add(1))
	c.add(kind, in, out)
}

// drop removes an eighth of the entries, roughly the least recently used ones, and adds their
// counts to t.other. Dropping many at a time makes the search rare. The write lock must be held.
func (t *usageTable[K]) drop() {
	const keep = maxUsage - maxUsage/8
	now := t.clock.Load()
	// Drop the entries that are at least minAge insertions old, and halve that age until enough are
	// gone.
	for minAge := uint64(maxUsage); len(t.m) > keep; minAge /= 2 {
		for k, c := range t.m {
			if len(t.m) <= keep {
				return
			}
			if now-c.seen.Load() >= minAge {
				for i := range c.requests {
					t.other.requests[i].Add(c.requests[i].Load())
				}
				for i := range c.bytes {
					t.other.bytes[i].Add(c.bytes[i].Load())
				}
				delete(t.m, k)
			}
		}
	}
}
