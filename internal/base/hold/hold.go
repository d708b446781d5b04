// Package hold lets the request of a client wait while a service moves or pauses.
//
// The gateway puts a [Request] into the context of a request, and decides how many requests may
// wait. When a call gets no answer, package discovery finds the Request in the context, and decides
// how long the call waits. Calls without a Request fail after a few seconds. A background job that
// must not repeat a change uses [LongWait] or [Settling].
package hold

import (
	"context"
	"errors"
	"time"
)

// Request is a request whose calls can wait. Its methods may be called from any goroutine, also
// after the request has ended. They do not block.
type Request interface {
	// Begin reports that a call starts to wait for a service, so the request need not count as
	// running. Begin returns false if the request must not wait, because too many requests are
	// waiting or because it has ended. Several calls of a request can wait at the same time.
	Begin(service uint64) bool
	// End reports that the wait is over. It must follow each Begin that has returned true.
	End(service uint64)

	// Limit returns how long the request may wait.
	Limit() time.Duration
	// Waited returns how long the request has waited in all. since is the start of the call that
	// has just failed. Earlier failed calls count too, but only from the moment at which the last
	// bytes went to the client or came from it.
	Waited(since time.Time) time.Duration
	// Gone is closed when the client has left, or the gateway stops. A request that makes a change
	// cannot learn that from its context, which is not cancelled when the client leaves.
	Gone() <-chan struct{}
}

// StallFactor is the factor by which a request may exceed its limit when the file system hangs on
// all hosts, or the gateway's process pauses. The longer wait is allowed because no other gateway
// could serve the request sooner.
const StallFactor = 3

// MaxLimit is the highest [Request.Limit]. It exists because name servers remember the outcome of a
// change only for a limited time.
const MaxLimit = 10 * time.Minute

// ErrAgain is wrapped in the error of an upload whose object server has not answered, if the
// request may still go on. The caller should choose a server again, and send the bytes under a new
// object id.
var ErrAgain = errors.New("the bytes can be sent again")

// Key is the context key of the Request. It is exported so that a custom context with several
// values can return the Request from its own Value method, which saves an allocation.
type Key struct{}

// With returns a context whose calls wait as part of r.
func With(ctx context.Context, r Request) context.Context { return context.WithValue(ctx, Key{}, r) }

// Without returns a context whose calls do not wait for a service. It is for optional calls, whose
// failure does not fail the request.
func Without(ctx context.Context) context.Context {
	if Of(ctx) == nil {
		return ctx
	}
	return With(ctx, nil)
}

// Of returns the request of ctx, or nil if its calls do not wait.
func Of(ctx context.Context) Request {
	r, _ := ctx.Value(Key{}).(Request)
	return r
}
