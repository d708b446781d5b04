package parse

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// ErrStopped is wrapped in the error of a read that Await has abandoned after a signal.
var ErrStopped = errors.New("stopped by a signal")

var stopping = make(chan struct{})

// StopWaiting tells Await that the process is asked to exit. Whoever catches SIGTERM or SIGINT must
// call it, because a caught signal interrupts no read, and a pipe or a terminal can block for ever.
var StopWaiting = sync.OnceFunc(func() { close(stopping) })

// gracePeriod is how long a read may take after StopWaiting. A server that stops cleanly still
// reads its key files for the last requests.
const gracePeriod = time.Second

// Await runs read on a goroutine and returns its result. name names the input in the error. Shortly
// after StopWaiting, Await gives up with ErrStopped, and the goroutine stays until the process
// exits.
func Await[T any](name string, read func() (T, error)) (none T, _ error) {
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = read()
		done <- err
	}()

	// Wait without a timeout until the process is asked to exit, and then only for gracePeriod.
	select {
	case err := <-done:
		return value, err
	case <-stopping:
	}
	select {
	case err := <-done:
		return value, err
	case <-time.After(gracePeriod):
		return none, fmt.Errorf("read %s: %w", name, ErrStopped)
	}
}
