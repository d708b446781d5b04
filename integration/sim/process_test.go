package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/lease"
	"ostor/fsbackend/store"
	"ostor/internal/fault"
	"ostor/internal/rpc"
	"ostor/nameserver"
	"ostor/objserver"
)

// process is one process of a service on a host, with a lease and a store.
type process struct {
	w     *world
	h     *host
	s     *service
	boot  uint64
	claim string // the name of the process's claim, even before that is durable
	inode uint64 // the claim's id in storage.ids; guarded by the lock of the storage
	// silent is how long the former owner had been silent when this process started.
	silent time.Duration
	served uint64 // the newest generation that has served, according to the volume
	fs     *procFS
	ctx    context.Context
	cancel context.CancelFunc

	dead     chan struct{}
	once     sync.Once
	stopping chan struct{}
	stopOnce sync.Once
	why      string // why the process has died; set before dead is closed

	gen                         atomic.Uint64 // the lease's generation; 0 before the process has one
	acquired, serving, released atomic.Bool
	waited                      bool          // Acquire has had to wait for a former owner
	asked                       atomic.Int64  // requests that clients have sent and that have not ended
	running                     atomic.Int64  // requests that the process has begun and not finished
	writerLock                  chan struct{} // a lock in front of the store's writer lock: see lockWriter

	// Only mutants use these fields. The times are on the host's clock.
	renewedAt atomic.Int64 // when the last renewal has finished its listing
	renewed   atomic.Bool
	claimedAt time.Duration

	mu      sync.Mutex
	frozen  time.Time
	lease   *lease.Lease
	store   *store.Store       // set if the service is a plain store with keys
	objects *objserver.Server  // set if the service is an object server
	engine  engine             // the store or server; nil until it is open
	names   *nameserver.Server // set if the service is a name server of a cluster
	topo    *discovery.Topology
	rpc     *rpc.Server
}

func (p *process) String() string {
	return fmt.Sprintf("service %d generation %d on host %d", p.s.id, p.gen.Load(), p.h.id)
}

func (p *process) isDead() bool {
	select {
	case <-p.dead:
		return true
	default:
		return false
	}
}

// kill ends the process at once, as kill -9 does. Only the first call has an effect.
func (p *process) kill(why string) {
	p.once.Do(func() {
		p.w.logf("%v ends: %s", p, why)
		p.why = why
		close(p.dead)
		p.cancel()
	})
}

// askToStop makes the process stop cleanly, as SIGTERM does.
func (p *process) askToStop() { p.stopOnce.Do(func() { close(p.stopping) }) }

// freeze stops the process for d from now. It replaces an earlier freeze, so 0 ends that.
func (p *process) freeze(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.frozen = time.Now().Add(d)
}

// frozenFor returns for how much longer the process or its host is frozen. It is not positive while
// the process runs.
func (p *process) frozenFor() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(time.Until(p.frozen), p.h.frozenFor())
}

func (p *process) isFrozen() bool { return p.frozenFor() > 0 }

// pause waits while the process is frozen. It returns errDead when the process has ended.
func (p *process) pause() error {
	for {
		if p.isDead() {
			return errDead
		}
		d := p.frozenFor()
		if d <= 0 {
			return nil
		}
		timer := time.NewTimer(min(d, unit/2)) // poll, because a freeze can end early
		select {
		case <-timer.C:
		case <-p.dead:
			timer.Stop()
			return errDead
		}
	}
}

// valid reports whether the process may act as the owner now.
func (p *process) valid() bool {
	p.mu.Lock()
	l := p.lease
	p.mu.Unlock()
	if l == nil || p.isDead() || p.released.Load() {
		return false
	}
	// Ask o.waits first, because stillOwner would otherwise block until the lease's next renewal.
	o := owner{l, p}
	return !o.waits() && o.stillOwner() == nil
}

// live is the main function of a process: it acquires the lease, opens the service, and serves
// until it dies or is asked to stop.
func (p *process) live() {
	w := p.w
	defer p.cleanUp()
	if err := p.checkPast(); err != nil {
		p.kill("check: " + err.Error())
		return
	}

	// Acquire the lease.
	began := time.Now()
	l, err := lease.Acquire(p.ctx, lease.Options{FS: p.leaseFS(), Dir: p.s.dir, Host: p.h.id, Boot: p.boot,
		Local: p.h.local, Profile: profile, Short: p.h.short, Clock: clock{p}, MayLapse: !p.h.endsAtDeadline,
		Takeover: true, Logger: p.logger(), OnLost: p.lost})
	if err != nil {
		p.kill("acquire: " + err.Error())
		return
	}
	// If acquiring the lease took more than 8N, it counts as a wait for a former owner.
	p.waited = time.Since(began) > 8*unit
	if p.waited {
		w.n.waits.Add(1)
	}
	p.gen.Store(l.Generation())
	p.mu.Lock()
	p.lease = l
	p.mu.Unlock()
	p.acquired.Store(true)
	w.logf("%v: acquired after %v", p, time.Since(began))
	p.s.checkOwners()

	if err := p.open(l); err != nil {
		p.checkDamage(err, "recovery")
		p.kill("open: " + err.Error())
		return
	}

	// Record the takeover, and for how long clients have had no reply.
	if _, ok := l.Inherits(); ok {
		w.n.inherited.Add(1)
	}
	if old := p.s.newest.Load(); old < p.gen.Load() {
		p.s.newest.Store(p.gen.Load())
	}
	w.n.failovers.Add(1)
	p.s.mu.Lock()
	if !p.s.replyAt.IsZero() {
		p.s.gaps = append(p.s.gaps, time.Since(p.s.replyAt))
	}
	p.s.mu.Unlock()

	p.serving.Store(true)
	w.logf("%v: serves", p)
	p.s.checkOwners()
	w.spawn(p.checkpoints)
	select {
	case <-p.dead:
	case <-p.stopping:
		p.cleanStop()
	}
}

// checkPast is the first step of a start. It checks that the service directory is the one that the
// service has used before.
func (p *process) checkPast() error {
	if p.s.sid == 0 { // a service outside of a cluster has no volume to compare with
		return nil
	}
	past, err := discovery.CheckService(p.fs, p.s.sid)
	if errors.Is(err, fault.Precondition) {
		p.w.violation("service %d: an undamaged directory was refused: %v", p.s.id, err)
	}
	p.served = uint64(past.Generation)
	return err
}

// openStore opens a plain store with keys. Its log and caches are small, so that a short run fills
// them.
func (p *process) openStore(l *lease.Lease) (*store.Store, error) {
	return store.Open(p.ctx, store.Options{FS: p.fs, Dir: p.s.dir, Owner: owner{l, p}, SegmentBytes: 16 << 10,
		LogBytes: 160 << 10, MemtableBytes: 24 << 10, CacheBytes: 64 << 10, Logger: quiet})
}

// lost is called when the lease is lost. It ends the process only after a random delay, and not
// while the process is frozen. Safety must come from the checks of the deadline, and not from this
// call.
func (p *process) lost(error) {
	if p.pause() != nil {
		return
	}
	timer := time.NewTimer(p.w.duration(4 * unit))
	defer timer.Stop()
	select {
	case <-timer.C:
		p.kill("ownership is lost")
	case <-p.dead:
	}
}

// checkDamage reports a violation if err says that data is damaged, and the process is a valid
// owner. A former owner may see damage, because its successor changes the files.
func (p *process) checkDamage(err error, where string) {
	if errors.Is(err, fault.Corrupt) && p.valid() {
		p.w.violation("%v: a valid owner found damage in %s: %v", p, where, err)
	}
}

// checkpoints makes checkpoints at random times, besides those that the store makes by itself. It
// returns when the process dies or stops.
func (p *process) checkpoints() {
	first := true
	for {
		pause := p.w.duration(8 * unit)
		if first && p.w.chance(0.5) {
			pause = 0 // the first checkpoint removes the files of old generations
		}
		first = false
		timer := time.NewTimer(pause)
		select {
		case <-timer.C:
		case <-p.dead:
			timer.Stop()
			return
		case <-p.stopping:
			timer.Stop()
			return
		}
		// p.pause waits while the process is frozen. Both calls fail if the process has died.
		if p.pause() != nil || !p.lockWriter() {
			return
		}

		// Sometimes freeze the process during the checkpoint.
		freezeChance := 0.04 * p.w.faultRate
		if p.w.hint == hintFreezes {
			freezeChance = 0.2
		}
		if p.w.faulty() && p.w.chance(freezeChance) {
			// The freeze begins after a short delay, and ends with the time of faults at the
			// latest.
			time.AfterFunc(p.w.duration(unit/4),
				func() { p.freeze(min(6*unit+p.w.duration(12*unit), time.Until(p.w.end()))) })
		}
		err := p.engine.Checkpoint(p.ctx)
		p.unlockWriter()
		if err == nil {
			p.w.n.checkpoints.Add(1)
		}
		p.checkDamage(err, "checkpoint")
	}
}

// admit counts a request as running. It returns false, and counts nothing, if the process does not
// serve.
func (p *process) admit() bool {
	// Count first, so that a stop that has cleared serving cannot miss this request.
	p.running.Add(1)
	if !p.serving.Load() {
		p.running.Add(-1)
		return false
	}
	return true
}

// lockWriter takes writerLock, a channel that serves as a lock. It returns false if the process
// dies first. Every call that takes the store's own writer lock must hold writerLock. Goroutines
// then wait for the channel and not for the store's mutex, which would stop the clock of synctest.
func (p *process) lockWriter() bool {
	select {
	case p.writerLock <- struct{}{}:
		return true
	case <-p.dead:
		return false
	}
}

// unlockWriter releases the lock that lockWriter has taken.
func (p *process) unlockWriter() { <-p.writerLock }

// cleanStop lets running requests end and closes the store. It writes a release if that succeeds.
func (p *process) cleanStop() {
	p.w.logf("%v: stops", p)
	p.lease.Hurry()
	// This mutant writes the release file of its lease while requests are still running.
	if p.w.is(releaseWithoutDrain) {
		p.release()
		p.kill("stopped")
		return
	}
	// In a cluster, half of the stops are handovers, as daemon.Service.HandOver makes them.
	handover := p.rpc != nil && p.w.chance(0.5)
	if handover {
		p.prepareHandover()
	}
	p.serving.Store(false) // no new requests
	if !p.drainAndLock(4 * unit) {
		p.kill("stop takes too long")
		return
	}

	// Close the RPC server and then the store. In a handover, running calls get only N/5 to end.
	ctx, cancel := context.WithTimeout(p.ctx, 8*unit)
	defer cancel()
	grace := ctx
	if handover {
		grace, cancel = context.WithTimeout(ctx, unit/5)
		defer cancel()
	}
	p.closeRPC(grace)
	err := p.engine.Close(ctx)
	p.unlockWriter()
	if err != nil {
		p.checkDamage(err, "close")
		p.kill("close: " + err.Error())
		return
	}
	p.release()
	p.kill("stopped")
}

// prepareHandover makes the last checkpoint while the process still serves. A name server also
// announces its stop to its partners.
func (p *process) prepareHandover() {
	ctx, cancel := context.WithTimeout(p.ctx, 8*unit)
	defer cancel()
	if !p.lockWriter() {
		return
	}
	defer p.unlockWriter()
	if p.names == nil {
		p.checkDamage(p.objects.PrepareClose(ctx), "the last checkpoint")
		return
	}
	p.checkDamage(p.names.PrepareClose(ctx), "the last checkpoint")
	p.names.AnnounceClose(ctx)
}

// release writes the release file of the process's lease. If that fails, the process still counts
// as a possible owner.
func (p *process) release() {
	// The process sends no more replies, so it stops counting as an owner even before its release
	// is written. The mutant releaseWithoutDrain does go on replying.
	p.released.Store(!p.w.is(releaseWithoutDrain))
	if err := p.lease.Release(p.ctx); err != nil {
		p.released.Store(false)
		p.w.logf("%v: release: %v", p, err)
		return
	}
	p.released.Store(true)
}

// cleanUp cleans up after a dead process. It closes what the kernel would close, and ends the
// goroutines of the process, whose I/O can only fail by now.
func (p *process) cleanUp() {
	p.kill("over")
	if p.lease != nil {
		_ = p.lease.Close()
	}
	p.serving.Store(false)
	p.closeRPC(context.WithoutCancel(p.ctx))
	if p.topo != nil {
		_ = p.topo.Close()
	}
	if p.engine != nil {
		// Count the stores that had failed before their process died.
		if p.store != nil && p.store.Err() != nil {
			p.w.n.failed.Add(1)
		}
		p.drainAndLock(time.Hour)
		_ = p.engine.Close(context.WithoutCancel(p.ctx))
		p.unlockWriter()
	}

	// Move the process to the ended ones of its service, and let its host start another.
	p.s.mu.Lock()
	for i, q := range p.s.procs {
		if q == p {
			p.s.procs = append(p.s.procs[:i:i], p.s.procs[i+1:]...)
			break
		}
	}
	if g := p.gen.Load(); g > 0 {
		p.s.ended[g] = p
	}
	p.s.mu.Unlock()
	p.h.mu.Lock()
	delete(p.h.procs, p.s)
	p.h.mu.Unlock()
}

// logger returns a logger that writes to the trace.
func (p *process) logger() *slog.Logger {
	if !p.w.trace {
		return quiet
	}
	return slog.New(slog.NewTextHandler(traceWriter{p}, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// traceWriter adds the log lines of a process to the trace of the run.
type traceWriter struct{ p *process }

func (t traceWriter) Write(b []byte) (int, error) {
	t.p.w.logf("service %d on host %d: %s", t.p.s.id, t.p.h.id, bytes.TrimSpace(b))
	return len(b), nil
}
