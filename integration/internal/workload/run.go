package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"ostor/internal/base/pause"
)

const (
	// sharedSlots is how many keys the clients of all gateways share at a time. A run keeps its
	// keys at numbered positions, called slots here. They have nothing to do with the slots of a
	// volume.
	sharedSlots = 8

	// keyLength is the number of requests after which a key is replaced by a new one. The old key
	// keeps its last value, which all later checks read.
	keyLength = 30

	// keyUnknown is the number of changes with an unknown outcome after which a key is replaced.
	// Each such change doubles the work of the linearizability checker.
	keyUnknown = 2

	// proofSteps is how many steps each client takes before the fault, and again after it, to show
	// that its gateway serves. A step is one operation on a key or a bucket.
	proofSteps = 5
)

// Run is the set of clients that send requests during one fault.
type Run struct {
	workload *Workload
	prefix   string             // starts the keys and the bucket names of this run
	abandon  context.CancelFunc // cancels the requests to the gateways that the fault hits
	stopping chan struct{}      // closed by Stop
	working  sync.WaitGroup     // waits for the clients of the gateways that the fault spares
	doomed   sync.WaitGroup     // waits for the clients of the gateways that the fault hits

	mu     sync.Mutex
	slots  map[int]object // the keys in use, by their positions
	made   int            // how many keys the run has made so far
	report Report
}

// Start starts the clients, and returns when all are at work. doomed has the numbers of the
// gateways that the fault will hit. The requests to these gateways count in the history, but not in
// the report.
func (w *Workload) Start(ctx context.Context, fault string, doomed ...int) *Run {
	w.runs++
	r := &Run{workload: w, prefix: fmt.Sprintf("run%d-", w.runs), stopping: make(chan struct{}),
		slots: map[int]object{}, report: Report{Fault: fault}}
	doomedCtx, abandon := context.WithCancel(ctx)
	r.abandon = abandon
	var begun sync.WaitGroup // waits until the clients are at work
	clients := uint64(0)
	newClient := func(gateway int) *client {
		clients++
		// Each client of each run gets its own stream of random numbers.
		c := w.client(gateway, uint64(w.runs)<<16|clients)
		// Only the clients of surviving gateways count in the report.
		if !slices.Contains(doomed, gateway) {
			c.run = r
		}
		return c
	}

	// Start the clients of each gateway: some for the shared keys, one for keys of its own, and one
	// for buckets.
	var survivors []int
	for g := range w.gateways {
		ctx := ctx
		group := &r.working
		if slices.Contains(doomed, g) {
			ctx = doomedCtx
			group = &r.doomed
		}
		// begin starts a client of this gateway that calls step in a loop.
		begin := func(step func(c *client) error) {
			c := newClient(g)
			// Start does not wait for the clients of a doomed gateway, which may be frozen already.
			hasBegun := func() {}
			// Only the clients of surviving gateways are in the group r.working.
			if group == &r.working {
				begun.Add(1)
				hasBegun = begun.Done
			}
			group.Go(func() { r.work(ctx, c, step, hasBegun) })
		}
		// The last argument of useKey is the position of a key. The shared keys have the positions
		// below sharedSlots.
		for range w.options.Sharers {
			begin(func(c *client) error { return c.useKey(ctx, r, c.rng.IntN(sharedSlots)) })
		}
		// Each gateway has two keys of its own, at the positions after those of the shared keys.
		begin(func(c *client) error { return c.useKey(ctx, r, sharedSlots+2*g+c.rng.IntN(2)) })
		if !slices.Contains(doomed, g) {
			survivors = append(survivors, g)
			begin(r.bucketSteps(ctx, g))
		}
	}

	// Start the slow transfers on the surviving gateways. Each download reads what the previous run
	// has uploaded.
	transfers := 0
	if !w.NoTransfers {
		transfers = w.options.Transfers
		w.uploads++
	}
	for i := range transfers {
		up := newClient(survivors[i%len(survivors)])
		down := newClient(survivors[(i+1)%len(survivors)])
		// w.uploads numbers the runs that have had transfers.
		run := w.uploads
		begun.Add(2)
		// Every second upload is a short one, which can end while the fault lasts.
		short := i%2 == 1
		r.working.Go(func() { up.uploadSlowly(ctx, largeKey(i, run), short, begun.Done) })
		r.working.Go(func() { down.downloadSlowly(ctx, largeKey(i, run-1), begun.Done) })
	}
	begun.Wait()
	return r
}

// work is the loop of one client, which calls step again and again with random pauses. It calls
// begun after the first proofSteps steps. Once the run is stopping, it takes proofSteps more steps,
// unless one of them fails.
func (r *Run) work(ctx context.Context, c *client, step func(*client) error, begun func()) {
	begun = sync.OnceFunc(begun)
	defer begun()

	// The variable "done" counts the steps, including the current one. The variable "left" counts
	// down the remaining steps, but only once the run is stopping.
	for done, left := 1, proofSteps; left > 0; done++ {
		rest := time.Duration(c.rng.Int64N(int64(r.workload.options.Rest)))
		err := step(c)
		if err != nil {
			rest = time.Second
		}
		if done == proofSteps {
			begun()
		}
		select {
		case <-r.stopping:
			left--
			if err != nil {
				return
			}
		default:
		}
		if pause.For(ctx, rest) != nil {
			return
		}
	}
}

// Stop ends the run, and returns its report. It waits until the surviving gateways have answered
// all pending requests, and a few more from each client. It then cancels the requests to the
// gateways that the fault has hit.
func (r *Run) Stop() Report {
	close(r.stopping)
	r.working.Wait()
	r.abandon()
	r.doomed.Wait()
	return r.report
}

// key returns the key that is in use at a position. It puts a new key there if the position has
// none, or if its key has had enough requests. The positions are spread over all buckets.
func (r *Run) key(position int) object {
	r.mu.Lock()
	o, ok := r.slots[position]
	r.mu.Unlock()
	if ok && !r.workload.history.isUsedUp(o) {
		return o
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	// Another client may have replaced the key while the lock was released.
	if r.slots[position] == o {
		r.made++
		r.slots[position] = object{Buckets[position%len(Buckets)], fmt.Sprintf("%s%d/%d", r.prefix, position, r.made)}
	}
	return r.slots[position]
}

// keys returns the keys that the run is using at the moment.
func (r *Run) keys() (all []object) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range r.slots {
		all = append(all, o)
	}
	return all
}

// count adds a request of a surviving gateway to the report.
func (r *Run) count(waited time.Duration, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.Requests++
	r.report.Longest = max(r.report.Longest, waited)
	if err != nil {
		r.report.Errors = append(r.report.Errors, fmt.Errorf("%s, after %.1f s: %w",
			time.Now().Format(time.TimeOnly), waited.Seconds(), err))
	}
}

// Report is what the clients of surviving gateways saw during a fault.
type Report struct {
	Fault    string
	Requests int
	Errors   []error
	Longest  time.Duration // the longest duration of a request that is not slow on purpose
}

// Table returns a heading, and a line for each report.
func Table(reports []Report) string {
	var text strings.Builder
	fmt.Fprintf(&text, "%-56s %8s %6s %12s\n", "fault", "requests", "errors", "longest wait")
	for _, r := range reports {
		fmt.Fprintf(&text, "%-56s %8d %6d %10.1f s\n", r.Fault, r.Requests, len(r.Errors), r.Longest.Seconds())
	}
	return text.String()
}

// Err returns an error with the first ten failed requests, or nil if none has failed.
func (r Report) Err() error {
	if len(r.Errors) == 0 {
		return nil
	}
	var first strings.Builder
	for _, err := range r.Errors[:min(len(r.Errors), 10)] {
		fmt.Fprint(&first, "\n\t", err)
	}
	return fmt.Errorf("%s: %d of %d requests failed:%s", r.Fault, len(r.Errors), r.Requests, &first)
}
