package fake

import (
	"sync/atomic"
	"time"
)

// Clock is a clock that a test can move. Pass its method Now to servers, and [Clock.Uptime] to
// leases.
type Clock struct {
	start   time.Time
	running bool
	offset  atomic.Int64 // the time.Duration by which the test has moved the clock
}

// NewClock returns a clock that stands at 2025-01-02 03:04:05 UTC until the test moves it.
func NewClock() *Clock { return ClockAt(time.Date(2025, 1, 2, 3, 4, 5, 0, time.UTC)) }

// ClockAt returns a clock that stands at the given time until the test moves it.
func ClockAt(start time.Time) *Clock { return &Clock{start: start} }

// RunningClock returns a clock that follows time.Now, and that the test can move in addition. In a
// bubble of testing/synctest it follows the simulated time.
func RunningClock() *Clock { return &Clock{start: time.Now(), running: true} }

// Now returns the time.
func (c *Clock) Now() time.Time { return c.unmoved().Add(time.Duration(c.offset.Load())) }

// Advance moves the clock by d, which may be negative. It fires no timers.
func (c *Clock) Advance(d time.Duration) { c.offset.Add(int64(d)) }

// Set moves the clock to a time.
func (c *Clock) Set(now time.Time) { c.offset.Store(int64(now.Sub(c.unmoved()))) }

// unmoved returns the time that the clock would show if the test had never moved it.
func (c *Clock) unmoved() time.Time {
	if c.running {
		return time.Now()
	}
	return c.start
}

// Uptime returns c as a lease.Clock. To a lease, [Clock.Advance] looks like a suspended machine.
func (c *Clock) Uptime() Uptime { return Uptime{c} }

// Uptime is a lease.Clock that follows a [Clock].
type Uptime struct{ clock *Clock }

// Now returns how far the clock has moved since it was created.
func (u Uptime) Now() time.Duration { return u.clock.Now().Sub(u.clock.start) }
