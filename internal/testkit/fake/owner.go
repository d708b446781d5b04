package fake

import (
	"context"
	"sync/atomic"
	"time"

	"ostor/internal/fault"
)

// Owner stands in for the lease of a service, as a store.Owner or an fsck.Owner. It owns the
// service until the test calls [Owner.Lose] or the service calls [Owner.Fail].
//
// Set the fields before a service uses the owner. The first owner is &Owner{Gen: 1}.
type Owner struct {
	Gen   uint64 // the generation
	Prior uint64 // the generation whose files this owner may inherit; 0 if none, as after a crash
	// OnCheck, if set, runs at the start of each Check. A test can use it to count or delay the
	// checks, or to lose the lease.
	OnCheck func()

	lost     atomic.Bool
	released atomic.Bool
	failure  atomic.Pointer[error]
	lapseEnd atomic.Pointer[time.Time]
}

// Next returns the owner of the next generation. It inherits the files if o was released.
func (o *Owner) Next() *Owner {
	next := &Owner{Gen: o.Gen + 1}
	if o.released.Load() {
		next.Prior = o.Gen
	}
	return next
}

// Generation returns o.Gen.
func (o *Owner) Generation() uint64 { return o.Gen }

// Inherits returns o.Prior, and whether it is set.
func (o *Owner) Inherits() (prior uint64, ok bool) { return o.Prior, o.Prior != 0 }

// Check returns fault.Stale if the lease is lost.
func (o *Owner) Check() error {
	if o.OnCheck != nil {
		o.OnCheck()
	}
	if o.Lost() {
		return fault.New(fault.Stale, "the lease is lost")
	}
	return nil
}

// Fail loses the lease, and keeps the first error for [Owner.Failure].
func (o *Owner) Fail(err error) {
	o.failure.CompareAndSwap(nil, &err)
	o.Lose()
}

// Failure returns the first error that [Owner.Fail] got, or nil.
func (o *Owner) Failure() error {
	if err := o.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Lose makes all later checks fail.
func (o *Owner) Lose() { o.lost.Store(true) }

// Regain undoes [Owner.Lose].
func (o *Owner) Regain() { o.lost.Store(false) }

// Lost reports whether checks fail.
func (o *Owner) Lost() bool { return o.lost.Load() }

// Lapse records that the lease had run out, and has been renewed just now.
func (o *Owner) Lapse() { o.lapseEnd.Store(new(time.Now())) }

// LapsedWithin reports whether [Owner.Lapse] was called less than d ago.
func (o *Owner) LapsedWithin(d time.Duration) bool {
	end := o.lapseEnd.Load()
	return end != nil && time.Since(*end) < d
}

// Release records a clean end, for [Owner.Next].
func (o *Owner) Release(context.Context) error {
	o.released.Store(true)
	return nil
}

// Close does nothing.
func (o *Owner) Close() error { return nil }
