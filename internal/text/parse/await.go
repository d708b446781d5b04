package parse

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// ErrStopped is the cause of the error of a read that Await has given up.
var ErrStopped = errors.New("stopped by a signal")

var stopping = make(chan struct{})

// StopWaiting tells Await that the process is asked to end. Whoever catches SIGTERM or SIGINT calls
// it: a caught signal interrupts no read, and a pipe or a terminal can block for ever.
var StopWaiting = sync.OnceFunc(func() { close(stopping) })

// gracePeriod is how long a read may take after StopWaiting. A server that stops cleanly still
// reads its key files for the last requests.
const gracePeriod = time.Second

// Await returns the result of a function that reads or parses the named input. After StopWaiting it
// gives up with ErrStopped. The goroutine of read then ends with the process.
func Await[T any](name string, read func() (T, error)) (none T, _ error) {
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = read()
		done <- err
	}()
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
