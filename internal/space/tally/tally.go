// Package tally keeps a sum over the entries of a store in memory. The first reader starts a
// goroutine that counts a snapshot. From then on, each batch adds its change.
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
	// View is Store.View of the server, whose Close waits for it.
	View func(func(*store.Snapshot) error) error
	// Count returns the sum in a snapshot. It must end soon when the server closes.
	Count func(*store.Snapshot) (T, error)
	Add   func(a, b T) T

	mu      sync.Mutex // for replacing current
	current atomic.Pointer[count[T]]
}

// count is one count with the changes after it.
type count[T any] struct {
	epoch any
	done  chan struct{}
	err   error // set before done is closed

	mu  sync.Mutex
	sum T
	// early has the changes by log record, until the snapshot shows which of them it contains. That
	// takes one commit. Then early is nil.
	early map[uint64][]T
}

// Change adds to the sum if the batch of tx gets into the log.
func (t *Tally[T]) Change(tx *store.Tx, change T) {
	c := t.current.Load()
	if c == nil {
		return
	}
	tx.OnAppend(func(lsn uint64) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.early != nil {
			c.early[lsn] = append(c.early[lsn], change)
		} else {
			c.sum = t.Add(c.sum, change)
		}
	})
}

// Get returns the sum. It counts again if epoch differs from that of the last call, which is for
// changes that Change was not told of. If ctx ends first, Get returns fault.Busy, and the count
// goes on.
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

func (t *Tally[T]) run(c *count[T]) {
	defer close(c.done)
	// The snapshot must contain each batch that has not seen c.
	c.err = t.Store.Settle(context.Background())
	if c.err == nil {
		c.err = t.View(func(sn *store.Snapshot) error { return t.countFrom(c, sn) })
	}
	if c.err != nil {
		t.current.CompareAndSwap(c, nil)
	}
}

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
