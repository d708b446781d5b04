// Package hold lets the request of a client wait while a service moves or pauses.
//
// The gateway puts a [Request] into the context of a request, and decides how many may wait.
// Package discovery finds it there when a call gets no answer, and decides for how long. Calls with
// other contexts fail after a few seconds. A background job that must not repeat a change uses
// [LongWait] or [Settling].
package hold

import (
	"context"
	"errors"
	"time"
)

// Request is a request whose calls can wait. Its methods may be called from any goroutine, also
// after the request has ended. They do not block.
type Request interface {
	// Begin says that a call waits for a service. So the request needs no place among the running
	// ones. Begin returns false if the request must not wait, because too many do or because it
	// has ended. Several calls of a request can wait at the same time.
	Begin(service uint64) bool
	// End follows each Begin that has returned true.
	End(service uint64)

	// Limit returns how long the request may wait.
	Limit() time.Duration
	// Waited returns how long the request has waited, for a call that began at since and has
	// failed. Earlier failed calls count too, but no time before the last bytes went to the client
	// or came from it.
	Waited(since time.Time) time.Duration
	// Gone is closed when the client has left, or the gateway stops. The context of a change does
	// not say that, because it outlasts its client.
	Gone() <-chan struct{}
}

// StallFactor is by how much a request may exceed its limit when the file system stands still on
// all hosts, or the gateway pauses. Nobody could serve it sooner.
const StallFactor = 3

// MaxLimit is the highest [Request.Limit]. Name servers do not remember a change for ever.
const MaxLimit = 10 * time.Minute

// ErrAgain is in the error of an upload that its object server has not answered, if its request
// may go on. The caller should choose a server again, and send the bytes with a new id.
var ErrAgain = errors.New("the bytes can be sent again")

// Key is the key of the Request in a context. A context that has other values too can answer it
// itself, which saves an allocation.
type Key struct{}

// With returns ctx for the calls of r.
func With(ctx context.Context, r Request) context.Context { return context.WithValue(ctx, Key{}, r) }

// Without returns ctx for calls that are not worth a wait, because the request can do without them.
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
