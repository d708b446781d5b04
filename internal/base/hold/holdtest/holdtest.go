// Package holdtest has a hold.Request for tests without a gateway.
package holdtest

import (
	"sync/atomic"
	"time"
)

// Request is a hold.Request whose limit and behaviour a test sets.
type Request struct {
	For   time.Duration // how long the request may wait
	Full  bool          // makes Begin fail, as if too many requests were waiting
	Left  chan struct{} // close it to let the client leave
	Calls atomic.Int64  // the number of calls that are waiting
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

// Waited implements hold.Request. Earlier calls do not count, so each call may wait for the whole
// limit.
func (r *Request) Waited(since time.Time) time.Duration { return time.Since(since) }

// Gone implements hold.Request.
func (r *Request) Gone() <-chan struct{} { return r.Left }
