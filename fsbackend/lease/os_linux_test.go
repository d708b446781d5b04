package lease

import (
	"math/rand/v2"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ostor/internal/testkit/testseed"
)

// TestUpperBound runs simulated clocks through suspensions, drifts, and changes of the time of day
// in both directions. UpperBound must never return less than the clock CLOCK_BOOTTIME shows, and
// must read that clock rarely.
func TestUpperBound(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 1))
	var day, monotonic, boot time.Duration
	reads := 0
	c := &bootClock{
		read: func() (time.Duration, time.Duration) { return day, monotonic },
		boot: func() time.Duration {
			reads++
			return boot
		},
	}
	day = 50 * 365 * 24 * time.Hour
	steps := 0 // the number of suspensions and changes of the time of day
	for range 200_000 {
		// Let up to 2 ms pass on all clocks. In 4 of 1000 rounds, something unusual happens too.
		d := time.Duration(rng.Int64N(int64(2 * time.Millisecond)))
		day += d
		monotonic += d
		boot += d
		stepped := true
		switch rng.IntN(1000) {
		case 0: // The machine was suspended.
			s := time.Duration(rng.Int64N(int64(time.Minute)))
			day += s
			boot += s
		case 1: // Somebody set the time of day.
			day += time.Duration(rng.Int64N(int64(time.Hour))) - 30*time.Minute
		case 2: // The machine was suspended, and the time of day was set back by half as much.
			s := 10*time.Millisecond + time.Duration(rng.Int64N(int64(time.Minute)))
			boot += s
			day += s - s/2
		case 3: // The machine was suspended for less than the slack. Such suspensions add up.
			s := time.Duration(rng.Int64N(int64(anchorSlack)))
			day += s
			boot += s
		default:
			stepped = false
		}
		if stepped {
			steps++
		}
		if got := c.UpperBound(); got < boot || got > boot+2*anchorSlack {
			t.Fatalf("upper bound is %v, boot time %v", got, boot)
		}
	}

	// Expect one read of boot time whenever the last read is too old, and one for each suspension
	// or change of the time of day (steps). Allow a fifth more.
	if limit := int(monotonic/anchorMaxAge) + steps + 10; reads > limit+limit/5 {
		t.Errorf("%d reads of boot time in %v with %d steps", reads, monotonic, steps)
	}
}

// TestUpperBoundAfterSteps changes the clocks once in each case, and checks exactly when UpperBound
// reads boot time again.
func TestUpperBoundAfterSteps(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		passed, asleep, set time.Duration // set is how far somebody changed the time of day.
		read                bool          // UpperBound must read boot time again.
	}{
		"soon after":                        {passed: anchorMaxAge - 1},
		"old":                               {passed: anchorMaxAge, read: true},
		"asleep for less than the slack":    {passed: 1, asleep: anchorSlack - 1},
		"asleep for the slack":              {passed: 1, asleep: anchorSlack, read: true},
		"time of day was set back":          {passed: 1, set: -anchorSlack, read: true},
		"asleep, and the time was set back": {passed: anchorMaxAge, asleep: time.Hour, set: -time.Hour, read: true},
		"another goroutine was faster":      {passed: -1, read: true},
	} {
		var day, monotonic, boot time.Duration
		reads := 0
		c := &bootClock{
			read: func() (time.Duration, time.Duration) { return day, monotonic },
			boot: func() time.Duration {
				reads++
				return boot
			},
		}

		// The first call reads boot time and remembers it. The second call comes after the change.
		c.UpperBound()
		day = tc.passed + tc.asleep + tc.set
		monotonic = tc.passed
		boot = tc.passed + tc.asleep
		// A second read of boot time must have happened exactly if tc.read is set.
		if got := c.UpperBound(); got < boot || (reads == 2) != tc.read {
			t.Errorf("%s: upper bound %v, boot time %v, which was read %d times", name, got, boot, reads)
		}
	}
}

// TestBootTime compares the clock with the kernel's time since the boot.
func TestBootTime(t *testing.T) {
	t.Parallel()
	var info unix.Sysinfo_t
	before := bootTime()
	if err := unix.Sysinfo(&info); err != nil {
		t.Fatal(err)
	}
	up := time.Duration(info.Uptime) * time.Second
	// Sysinfo reports whole seconds, so allow a margin.
	if after := bootTime(); up < before-2*time.Second || up > after+2*time.Second {
		t.Errorf("boot time is %v to %v, the kernel says %v", before, after, up)
	}
}

// TestUpperBoundOfRealClock checks on the machine's clocks that UpperBound is never less than an
// earlier result of Now.
func TestUpperBoundOfRealClock(t *testing.T) {
	t.Parallel()
	c := newBootClock()
	for range 10_000 {
		before := c.Now()
		if got := c.UpperBound(); got < before {
			t.Fatalf("upper bound is %v, after %v", got, before)
		}
	}
}

func BenchmarkUpperBound(b *testing.B) {
	c := newBootClock()
	for b.Loop() {
		c.UpperBound()
	}
}

func BenchmarkNow(b *testing.B) {
	c := newBootClock()
	for b.Loop() {
		c.Now()
	}
}
