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
	// requestBytes is the memory of a held request with its connection, headers and stacks.
	// tlsBytes is what TLS adds. BenchmarkBoundHeld in integration/held compares both with the real
	// memory of the process.
	requestBytes = 32 << 10
	tlsBytes     = 16 << 10

	// checkEvery is how often the clients of held requests, and the state of the mount, are
	// checked.
	checkEvery = 500 * time.Millisecond
)

// Options configure a [Room].
type Options struct {
	Limit  time.Duration // how long a request may wait; with 0, no request is held
	Queue  *fair.Queue   // the queue that has admitted the requests
	Memory int64         // the memory limit of Queue, in bytes

	// Most is how many requests may be held, and must be at least 1. The limit exists because each
	// request needs an open file.
	Most int

	// HungUp reports whether the client of the request with this context has closed its connection.
	// If so, it should cancel that context, because calls that are under way do not watch Gone.
	HungUp func(context.Context) bool

	// Connectivity reports whether the file system hangs, and whether this host is cut off.
	Connectivity func() (stalled, cutOff bool)
}

// Room has the held requests of a gateway. It is a prometheus.Collector.
type Room struct {
	opts     Options
	began    time.Time
	outcomes *prometheus.CounterVec
	waits    prometheus.Histogram
	asleep   atomic.Int64 // how many requests wait for any service

	mu sync.Mutex
	// requests has the requests that the fair queue has set aside, now or at the last checkClients.
	requests       map[*Request]struct{}
	services       map[uint64]int // how many requests wait for each service; no value is 0
	checkScheduled bool           // a call of checkClients is scheduled
	closed         bool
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
	// Create the counter of each outcome, so that it is exported as 0 from the start.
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

// Len returns how many requests are held, or have stopped waiting but cannot yet rejoin the running
// requests in the fair queue.
func (m *Room) Len() int {
	n, _ := m.opts.Queue.Aside()
	return n
}

// Close ends the waits of all held requests, and lets no further request wait. It reports whether
// any request was held.
func (m *Room) Close() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	for r := range m.requests {
		r.wait.end()
	}
	return len(m.requests) > 0
}

// watch adds a request to those whose clients are checked periodically. The caller holds m.mu.
func (m *Room) watch(r *Request) {
	m.requests[r] = struct{}{}
	if !m.checkScheduled {
		m.checkScheduled = true
		time.AfterFunc(checkEvery, m.checkClients)
	}
}

// checkClients ends the waits of requests whose clients have left. It has to poll, because net/http
// notices a closed connection only after it has read the request's body.
func (m *Room) checkClients() {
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
		// Stop watching a request whose client has left, or that runs again.
		if left || !m.opts.Queue.IsAside(r.permit) {
			delete(m.requests, r)
		}
		m.mu.Unlock()
	}

	// Check again later if any request is still watched.
	m.mu.Lock()
	defer m.mu.Unlock()
	m.checkScheduled = len(m.requests) > 0
	if m.checkScheduled {
		time.AfterFunc(checkEvery, m.checkClients)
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
