package wire

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Caller sends an encoded request to a server and appends the encoded reply to reply[:0], which may
// be nil. op is the code of the operation. A Caller does not need to know the meaning of the bytes:
// it can be a connection, or something that first finds the server and tries again after a failure.
//
// The caller may change request after Call has returned.
type Caller interface {
	Call(ctx context.Context, op uint16, request, reply []byte) ([]byte, error)
}

// call is one operation of a server: the fields of its request and its reply, and the method that
// serves it. S is the contract that the server implements, Q the request, and R the reply.
type call[S, Q, R any] struct {
	code    uint16
	request func(*codec, *Q)
	reply   func(*codec, *R)
	method  func(S, context.Context, Q) (R, error)
	settled func(*Q, *cluster.Receipt) R // makes the reply from a receipt; nil if the call can have no ticket
}

// repetition says how a client continues when it does not know whether a call was executed.
type repetition uint8

const (
	// atMostOnce means that the client does not send the call again, but returns the error. For
	// example, a repeated conditional write could fail because of its own first effect.
	atMostOnce repetition = iota
	// idempotent means that the client sends the call again. The call changes nothing, or doing it
	// twice has the effect of doing it once.
	idempotent
	// repeatable means that the call is sent again after an unknown outcome only if it belongs to a
	// held S3 request. Doing the call twice is harmless. It does not count as idempotent, because
	// it is a write that has fault.Stale among its regular answers.
	repeatable
	// losable means that if the outcome of the call is unknown, a held S3 request goes on as if the
	// call was executed. If the call was not executed, a later call of the same request fails.
	losable
	// ticketed means that a held S3 request sends the call with a ticket. If the reply is lost, it
	// asks for the ticket's receipt.
	ticketed
)

// newCall describes an operation and enters it into the table of operations. The parameter "again"
// says whether a client may send the call again after an unknown outcome.
func newCall[S, Q, R any](code uint16, name string, again repetition,
	request func(*codec, *Q), reply func(*codec, *R), method func(S, context.Context, Q) (R, error),
) *call[S, Q, R] {
	c := &call[S, Q, R]{code: code, request: request, reply: reply, method: method}
	register(code, operation{name: name, repetition: again, server: c})
	return c
}

// send sends a request with the Caller and returns the decoded reply.
func (c *call[S, Q, R]) send(ctx context.Context, to Caller, request Q) (R, error) {
	b := buffers.Get().(*buffer)
	defer b.free()
	b.request = encode(b.request[:0], &request, c.request)
	var err error
	b.reply, err = to.Call(ctx, c.code, b.request, b.reply)
	if err != nil {
		// If the reply was lost, the error may carry a receipt that proves that the change was
		// made.
		reply, executed := c.fromReceipt(&request, err)
		if executed {
			return reply, nil
		}
		return reply, fmt.Errorf("%s: %w", OpName(c.code), err)
	}
	return decodeReply(b.reply, c.reply)
}

// do is send for calls whose reply is empty.
func (c *call[S, Q, R]) do(ctx context.Context, to Caller, request Q) error {
	_, err := c.send(ctx, to, request)
	return err
}

// decodeReply decodes the reply in b. The error for a malformed reply has the kind
// fault.Unavailable, because such a reply does not say whether the call was executed.
func decodeReply[R any](b []byte, fields func(*codec, *R)) (R, error) {
	r, err := decode(b, fields)
	if err != nil {
		return r, fault.Wrap(fault.Unavailable, err, "malformed reply")
	}
	return r, nil
}

// serve decodes a request, calls the method of srv, and appends the encoded result to reply.
func (c *call[S, Q, R]) serve(ctx context.Context, srv S, request, reply []byte) ([]byte, error) {
	q, err := decode(request, c.request)
	if err != nil {
		return reply, err
	}
	r, err := c.method(srv, ctx, q)
	if err != nil {
		return reply, err
	}
	return encode(reply, &r, c.reply), nil
}

// nothing is an empty request or reply.
type nothing struct{}

// empty lists the fields of an empty message: there are none.
func empty(*codec, *nothing) {}

// noReply adapts a method that returns only an error.
func noReply[S, Q any](method func(S, context.Context, Q) error) func(S, context.Context, Q) (nothing, error) {
	return func(srv S, ctx context.Context, request Q) (nothing, error) {
		return nothing{}, method(srv, ctx, request)
	}
}

// buffer holds the bytes of one call.
type buffer struct{ request, reply []byte }

var buffers = sync.Pool{New: func() any { return &buffer{make([]byte, 0, 1024), make([]byte, 0, 1024)} }}

// maxPooled is the size up to which buffers are used again.
const maxPooled = 1 << 20

// free returns b to the pool, unless it has grown large.
func (b *buffer) free() {
	if cap(b.request) <= maxPooled && cap(b.reply) <= maxPooled {
		buffers.Put(b)
	}
}

// operation is a row of the table of operations.
type operation struct {
	name       string
	repetition repetition
	// server is a server[S] for the contract S that the operation belongs to. It is nil if another
	// package answers the operation.
	server any
}

// server answers the requests of one operation with an implementation of contract S.
type server[S any] interface {
	serve(ctx context.Context, srv S, request, reply []byte) ([]byte, error)
}

// operations has all operations by code. The variables of this package fill it.
var operations = map[uint16]operation{}

// register adds an operation to the table. It panics if the code is taken.
func register(code uint16, o operation) {
	if old, taken := operations[code]; taken {
		panic(fmt.Sprintf("wire: %s and %s have the same code %d", old.name, o.name, code))
	}
	operations[code] = o
}

// OpName returns the name of an operation for logs and errors, and "UNKNOWN" for an unknown code.
func OpName(op uint16) string {
	if o, ok := operations[op&^ticketBit]; ok {
		return o.name
	}
	return "UNKNOWN"
}

// Idempotent reports whether a request may be sent again when it is not known whether it was
// executed.
func Idempotent(op uint16, request []byte) bool {
	// opRecordsOf wraps another request, whose operation follows an id of 8 bytes.
	if op == opRecordsOf && len(request) >= 10 {
		op = binary.LittleEndian.Uint16(request[8:])
	}
	return operations[op].repetition == idempotent
}

// Repeatable reports whether a request that is not [Idempotent] does no harm when it is sent again.
func Repeatable(op uint16) bool { return operations[op].repetition == repeatable }

// Losable reports whether a caller may treat an unknown outcome of the operation as a success.
func Losable(op uint16) bool { return operations[op].repetition == losable }

// CanWait reports whether an S3 request should be held until the operation can be answered. That is
// so for all operations but TAKE_RATES, because a request can go on without a share of a rate
// limit.
func CanWait(op uint16) bool { return op != takeRates.code }

// ServeName answers a request with srv and appends the reply to reply.
func ServeName(ctx context.Context, srv cluster.NameServer, op uint16, request, reply []byte) ([]byte, error) {
	reply, err := serveName(ctx, srv, op, request, reply)
	// If the server has lost the lease of its service, fault.Stale does not say whether the change
	// was made. So return fault.Unavailable, which tells the caller that the outcome is unknown.
	if fault.KindOf(err) == fault.Stale && !Idempotent(op, request) {
		if s, ok := srv.(cluster.Settler); ok && s.Lost() {
			err = fault.Wrap(fault.Unavailable, err, "")
		}
	}
	return reply, err
}

// serveName takes the ticket off a request that has one, and runs the operation.
func serveName(ctx context.Context, srv cluster.NameServer, op uint16, request, reply []byte) ([]byte, error) {
	if op&ticketBit != 0 {
		var err error
		_, keepsReceipts := srv.(cluster.Settler)
		ctx, op, request, err = takeTicket(ctx, keepsReceipts, op, request)
		if err != nil {
			return reply, err
		}
	}

	// Each operation is declared for one interface. server[any] serves both kinds of servers.
	switch s := operations[op].server.(type) {
	case server[cluster.NameServer]:
		return s.serve(ctx, srv, request, reply)
	case server[any]:
		return s.serve(ctx, srv, request, reply)
	case server[cluster.Records]:
		return s.serve(ctx, srv, request, reply)
	}
	return reply, fault.New(fault.NotSupported, "a name server does not know operation %d (%s)", op, OpName(op))
}

// ServeObject answers a request with srv and appends the reply to reply. The bytes of objects are
// read from and written to data.
func ServeObject(ctx context.Context, srv cluster.ObjectServer, data Data, op uint16, request, reply []byte) (
	[]byte, error) {
	// Operations that are declared as server[any] serve both kinds of servers.
	switch s := operations[op].server.(type) {
	case server[any]:
		return s.serve(ctx, srv, request, reply)
	case server[objectServer]:
		return s.serve(ctx, objectServer{srv, data}, request, reply)
	}
	return reply, fault.New(fault.NotSupported, "an object server does not know operation %d (%s)", op, OpName(op))
}
