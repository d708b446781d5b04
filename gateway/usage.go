package gateway

import (
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/gateway/traffic"
	"ostor/internal/cluster"
)

// usage counts requests and bytes by bucket and by user. Clients can create any number of both, so
// it keeps at most maxUsage of each. When there are more, it drops those that were not used for the
// longest time, and adds their counts to usageOther. So a sum over all labels never falls. Counting
// a request takes two map lookups and no allocation.
//
// Only existing buckets and users with a valid signature are counted by name. Everything else is
// counted as usageOther.
//
//	ostor_s3gw_bucket_req_total{bucket,kind}         kind: get, put, list, delete, other
//	ostor_s3gw_bucket_bytes_total{bucket,direction}  bytes of bodies, in and out
//	ostor_s3gw_user_req_total{user,kind}             user: an id, or "anonymous"
//	ostor_s3gw_user_bytes_total{user,direction}
type usage struct {
	buckets usageTable[string]
	users   usageTable[cluster.UserID]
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
	} else {
		u.users.other.add(kind, in, out)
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
		k.Bucket, k.Created = c.bkt.Name, c.bkt.Created.Unix()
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

// counters are those of one name. They are added to under the read lock of the table, and moved to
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
	if c, ok = t.m[k]; !ok {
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

// drop moves the counters of an eighth of the names to t.other. It chooses those that were not used
// for the longest time. Dropping many at a time makes the search rare.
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

var (
	bucketRequests = prometheus.NewDesc("ostor_s3gw_bucket_req_total",
		"S3 requests by bucket and kind; _other: buckets that are not among the thousand last used, or do not exist.",
		[]string{"bucket", "kind"}, nil)
	bucketBytes = prometheus.NewDesc("ostor_s3gw_bucket_bytes_total",
		"Bytes of request (in) and reply (out) bodies by bucket.", []string{"bucket", "direction"}, nil)
	userRequests = prometheus.NewDesc("ostor_s3gw_user_req_total",
		"S3 requests by user and kind; _other: users that are not among the thousand last seen, and bad signatures.",
		[]string{"user", "kind"}, nil)
	userBytes = prometheus.NewDesc("ostor_s3gw_user_bytes_total",
		"Bytes of request (in) and reply (out) bodies by user.", []string{"user", "direction"}, nil)
)

// Describe implements prometheus.Collector.
func (u *usage) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{bucketRequests, bucketBytes, userRequests, userBytes} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (u *usage) Collect(ch chan<- prometheus.Metric) {
	u.buckets.collect(ch, bucketRequests, bucketBytes, func(name string) string { return name })
	u.users.collect(ch, userRequests, userBytes, func(id cluster.UserID) string {
		if id == 0 {
			return usageAnonymous
		}
		return id.String()
	})
}

func (t *usageTable[K]) collect(ch chan<- prometheus.Metric, requests, bytes *prometheus.Desc, label func(K) string) {
	var out []prometheus.Metric // sent without the lock, because the reader may be slow
	t.mu.RLock()
	for k, c := range t.m {
		out = c.metrics(out, requests, bytes, label(k))
	}
	out = t.other.metrics(out, requests, bytes, usageOther)
	t.mu.RUnlock()
	for _, m := range out {
		ch <- m
	}
}

// metrics appends the counters that are not zero.
func (c *counters) metrics(
	out []prometheus.Metric, requests, bytes *prometheus.Desc, label string,
) []prometheus.Metric {
	for i := range c.requests {
		if n := c.requests[i].Load(); n > 0 {
			m := prometheus.MustNewConstMetric(requests, prometheus.CounterValue, float64(n), label, classNames[i])
			out = append(out, m)
		}
	}
	for i, direction := range [...]string{"in", "out"} {
		if n := c.bytes[i].Load(); n > 0 {
			out = append(
				out, prometheus.MustNewConstMetric(bytes, prometheus.CounterValue, float64(n), label, direction))
		}
	}
	return out
}
