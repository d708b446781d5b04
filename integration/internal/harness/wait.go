package harness

import (
	"context"
	"errors"
	"time"

	"ostor/internal/base/pause"
)

// Wait says how to wait for a condition.
type Wait struct {
	// Timeout is the time after which the condition counts as never reached. It must be enough for
	// a very busy machine.
	Timeout time.Duration
	// Pause is the time between two checks. The first pause is an eighth of that, and the pauses
	// double until they reach it.
	Pause time.Duration
}

// Within returns a Wait with a pause that suits conditions which are cheap to check.
func Within(timeout time.Duration) Wait { return Wait{timeout, 100 * time.Millisecond} }

// Every returns w with another pause.
func (w Wait) Every(d time.Duration) Wait { return Wait{w.Timeout, d} }

// Until polls done until it returns true, and fails the test after the timeout.
func (w Wait) Until(t T, what string, done func() bool) {
	t.Helper()
	if !w.Reached(done) {
		t.Fatalf("waited %v in vain for %s", w.Timeout, what)
	}
}

// Reached polls done, and reports whether it has returned true before the timeout.
func (w Wait) Reached(done func() bool) bool {
	return w.Retry(context.Background(), func() error {
		if done() {
			return nil
		}
		return errNotYet
	}) == nil
}

var errNotYet = errors.New("not yet")

// For calls try until it succeeds. After the timeout it fails the test with the last error.
func (w Wait) For(t T, what string, try func() error) {
	t.Helper()
	if err := w.Retry(context.Background(), try); err != nil {
		t.Fatalf("waited in vain for %s: %v", what, err)
	}
}

// Retry calls try until it succeeds. It gives up, and returns the last error, when that error is
// [Final], when the timeout has expired, or when ctx is done. It always makes one more try after
// the timeout, because on a busy machine the result of an earlier try can be many seconds old.
func (w Wait) Retry(ctx context.Context, try func() error) error {
	end := time.Now().Add(w.Timeout)
	isLast := w.Timeout <= 0

	// The pause starts short, so that a condition that holds soon is noticed soon.
	for rest := w.Pause / 8; ; rest = min(2*rest, w.Pause) {
		err := try()
		if err == nil || IsFinal(err) || isLast {
			return err
		}
		if pause.For(ctx, rest) != nil {
			return err
		}
		isLast = time.Now().After(end)
	}
}

// Final marks an error as permanent, so that [Wait.Retry] does not try again. It returns nil for
// nil.
func Final(err error) error {
	if err == nil {
		return nil
	}
	return final{err}
}

// IsFinal reports whether [Final] has marked an error.
func IsFinal(err error) bool {
	_, ok := errors.AsType[final](err)
	return ok
}

// final wraps an error after which Wait.Retry must not try again.
type final struct{ error }

func (f final) Unwrap() error { return f.error }
