package harness

import (
	"os"
	"os/signal"
	"syscall"
)

// Under nohup, or in the background of a script, a test ignores SIGHUP or SIGINT, and the programs
// that it starts would inherit that. They inherit nothing if the test catches the signal instead.
func init() {
	for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
}
