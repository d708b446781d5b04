// Package tally keeps a sum over the entries of a store in memory. The first reader starts a
// goroutine that computes the sum in a snapshot. From then on, each batch adds its change to the
// sum.
//
// Lock order: the store's locks, then count.mu. Tally.mu is held alone.
package tally

import (
	"context"
	"sync"
	"sync/atomic"

	"ostor/fsbackend/store"
	"ostor/internal/fault"
)

// Tally is a sum of type T. Set its fields before the first call of Get.
type Tally[T any] struct {
	Store *store.Store
	// View calls a function with a snapshot. It is the server's wrapper of Store.View, so that the
	// server's Close waits for a running count.
	View func(func(*store.Snapshot) error) error
	// Count returns the sum in a snapshot. It must end soon when the server closes.
	Count func(*store.Snapshot) (T, error)
	Add   func(a, b T) T

	mu      sync.Mutex // serialises the replacement of current
	current atomic.Pointer[count[T]]
}

// count is the sum in one snapshot, plus the changes since that snapshot.
type count[T any] struct {
	epoch any // the epoch that Get was given when it started this count
	done  chan struct{}
	err   error // set before done is closed

	mu  sync.Mutex
	sum T
	// early collects the changes that arrive before the snapshot is taken, by the LSN of their log
	// record. Only the snapshot's LSN shows which of them it already contains. Taking the snapshot
	// needs about as long as one commit, and afterwards early is nil.
	early map[uint64][]T
}

// Change adds change to the sum once the batch of tx is appended to the log. It does nothing before
// the first call of Get.
func (t *Tally[T]) Change(tx *store.Tx, change T) {
	c := t.current.Load()
	if c == nil {
		return
	}
	tx.OnAppend(func(lsn uint64) {
		c.mu.Lock()
		defer c.mu.Unlock()
		// c.early is not nil until the count has taken its snapshot. Only then is it known which
		// changes the snapshot contains, so keep them by their LSN until then.
		if c.early != nil {
			c.early[lsn] = append(c.early[lsn], change)
		} else {
			c.sum = t.Add(c.sum, change)
		}
	})
}

// Get returns the sum. It counts from scratch if the argument epoch differs from that of the last
// call. So a caller passes another value when entries have changed without a call of Change. If ctx
// ends before the count is done, Get returns fault.Busy, and the count goes on.
func (t *Tally[T]) Get(ctx context.Context, epoch any) (sum T, err error) {
	t.mu.Lock()
	c := t.current.Load()
	if c == nil || c.epoch != epoch {
		c = &count[T]{epoch: epoch, done: make(chan struct{}), early: map[uint64][]T{}}
		t.current.Store(c)
		go t.run(c)
	}
	t.mu.Unlock()
	select {
	case <-c.done:
	case <-ctx.Done():
		return sum, fault.New(fault.Busy, "the server is still counting: try again later")
	}
	if c.err != nil {
		return sum, c.err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sum, nil
}

// run computes the sum for c. After a failure it drops c, so that the next Get counts again.
func (t *Tally[T]) run(c *count[T]) {
	defer close(c.done)
	// Wait for the batches that began before c was installed. They have not added their changes to
	// c, so the snapshot must contain them.
	c.err = t.Store.Settle(context.Background())
	if c.err == nil {
		c.err = t.View(func(sn *store.Snapshot) error { return t.countFrom(c, sn) })
	}
	if c.err != nil {
		t.current.CompareAndSwap(c, nil)
	}
}

// countFrom completes the sum of c. It adds the changes in c.early that are newer than the
// snapshot, and then the sum of the entries in the snapshot.
func (t *Tally[T]) countFrom(c *count[T], sn *store.Snapshot) error {
	c.mu.Lock()
	for lsn, changes := range c.early {
		if lsn > sn.LSN() {
			for _, change := range changes {
				c.sum = t.Add(c.sum, change)
			}
		}
	}
	c.early = nil
	c.mu.Unlock()

	counted, err := t.Count(sn)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sum = t.Add(c.sum, counted)
	return err
}
