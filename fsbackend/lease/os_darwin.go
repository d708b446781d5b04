package lease

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// bootID returns the id that the kernel chose for this boot.
func bootID() (string, error) { return unix.Sysctl("kern.bootsessionuuid") }

// continuousClock is CLOCK_MONOTONIC_RAW. On macOS it continues while the machine sleeps, and
// nobody can set it (clock_gettime(3)). On Linux, the clock of this name stops.
type continuousClock struct{}

func newSystemClock() Clock { return continuousClock{} }

func (continuousClock) Now() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &ts); err != nil {
		panic(fmt.Sprintf("lease: clock_gettime(CLOCK_MONOTONIC_RAW): %v", err)) // The clock exists since macOS 10.12.
	}
	return time.Duration(ts.Nano())
}
