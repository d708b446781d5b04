package admin

import (
	"context"
	"sync"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/fault"
)

// A mount can hang, and then a read of it blocks indefinitely. This file keeps requests from
// blocking with it.

// latest caches the last result of a slow read. Only one read runs at a time, in a goroutine that
// ends when the mount answers.
type latest[T any] struct {
	mu      sync.Mutex
	value   T
	err     error
	expired bool          // expire was called, so value may be outdated
	at      time.Time     // when the read of value began; zero = never
	begun   time.Time     // when the running read began
	running chan struct{} // closed when the running read ends; nil if no read runs
}

// get returns the cached result of read if it is younger than clusterAge. Otherwise it starts a
// read and waits for a limited time. If the read is slow, get returns the last good result. If it
// fails, get returns that result together with the error. age is the age of the returned result. If
// there has never been one, value is zero, and age is the time since the read began.
func (l *latest[T]) get(ctx context.Context, read func(context.Context) (T, error)) (value T, age time.Duration,
	err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// l.at is when the cached result was read, or zero if there is none. l.expired is set by a call
	// of expire.
	if !l.at.IsZero() && !l.expired && time.Since(l.at) < clusterAge {
		return l.value, time.Since(l.at), nil
	}
	// Start a read, unless one is running. It outlives this request, and does not wait for a
	// service that moves.
	if l.running == nil {
		l.begun = time.Now()
		l.running = make(chan struct{})
		l.expired = false
		go l.read(context.WithoutCancel(hold.Without(ctx)), read)
	}

	// Wait longer (clusterFirst) if there is no result to fall back on, or if that result is about
	// to reach the age clusterDoubt, which is too old to report that all is well.
	wait := clusterWait
	if l.at.IsZero() || time.Since(l.at) >= clusterDoubt-clusterWait {
		wait = clusterFirst
	}
	timer := time.NewTimer(time.Until(l.begun.Add(wait)))
	defer timer.Stop()

	// Wait without the lock, because the read needs it to store its result.
	done := l.running
	l.mu.Unlock()
	select {
	case <-done:
	case <-timer.C:
	case <-ctx.Done():
	}
	l.mu.Lock()
	if l.running != done { // the read that we waited for has finished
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

// read calls the function read, stores its result, and wakes the callers of get that wait for it.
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
	maxMountReads = 8 // the most reads that run at a time, for all requests together
	mountWait     = 10 * time.Second
)

// readMount calls read in a goroutine, and returns errHangs if that takes longer than mountWait.
// The goroutine ends only when the mount answers, so at most maxMountReads run at a time.
func readMount[T any](ctx context.Context, m *Manager, read func() (T, error)) (T, error) {
	return readMountWithin(ctx, m, mountWait, read)
}

// readMountWithin is like readMount, but with the timeout wait.
func readMountWithin[T any](ctx context.Context, m *Manager, wait time.Duration, read func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	var none T
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	done := make(chan result, 1)

	// m.mountReads is a semaphore. A read that hangs keeps its share of it after the timeout.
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
