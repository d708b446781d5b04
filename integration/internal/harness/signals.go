package harness

import (
	"os"
	"os/signal"
	"syscall"
)

// Under nohup, or in the background of a script, a test program starts with SIGHUP or SIGINT
// ignored, and the programs that it starts would ignore them too. So catch these signals and drop
// them: a child inherits an ignored signal, but not a handler.
func init() {
	for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
}
