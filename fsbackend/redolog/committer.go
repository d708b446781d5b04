package redolog

import (
	"errors"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// The committer writes records to the log. Invariants:
//
//  1. One group is written at a time, and groups are written in the order of their records. So the
//     durable records are a prefix of the log.
//  2. durable grows only after Datasync returned nil, and before the waiting callers are woken.
//  3. A group is in one segment. The first group of a segment also has the segment's header.

const (
	hurryBytes   = 1 << 20 // this many bytes of lazy records start a commit
	keepBufBytes = 8 << 20 // buffers with this many bytes together are kept for reuse
	probeEvery   = 8       // one plan out of this many waits for more writers than were seen

	minQuiet = 500 * time.Microsecond // shortest quiet time of plan

	firstRetry = 50 * time.Millisecond // pause between two tries while the storage is full; doubles up to lastRetry
	lastRetry  = time.Second
)

// gather decides when a commit starts (docs/design/storage.md). It is guarded by
// Log.mu.
type gather struct {
	maxDelay  time.Duration
	urgent    bool          // somebody waits for a record in the queue
	lazyUntil time.Time     // when lazy records must be written; zero = there are none
	expect    float64       // estimated number of concurrent writers
	syncTime  time.Duration // average time of a write with its fdatasync
	sleeping  bool          // the committer waits for kick
	target    int           // number of waiters that ends the delay; 0 = no delay runs
	rounds    uint32        // number of plans made
}

func (a *gather) init(o *Options) { a.maxDelay = max(o.MaxDelay, 0) }

// observe updates the estimates after a commit. The commit had records of waiters writers, and
// queued more came while it ran.
func (a *gather) observe(waiters, queued int, took time.Duration) {
	seen := float64(waiters + queued)
	if seen > a.expect {
		a.expect = seen
	} else {
		a.expect -= (a.expect - seen) / 4
	}
	if a.syncTime == 0 {
		a.syncTime = took
	}
	a.syncTime += (took - a.syncTime) / 8
}

// plan returns how many waiters the next commit should have, how long to wait for them at most
// (budget), and how long to wait when none comes (quiet).
//
// Writers can fall into two groups, each of which waits while the other commits. Then only half of
// them are seen. So now and then plan asks for twice as many waiters. One such wait joins the
// groups.
func (a *gather) plan() (target int, budget, quiet time.Duration) {
	if a.expect < 3 {
		budget = min(a.maxDelay, max(a.syncTime, 100*time.Microsecond))
		return int(a.expect + 0.5), budget, budget
	}
	target = int(a.expect + 0.5)
	a.rounds++
	if a.rounds%probeEvery == 0 {
		target *= 2
	}
	return target, a.maxDelay, max(2*a.syncTime, minQuiet)
}

// gatherLocked waits for more writers as planned. The wait ends when there are as many as expected,
// when the budget is used up, or when none came for the quiet time. Mu is released during the wait.
// It returns false when the log stopped.
func (l *Log) gatherLocked(timer *time.Timer) bool {
	target, budget, quiet := l.gather.plan()
	n := l.waitersLocked()
	if target <= 1 || budget <= 0 || l.closing || n >= target {
		return true
	}
	l.gather.target = target
	defer func() { l.gather.target = 0 }()
	l.counters.delays.Add(1)
	last := l.opts.now() // when the newest writer came
	for end := last.Add(budget); n < target && !l.closing; {
		now := l.opts.now()
		left := min(end.Sub(now), last.Add(quiet).Sub(now))
		if left <= 0 {
			return true
		}
		if !l.sleepLocked(timer, left) || l.err != nil {
			return false
		}
		if m := l.waitersLocked(); m != n {
			n = m
			last = l.opts.now()
		}
	}
	return true
}

// waitersLocked counts queued records that somebody waits for.
func (l *Log) waitersLocked() (n int) {
	for _, g := range l.queue {
		n += g.waiters
	}
	return n
}

// hurryLocked starts a commit as soon as possible.
func (l *Log) hurryLocked() {
	l.gather.urgent = true
	if l.gather.sleeping && (l.gather.target == 0 || l.closing || l.waitersLocked() >= l.gather.target) {
		l.kickLocked()
	}
}

// lazyLocked makes sure that the lazy record in g is written in time.
func (l *Log) lazyLocked(g *group) {
	if l.gather.lazyUntil.IsZero() {
		l.gather.lazyUntil = l.opts.now().Add(l.opts.LazyDelay)
		if l.gather.sleeping && l.gather.target == 0 {
			l.kickLocked() // so that the committer sets its timer
		}
	}
	if len(g.buf) >= hurryBytes {
		l.hurryLocked()
	}
}

func (l *Log) kickLocked() {
	pause.Wake(l.kick)
}

// commitLoop is the committer goroutine.
func (l *Log) commitLoop() {
	defer l.wg.Done()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		g := l.nextGroup(timer)
		if g == nil {
			return
		}
		start := l.opts.now()
		if err := l.write(g); err != nil {
			l.fail(err)
			return
		}
		g.begun, g.ended = start, l.opts.now()
		l.finish(g)
	}
}

// sleepLocked waits until kick is signalled, d has passed (0 = for ever) or the log stops. Mu is
// released during the wait. It returns false when the log stopped.
func (l *Log) sleepLocked(timer *time.Timer, d time.Duration) bool {
	var expired <-chan time.Time
	if d > 0 {
		timer.Reset(d)
		expired = timer.C
	}
	l.gather.sleeping = true
	l.mu.Unlock()
	ok := true
	select {
	case <-l.kick:
	case <-expired:
	case <-l.stop:
		ok = false
	}
	l.mu.Lock()
	l.gather.sleeping = false
	return ok
}

// nextGroup waits until a commit should begin and returns the group to write. It returns nil when
// the log stopped.
func (l *Log) nextGroup(timer *time.Timer) *group {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		if l.err != nil {
			return nil
		}
		if len(l.queue) == 0 {
			l.gather.urgent = false
			l.gather.lazyUntil = time.Time{}
		}
		if l.gather.urgent {
			break
		}
		var d time.Duration
		if !l.gather.lazyUntil.IsZero() {
			d = l.gather.lazyUntil.Sub(l.opts.now())
			if d <= 0 {
				break
			}
		}
		if !l.sleepLocked(timer, d) {
			return nil
		}
	}
	if !l.gatherLocked(timer) {
		return nil
	}
	g := l.queue[0]
	if !g.cut {
		l.cutLocked()
	}
	l.queue = l.queue[1:]
	if len(l.queue) == 0 {
		l.queue = nil
		l.gather.urgent = false
		l.gather.lazyUntil = time.Time{}
	}
	l.inflight = g
	return g
}

// write makes a group durable. While the storage is full, it tries again. It writes the same bytes
// to the same place each time, so the result of an earlier try does not matter.
func (l *Log) write(g *group) error {
	for b := g.buf[g.headerBytes:]; len(b) > 0; {
		b = sealRecord(b, g.seg.seed)
	}
	err := l.tryWrite(g)
	retry := worker.Backoff{First: firstRetry, Max: lastRetry}
	for errors.Is(err, fault.NoSpace) {
		if l.opts.OnFull != nil {
			l.opts.OnFull(err)
		}
		err = l.tryWrite(g)
		if !errors.Is(err, fault.NoSpace) {
			break
		}
		if fail := l.noteFull(err); fail {
			return err
		}
		select {
		case <-time.After(retry.Next()):
		case <-l.stop:
			return err
		}
	}
	if l.full.Load() != nil && err == nil {
		l.log.Info("the storage takes records again")
		l.full.Store(nil)
	}
	return err
}

// noteFull makes Full return err. It reports whether the log should fail now instead of waiting for
// room.
func (l *Log) noteFull(err error) (fail bool) {
	if l.full.Swap(&err) == nil {
		l.log.Warn("the storage is full: records wait for room", logkey.Error, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.signalRoomLocked() // wakes callers that wait for a segment
	return l.noWait || l.closing
}

// Full returns fault.NoSpace while the storage has no room for the records that are being written.
// The log tries again until there is room, so these records are not lost, but not durable either.
// Do not append more meanwhile.
func (l *Log) Full() error {
	if err := l.full.Load(); err != nil {
		return fault.Wrap(fault.NoSpace, *err, "redolog: the storage is full")
	}
	return nil
}

// StopWaiting makes the log fail when the storage is full, now or later, instead of waiting for
// room. Call it when the service ends.
func (l *Log) StopWaiting() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noWait = true
}

func (l *Log) tryWrite(g *group) error {
	if _, err := g.seg.file.WriteAt(g.buf, g.off); err != nil {
		return fault.Wrap(kindOf(err), err, "redolog: write records %d to %d to %s", g.first, g.last, g.seg.file.Name())
	}
	if err := g.seg.file.Datasync(); err != nil {
		return fault.Wrap(kindOf(err), err, "redolog: sync records %d to %d of %s", g.first, g.last, g.seg.file.Name())
	}
	return nil
}

// finish records that a group is durable, and wakes the callers that wait for it.
func (l *Log) finish(g *group) {
	took := g.ended.Sub(g.begun)
	l.counters.countCommit(took)
	l.counters.writtenBytes.Add(uint64(len(g.buf)))
	l.mu.Lock()
	if l.err != nil { // fail has woken them with the error
		l.mu.Unlock()
		return
	}
	l.inflight = nil
	if l.spareCap+cap(g.buf) <= keepBufBytes {
		l.spareBuf = append(l.spareBuf, g.buf)
		l.spareCap += cap(g.buf)
	}
	g.size = len(g.buf)
	g.buf = nil
	l.gather.observe(g.waiters, l.waitersLocked(), took)
	if l.opts.OnDurable != nil {
		l.opts.OnDurable(g.last)
	}
	l.durable.Store(g.last) // after OnDurable, because Wait reads it without the lock
	l.mu.Unlock()
	close(g.done)
}
