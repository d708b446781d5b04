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
	hurryBytes   = 1 << 20 // A group of this size starts a commit, even if all its records are lazy.
	keepBufBytes = 8 << 20 // the total size of the buffers that are kept for reuse
	// When there are many writers, every 8th commit waits for twice the expected number of them;
	// see gather.plan.
	probeEvery = 8

	// When there are many writers, a commit waits at least minQuiet for the next writer to arrive.
	minQuiet = 500 * time.Microsecond

	// While the storage is full, the pause between two tries doubles from firstRetry to lastRetry.
	firstRetry = 50 * time.Millisecond
	lastRetry  = time.Second
)

// gather decides when a commit starts, so that concurrent writers share it
// (docs/design/storage.md). A "waiter" is a record whose writer waits until it is durable, unlike a
// lazy record. gather is guarded by Log.mu.
type gather struct {
	maxDelay  time.Duration
	urgent    bool          // Somebody waits for a record in the queue.
	lazyUntil time.Time     // when the queued lazy records must be written; zero if there are none
	expect    float64       // estimated number of concurrent writers
	syncTime  time.Duration // average time of a write with its fdatasync
	sleeping  bool          // The committer is waiting on Log.kick.
	target    int           // the number of waiters for which the committer delays a commit; 0 if it does not
	rounds    uint32        // number of commits that were planned for three or more writers
}

// init takes the longest delay of a commit from the options. A negative one means no delay.
func (a *gather) init(o *Options) { a.maxDelay = max(o.MaxDelay, 0) }

// observe updates the estimates after a commit. waiters is the number of writers that the commit
// served, and queued is the number that arrived while it ran. The expected number of writers rises
// at once, but falls slowly.
func (a *gather) observe(waiters, queued int, took time.Duration) {
	seen := float64(waiters + queued)
	if seen > a.expect {
		a.expect = seen
	} else {
		a.expect -= (a.expect - seen) / 4
	}
	// Keep a moving average of the time of a commit.
	if a.syncTime == 0 {
		a.syncTime = took
	}
	a.syncTime += (took - a.syncTime) / 8
}

// plan returns the number of waiters that the next commit should collect (target), the longest
// total wait for them (budget), and the longest wait for the next one (quiet).
//
// The writers can split into two sets, each of which waits while the other commits. Then observe
// sees only half of them. So now and then plan asks for twice as many waiters. One such wait merges
// the two sets.
func (a *gather) plan() (target int, budget, quiet time.Duration) {
	// For one or two writers, wait no longer than a commit of their own would take.
	if a.expect < 3 {
		budget = min(a.maxDelay, max(a.syncTime, 100*time.Microsecond))
		return int(a.expect + 0.5), budget, budget // Adding 0.5 rounds to the nearest number.
	}
	target = int(a.expect + 0.5)
	a.rounds++
	if a.rounds%probeEvery == 0 {
		target *= 2
	}
	return target, a.maxDelay, max(2*a.syncTime, minQuiet)
}

// gatherLocked delays a commit to wait for more writers. The wait ends when as many writers as
// planned have arrived, when the time budget is used up, or when no further writer has arrived for
// a while. Mu is released during the wait. gatherLocked returns false if the log has stopped.
func (l *Log) gatherLocked(timer *time.Timer) bool {
	// "target" is the number of waiting writers to collect, "budget" is the longest wait for all of
	// them, and "quiet" is the longest wait for the next one.
	target, budget, quiet := l.gather.plan()
	waiters := l.waitersLocked()
	if target <= 1 || budget <= 0 || l.closing || waiters >= target {
		return true
	}
	l.gather.target = target
	defer func() { l.gather.target = 0 }()
	l.counters.delays.Add(1)
	last := l.opts.now() // when the latest writer arrived
	for end := last.Add(budget); waiters < target && !l.closing; {
		now := l.opts.now()
		left := min(end.Sub(now), last.Add(quiet).Sub(now))
		if left <= 0 {
			return true
		}
		if !l.sleepLocked(timer, left) || l.err != nil {
			return false
		}
		if current := l.waitersLocked(); current != waiters {
			waiters = current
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

// hurryLocked asks for a commit as soon as possible. It does not wake a committer that is still
// waiting for more writers, unless the log is closing.
func (l *Log) hurryLocked() {
	l.gather.urgent = true
	if !l.gather.sleeping {
		return
	}
	// The committer sleeps either because it has nothing to do, or because it waits until the
	// number of waiting writers reaches l.gather.target.
	isIdle := l.gather.target == 0
	if isIdle || l.closing || l.waitersLocked() >= l.gather.target {
		l.kickLocked()
	}
}

// lazyLocked is called after a lazy record, one for which nobody waits, was added to g. It makes
// sure that a commit starts within LazyDelay, or at once if g has become large.
func (l *Log) lazyLocked(g *group) {
	if l.gather.lazyUntil.IsZero() {
		l.gather.lazyUntil = l.opts.now().Add(l.opts.LazyDelay)
		// With a target of 0, the sleeping committer is idle and not waiting for more writers.
		if l.gather.sleeping && l.gather.target == 0 {
			l.kickLocked() // The committer must set its timer.
		}
	}
	if len(g.buf) >= hurryBytes {
		l.hurryLocked()
	}
}

// kickLocked wakes the committer goroutine.
func (l *Log) kickLocked() {
	pause.Wake(l.kick)
}

// commitLoop is the committer goroutine. It writes one group of records after the other, until the
// log stops or a write fails.
func (l *Log) commitLoop() {
	defer l.wg.Done()
	timer := time.NewTimer(time.Hour) // The duration does not matter, because sleepLocked resets the timer.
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
		g.begun = start
		g.ended = l.opts.now()
		l.finish(g)
	}
}

// sleepLocked lets the committer sleep until it is woken, d has passed, or the log stops. A d of 0
// means no time limit. Mu is released during the wait. It returns false if the log has stopped.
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

		// Sleep until somebody waits for a record (urgent), or the lazy records are due
		// (lazyUntil).
		if len(l.queue) == 0 {
			l.gather.urgent = false
			l.gather.lazyUntil = time.Time{}
		}
		if l.gather.urgent {
			break
		}
		var d time.Duration // 0 means no time limit.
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

	// Let more writers join. Then take the oldest group, and close it to further records (cut it),
	// unless it is closed already.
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

// write makes a group of records durable. While the storage is full, it keeps retrying. Each try
// writes the same bytes to the same offset, so the result of an earlier try does not matter.
func (l *Log) write(g *group) error {
	// Fill in the checksum of each record.
	for b := g.buf[g.headerBytes:]; len(b) > 0; {
		b = sealRecord(b, g.seg.seed)
	}
	err := l.tryWrite(g)
	retry := worker.Backoff{First: firstRetry, Max: lastRetry}
	for errors.Is(err, fault.NoSpace) {
		// Let the caller free space, and retry at once. The log counts as full only if that fails
		// too.
		if l.opts.OnFull != nil {
			l.opts.OnFull(err)
		}
		err = l.tryWrite(g)
		if !errors.Is(err, fault.NoSpace) {
			break
		}
		// Record that the storage is full. Give up if the log is closing, or StopWaiting was
		// called.
		if fail := l.noteFull(err); fail {
			return err
		}
		select {
		case <-time.After(retry.Next()):
		case <-l.stop:
			return err
		}
	}
	// l.full has the error of a full storage, from noteFull until a write succeeds.
	if l.full.Load() != nil && err == nil {
		l.log.Info("the storage takes records again")
		l.full.Store(nil)
	}
	return err
}

// noteFull records that the storage is full, so that Full returns err. It reports whether the log
// should fail now instead of waiting for room.
func (l *Log) noteFull(err error) (fail bool) {
	if l.full.Swap(&err) == nil {
		l.log.Warn("the storage is full: records wait for room", logkey.Error, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.signalRoomLocked() // Wake the callers that wait for a segment.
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

// tryWrite writes and syncs a group once.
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
	// If the log has failed meanwhile, fail wakes the group's waiters with the error.
	if l.err != nil {
		l.mu.Unlock()
		return
	}
	l.inflight = nil
	// Keep the group's buffer for reuse, unless too much memory is kept already.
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
	// Publish the LSN only after OnDurable, because Wait reads it without the lock and returns at
	// once.
	l.durable.Store(g.last)
	l.mu.Unlock()
	close(g.done)
}
