// Package timeslice runs long work only during the time slices that a remote caller gives it. So
// the caller sets the pace, and can continue the work after an interruption. If the caller never
// comes back, the work leaves nothing behind.
//
// Each piece of work has a goroutine. It ends with the work, or when the work has had no time slice
// for [Life]. Work must also end by itself when its server closes, and the server must wait for it.
package timeslice

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/fault"
)

const (
	// Life is how long work waits for its next time slice, and how long its result is kept.
	Life = 2 * time.Minute

	maxRunning = 8 // the limit on pieces of work that a Table has at the same time
)

// Table keeps the pieces of work of one server, by key. The zero value is ready for use.
type Table[Key comparable, Result any] struct {
	mu      sync.Mutex
	work    map[Key]*work[Result]
	running atomic.Int32
}

// work is one piece of work, which runs on its own goroutine.
type work[Result any] struct {
	gate
	life   *time.Timer   // cancels and removes the work when it has had no time slice for Life
	ended  chan struct{} // closed when result and err are set
	result Result
	err    error
}

// gate lets the goroutines of one piece of work pass during a time slice.
type gate struct {
	pass chan struct{} // Table.Give keeps sending on this channel while a time slice lasts
	done atomic.Int64  // the units of work that were reported to Wait
}

type gateKey struct{}

// Give lets the work with the given key run for d. If there is no such work, it starts fn. The
// result "done" is the total of the units that the work has reported to [Wait]. result is nil until
// the work has finished. Work that has failed starts anew in its next time slice.
func (t *Table[Key, Result]) Give(ctx context.Context, key Key, d time.Duration,
	fn func(context.Context) (Result, error)) (done int64, result *Result, err error) {
	w, err := t.find(key, fn)
	if err != nil {
		return 0, nil, err
	}

	// Release the goroutines that block in Wait again and again, until the time slice or the work
	// ends.
	slice, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	for {
		select {
		case w.pass <- struct{}{}:
		case <-slice.Done():
			// The end of the time slice is no error, unless the caller's own context has ended.
			return w.done.Load(), nil, ctx.Err()
		case <-w.ended:
			if w.err != nil {
				t.remove(key, w)
				return 0, nil, w.err
			}
			return w.done.Load(), &w.result, nil
		}
	}
}

// find returns the work with the given key and extends its life, or starts fn as new work.
func (t *Table[Key, Result]) find(key Key, fn func(context.Context) (Result, error)) (*work[Result], error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// If the timer has fired already, the old work is being cancelled, and new work replaces it.
	if w := t.work[key]; w != nil && w.life.Stop() {
		w.life.Reset(Life)
		return w, nil
	}
	if t.running.Load() >= maxRunning {
		return nil, fault.New(fault.Busy, "%d others are running, or were interrupted less than %v ago",
			maxRunning, Life)
	}

	// The new work outlives this call, so its context does not derive from the caller's.
	w := &work[Result]{pass: make(chan struct{}), ended: make(chan struct{})}
	ctx, cancel := context.WithCancel(context.WithValue(context.Background(), gateKey{}, &w.gate))
	w.life = time.AfterFunc(Life, func() {
		t.remove(key, w)
		cancel()
	})
	if t.work == nil {
		t.work = map[Key]*work[Result]{}
	}
	t.work[key] = w
	t.running.Add(1)
	go func() {
		defer close(w.ended)
		defer t.running.Add(-1)
		w.result, w.err = fn(ctx)
	}()
	return w, nil
}

// remove forgets w, unless newer work has taken its key meanwhile.
func (t *Table[Key, Result]) remove(key Key, w *work[Result]) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.work[key] == w {
		delete(t.work, key)
	}
}

// stride is how many units of work [Wait] lets pass before it checks again that a time slice is
// running.
const stride = 1024

// Wait counts n units of work, and returns when the work may go on. The caller must hold no lock
// that others need. If the work was not started by a [Table], Wait only returns the error of ctx.
func Wait(ctx context.Context, n int) error {
	g, ok := ctx.Value(gateKey{}).(*gate)
	if !ok {
		return ctx.Err()
	}
	done := g.done.Add(int64(n))
	crossedStride := done%stride < int64(n)
	if crossedStride {
		select {
		case <-g.pass:
			// Yield the processor. Otherwise requests would wait up to 10 ms for it.
			runtime.Gosched()
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}
