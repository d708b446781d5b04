package sim

import (
	"context"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Runs with these hints stop processes at the worst moments, which are rare otherwise.

// rootsFile is the file with the roots of a tree (package btree).
const rootsFile = "roots"

// claimSuffix is the end of the name of a claim (package lease).
const claimSuffix = ".claim"

// stopBeforeRoot stops an owner in a checkpoint before it writes the root. The next owner starts
// from the previous root, and needs everything that this checkpoint would free. The first owner
// continues when the next one serves. The next one mostly ends before it has written a root. So the
// third owner reads pages that the first one may have damaged.
func (p *process) stopBeforeRoot() {
	w := p.w
	if w.hint != hintThaws || !w.faulty() || !p.serving.Load() || !w.chance(0.5) {
		return
	}
	w.logf("%v stops before its root", p)
	p.freeze(time.Until(w.end()))
	w.spawn(func() {
		for p.s.newest.Load() <= p.gen.Load() && w.faulty() && !p.isDead() && w.sleep(unit/10) {
		}
		w.sleep(w.duration(unit / 2))
		p.freeze(0)
		w.logf("%v goes on", p)
		w.sleep(unit/4 + w.duration(unit))
		for _, next := range p.s.living() {
			if w.faulty() && next.gen.Load() > p.gen.Load() && w.chance(0.8) {
				next.kill("kill -9")
			}
		}
	})
}

// stopBeforeClaim stops a process that claims the service of a live owner, before the name of its
// claim is durable. The next process claims the next number, and there is a power cut when that
// claim lands.
func (p *process) stopBeforeClaim() {
	w := p.w
	if w.hint != hintClaims || !w.faulty() || p.gen.Load() > 0 {
		return
	}
	for _, q := range p.s.living() {
		if next := fsbackend.GenerationName(q.gen.Load() + 1); q.serving.Load() && q.valid() &&
			strings.HasSuffix(p.claim, next+claimSuffix) {
			w.logf("%v stops before its claim is durable", p)
			p.freeze(min(2*unit+w.duration(4*unit), time.Until(w.end())))
			p.s.claimer.Store(p)
			p.s.suspected.Store(time.Now().UnixNano())
			return
		}
	}
}

// stoppedClaimer returns the process that stopBeforeClaim has stopped, or nil.
func (s *service) stoppedClaimer() *process {
	if p := s.claimer.Load(); p != nil && p.isFrozen() && !p.isDead() {
		return p
	}
	return nil
}

// sleeper stops hosts with name servers for longer than a takeover takes. Clients use the gateways
// of other hosts. When a stopped host continues, its mount returns late. So its processes learn
// late that they are no longer owners.
func (w *world) sleeper() {
	const asleep, blind = 18 * unit, 5 * unit
	for w.sleep(unit+w.duration(3*unit)) && w.faulty() {
		var owners []*process
		for _, s := range w.svcs {
			for _, p := range s.living() {
				if s.sid.Type() == cluster.TypeName && p.serving.Load() && !p.isFrozen() {
					owners = append(owners, p)
				}
			}
		}
		if len(owners) == 0 {
			continue
		}
		h := owners[w.below(len(owners))].h
		w.logf("host %d sleeps", h.id)
		h.freeze(asleep)
		h.mu.Lock()
		h.cut = time.Now().Add(asleep + blind)
		h.mu.Unlock()
		if !w.sleep(asleep) {
			return
		}
		w.logf("host %d goes on", h.id)
	}
}

// justWoken returns the index of a host that continues and has no mount yet, or -1.
func (w *world) justWoken() int {
	for i, h := range w.hosts {
		if w.hint == hintSleeps && h.mountCut() > 0 && h.frozenFor() <= 0 {
			return i
		}
	}
	return -1
}

// lateNames is a name server with short guards. Requests for new names reach it late, after the
// guard has expired and its object was collected.
type lateNames struct {
	cluster.NameServer
	cluster.Replicator
	cluster.SlotReceiver
	cluster.SlotMover
	cluster.Settler
	cluster.RecordSettler
	p *process
}

// shortGuard is how long guards last in these runs.
const shortGuard = 2 * unit

// delayNames returns the name server for the calls of gateways in runs with hintLate.
func (p *process) delayNames(ns cluster.NameServer) cluster.NameServer {
	if p.w.hint == hintLate {
		return &lateNames{ns, p.names, p.names, p.names, p.names, p.names, p}
	}
	return ns
}

func (l *lateNames) Guard(ctx context.Context, g cluster.Guard) error {
	g.Timeout = min(g.Timeout, shortGuard)
	return l.NameServer.Guard(ctx, g)
}

func (l *lateNames) CreateEntry(ctx context.Context, r cluster.CreateEntryRequest) (cluster.Entry, error) {
	w := l.p.w
	// The mutant does harm only if the bytes are gone and the gateway still waits, which is rare.
	share := 0.15
	spread := 6 * unit
	aimed := w.is(guardMadeAgain)
	if aimed {
		share = 0.5
		spread = unit / 2
	}
	if !w.faulty() || !w.chance(share) {
		return l.NameServer.CreateEntry(ctx, r)
	}
	timer := time.NewTimer(shortGuard + garbageDelay + w.duration(spread))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-l.p.dead:
		return cluster.Entry{}, errDead
	case <-ctx.Done():
		return cluster.Entry{}, fault.Wrap(fault.Unavailable, context.Cause(ctx), "the request is late")
	}
	if aimed {
		_ = l.p.names.CollectNow(ctx) // servers fail all the time
	}
	// Clients see such a loss only if they read the key before the next write replaces it.
	freed := l.isFreed(ctx, r.Entry.Content)
	e, err := l.NameServer.CreateEntry(ctx, r)
	if freed && err == nil {
		w.violation("%s %s: object %s", r.Entry.Key, namesFreedBytes, r.Entry.Content.Object)
	}
	return e, err
}

const namesFreedBytes = "is acknowledged, although its bytes were freed"

// isFreed reports whether an object server says that it does not have an object.
func (l *lateNames) isFreed(ctx context.Context, link cluster.Link) bool {
	if link.IsZero() {
		return false
	}
	os, err := l.p.topo.ObjectServer(link.Server)
	if err != nil {
		return false
	}
	_, err = os.StatObject(ctx, link.Object)
	return fault.KindOf(err) == fault.NotFound
}
