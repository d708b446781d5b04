package s3

import (
	"io"
	"net/http"
	"os"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// These are the limits of what a request may cost when it stores nothing. The test checks them
// instead of CPU time, which depends on the machine.
const (
	// mostMemory limits the bytes in use at one time, not counting the request's body.
	mostMemory = 1 << 20

	// mostMerged replaces mostMemory for a listing that merges long keys from two name servers.
	mostMerged = 3 << 19

	// mostAllocated limits the bytes allocated in total. A document of 10,000 parts needs 21 MB,
	// and takes 50 ms.
	mostAllocated = 24 << 20

	// mostRecords limits the records that the name servers read.
	mostRecords = 55_000
)

// mostTries is how many times in a row a measurement must exceed its limit before the test fails.
const mostTries = 5

// expensive is a case of TestCosts: the most expensive known request of one kind, and its expected
// reply.
type expensive struct {
	name string
	ask
	status int
	code   string // the expected error code; "" for no error
	policy string // the policy that the bucket "ruled" gets before the request
	shows  string // the reply contains this text
	merges bool   // the memory limit is mostMerged instead of mostMemory

	// markers is the number of delete markers that a listing must skip. It may read each marker
	// once.
	markers uint64
}

// mostRecords returns how many records the name servers may read for this request. A listing may
// exceed the usual limit if it has more delete markers than that to skip.
func (e *expensive) mostRecords() uint64 {
	const besideMarkers = 1000
	return max(mostRecords, e.markers+besideMarkers)
}

func (e *expensive) mostMemory() uint64 {
	if e.merges {
		return mostMerged
	}
	return mostMemory
}

// cost is the CPU time, memory and number of records that one request used.
type cost struct {
	cpu                        time.Duration
	memory, allocated, records uint64
}

// TestCosts sends expensive requests to the gateway, in this process and without a connection, and
// checks what they cost. With OSTOR_COSTS=1 and -v it prints the costs, from which the limits in
// docs/reference/security.md come. It does not run in parallel, because other tests would add to
// the measured memory.
func TestCosts(t *testing.T) {
	longtest.Only(t, "collects garbage thousands of times")
	s := newSite(t, 2, 1)
	for _, e := range s.expensive() {
		if e.policy != "" {
			if got := s.do(ask{method: "PUT", target: "/ruled?policy", body: e.policy}); got.status != 204 {
				t.Fatalf("%s: the policy of %d bytes got %d %s", e.name, len(e.policy), got.status, got.body)
			}
		}
		c := s.costOf(&e)
		t.Logf("| %s | %d | %.1f | %d | %d |", e.name, len(e.body)>>10, c.cpu.Seconds()*1000, c.memory>>10, c.records)
		if c.memory > e.mostMemory() || c.allocated > mostAllocated || c.records > e.mostRecords() {
			t.Errorf("%s: %d bytes of memory, %d allocated, %d records", e.name, c.memory, c.allocated, c.records)
		}
	}
}

// costOf checks the reply to a request, and then repeats the request to measure its costs.
func (s *site) costOf(e *expensive) (c cost) {
	s.t.Helper()
	got := s.handle(s.direct(&e.ask), nil) // this first request also fills the caches
	if got.status != e.status || got.code() != e.code || !strings.Contains(got.body, e.shows) {
		s.t.Errorf("%s: got %d %.500s", e.name, got.status, got.body)
	}

	// If the costs are to be printed, the CPU time is the median of nine runs.
	runs := 1
	if os.Getenv("OSTOR_COSTS") != "" {
		runs = 9
	}
	times := make([]time.Duration, runs)
	for i := range times {
		c = s.workOf(e)
		times[i] = c.cpu
	}
	// The counters include what the servers do in the background, such as a checkpoint. That can
	// only add to a cost, so each cost that is too high is measured again.
	tooHigh := func() bool { return c.allocated > mostAllocated || c.records > e.mostRecords() }
	for try := 1; try < mostTries && tooHigh(); try++ {
		c = s.workOf(e)
	}
	slices.Sort(times)
	c.cpu = times[len(times)/2]
	c.memory = s.memoryOf(e)
	for try := 1; try < mostTries && c.memory > e.mostMemory(); try++ {
		c.memory = s.memoryOf(e)
	}
	return c
}

// workOf sends a request once, and returns all of its costs but the memory in use.
func (s *site) workOf(e *expensive) (c cost) {
	r := s.direct(&e.ask)
	var before, after runtime.MemStats
	// Collect garbage now, so that no collection starts in the middle of the request.
	runtime.GC()
	records := s.recordsRead()
	runtime.ReadMemStats(&before)
	begun := processTime()
	// Turn the measurement of memory in use off.
	s.handle(r, &memory{off: true})
	c.cpu = processTime() - begun
	runtime.ReadMemStats(&after)
	c.allocated = after.TotalAlloc - before.TotalAlloc
	c.records = s.recordsRead() - records
	return c
}

// memoryOf sends a request once, and returns the most memory that it used besides its body.
func (s *site) memoryOf(e *expensive) uint64 {
	r := s.direct(&e.ask)
	// Collect garbage once before the baseline is taken: a sync.Pool keeps its items until the
	// second collection.
	inUse()
	meter := &memory{base: inUse(), step: len(e.body) / 4}
	s.handle(r, meter)
	// Subtract the baseline and the body from the peak, without going below zero.
	return meter.most - min(meter.most, meter.base+uint64(len(e.body)))
}

// memory measures the peak of live heap memory during a request. It collects garbage whenever it
// measures. This happens while the request is blocked in reading its body or writing its reply, so
// the result is exact.
type memory struct {
	base, most uint64 // the live heap before the request, and its peak so far
	step       int    // bytes between two measurements
	left       int    // bytes until the next measurement
	off        bool   // turns the measurements off
}

// passed counts n bytes of the request or the reply, and measures the memory if a measurement is
// due.
func (m *memory) passed(n int) {
	if m == nil || m.off {
		return
	}
	m.left -= n
	if m.left <= 0 {
		m.left = max(m.step, 256<<10)
		m.most = max(m.most, inUse())
	}
}

// now makes a measurement due, so that the next call of memory.passed measures the memory.
func (m *memory) now() {
	if m != nil {
		m.left = 0
	}
}

// inUse returns the size of all objects on the heap that are still needed.
func inUse() uint64 {
	runtime.GC()
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// processTime returns the CPU time of this process.
func processTime() time.Duration {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // It fails only for invalid arguments.
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// recordsRead returns how many records the name servers have read.
func (s *site) recordsRead() (n uint64) {
	for _, ns := range s.cluster.Names {
		n += ns.Stats().Store.Steps
	}
	return n
}

// directReply is an http.ResponseWriter without a connection. During a measurement (m is not nil)
// it discards the body of the reply, which would otherwise count as memory of the request.
type directReply struct {
	header http.Header
	status int
	body   []byte
	m      *memory
}

func (w *directReply) Header() http.Header { return w.header }

func (w *directReply) WriteHeader(status int) {
	w.status = status
	w.m.now()
}

// Write keeps the body only if no memory is being measured. During a measurement, it counts the
// bytes instead.
func (w *directReply) Write(p []byte) (int, error) {
	if w.m == nil {
		w.body = append(w.body, p...)
	}
	w.m.passed(len(p))
	return len(p), nil
}

// directBody is a request body that lets m measure the memory while the gateway reads.
type directBody struct {
	io.ReadCloser
	m *memory
}

// Read counts the bytes of the request's body. At the end of the body, it always measures the
// memory.
func (b directBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		b.m.now()
	}
	b.m.passed(n)
	return n, err
}

// direct returns a signed request as the gateway gets it from its HTTP server.
func (s *site) direct(a *ask) *http.Request {
	s.t.Helper()
	r := s.request(*a)
	if !a.anonymous {
		r = s.signed(*a)
	}
	u, err := r.URL.Parse(s.gateway.URL + a.target)
	must.Succeed(s.t, err)
	r.URL = u
	r.Host = u.Host
	r.RequestURI = a.target
	r.RemoteAddr = "192.0.2.1:1"
	return r
}

// handle passes a request to the gateway without a connection. If m is not nil, it measures the
// memory meanwhile, and the answer has no body.
func (s *site) handle(r *http.Request, m *memory) answer {
	r.Body = directBody{r.Body, m}
	w := &directReply{header: http.Header{}, m: m}
	s.gateway.ServeHTTP(w, r)
	return answer{w.status, w.header, string(w.body)}
}
