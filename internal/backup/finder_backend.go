package backup

import (
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"ostor/daemon"
	"ostor/internal/backup/backend"
	"ostor/internal/fault"
)

// OpenBackend returns the backend of the setting backup-dir.
func OpenBackend(ctx context.Context, c daemon.Config) (backend.Backend, error) {
	if backend.IsURL(c.BackupDir) {
		return backend.Open(ctx, c.BackupDir, c.BackupProfile)
	}
	dir, err := filepath.Abs(c.BackupDir)
	return backend.Dir(dir), err
}

// boundedBackend wraps a backend for use in a server: it only reads, limits its rate, and gives
// each request a timeout. A directory on a mount that hangs ignores contexts. So each request runs
// in its own goroutine, which ends when the mount answers, or with the process.
type boundedBackend struct {
	config  daemon.Config
	pace    *pacer
	running chan struct{} // a semaphore that limits the concurrent requests

	opened  atomic.Pointer[backend.Backend]
	failure atomic.Pointer[backendFailure] // set while the backend is unreachable, and otherwise nil
}

type backendFailure struct {
	err error
	at  time.Time
}

const (
	maxRequests = 16

	// For the rate limit, each request counts as at least requestBytes. Its timeout is requestTime,
	// plus one second for each requestBytes that it reads.
	requestBytes = 16 << 10
	requestTime  = time.Minute
)

var errOnlyReads = fault.New(fault.Internal, "a repair does not change the backups")

func newBoundedBackend(c daemon.Config) *boundedBackend {
	return &boundedBackend{config: c, pace: newPacer(RateOf(c).Steady()), running: make(chan struct{}, maxRequests)}
}

func (b *boundedBackend) String() string { return b.config.BackupDir }

func (b *boundedBackend) Write(context.Context, string, []byte) (backend.Stamp, error) {
	return "", errOnlyReads
}

func (b *boundedBackend) Remove(context.Context, string) error { return errOnlyReads }

func (b *boundedBackend) List(ctx context.Context, dir string) ([]backend.File, error) {
	return request(ctx, b, 0, func(ctx context.Context, be backend.Backend) ([]backend.File, error) {
		return be.List(ctx, dir)
	})
}

// Scan implements backend.Scanner. It never calls fn after it has returned, even if the request has
// timed out and still runs.
func (b *boundedBackend) Scan(ctx context.Context, dir string, fn func(backend.File) error) error {
	var mu sync.Mutex // guards fn
	_, err := request(ctx, b, 0, func(ctx context.Context, be backend.Backend) (none struct{}, _ error) {
		return none, backend.Scan(ctx, be, dir, func(f backend.File) error {
			mu.Lock()
			defer mu.Unlock()
			return fn(f)
		})
	})

	// Replace fn, so that a request that still runs stops at its next file.
	mu.Lock()
	defer mu.Unlock()
	fn = func(backend.File) error { return context.Canceled }
	return err
}

func (b *boundedBackend) ReadAt(ctx context.Context, name string, p []byte, offset int64) error {
	size := len(p)
	data, err := request(ctx, b, size, func(ctx context.Context, be backend.Backend) ([]byte, error) {
		// Read into a buffer of its own. After a timeout the request may still write, when the
		// caller is using p again.
		own := make([]byte, size)
		return own, be.ReadAt(ctx, name, own, offset)
	})
	copy(p, data)
	return err
}

// failureSince returns the error of the last request, if that request found the backend unreachable
// after the given time. This lets many repairs fail together, instead of each waiting for its own
// timeout.
func (b *boundedBackend) failureSince(since time.Time) error {
	if f := b.failure.Load(); f != nil && f.at.After(since) {
		return f.err
	}
	return nil
}

// request runs send with the rate limit and the timeout for a request of size bytes. It records in
// b.failure whether the backend is unreachable.
func request[T any](ctx context.Context, b *boundedBackend, size int,
	send func(context.Context, backend.Backend) (T, error)) (none T, _ error) {
	if err := b.pace.wait(ctx, max(size, requestBytes)); err != nil {
		return none, fault.Wrap(fault.Unavailable, err, "wait for backup-rate")
	}
	// The timeout is requestTime, plus one second for each requestBytes of the size.
	limited, cancel := context.WithTimeout(ctx, requestTime+time.Duration(size/requestBytes)*time.Second)
	defer cancel()
	type result struct {
		value T
		err   error
	}

	// Wait for a free place among the running requests, and send from a goroutine.
	done := make(chan result, 1)
	select {
	case b.running <- struct{}{}:
		go func() {
			defer func() { <-b.running }()
			be, err := b.open(limited)
			r := result{err: err}
			if err == nil {
				r.value, r.err = send(limited, be)
			}
			done <- r
		}()
	case <-limited.Done():
	}

	// Wait for the result, but not longer than the timeout.
	var r result
	select {
	case r = <-done:
	case <-limited.Done():
		r.err = fault.New(fault.Unavailable, "%s does not answer", b)
	}

	// Remember whether the backend is reachable. A request that the caller has cancelled proves
	// nothing.
	if fault.KindOf(r.err) != fault.Unavailable {
		b.failure.Store(nil)
	} else if ctx.Err() == nil {
		b.failure.Store(&backendFailure{r.err, time.Now()})
	}
	return r.value, r.err
}

// open returns the wrapped backend, and opens it at the first use.
func (b *boundedBackend) open(ctx context.Context) (backend.Backend, error) {
	if be := b.opened.Load(); be != nil {
		return *be, nil
	}
	be, err := OpenBackend(ctx, b.config)
	if err == nil {
		b.opened.Store(&be)
	}
	return be, err
}
