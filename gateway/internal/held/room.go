package held

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/internal/base/fair"
	"ostor/internal/cluster"
)

const (
	// requestBytes is the memory of a held request with its connection, headers and stacks, and
	// tlsBytes what TLS adds. BenchmarkBoundHeld in integration/held compares it with the process.
	requestBytes = 32 << 10
	tlsBytes     = 16 << 10

	// lookEvery is the time between two looks at the clients of held requests.
	lookEvery = 500 * time.Millisecond
)

// Options configure a [Room].
type Options struct {
	Limit  time.Duration // how long a request may wait; 0 = none does
	Queue  *fair.Queue   // in which the requests have their places
	Memory int64         // of Queue
	Most   int           // requests, because each needs an open file; at least 1
	// HungUp reports whether the client of the request with this context has closed its connection.
	// It should end that context then, because calls that are under way do not look at Gone.
	HungUp func(context.Context) bool
	// Connectivity reports whether the file system stands still, and whether this host is cut off.
	Connectivity func() (stalled, cutOff bool)
}

// Room has the held requests of a gateway. It is a prometheus.Collector.
type Room struct {
	opts     Options
	began    time.Time
	outcomes *prometheus.CounterVec
	waits    prometheus.Histogram
	asleep   atomic.Int64

	mu       sync.Mutex
	requests map[*Request]struct{} // that are set aside, or have just been
	services map[uint64]int        // how many requests wait for each; never 0
	looking  bool                  // the timer for look runs
	closed   bool
}

// The outcomes of held requests.
const (
	served     = "served"
	timedOut   = "timed_out"
	refused    = "refused"
	clientLeft = "client_left"
)

// NewRoom returns an empty Room.
func NewRoom(o Options) *Room {
	m := &Room{opts: o, began: time.Now(), requests: map[*Request]struct{}{}, services: map[uint64]int{},
		outcomes: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "ostor_s3gw_held_total",
			Help: "Held requests that have ended: served, timed_out, client_left, or refused (too many were waiting)."},
			[]string{"outcome"}),
		waits: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "ostor_s3gw_held_seconds",
			Help:    "Time for which a request was held.",
			Buckets: []float64{0.1, 0.5, 1, 2, 5, 10, 20, 30, 40, 50, 60, 150}})}
	for _, outcome := range []string{served, timedOut, refused, clientLeft} {
		m.outcomes.WithLabelValues(outcome)
	}
	return m
}

// Waiting returns how many requests wait for each service.
func (m *Room) Waiting() map[cluster.ServiceID]int {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make(map[cluster.ServiceID]int, len(m.services))
	for service, n := range m.services {
		all[cluster.ServiceID(service)] = n
	}
	return all
}

// Asleep returns how many requests wait for any service.
func (m *Room) Asleep() int64 { return m.asleep.Load() }

// Len returns how many requests are held, or have woken and not yet found room among the others.
func (m *Room) Len() int {
	n, _ := m.opts.Queue.Aside()
	return n
}

// Close ends the waits, and lets no request begin one. It reports whether there were any.
func (m *Room) Close() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	for r := range m.requests {
		r.wait.end()
	}
	return len(m.requests) > 0
}

// watch looks after the client of a request from now on. The caller has m.mu.
func (m *Room) watch(r *Request) {
	m.requests[r] = struct{}{}
	if !m.looking {
		m.looking = true
		time.AfterFunc(lookEvery, m.look)
	}
}

// look ends the waits of requests whose clients have left. net/http notices that only after it has
// read the body.
func (m *Room) look() {
	m.mu.Lock()
	all := slices.Collect(maps.Keys(m.requests))
	m.mu.Unlock()
	for _, r := range all {
		left := r.Err() != nil || m.opts.HungUp(r.Context)
		m.mu.Lock()
		if left {
			r.wait.left = true
			r.wait.end()
		}
		if left || !m.opts.Queue.IsAside(r.permit) {
			delete(m.requests, r)
		}
		m.mu.Unlock()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.looking = len(m.requests) > 0
	if m.looking {
		time.AfterFunc(lookEvery, m.look)
	}
}

// now returns the time since NewRoom.
func (m *Room) now() time.Duration { return time.Since(m.began) }

var (
	heldRequests = prometheus.NewDesc("ostor_s3gw_held_requests",
		"Requests that wait for a service that moves or pauses. A label of 16 zeros means the mount. The series "+
			"exists only while requests wait.",
		[]string{"waits_for"}, nil)
	heldBytes = prometheus.NewDesc("ostor_s3gw_held_bytes", "Memory that is counted for held requests.", nil, nil)
)

// Describe implements prometheus.Collector.
func (m *Room) Describe(ch chan<- *prometheus.Desc) {
	ch <- heldRequests
	ch <- heldBytes
	m.outcomes.Describe(ch)
	m.waits.Describe(ch)
}

// Collect implements prometheus.Collector.
func (m *Room) Collect(ch chan<- prometheus.Metric) {
	for service, n := range m.Waiting() {
		ch <- prometheus.MustNewConstMetric(heldRequests, prometheus.GaugeValue, float64(n), service.String())
	}
	_, bytes := m.opts.Queue.Aside()
	ch <- prometheus.MustNewConstMetric(heldBytes, prometheus.GaugeValue, float64(bytes))
	m.outcomes.Collect(ch)
	m.waits.Collect(ch)
}
