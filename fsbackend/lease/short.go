package lease

import (
	"math"
	"time"

	"ostor/internal/base/pause"
)

// A short lease permits replies for a much shorter time after each renewal than its profile says,
// so a successor waits much less. All other times of the profile stay as they are (rules 15 to 17
// in doc.go).

// Short returns the times of a short lease with this profile. Only Validity and Wait of the result
// have a meaning.
func (p Profile) Short() Profile { return Profile{p.N * 2 / 15} }

// replyProfile returns the profile whose Validity limits the replies of an owner with these
// options.
func (o *Options) replyProfile() Profile {
	if o.Short {
		return o.Profile.Short()
	}
	return o.Profile
}

// notOnDemand is the value of Lease.renewFrom while Check must not ask for a renewal: the lease is
// a long one, or another call of Check has asked already.
const notOnDemand = math.MaxInt64

// validity returns how long this owner may reply after the start of a renewal. It follows from the
// claim, because successors compute their wait from the claim.
func (l *Lease) validity() time.Duration {
	return min(l.opts.replyProfile().Validity(), Profile{l.claim.n}.Validity())
}

// extendLocked sets the deadline for replies and the time of the lapse, after a renewal that began
// at t0 (rules 1 and 15 in doc.go).
func (l *Lease) extendLocked(t0 time.Duration) {
	l.deadline.Store(int64(t0 + l.validity()))
	l.lapseAt = t0 + l.opts.Profile.Validity()
	if l.opts.Short {
		// Check will ask for the next renewal when half of the validity is over.
		l.renewFrom.Store(int64(t0 + l.validity()/2))
	}
}

// askForRenewal wakes the goroutine that renews, if half of a short lease is over (rule 16 in
// doc.go). Only the first caller after a renewal does that.
func (l *Lease) askForRenewal(now time.Duration) {
	from := l.renewFrom.Load()
	if int64(now) >= from && l.renewFrom.CompareAndSwap(from, notOnDemand) {
		pause.Wake(l.renewNow)
	}
}

// Waits reports whether Check would wait now. Unlike [Lease.Lapsed], it is also true for a short
// lease that only needs its next renewal. It does not wait itself. Unlike Check, it gives no
// permission to send a reply.
func (l *Lease) Waits() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noticeDeadlineLocked()
	return l.ended == nil && int64(l.opts.Clock.Now()) >= l.deadline.Load()
}

// moment is one point in time on two clocks. total is on the lease's clock, which continues while
// the machine sleeps. awake is on Go's clock, which stops during a sleep.
type moment struct {
	total time.Duration
	awake time.Time
}

// awakeClock is a Clock that also provides a time that stands still while the machine sleeps.
// Normally Go's clock provides that time. The simulation needs a replacement, because all its hosts
// share Go's clock, which cannot stop for just one host.
type awakeClock interface{ Awake() time.Time }

// moment returns the current time on two clocks: one that counts sleeps of the machine, and one
// that does not.
func (l *Lease) moment() moment {
	total := l.opts.Clock.Now()
	if c, ok := l.opts.Clock.(awakeClock); ok {
		return moment{total, c.Awake()}
	}
	return moment{total, time.Now()}
}

// sleptBetween reports whether the machine has slept for so long that a successor may have claimed
// the service unnoticed (rule 17 in doc.go). It allows for clocks that run at different rates.
func (l *Lease) sleptBetween(from, to moment) bool {
	total := to.total - from.total
	asleep := total - to.awake.Sub(from.awake)
	// The tenth of the elapsed time is the allowance for different rates.
	return asleep > l.opts.Profile.Short().N+total/10
}
