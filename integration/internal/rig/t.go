package rig

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/shortdir"
)

// T is a test, a benchmark, or a call of [Run]. It owns all that the rig starts for it.
type T = harness.T

// Timeout is how long anything may take, on a machine that may be very busy.
const Timeout = 5 * time.Minute

// Wait waits for a condition, for at most [Timeout].
var Wait = harness.Within(Timeout)

// Run lets a program that is no test use the rig. It calls f and then the cleanups, and returns the
// failures that they have reported. As in a test, Fatal ends f. Log writes to the standard error. A
// skip counts as a failure, because the program has not done its work.
func Run(ctx context.Context, f func(t T)) error {
	scope := NewScope(ctx)
	_ = scope.Do(f) // the error is dropped, because Close returns the same failures
	return scope.Close()
}

// Scope is like [Run], but lets the caller decide when the cleanups run. Use it for processes whose
// lifetimes overlap without being nested.
type Scope struct {
	t      *programT
	cancel context.CancelFunc
}

// NewScope returns a scope, which the caller must close.
func NewScope(ctx context.Context) *Scope {
	ctx, cancel := context.WithCancel(ctx)
	return &Scope{t: &programT{ctx: ctx}, cancel: cancel}
}

// Do calls f, and returns all failures so far. What f has started lives until [Scope.Close].
func (s *Scope) Do(f func(t T)) error {
	var wg sync.WaitGroup
	// f needs a goroutine of its own, because Fatal ends the calling goroutine.
	wg.Go(func() { f(s.t) })
	wg.Wait()
	return s.t.err()
}

// Close calls the cleanups, and returns all failures.
func (s *Scope) Close() error {
	s.cancel()
	return s.Do(func(T) { s.t.cleanUp() })
}

// programT implements T for a program that is no test. It collects the failures and the cleanups of
// a Scope.
type programT struct {
	ctx context.Context

	mu       sync.Mutex
	failures []error
	cleanups []func()
}

func (t *programT) Helper()                  {}
func (t *programT) Context() context.Context { return t.ctx }
func (t *programT) TempDir() string          { return shortdir.New(t) }
func (t *programT) Failed() bool             { return t.err() != nil }

func (t *programT) Log(args ...any)                 { fmt.Fprintln(os.Stderr, args...) }
func (t *programT) Logf(format string, args ...any) { t.Log(fmt.Sprintf(format, args...)) }

// Error records a failure. A single argument that is an error is kept unchanged, so that the caller
// of Run can use errors.Is.
func (t *programT) Error(args ...any) {
	if len(args) == 1 {
		if err, ok := args[0].(error); ok {
			t.fail(err)
			return
		}
	}
	t.fail(errors.New(strings.TrimSuffix(fmt.Sprintln(args...), "\n")))
}

func (t *programT) Errorf(format string, args ...any) { t.Error(fmt.Sprintf(format, args...)) }

func (t *programT) Fatal(args ...any) {
	t.Error(args...)
	runtime.Goexit()
}

func (t *programT) Fatalf(format string, args ...any) { t.Fatal(fmt.Sprintf(format, args...)) }
func (t *programT) Skipf(format string, args ...any)  { t.Fatalf(format, args...) }

func (t *programT) fail(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failures = append(t.failures, err)
}

func (t *programT) err() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return errors.Join(t.failures...)
}

func (t *programT) Cleanup(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.cleanups = append(t.cleanups, f)
}

// cleanUp calls the cleanups, the last one first. It goes on if one of them calls Fatal.
func (t *programT) cleanUp() {
	if f := t.popCleanup(); f != nil {
		// The remaining cleanups are deferred, so that they also run if f ends the goroutine.
		defer t.cleanUp()
		f()
	}
}

func (t *programT) popCleanup() func() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.cleanups) == 0 {
		return nil
	}
	last := len(t.cleanups) - 1
	f := t.cleanups[last]
	t.cleanups = t.cleanups[:last]
	return f
}
