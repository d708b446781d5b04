package sim

import (
	"context"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// This file has the faults of the hints that stop processes at the worst moments. Random faults
// would rarely hit those moments.

// rootsFile is the file with the roots of a tree (package btree).
const rootsFile = "roots"

// claimSuffix ends the file name of a claim (package lease).
const claimSuffix = ".claim"

// stopBeforeRoot may freeze an owner in a checkpoint, just before it writes the root of its tree.
// The second owner starts from the previous root, and so needs all pages that this checkpoint would
// free. The first owner continues once the second one serves. In most cases, the second one is then
// killed before it has written a root. So the third owner reads pages that the first one may have
// damaged.
func (p *process) stopBeforeRoot() {
	w := p.w
	// Only runs with the hint hintThaws have this fault, in half of a serving owner's checkpoints.
	if w.hint != hintThaws || !w.faulty() || !p.serving.Load() || !w.chance(0.5) {
		return
	}
	w.logf("%v stops before its root", p)
	p.freeze(time.Until(w.end()))
	w.spawn(func() {
		// Wait until a successor serves. p.s.newest is the last generation that has served.
		for p.s.newest.Load() <= p.gen.Load() && w.faulty() && !p.isDead() && w.sleep(unit/10) {
		}
		w.sleep(w.duration(unit / 2))
		p.freeze(0) // this ends the freeze
		w.logf("%v goes on", p)

		// Soon afterwards, kill the successor in four cases of five.
		w.sleep(unit/4 + w.duration(unit))
		for _, next := range p.s.living() {
			if w.faulty() && next.gen.Load() > p.gen.Load() && w.chance(0.8) {
				next.kill("kill -9")
			}
		}
	})
}

// stopBeforeClaim freezes a process that claims the service of a live owner, just before it syncs
// the name of its claim. Another process then claims the next number, and the storage loses power
// as that claim is created.
func (p *process) stopBeforeClaim() {
	w := p.w
	// Only a process that has no lease yet is making a claim.
	if w.hint != hintClaims || !w.faulty() || p.gen.Load() > 0 {
		return
	}
	// Look for a working owner whose generation is just before the one that p claims.
	for _, q := range p.s.living() {
		nextClaim := fsbackend.GenerationName(q.gen.Load()+1) + claimSuffix
		if q.serving.Load() && q.valid() && strings.HasSuffix(p.claim, nextClaim) {
			w.logf("%v stops before its claim is durable", p)
			p.freeze(min(2*unit+w.duration(4*unit), time.Until(w.end())))
			// Mark the owner as just suspected. The agents of the other hosts then claim the
			// service too, so one of them makes the next claim.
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

// sleeper freezes hosts with name servers for longer than a takeover takes. Meanwhile, clients use
// the gateways of other hosts. A host that wakes up gets its mount back only later, so its
// processes learn late that they have lost their services.
func (w *world) sleeper() {
	// "asleep" is how long a host is frozen, and "blind" is how long it then runs without its
	// mount.
	const asleep, blind = 18 * unit, 5 * unit
	for w.sleep(unit+w.duration(3*unit)) && w.faulty() {
		// Choose a host on which a name server serves.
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
		// The field "cut" is the time at which the host gets its mount back.
		h.cut = time.Now().Add(asleep + blind)
		h.mu.Unlock()
		if !w.sleep(asleep) {
			return
		}
		w.logf("host %d goes on", h.id)
	}
}

// justWoken returns the index of a host that sleeper has woken and that has no mount yet, or -1.
func (w *world) justWoken() int {
	for i, h := range w.hosts {
		if w.hint == hintSleeps && h.mountCut() > 0 && h.frozenFor() <= 0 {
			return i
		}
	}
	return -1
}

// lateNames is a name server whose guards are short. Some calls of CreateEntry reach it late, after
// the guard has expired and its object was collected.
type lateNames struct {
	cluster.NameServer
	cluster.Replicator
	cluster.SlotReceiver
	cluster.SlotMover
	cluster.Settler
	cluster.RecordSettler
	p *process
}

// shortGuard is how long guards last in runs with hintLate.
const shortGuard = 2 * unit

// delayNames wraps a name server in lateNames if the run has hintLate.
func (p *process) delayNames(ns cluster.NameServer) cluster.NameServer {
	if p.w.hint == hintLate {
		// The real server fills the other embedded interfaces, whose calls lateNames does not
		// change.
		return &lateNames{ns, p.names, p.names, p.names, p.names, p.names, p}
	}
	return ns
}

// Guard makes a guard that lasts no longer than shortGuard.
func (l *lateNames) Guard(ctx context.Context, g cluster.Guard) error {
	g.Timeout = min(g.Timeout, shortGuard)
	return l.NameServer.Guard(ctx, g)
}

// CreateEntry delays some calls until their guard has expired and its object may have been freed.
// It reports a violation if the name server then accepts an entry for freed bytes.
func (l *lateNames) CreateEntry(ctx context.Context, r cluster.CreateEntryRequest) (cluster.Entry, error) {
	w := l.p.w
	// The mutant guardMadeAgain does harm only if the bytes are gone while the gateway still waits.
	// That is rare, so the runs with this mutant delay more calls, and vary the delay less.
	share := 0.15
	spread := 6 * unit
	aimed := w.is(guardMadeAgain)
	if aimed {
		share = 0.5
		spread = unit / 2
	}
	// Most calls pass at once. Only the chosen share of them is delayed, while the faults last.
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
		_ = l.p.names.CollectNow(ctx) // errors are normal during faults
	}
	// Check here that no name refers to freed bytes. Clients would notice that loss only if they
	// read the key before the next write replaces it.
	freed := l.isFreed(ctx, r.Entry.Content)
	e, err := l.NameServer.CreateEntry(ctx, r)
	if freed && err == nil {
		w.violation("%s %s: object %s", r.Entry.Key, namesFreedBytes, r.Entry.Content.Object)
	}
	return e, err
}

// namesFreedBytes is the text of the violation that an entry refers to freed bytes.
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
