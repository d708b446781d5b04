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

// recorder has the places where finished requests are recorded, besides the metrics.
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
	size    int64              // of the object; -1 if it is unknown
	copied  *copySource        // the source of a copy, which also its refusals name
	deleted []s3.DeletedObject // the results of DeleteObjects
}

// statusClientGone is the status in logs and metrics when the client left before the reply was
// complete.
const statusClientGone = 499

// finish counts and logs a request.
func (g *Gateway) finish(c *call, start time.Time) {
	w := c.w
	replied := w.first
	if replied.IsZero() {
		replied = time.Now() // cut off before a reply
	}
	received := start
	if !c.body.End.IsZero() {
		received = c.body.End
	}
	status := cmp.Or(c.result.status, w.status)
	if status == 0 {
		status = http.StatusInternalServerError
	}
	if c.clientLeft() {
		g.metrics.cancelled.Inc()
		status = min(status, statusClientGone) // not counted as an error of the server
	}
	observed := status
	if c.limits.wereReached() {
		observed = http.StatusTooManyRequests // the server has no problem
	}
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
			key = c.sig.Credential.Parent
		}
		if key != "" {
			g.accounts.Used(key)
		}
	}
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

// knownBucket returns the record of the request's bucket, or nil. A request that was refused early,
// maybe because of its signature, gets the cached one.
func (c *call) knownBucket() *cluster.Bucket {
	if c.bkt == nil && c.bucket != "" {
		if known := c.g.buckets.find(c.bucket); known != nil {
			return known.b
		}
	}
	return c.bkt
}

func isLogged(b *cluster.Bucket) bool { return b != nil && attr(b.Attrs, cluster.AttrLogging) != nil }

// observe counts a finished request. op is nil when the request was refused before its operation
// was known.
func (m *metrics) observe(op *operation, status int, latency time.Duration, in, out int64) {
	o := &m.operations[numberNone]
	if op != nil {
		o = &m.operations[op.number]
	}
	class := min(max(status/100, 2), 5)
	o.requests[class].Inc()
	if class == 5 {
		o.errors.Inc()
	}
	ms := float64(latency) / float64(time.Millisecond)
	o.latency.Observe(ms)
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
// it keeps at most maxUsage of each. When there are more, it drops the entries that were not used
// for the longest time, and adds their counts to usageOther. So a sum over all labels never falls.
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
	maxUsage       = 1000
	usageOther     = "_other" // no bucket name can begin with an underscore
	usageAnonymous = "anonymous"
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
	if c.sig != nil || c.who.anonymous {
		u.users.add(c.who.user, kind, in, out)
		u.senders.add(cmp.Or(c.who.iamUser, c.who.user), kind, in, out)
	} else {
		u.users.other.add(kind, in, out)
		u.senders.other.add(kind, in, out)
	}
}

// countTraffic counts a finished request for the management API. Refused requests of others do not
// count for a bucket.
func (g *Gateway) countTraffic(c *call, status int) {
	if g.recorder.traffic == nil || c.op == nil {
		return
	}
	k := traffic.Key{User: c.who.user}
	if c.bkt != nil && (status != http.StatusForbidden || c.sig != nil && c.who.user == c.bkt.Owner) {
		k.Bucket, k.Created, k.Owner = c.bkt.Name, c.bkt.Created.Unix(), c.bkt.Owner
	} else if c.sig == nil {
		return
	}
	n := traffic.Counts{In: c.body.Bytes, Out: c.w.bytes}
	*[classCount]*int64{&n.Other, &n.Get, &n.Put, &n.List, &n.Delete}[c.op.class] = 1
	g.recorder.traffic.Count(k, n)
}

// usageTable has the counters by bucket or by user.
type usageTable[K comparable] struct {
	mu    sync.RWMutex
	m     map[K]*counters
	clock atomic.Uint64 // counts insertions
	other counters
}

// counters belong to one name. They are added to under the read lock of the table, and moved to
// usageTable.other under the write lock.
type counters struct {
	requests [classCount]atomic.Uint64
	bytes    [2]atomic.Uint64
	seen     atomic.Uint64 // the table's clock when it was last used
}

func (c *counters) add(kind class, in, out int64) {
	c.requests[kind].Add(1)
	if in > 0 {
		c.bytes[directionIn].Add(uint64(in))
	}
	if out > 0 {
		c.bytes[directionOut].Add(uint64(out))
	}
}

func (t *usageTable[K]) add(k K, kind class, in, out int64) {
	t.mu.RLock()
	c, ok := t.m[k]
	if ok {
		if now := t.clock.Load(); c.seen.Load() != now {
			c.seen.Store(now)
		}
		c.add(kind, in, out)
	}
	t.mu.RUnlock()
	if ok {
		return
	}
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

// drop moves the counters of an eighth of the names to t.other. It chooses the entries that were
// not used for the longest time. Dropping many at a time makes the search rare.
func (t *usageTable[K]) drop() {
	now := t.clock.Load()
	// Ages are counted in insertions.
	for limit := uint64(maxUsage); len(t.m) > maxUsage-maxUsage/8; limit /= 2 {
		for k, c := range t.m {
			if len(t.m) <= maxUsage-maxUsage/8 {
				return
			}
			if now-c.seen.Load() >= limit {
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
