package s3

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"sync/atomic"
	"testing"

	"ostor/internal/testkit/longtest"
)

// budget is what one request may cost. docs/reference/security.md promises these limits.
type budget struct {
	memory    uint64 // bytes in use at one time, not counting the body
	allocated uint64 // bytes allocated in total, as a stand-in for CPU time
	reply     int    // bytes in the reply
}

var (
	usualBudget = budget{memory: mostMerged, allocated: mostAllocated, reply: 256 << 10}
	// policyBudget is for a valid policy with thousands of values.
	policyBudget = budget{memory: 8 << 20, allocated: mostAllocated, reply: usualBudget.reply}
	// largeBudget is for the few routes whose valid input lists thousands of things.
	largeBudget = budget{memory: 16 << 20, allocated: 64 << 20, reply: 8 << 20}
	// rulesBudget is for a lifecycle configuration with 1,000 long rules.
	rulesBudget = budget{memory: 64 << 20, allocated: 256 << 20, reply: usualBudget.reply}
	// serialBudget is for requests whose concurrency the gateway limits to a few at a time.
	serialBudget = budget{memory: 64 << 20, allocated: 256 << 20, reply: 24 << 20}
)

// mostOfPage is the largest size in bytes of the reply to a successful GET, unless the route's
// budget allows more. Such a reply shows stored data, such as a page of the audit log.
const mostOfPage = 1 << 20

// memoryCap is the live heap size at which the process of TestFrugal panics, so that a wasteful
// route cannot exhaust the machine's memory.
const memoryCap = 512 << 20

// TestFrugal sends oversized, nested and repeated input to each route that a customer or a limited
// administrator can reach, and checks that each request stays within its budget. It takes the
// routes from the product's own tables (see frugalAPIs), so it covers a new route automatically.
//
// It runs in a process of its own, whose garbage collector stops the world. So the memory in use is
// exact after each collection, and no other test adds to it.
func TestFrugal(t *testing.T) {
	longtest.Only(t, "sends tens of thousands of large requests")
	const exact = "gcstoptheworld=1"
	// The first run of the test starts it again in a child process with gcstoptheworld=1.
	if os.Getenv("GODEBUG") != exact {
		t.Parallel()
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestFrugal$", "-test.v")
		child.Env = append(os.Environ(), "GODEBUG="+exact)
		out, err := child.CombinedOutput()
		if err != nil || !strings.Contains(string(out), "--- PASS: TestFrugal ") {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}

	// This part runs in the child process. Most of its time goes into garbage collections, so make
	// them rarer.
	debug.SetGCPercent(400)
	watchHeap(new(gcSentinel))
	for _, api := range frugalAPIs {
		t.Run(api.name, func(t *testing.T) {
			routes := api.routes(newFrugalSite(t))
			if len(routes) < api.atLeast {
				t.Fatalf("found only %d routes", len(routes))
			}
			requests := 0
			for _, r := range routes {
				requests += r.try(t)
			}
			t.Logf("%d requests to %d routes", requests, len(routes))
		})
	}
}

// route is one operation of an API, with the hostile inputs to send to it.
type route struct {
	name string
	// prepare, if set, creates what the requests need. An earlier route may have deleted it.
	prepare func()
	inputs  func(yield func(input) bool)
	request func(ask) *http.Request
	handler http.Handler
	budget  budget // the zero value means usualBudget
	refused bool   // the caller has no access, so the handler must not read the body
}

// input is a copy of a valid request in which one part, such as a header, is made costly to
// process.
type input struct {
	name string
	ask
}

// try sends the inputs of a route, and returns their number. It stops after a few failures.
func (r *route) try(t *testing.T) (requests int) {
	if r.prepare != nil {
		r.prepare()
	}
	failures := 0
	for in := range r.inputs {
		requests++
		excess := r.excess(&in)
		// Background work of the servers can only add to a cost, so measure again if the cost is
		// too high.
		for try := 1; try < mostTries && excess != ""; try++ {
			excess = r.excess(&in)
		}
		if excess == "" {
			continue
		}
		t.Errorf("%s, %s: %s", r.name, in.name, excess)
		failures++
		if failures == 3 {
			break
		}
	}
	return requests
}

// excess sends a request, and describes how it exceeded its budget. It returns "" if the request
// stayed within the budget.
func (r *route) excess(in *input) string {
	most := cmp.Or(r.budget, usualBudget)
	body := uint64(len(in.body))
	request := r.request(in.ask)
	before := heapMetric("/gc/heap/allocs:bytes")
	got := r.serve(request)
	allocated := heapMetric("/gc/heap/allocs:bytes") - before
	// A successful GET may return a whole page, which can be larger than other replies.
	if in.method == http.MethodGet && got.status == http.StatusOK {
		most.reply = max(most.reply, mostOfPage)
	}
	switch {
	case got.status == http.StatusInternalServerError:
		return "status 500: " + got.beginning
	case got.size > most.reply:
		return fmt.Sprintf("status %d with a reply of %d KiB", got.status, got.size>>10)
	// On a route whose caller has no access, the handler must refuse without reading the body.
	case r.refused && got.status == http.StatusForbidden && got.read > 0:
		return fmt.Sprintf("%d bytes of the body were read before the refusal", got.read)
	// The budget has two limits for memory: most.allocated for the total of all allocations, and
	// most.memory for the bytes in use at one time, besides the body.
	case allocated > most.allocated:
		return fmt.Sprintf("status %d after allocating %d KiB", got.status, allocated>>10)
	// the memory in use at one time cannot exceed the total of all allocations
	case allocated <= most.memory+body:
		return ""
	}

	// The total of allocated bytes is above the limit of memory in use, so it does not show whether
	// the peak was too. Send the request again, and measure the peak, which is slow.
	request = r.request(in.ask)
	// The peak is measured in steps of an eighth of the memory budget.
	if used := peakOf(most.memory/8, func() { r.serve(request) }); used > most.memory+body {
		return fmt.Sprintf("status %d after using %d KiB besides the body", got.status, (used-body)>>10)
	}
	// The body is part of the baseline of peakOf, so it must not be freed during the measurement.
	runtime.KeepAlive(in)
	return ""
}

// countedReply is an http.ResponseWriter that counts the bytes of a reply, and keeps only its
// beginning. It cancels the request if the reply is an endless event stream.
type countedReply struct {
	header       http.Header
	status, size int
	beginning    string
	read         int                // bytes that the handler read from the request's body
	leave        context.CancelFunc // cancels the request
}

// serve passes a request to the route's handler, and counts the bytes that the handler reads and
// writes. The size of the reply includes its headers.
func (r *route) serve(request *http.Request) *countedReply {
	ctx, leave := context.WithCancel(request.Context())
	defer leave()
	w := &countedReply{header: http.Header{}, status: http.StatusOK, leave: leave}
	request = request.WithContext(ctx)
	request.Body = countedBody{request.Body, &w.read}
	r.handler.ServeHTTP(w, request)
	for name, values := range w.header {
		w.size += len(name) + len(strings.Join(values, ""))
	}
	return w
}

func (w *countedReply) Header() http.Header    { return w.header }
func (w *countedReply) WriteHeader(status int) { w.status = status }

// Write counts the bytes of the reply and discards them. It keeps only the start of the first
// write, for error messages.
func (w *countedReply) Write(p []byte) (int, error) {
	if w.size == 0 {
		w.beginning = string(p[:min(len(p), 300)])
	}
	w.size += len(p)
	return len(p), nil
}

// Flush cancels the request if the reply is a stream of events, which would otherwise never end.
func (w *countedReply) Flush() {
	if w.header.Get("Content-Type") == "text/event-stream" {
		w.leave()
	}
}

type countedBody struct {
	io.ReadCloser
	read *int
}

func (b countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	*b.read += n
	return n, err
}

func heapMetric(name string) uint64 {
	sample := []metrics.Sample{{Name: name}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// heapPeak is the most memory that was in use after a collection.
var heapPeak atomic.Uint64

// gcSentinel is an object whose finalizer runs after each garbage collection.
type gcSentinel struct{ _ *int }

// watchHeap raises heapPeak to the size of the live heap, and panics if that exceeds memoryCap. It
// makes itself the finalizer of sentinel, so that it runs again after each garbage collection.
func watchHeap(sentinel *gcSentinel) {
	live := heapMetric("/gc/heap/live:bytes")
	if live > memoryCap {
		debug.SetTraceback("all") // the stacks of all goroutines show which route is to blame
		panic(fmt.Sprintf("%d MiB of memory are in use", live>>20))
	}
	if live > heapPeak.Load() {
		heapPeak.Store(live)
	}
	runtime.SetFinalizer(sentinel, watchHeap)
}

// peakOf returns the most memory that f uses at a time, above what was in use before. The memory is
// measured at each garbage collection. So peakOf has the runtime collect whenever the heap has
// grown by step bytes, or by one percent if that is more.
func peakOf(step uint64, f func()) uint64 {
	// Collect garbage once before the baseline is taken: a sync.Pool keeps its items until the
	// second collection.
	inUse()
	base := inUse()
	percent := max(int(100*step/base), 1)
	previous := debug.SetGCPercent(percent)
	defer debug.SetGCPercent(previous)
	heapPeak.Store(base)
	f()
	return heapPeak.Load() - base
}
