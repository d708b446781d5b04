package discovery

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/rpc/wire"
)

// remoteName sends calls to a name server in another process. It does not know their meaning:
// package wire encodes them, and says which ones may be sent again after a failure.
type remoteName struct {
	remote[wire.Caller]
	books ticketBooks
}

func newRemoteName(t *Topology, id cluster.ServiceID) *remoteName {
	r := new(remoteName)
	r.init(t, id, t.opts.DialName)
	return r
}

// Call implements wire.Caller. A call of a request that can be held waits for the server, and makes
// a change exactly once. Other calls retry only briefly.
func (r *remoteName) Call(ctx context.Context, op uint16, request, reply []byte) ([]byte, error) {
	if held := heldRequest(ctx); held != nil && wire.CanWait(op) {
		h := r.gate.begin(ctx, held)
		defer h.end()
		reply, err := h.callOnce(r, &r.books, op, request, reply)
		// For some operations, an unknown outcome is as good as a success.
		mayCountAsSuccess := err != nil && wire.Losable(op) && isUnknown(err)
		if mayCountAsSuccess && ctx.Err() == nil {
			return reply[:0], nil
		}
		return reply, err
	}
	return callBriefly(ctx, &r.remote, wire.Idempotent(op, request), func(s wire.Caller) ([]byte, error) {
		return s.Call(ctx, op, request, reply)
	})
}

// send implements route.
func (r *remoteName) send(ctx context.Context, op uint16, request, reply []byte) ([]byte, bool, error) {
	reply, retryUntil, err := try(ctx, &r.remote, wire.Idempotent(op, request), func(s wire.Caller) ([]byte, error) {
		return s.Call(ctx, op, request, reply)
	})
	harmlessRepeat := wire.Repeatable(op) && fault.KindOf(err) == fault.Unavailable
	// retryUntil is zero if the call has succeeded, or if the function try knows no safe way to
	// repeat the call.
	again := !retryUntil.IsZero() || harmlessRepeat
	return reply, again && !fault.IsNewer(err), err
}

// localName sends calls to a name server of this process.
type localName struct{ server cluster.NameServer }

// Call implements wire.Caller.
func (l localName) Call(ctx context.Context, op uint16, request, reply []byte) ([]byte, error) {
	return wire.ServeName(ctx, l.server, op, request, reply[:0])
}
