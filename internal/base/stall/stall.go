// Package stall uses files whose file system may hang, as a hard NFS mount does while its server is
// down. No context or signal ends such a system call, so it runs in a goroutine of its own, and the
// caller gives up after a while.
//
// Nothing waits for that goroutine. It ends when the file system answers, or with the process.
// [Call] starts no more of them for a path while one is overdue. The package has one lock, which is
// held during no call.
package stall

import (
	"fmt"
	"sync"
	"time"

	"ostor/internal/fault"
)

// ErrNoAnswer is the cause of the error of a call that was given up.
var ErrNoAnswer = fault.New(fault.Unavailable, "its file system does not answer")

// A caller waits for 2 s. It counts ticks, so that a pause of the whole process does not use up its
// patience.
const (
	tick  = 100 * time.Millisecond
	ticks = 20
)

var (
	mu      sync.Mutex
	overdue = map[string]int{} // calls that were given up and have not ended, by path
)

// Call returns the result of a function that uses a path, or ErrNoAnswer. It returns ErrNoAnswer at
// once while an earlier call for that path still hangs.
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

// Pending is a call whose result matters also if it comes late.
type Pending[T any] struct {
	path  string
	done  chan struct{}
	value T
	err   error

	late, ended bool // guarded by mu
}

// Begin starts a function that uses a path.
func Begin[T any](path string, use func() (T, error)) *Pending[T] {
	p := &Pending[T]{path: path, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		p.value, p.err = use()
		mu.Lock()
		defer mu.Unlock()
		p.ended = true
		if p.late {
			overdue[path]--
			if overdue[path] == 0 {
				delete(overdue, path)
			}
		}
	}()
	return p
}

// Wait returns the result, or ErrNoAnswer after a while.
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

// Result waits for the result for any time.
func (p *Pending[T]) Result() (T, error) {
	<-p.done
	return p.value, p.err
}

func noAnswer(path string) error { return fmt.Errorf("%s: %w", path, ErrNoAnswer) }
