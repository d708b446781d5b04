// Package stall uses files whose file system may hang, as a hard NFS mount does while its server is
// down. No context or signal ends such a system call, so it runs in a goroutine of its own, and the
// caller gives up after a while.
//
// Nothing waits for that goroutine. It ends when the file system answers, or with the process.
// While a call for a path is overdue, [Call] starts no more goroutines for that path. The package
// has one lock, which is never held during a call.
package stall

import (
	"fmt"
	"sync"
	"time"

	"ostor/internal/fault"
)

// ErrNoAnswer is wrapped in the error of a call that has timed out.
var ErrNoAnswer = fault.New(fault.Unavailable, "its file system does not answer")

// A caller waits for 2 s. It counts ticks instead of reading the clock, so that a pause of the
// whole process does not use up the timeout.
const (
	tick  = 100 * time.Millisecond
	ticks = 20
)

var (
	mu      sync.Mutex
	overdue = map[string]int{} // by path, the number of calls that have timed out and still run
)

// Call runs use, which accesses path, and returns its result, or ErrNoAnswer after a timeout. It
// returns ErrNoAnswer at once while an earlier call for that path still hangs.
func Call[T any](path string, use func() (T, error)) (none T, _ error) {
	mu.Lock()
	hangs := overdue[path] > 0
	mu.Unlock()
	if hangs {
		return none, noAnswer(path)
	}
	return Begin(path, use).Wait()
}

// Do is Call for a function without a result.
func Do(path string, use func() error) error {
	_, err := Call(path, func() (struct{}, error) { return struct{}{}, use() })
	return err
}

// Pending is a running call whose result the caller can still collect after the timeout.
type Pending[T any] struct {
	path  string
	done  chan struct{}
	value T
	err   error

	// mu guards these fields.
	late  bool // Wait has timed out, so the call is counted in the variable "overdue"
	ended bool // the function has returned
}

// Begin starts use, which accesses path, on a new goroutine.
func Begin[T any](path string, use func() (T, error)) *Pending[T] {
	p := &Pending[T]{path: path, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		p.value, p.err = use()
		mu.Lock()
		defer mu.Unlock()
		p.ended = true
		// If the caller has given up on this call, the path counts as hanging no longer.
		if p.late {
			overdue[path]--
			if overdue[path] == 0 {
				delete(overdue, path)
			}
		}
	}()
	return p
}

// Wait returns the result of the call, or ErrNoAnswer after a timeout.
func (p *Pending[T]) Wait() (none T, _ error) {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for range ticks {
		select {
		case <-p.done:
			return p.Result()
		case <-ticker.C:
		}
	}

	// The time is up. Mark the path as hanging, unless the call has ended just now.
	mu.Lock()
	defer mu.Unlock()
	if p.ended {
		return p.value, p.err
	}
	if !p.late {
		p.late = true
		overdue[p.path]++
	}
	return none, noAnswer(p.path)
}

// Done is closed when the function has returned.
func (p *Pending[T]) Done() <-chan struct{} { return p.done }

// Succeeded reports whether the function has returned without an error. It does not wait.
func (p *Pending[T]) Succeeded() bool {
	mu.Lock()
	defer mu.Unlock()
	return p.ended && p.err == nil
}

// Result waits for the result of the call without a timeout.
func (p *Pending[T]) Result() (T, error) {
	<-p.done
	return p.value, p.err
}

func noAnswer(path string) error { return fmt.Errorf("%s: %w", path, ErrNoAnswer) }
