package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// unit is N, the unit of time of all leases.
const unit = time.Second

// profile is the lease profile of all processes. It is a little quicker than lease.Fast on purpose.
// A process that cannot read a claim then assumes that the claim has this profile too, and all time
// limits stay multiples of unit. The tests of package lease cover the longer wait for an unknown
// profile.
var profile = lease.Profile{N: unit - time.Microsecond}

// settings describe a run.
type settings struct {
	seed   uint64
	hosts  int
	faults time.Duration // how long there are faults; a calm time follows
	mutant string        // the broken rule; "" = none
	hint   hint          // makes some events more frequent
	trace  bool
}

// calm is how long a run goes on after its faults have stopped.
const calm = 45 * unit

// hint makes some faults or requests more frequent, so that rare situations occur soon. Runs
// without a mutant use every hint too.
type hint uint8

const (
	hintNone       hint = iota
	hintUploads         // in a cluster: uploads are completed and aborted at the same time
	hintConditions      // in a cluster: conditional writes to few keys
	hintDeletes         // in a cluster: deletes of few keys
	hintWrites          // in a cluster: writes during power cuts
	hintBreaks          // in a cluster: connections break
	hintCuts            // two hosts suspect a live owner, and there is a power cut when a claim lands
	hintReleases        // services are stopped cleanly and move to another host
	hintFreezes         // owners freeze during checkpoints and when claims land
	hintKills           // processes are killed
	hintReboots         // hosts crash and boot again immediately
	hintThaws           // owners freeze before they write a tree's root, see stopBeforeRoot
	hintClaims          // a process stops before its claim is durable, see stopBeforeClaim
	hintSleeps          // in a cluster: hosts of name servers stop during a takeover, see sleeper
	hintLate            // in a cluster: guards expire before entries are stored, see lateNames
	hintMoves           // in a cluster: slots move often
	hintCopies          // in a cluster: copies of large objects, which share their blocks, and deletions
	hintShort           // short leases and evictions, see short_test.go
	hints               // the number of hints
)

// counters count the events of runs.
type counters struct {
	ops, acked atomic.Int64 // "ops" counts the requests. "acked" counts the replies to them.
	failovers  atomic.Int64 // processes that have begun to serve
	// "inherited" counts the owners that have inherited files. "waits" counts the owners that have
	// waited for a former owner.
	inherited, waits atomic.Int64
	// late counts the I/O operations of dead processes, and lateAfter those among them that came
	// after a takeover.
	late, lateAfter atomic.Int64
	cuts            atomic.Int64 // power cuts of the storage
	// "full" counts the periods with a full disk. "short" counts the short writes.
	full, short atomic.Int64
	stale       atomic.Int64 // reads that got old bytes from a host's cache
	broken      atomic.Int64 // broken connections
	failed      atomic.Int64 // stores that had failed before their process died
	unchecked   atomic.Int64 // keys whose history was too hard to check
	observed    atomic.Int64 // states of keys that listings have shown

	checkpoints, orphans, moves atomic.Int64
}

// add adds the counters of a run.
func (c *counters) add(o *counters) {
	for _, p := range [...][2]*atomic.Int64{
		{&c.ops, &o.ops},
		{&c.acked, &o.acked},
		{&c.failovers, &o.failovers},
		{&c.inherited, &o.inherited},
		{&c.late, &o.late},
		{&c.lateAfter, &o.lateAfter},
		{&c.cuts, &o.cuts},
		{&c.stale, &o.stale},
		{&c.checkpoints, &o.checkpoints},
		{&c.waits, &o.waits},
		{&c.failed, &o.failed},
		{&c.unchecked, &o.unchecked},
		{&c.broken, &o.broken},
		{&c.observed, &o.observed},
		{&c.orphans, &o.orphans},
		{&c.full, &o.full},
		{&c.short, &o.short},
		{&c.moves, &o.moves},
	} {
		p[0].Add(p[1].Load())
	}
}

func (c *counters) String() string {
	return fmt.Sprintf("operations=%d replies=%d failovers=%d inherited=%d waited=%d checkpoints=%d "+
		"late_io=%d of_them_after_takeover=%d power_cuts=%d full=%d short_writes=%d stale_reads=%d "+
		"connections_broken=%d "+
		"keys_seen_in_lists=%d orphans_freed=%d slot_moves=%d not_decided=%d", c.ops.Load(), c.acked.Load(),
		c.failovers.Load(),
		c.inherited.Load(), c.waits.Load(), c.checkpoints.Load(), c.late.Load(), c.lateAfter.Load(),
		c.cuts.Load(), c.full.Load(), c.short.Load(), c.stale.Load(), c.broken.Load(), c.observed.Load(),
		c.orphans.Load(), c.moves.Load(), c.unchecked.Load())
}

// percentiles returns a text that describes the distribution of the gaps, in units of N. It sorts
// the slice in place.
func percentiles(gaps []time.Duration) string {
	if len(gaps) == 0 {
		return "none"
	}
	slices.Sort(gaps)
	at := func(p int) float64 { return float64(gaps[(len(gaps)-1)*p/100]) / float64(unit) }
	return fmt.Sprintf("half within %.1fN, 90 %% within %.1fN, 99 %% within %.1fN, the longest %.1fN", at(50), at(90),
		at(99), at(100))
}

// world is the state of one run: its storage, hosts, services and history.
type world struct {
	settings
	storage   *storage
	hosts     []*host
	svcs      []*service
	faultRate float64                   // multiplies the frequency of faults in this run
	pauses    bool                      // all hosts pause now and then
	endAt     atomic.Pointer[time.Time] // when the faults stop
	start     time.Time
	hist      history
	n         counters
	net       *network       // nil unless the run has a whole cluster
	site      *volume        // nil unless the run has a whole cluster
	wg        sync.WaitGroup // all goroutines of the run
	stop      chan struct{}  // closed when the run ends

	kinds map[string]int // number of checked operations by kind

	mu         sync.Mutex // guards the following fields
	rnd        *rand.Rand
	bad        []string // the violations
	traceLines []string // the lines of the trace
	halted     bool     // the channel "stop" has been closed

	readFailed atomic.Bool // the mount has answered a read with an I/O error
}

// service is a service directory and its processes.
type service struct {
	w      *world
	id     int
	sid    cluster.ServiceID // the service's id in a cluster; 0 outside of one
	dir    string
	newest atomic.Uint64 // the last generation that has served

	claimer   atomic.Pointer[process] // the last process that stopBeforeClaim has stopped
	suspected atomic.Int64            // when a live owner was last suspected, in Unix nanoseconds

	mu      sync.Mutex
	procs   []*process          // live processes in order of start
	ended   map[uint64]*process // ended processes by generation
	replyAt time.Time           // time of the last reply
	acked   time.Time           // time of the last acknowledged write
	// gaps has the times from the last reply of each owner until the next owner serves.
	gaps    []time.Duration
	objects []object // objects that clients know
}

// newRand returns a source of random numbers for a seed. It is independent of the world's own
// source.
func newRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0x72656164)) }

// is reports whether the run has this mutant.
func (w *world) is(mutant string) bool { return w.mutant == mutant }

// chance returns true with the probability p.
func (w *world) chance(p float64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rnd.Float64() < p
}

// below returns a random number from 0 to n-1.
func (w *world) below(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.rnd.IntN(n)
}

// duration returns a random duration below limit. Half of the time it stays below a sixth of the
// limit, so most durations are short.
func (w *world) duration(limit time.Duration) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.rnd.IntN(2) == 0 {
		limit /= 6
	}
	return time.Duration(w.rnd.Int64N(int64(limit)))
}

// end returns the time at which the run's faults stop.
func (w *world) end() time.Time { return *w.endAt.Load() }

func (w *world) setEnd(t time.Time) { w.endAt.Store(&t) }

// faulty reports whether the run is still in the period in which faults are injected.
func (w *world) faulty() bool { return time.Now().Before(w.end()) }

// fault returns a random duration for a fault that begins now. The fault ends with the faulty time
// at the latest.
func (w *world) fault(limit time.Duration) time.Duration {
	return min(w.duration(limit), max(time.Until(w.end()), 0))
}

// violation records an error that the run has found.
func (w *world) violation(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := fmt.Sprintf("%8.3fs ", time.Since(w.start).Seconds()) + fmt.Sprintf(format, args...)
	w.bad = append(w.bad, s)
	w.traceLines = append(w.traceLines, "*** "+s)
	if !w.halted {
		w.halted = true
		close(w.stop) // the first error ends the run
	}
}

// logf adds a line to the trace, if the run keeps one.
func (w *world) logf(format string, args ...any) {
	if !w.trace {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	line := fmt.Sprintf("%8.3fs ", time.Since(w.start).Seconds()) + fmt.Sprintf(format, args...)
	w.traceLines = append(w.traceLines, line)
}

// latency returns a random time after which an operation on the host's mount takes effect.
func (w *world) latency(h *host) time.Duration {
	slow := w.faulty() && time.Now().Before(h.slowUntil())
	w.mu.Lock()
	defer w.mu.Unlock()
	// Most operations are quick. While there are faults, one in 250 hangs for up to 16N, which is
	// longer than a lease.
	switch r := w.rnd.Float64(); {
	case slow && r < 0.5:
		return time.Duration(w.rnd.Int64N(int64(unit)))
	case r < 0.004 && time.Now().Before(w.end()):
		return time.Duration(w.rnd.Int64N(int64(16 * unit)))
	case r < 0.3:
		return time.Duration(w.rnd.Int64N(int64(unit / 20)))
	}
	return time.Duration(1 + w.rnd.Int64N(int64(unit/500)))
}

// sleep waits for d. It returns false at once if the run ends.
func (w *world) sleep(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-w.stop:
		return false
	}
}

// spawn runs f in a goroutine, for which the end of the run waits.
func (w *world) spawn(f func()) {
	w.wg.Add(1)
	go func() {
		defer w.wg.Done()
		f()
	}()
}

var quiet = slog.New(slog.DiscardHandler)

// simulate does one run of single services, and checks its history. It returns the world of that
// run.
func simulate(t *testing.T, s settings) *world {
	var w *world
	synctest.Test(t, func(t *testing.T) {
		w = newWorld(s)
		// In some of the runs without a hint, all hosts pause now and then.
		w.pauses = s.hint == hintNone && s.seed%4 == 1
		if w.pauses {
			w.faultRate /= 8 // with fewer other faults, owners live through the pauses
		}
		w.run(t.Context())
	})
	// Check the history, unless the run has a mutant and has noticed it already.
	if len(w.bad) == 0 || s.mutant == "" {
		bad, unchecked := w.hist.check()
		w.bad = append(w.bad, bad...)
		w.n.unchecked.Add(int64(unchecked))
	}

	// Count the checked operations by kind, for the report.
	w.kinds = make(map[string]int)
	for i := range w.hist.ops {
		if o := &w.hist.ops[i]; !o.void {
			w.kinds[kindNames[o.kind]]++
		}
	}
	return w
}

// newWorld returns a world with hosts and one or two services. Nothing runs yet.
func newWorld(s settings) *world {
	// The second seed of the generator is an arbitrary constant.
	w := &world{settings: s, stop: make(chan struct{}), start: time.Now(),
		rnd: rand.New(rand.NewPCG(s.seed, 0x6c65617365))}
	w.setEnd(w.start.Add(s.faults))
	w.faultRate = [...]float64{0.5, 1, 2, 4}[w.below(4)]
	if w.hint == hintClaims {
		w.faultRate /= 8 // with fewer other faults, suspected owners stay alive
	}
	w.storage = &storage{fs: memfs.New(), ids: make(map[string]uint64)}
	dirs := []string{"", "control", "control/hosts", "services"}
	for i := range s.hosts {
		h := &host{w: w, id: uint64(i + 1), up: true, local: memfs.New(), procs: make(map[*service]*process),
			seen: make(map[*service]time.Time)}
		h.rate = 1
		// Half of the clocks are fast or slow. They drift as much as allowed, because the extremes
		// find the most errors.
		if w.chance(0.5) {
			drift := 0.04
			if w.is(clockDrift) {
				drift = 0.25
			}
			// sign is 1 or -1.
			sign := float64(1 - 2*w.below(2))
			h.rate += drift * sign
		}
		// A fifth of the hosts run release 0.3.0, which has no short leases.
		h.endsAtDeadline = w.chance(0.2)
		h.short = w.hint == hintShort && !h.endsAtDeadline && w.chance(0.9)
		// h.base is what the host's clock shows at the start of the run.
		h.base = time.Duration(w.below(1000)) * time.Hour
		w.hosts = append(w.hosts, h)
		dirs = append(dirs, h.dir())
	}

	// Make one or two services, and then the directories of the hosts and services.
	for i := range 1 + w.below(2) {
		sv := &service{w: w, id: i, dir: fmt.Sprintf("services/08%014x", i+1), ended: make(map[uint64]*process)}
		w.svcs = append(w.svcs, sv)
		dirs = append(dirs, sv.dir, sv.dir+"/"+fsbackend.GenDir)
	}
	for _, d := range dirs {
		must.Do(w.storage.fs.MkdirAll(d))
	}
	for _, d := range dirs {
		must.Do(w.storage.fs.SyncDir(d))
	}
	for _, h := range w.hosts {
		h.registerBoot()
	}
	return w
}

// run starts everything and waits for the end of the run.
func (w *world) run(ctx context.Context) {
	for _, h := range w.hosts {
		for _, s := range w.svcs {
			w.spawn(func() { h.agent(ctx, s) })
		}
	}
	for _, s := range w.svcs {
		for range 4 {
			w.spawn(func() { s.client(ctx) })
		}
	}
	w.inject()
	// w.sleep returns false if the run has ended early.
	if w.sleep(w.faults + calm) {
		for _, s := range w.svcs {
			s.checkProgress(ctx)
		}
		w.halt()
	}
	w.killAll()
}

// halt ends the run: all sleeping goroutines wake up and return.
func (w *world) halt() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.halted {
		w.halted = true
		close(w.stop)
	}
}

// killAll kills every process and waits for all goroutines of the run.
func (w *world) killAll() {
	for _, s := range w.svcs {
		for _, p := range s.living() {
			p.kill("the run ends")
		}
	}
	w.wg.Wait()
	for _, h := range w.hosts {
		w.n.stale.Add(h.cache.StaleReads())
	}
}

// checkProgress runs long after the last fault. Each service must have one owner with recent
// acknowledged writes and an undamaged store.
func (s *service) checkProgress(ctx context.Context) {
	var owners []*process
	for _, p := range s.living() {
		if p.serving.Load() && p.isOwner() {
			owners = append(owners, p)
		}
	}
	s.mu.Lock()
	ago := time.Since(s.acked)
	s.mu.Unlock()
	switch {
	case len(owners) != 1:
		s.w.violation("service %d: %d owners serve %v after the faults stopped", s.id, len(owners), calm)
	case ago > 5*unit:
		s.w.violation(
			"service %d: the last acknowledged write is %v old, %v after the faults stopped",
			s.id,
			ago,
			calm,
		)
	default:
		p := owners[0]
		if !p.lockWriter() {
			return
		}
		defer p.unlockWriter()
		// No checkpoint may run during the check, so finish one first.
		err := p.engine.Checkpoint(ctx)
		if err == nil {
			err = p.engine.Check(ctx)
		}
		if err != nil {
			s.w.violation("service %d: check of generation %d: %v", s.id, p.gen.Load(), err)
		}
	}
}

// living returns the processes of the service that have not been cleaned up yet, oldest first.
func (s *service) living() []*process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]*process(nil), s.procs...)
}

// checkOwners checks that the service does not have two valid owners.
func (s *service) checkOwners() {
	var first *process
	for _, p := range s.living() {
		if !p.acquired.Load() || !p.valid() {
			continue
		}
		if first != nil {
			s.w.violation("service %d: generation %d on host %d and generation %d on host %d are both valid owners",
				s.id, first.gen.Load(), first.h.id, p.gen.Load(), p.h.id)
			return
		}
		first = p
	}
}
