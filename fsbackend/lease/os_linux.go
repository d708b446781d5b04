package lease

import (
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// bootID returns the id that the kernel chose for this boot.
func bootID() (string, error) {
	text, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return string(text), err
}

// bootClock is CLOCK_BOOTTIME (clock_gettime(2)). Go's own monotonic time stops while the machine
// is suspended.
//
// Reading this clock is a system call, which takes a microsecond on some virtual machines, and each
// reply needs the time. So [bootClock.UpperBound] usually works without it. That makes
// a check three times cheaper, and keeps all checks of a small PUT below 1 % of its CPU time.
//
// UpperBound reads the time of day and the monotonic time, which need no system call. A suspension
// moves the time of day but not the monotonic time. The kernel applies the same step to the time of
// day and to CLOCK_BOOTTIME (timekeeping_resume). So if both readings advanced equally since the
// last read of CLOCK_BOOTTIME, that clock advanced equally too. If they differ, there was a
// suspension or somebody set the time of day. Then, and when the last read is anchorMaxAge old,
// UpperBound reads CLOCK_BOOTTIME again.
type bootClock struct {
	read   func() (day, monotonic time.Duration) // reads the time of day and Go's monotonic time
	boot   func() time.Duration                  // reads CLOCK_BOOTTIME
	anchor atomic.Pointer[anchor]
}

// anchor is one reading of all three clocks. Boot time is read last.
type anchor struct{ day, monotonic, boot time.Duration }

const (
	// anchorMaxAge is how long an anchor is used. It limits how long a suspension of the machine
	// can stay unnoticed, which happens if somebody sets the time of day back by the length of the
	// suspension.
	anchorMaxAge = 50 * time.Millisecond

	// anchorSlack is how much the advances of the time of day and of the monotonic time may differ
	// while an anchor stays in use. UpperBound adds it to its result.
	anchorSlack = time.Millisecond
)

func newSystemClock() Clock { return newBootClock() }

// newBootClock returns a bootClock that reads the clocks of this machine.
func newBootClock() *bootClock {
	base := time.Now()
	return &bootClock{boot: bootTime, read: func() (day, monotonic time.Duration) {
		now := time.Now()
		return time.Duration(now.UnixNano()), now.Sub(base)
	}}
}

func bootTime() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		panic(fmt.Sprintf("lease: clock_gettime(CLOCK_BOOTTIME): %v", err)) // The clock exists since Linux 2.6.39.
	}
	return time.Duration(ts.Nano())
}

// Now implements [Clock]. It is exact.
func (c *bootClock) Now() time.Duration { return c.boot() }

// UpperBound returns a time that is not before the current time. It is later by at most anchorSlack
// plus the duration of one read of the clocks.
func (c *bootClock) UpperBound() time.Duration {
	day, monotonic := c.read()
	// Extrapolate from the anchor, the last reading of all clocks, if that is recent and nothing
	// suggests a suspension since.
	if a := c.anchor.Load(); a != nil {
		passed := monotonic - a.monotonic
		// how much more the time of day has advanced than the monotonic time
		step := day - a.day - passed
		isRecent := passed >= 0 && passed < anchorMaxAge
		clocksAgree := step > -anchorSlack && step < anchorSlack
		if isRecent && clocksAgree {
			return a.boot + passed + anchorSlack
		}
	}

	// Read boot time, and make this reading the new anchor.
	now := c.boot()
	c.anchor.Store(&anchor{day, monotonic, now})
	return now + anchorSlack
}
