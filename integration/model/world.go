package main

import (
	"container/heap"
	"fmt"
	"math/rand"
)

// The sizes are small, so that blocks, pages and log records are reused soon.
const (
	N           = 1000 // the unit of time for leases, in ms
	hostCount   = 3
	maxServices = 2
	keyCount    = 5  // keys in each service
	poolBlocks  = 12 // blocks in each pool file
	treePages   = 14 // cells for pages in each tree file
	rootSlots   = 4  // cells for roots in each tree file, which are used in turn
	logRecords  = 48 // records in each log, which is a ring

	faultsEnd = 300 * N          // the time after which no faults happen
	runEnd    = faultsEnd + 45*N // the time by which all services must have recovered
)

// World is one run: simulated time, the mount, the hosts, and their history.
type World struct {
	rand      *rand.Rand
	rules     Rules
	faults    int     // the bits of the fault classes that may happen
	intensity float64 // a factor for the frequency of faults in this run

	now    int64 // the true time, in ms
	events events
	issued int64 // how many events have been scheduled so far

	mount    mountKind
	hosts    [hostCount]*Host
	services []*Service

	history    []operation
	violations []string
	silent     bool // a client got a wrong reply: the history is not linearizable
	count      counts

	tracing bool
	trace   []string
}

// run simulates one seed, and returns the world with its violations and counts. faults has the bits
// of the fault classes that may happen.
func run(seed int64, rules Rules, faults int, tracing bool) *World {
	w := &World{rand: rand.New(rand.NewSource(seed)), rules: rules, faults: faults, tracing: tracing}
	w.intensity = []float64{0.5, 1, 2, 4}[w.random(4)]
	if w.chance(0.25) {
		// In a quarter of the runs, allow only these classes of faults, because few owners survive
		// a long pause if all faults can happen.
		w.faults &= faultPause | faultRestore | faultPower | faultCache | faultSlow | faultStuck
	}
	w.chooseMount()
	for i := range 1 + int(w.random(maxServices)) {
		w.services = append(w.services, newService(w, i))
	}
	w.beginHistory()
	for i := range w.hosts {
		w.hosts[i] = newHost(w, i)
		w.hosts[i].scheduleFaults()
	}
	// Schedule the faults that hit all hosts: power cuts of the storage, and stalls of the mount.
	// The second argument is the mean time between two of them.
	w.every(faultPower, 40*N, w.powerCut)
	w.every(faultPause, 200*N, w.stall)

	// Run the events in the order of their times. A few violations are enough to end the run early.
	const enoughViolations = 3
	for len(w.events) > 0 && len(w.violations) < enoughViolations {
		e := heap.Pop(&w.events).(event)
		if e.at > runEnd {
			break
		}
		w.now = e.at
		e.do()
	}
	if len(w.violations) == 0 {
		w.checkProgress()
	}
	w.checkHistory()
	return w
}

// checkProgress checks that each service has exactly one valid owner.
func (w *World) checkProgress() {
	for _, s := range w.services {
		owners := 0
		for _, h := range w.hosts {
			// Count the processes that serve the service, and whose lease has not passed its
			// deadline.
			if p := h.processes[s.id]; p != nil && p.serving && !p.lapsed() {
				owners++
			}
		}
		if owners != 1 {
			w.violation("svc%d: %d owners serve %dN after the faults stopped", s.id, owners, (runEnd-faultsEnd)/N)
		}
	}
}

// violation records that a checker has found an error.
func (w *World) violation(format string, args ...any) {
	s := fmt.Sprintf("%.3fs ", float64(w.now)/1000) + fmt.Sprintf(format, args...)
	w.violations = append(w.violations, s)
	w.logf("*** VIOLATION %s", s)
}

func (w *World) logf(format string, args ...any) {
	if w.tracing {
		w.trace = append(w.trace, fmt.Sprintf("%8.3fs ", float64(w.now)/1000)+fmt.Sprintf(format, args...))
	}
}

// random returns a number in [0, n).
func (w *World) random(n int64) int64 { return w.rand.Int63n(n) }

// chance is true with probability x.
func (w *World) chance(x float64) bool { return w.rand.Float64() < x }

// event is a call at a time. Events with the same time run in the order in which they were created.
type event struct {
	at, number int64
	do         func()
}

// after calls the function do once d ms of true time have passed.
func (w *World) after(d int64, do func()) {
	w.issued++
	heap.Push(&w.events, event{w.now + d, w.issued, do})
}

// events is a heap of events, with the earliest on top.
type events []event

func (e events) Len() int { return len(e) }
func (e events) Less(i, j int) bool {
	if e[i].at != e[j].at {
		return e[i].at < e[j].at
	}
	return e[i].number < e[j].number
}
func (e events) Swap(i, j int) { e[i], e[j] = e[j], e[i] }
func (e *events) Push(x any)   { *e = append(*e, x.(event)) }
func (e *events) Pop() any {
	last := len(*e) - 1
	x := (*e)[last]
	(*e)[last] = event{}
	*e = (*e)[:last]
	return x
}

// counts show whether a campaign has met the situations that it should test.
type counts [counterCount]int64

const (
	countFailovers = iota
	countAcknowledged
	countReads
	countLateIO // operations that landed after a newer owner had started to serve
	countInherited
	countProofs
	countUnlinked
	countCheckpoints
	countMoved
	countReused
	countPowerCuts
	countStaleReads  // ordinary reads that returned old content
	countSecondLooks // direct reads that found the right content after a wrong checksum
	countShortViews  // takeovers that first saw less of the log than was synced
	// countWarned counts the takeovers that found the log shorter than its owner had announced as
	// durable.
	countWarned
	countRefusals // takeovers that gave up because of a short log or an unreadable manifest
	countLapses   // lapses after which the owner went on
	countReplaced // directories that were replaced under a paused owner
	counterCount
)

var counterNames = [counterCount]string{
	"failovers", "acked", "reads", "late_io", "inherits", "proofs", "unlinks", "checkpoints", "moves",
	"reuses", "powercuts", "stale_reads", "second_looks", "short_views", "warned", "refusals", "lapses", "replaced",
}
