// Package holdtest has a hold.Request for tests without a gateway.
package holdtest

import (
	"sync/atomic"
	"time"
)

// Request is a request that may wait for For.
type Request struct {
	For   time.Duration
	Full  bool          // too many requests wait
	Left  chan struct{} // close it to let the client leave
	Calls atomic.Int64  // that wait now
}

// Begin implements hold.Request.
func (r *Request) Begin(uint64) bool {
	if !r.Full {
		r.Calls.Add(1)
	}
	return !r.Full
}

// End implements hold.Request.
func (r *Request) End(uint64) { r.Calls.Add(-1) }

// Limit implements hold.Request.
func (r *Request) Limit() time.Duration { return r.For }

// Waited implements hold.Request. Each call has the whole time.
func (r *Request) Waited(since time.Time) time.Duration { return time.Since(since) }

// Gone implements hold.Request.
func (r *Request) Gone() <-chan struct{} { return r.Left }
