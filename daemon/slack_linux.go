package daemon

import (
	"os/exec"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// timerSlack is how much later than asked the kernel may wake up a thread of a service.
//
// While a Go process works, the runtime's monitor thread asks to wake up every 20 µs, to take the
// processor from goroutines that are in a long system call. With the usual slack of 50 µs, it
// really wakes up every 70 µs. A host has many processes that each work a little, and there these
// wake-ups take an eighth of their CPU time. With a slack of 200 µs, the thread wakes up a third as
// often. A larger slack would delay other goroutines during the reads of a slow mount.
const timerSlack = 200 * time.Microsecond

// startChild starts cmd with the timer slack timerSlack. A child inherits the slack of the thread
// that starts it, so startChild changes the slack of its own thread for that moment.
func startChild(cmd *exec.Cmd) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0, 0, 0); err == nil {
		defer func() { _ = unix.Prctl(unix.PR_SET_TIMERSLACK, 0, 0, 0, 0) }() // 0 restores the default.
	}
	return cmd.Start()
}
