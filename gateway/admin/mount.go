package admin

import (
	"context"
	"sync"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/fault"
)

// A mount can hang, and then a read of it never returns. Requests must not wait for that.

// latest keeps the last result of a slow read. One read runs at a time. Its goroutine ends when the
// mount answers.
type latest[T any] struct {
	mu      sync.Mutex
	value   T
	err     error
	expired bool          // value was read before a change
	at      time.Time     // when the read of value began; zero = never
	begun   time.Time     // when the running read began
	running chan struct{} // closed at its end; nil = none runs
}

// get returns the result of read, which is less than clusterAge old. If read takes long or fails,
// it returns the last result and its age. Without a result, value is zero, and age is the time
// since read began.
func (l *latest[T]) get(ctx context.Context, read func(context.Context) (T, error)) (value T, age time.Duration,
	err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.at.IsZero() && !l.expired && time.Since(l.at) < clusterAge {
		return l.value, time.Since(l.at), nil
	}
	if l.running == nil {
		l.begun = time.Now()
		l.running = make(chan struct{})
		l.expired = false
		go l.read(context.WithoutCancel(hold.Without(ctx)), read)
	}
	wait := clusterWait
	if l.at.IsZero() || time.Since(l.at) >= clusterDoubt-clusterWait {
		wait = clusterFirst
	}
	timer := time.NewTimer(time.Until(l.begun.Add(wait)))
	defer timer.Stop()
	done := l.running
	l.mu.Unlock()
	select {
	case <-done:
	case <-timer.C:
	case <-ctx.Done():
	}
	l.mu.Lock()
	if l.running != done {
		err = l.err
	}
	if l.at.IsZero() {
		return l.value, time.Since(l.begun), err
	}
	return l.value, time.Since(l.at), err
}

// expire makes the next call of get read again.
func (l *latest[T]) expire() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expired = true
}

func (l *latest[T]) read(ctx context.Context, read func(context.Context) (T, error)) {
	value, err := read(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err = err
	if err == nil {
		l.value = value
		l.at = l.begun
	}
	close(l.running)
	l.running = nil
}

const (
	maxMountReads = 8 // at a time, for all requests
	mountWait     = 10 * time.Second
)

// readMount calls read, but does not wait for a mount that hangs. The goroutine of read ends when
// the mount answers. There are maxMountReads at most.
func readMount[T any](ctx context.Context, m *Manager, read func() (T, error)) (T, error) {
	return readMountWithin(ctx, m, mountWait, read)
}

// readMountWithin is readMount for a read that may take another time.
func readMountWithin[T any](ctx context.Context, m *Manager, wait time.Duration, read func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	var none T
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	done := make(chan result, 1)
	select {
	case m.mountReads <- struct{}{}:
		go func() {
			v, err := read()
			<-m.mountReads
			done <- result{v, err}
		}()
	case <-ctx.Done():
		return none, errHangs
	}
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		return none, errHangs
	}
}

var errHangs = fault.New(fault.Unavailable, "the storage does not answer: does the mount hang?")
