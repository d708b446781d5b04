package sim

import (
	"strings"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
)

// In runs with hintShort, most hosts take short leases, and the others keep long ones, as during an
// upgrade. The mount then behaves like CephFS: a host can be evicted without learning of it. A host
// can also be suspended, too briefly for its lease to lapse.

// These mutants break the rules of short leases and fences.
const (
	shortClaimLongReplies = "S1:an owner with a short claim replies until its lease lapses"
	shortWaitForLongLease = "S2:a short successor does not wait for a long lease"
	shortFromEndOfListing = "S3:any renewal ends the wait of a short lease"
	sleepUnnoticed        = "S4:a short sleep goes unnoticed"
	renewalFromCache      = "S5:an evicted host renews from its cache"
)

// leaseFS returns the mount as the lease of a process sees it. In runs with short leases, that
// mount can serve a stale listing of the claims.
func (p *process) leaseFS() fsbackend.FS {
	if p.w.hint != hintShort {
		return p.fs
	}
	return &sessionFS{procFS: p.fs}
}

// sessionFS is a mount that serves its cached listing of the claims while its host is evicted, and
// for a moment after the host wakes from a suspension.
type sessionFS struct {
	*procFS
	claims atomic.Pointer[listing]
}

// listing is a cached listing of the claims, with the time at which it was made.
type listing struct {
	names []string
	at    time.Time
}

// Create drops the cached listing, as a mount does when it changes a directory itself.
func (m *sessionFS) Create(name string) (fsbackend.File, error) {
	f, err := m.procFS.Create(name)
	// An evicted host keeps its stale listing.
	if !m.p.h.isEvicted() {
		m.claims.Store(nil)
	}
	return f, err
}

// ConfirmSession implements fsbackend.SessionConfirmer with a trip to the storage, which an evicted
// host cannot make. The mutant renewalFromCache skips the trip.
func (m *sessionFS) ConfirmSession(string) error {
	if m.p.w.is(renewalFromCache) {
		return nil
	}
	return m.change(func() error { return nil })
}

// List lists a directory. It caches the listing of the claims, and returns the cached one while
// isStale says so.
func (m *sessionFS) List(dir string) ([]string, error) {
	if !strings.HasSuffix(dir, "/"+fsbackend.GenDir) {
		return m.procFS.List(dir)
	}
	cached := m.claims.Load()
	if cached != nil && m.isStale(cached) {
		return cached.names, m.p.pause()
	}
	names, err := m.procFS.List(dir)
	if err == nil {
		m.claims.Store(&listing{names, time.Now()})
	}
	return names, err
}

// isStale reports whether the mount wrongly goes on serving a cached listing.
func (m *sessionFS) isStale(cached *listing) bool {
	return m.p.h.isEvicted() || m.p.h.hasJustSleptSince(cached.at)
}

// evict cuts a host off from the mount and from the other hosts, as a fence does.
func (h *host) evict(d time.Duration) {
	h.w.logf("host %d is evicted for %v", h.id, d)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.evicted = time.Now().Add(d)
	h.cut = h.evicted
	h.isolated = h.evicted
}

// isEvicted reports whether the host is still cut off after an eviction.
func (h *host) isEvicted() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	// Another fault may have changed h.cut, and so have given the mount back before the eviction
	// ends.
	return now.Before(h.evicted) && now.Before(h.cut)
}

// suspend freezes a host. Meanwhile Go's clock on that host stops, and so do the timers of its
// mount.
func (h *host) suspend(d time.Duration) {
	// Skip a suspension that would outlast the faults, or that would hit a host which is frozen
	// already.
	if d > time.Until(h.w.end()) || h.frozenFor() > 0 {
		return
	}
	h.w.logf("host %d is suspended for %v", h.id, d)
	h.freeze(d)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.slept += d
	h.wakes = time.Now().Add(d)
}

// hasJustSleptSince reports whether the host has just woken from a suspension that ended after a
// listing was made at the given time. The mount's timers have stood still, so that listing still
// seems fresh.
func (h *host) hasJustSleptSince(listed time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return listed.Before(h.wakes) && time.Since(h.wakes) < unit
}

// Awake returns the time of Go's clock on the host, which stops during a suspension. A suspension
// counts in full as soon as it begins, because a simulated process keeps running until its next
// call on the mount.
func (c clock) Awake() time.Time {
	h := c.p.h
	if h.w.is(sleepUnnoticed) {
		return time.Now()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Now().Add(-h.slept)
}

// isOwner reports whether the process is the owner of its service. Unlike valid, it accepts an idle
// owner with a short lease, which would need a renewal before its next reply.
func (p *process) isOwner() bool {
	p.mu.Lock()
	l := p.lease
	p.mu.Unlock()
	if l == nil || p.isDead() {
		return false
	}
	isIdle := p.h.short && l.Waits() && !l.Lapsed()
	return isIdle || p.valid()
}

// repliesTooLong reports whether a mutant lets an owner with a short lease reply at this moment,
// although it should wait for a renewal.
func (o owner) repliesTooLong() bool {
	p := o.p
	switch {
	case !p.h.short:
		return false
	case p.w.is(shortClaimLongReplies):
		// This mutant replies for as long as a long lease would be valid.
		return o.Waits() && !o.Lapsed()
	case p.w.is(shortFromEndOfListing):
		// This mutant counts the short lease from the end of its last renewal, and not from the
		// start.
		return o.Waits() && p.h.Now() < time.Duration(p.renewedAt.Load())+profile.Short().Validity()
	}
	return false
}

// hurryShortWait returns the time that the mutant shortWaitForLongLease shows to the calling
// function. Once the wait for a short lease is over, the clock jumps ahead, so that a successor
// never waits for a long lease.
func (p *process) hurryShortWait(now time.Duration, function string) time.Duration {
	switch {
	case function == "lease.(*Lease).createClaim":
		p.claimedAt = now
	case function == "lease.(*Lease).waitForFormerOwners" && p.h.short && now-p.claimedAt > profile.Short().Wait():
		return now + 1000*unit
	}
	return now
}
