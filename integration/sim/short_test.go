package sim

import (
	"strings"
	"sync/atomic"
	"time"

	"ostor/fsbackend"
)

// In runs with hintShort, most hosts take short leases, and the others keep long ones as during an
// upgrade. The mount is like CephFS there: a host can be evicted without learning of it.

// The mutants of short leases and fences.
const (
	shortClaimLongReplies = "S1:an owner with a short claim replies until its lease lapses"
	shortWaitForLongLease = "S2:a short successor does not wait for a long lease"
	shortFromEndOfListing = "S3:any renewal ends the wait of a short lease"
	renewalFromCache      = "S5:an evicted host renews from its cache"
)

// leaseFS returns the mount that the lease of a process gets.
func (p *process) leaseFS() fsbackend.FS {
	if p.w.hint != hintShort {
		return p.fs
	}
	return &sessionFS{procFS: p.fs}
}

// sessionFS is a mount that repeats its last listing of the claims while its host is evicted.
type sessionFS struct {
	*procFS
	claims atomic.Pointer[[]string]
}

// ConfirmSession implements fsbackend.SessionConfirmer.
func (m *sessionFS) ConfirmSession(string) error {
	if m.p.w.is(renewalFromCache) {
		return nil
	}
	return m.change(func() error { return nil })
}

func (m *sessionFS) List(dir string) ([]string, error) {
	if !strings.HasSuffix(dir, "/"+fsbackend.GenDir) {
		return m.procFS.List(dir)
	}
	if cached := m.claims.Load(); cached != nil && m.p.h.isEvicted() {
		return *cached, m.p.pause()
	}
	names, err := m.procFS.List(dir)
	if err == nil {
		m.claims.Store(&names)
	}
	return names, err
}

// evict cuts a host off from the mount and from the other hosts, as a fence does.
func (h *host) evict(d time.Duration) {
	h.w.logf("host %d is evicted for %v", h.id, d)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.evicted = time.Now().Add(d)
	h.cut, h.alone = h.evicted, h.evicted
}

// isEvicted reports whether the host is still cut off after an eviction.
func (h *host) isEvicted() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	return now.Before(h.evicted) && now.Before(h.cut)
}

// isOwner is valid for a process that may be idle. Its short lease then needs a renewal first.
func (p *process) isOwner() bool {
	p.mu.Lock()
	l := p.lease
	p.mu.Unlock()
	isIdle := l != nil && p.h.short && !p.isDead() && l.Waits() && !l.Lapsed()
	return isIdle || p.valid()
}

// repliesTooLong reports whether a mutant of short leases lets the owner reply now.
func (o owner) repliesTooLong() bool {
	p := o.p
	switch {
	case !p.h.short:
		return false
	case p.w.is(shortClaimLongReplies):
		return o.Waits() && !o.Lapsed()
	case p.w.is(shortFromEndOfListing):
		return o.Waits() && p.h.Now() < time.Duration(p.renewedAt.Load())+profile.Short().Validity()
	}
	return false
}

// hurryShortWait is the clock of the mutant shortWaitForLongLease, for a call from a function.
func (p *process) hurryShortWait(now time.Duration, function string) time.Duration {
	switch {
	case function == "lease.(*Lease).createClaim":
		p.claimedAt = now
	case function == "lease.(*Lease).waitForFormerOwners" && p.h.short && now-p.claimedAt > profile.Short().Wait():
		return now + 1000*unit
	}
	return now
}
