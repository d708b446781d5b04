package rpc

import (
	"bufio"
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/observe/trace"
)

// sharedServer serves the calls of a shared connection.
type sharedServer struct {
	*serverConn
	out  outbox
	work sync.WaitGroup   // goroutines that run calls
	next chan *servedCall // hands a new call to an idle goroutine
	idle atomic.Int64     // how many goroutines wait for a call from next

	mu    sync.Mutex
	calls map[uint64]context.CancelFunc // the running calls, by their numbers
}

// maxIdle is how many goroutines may wait for the next call. Reusing a goroutine saves growing a
// new stack.
const maxIdle = 64

// servedCall is the server's state for one call on a shared connection.
type servedCall struct {
	call   Call
	h      header
	span   trace.Parent
	bytes  []byte // the payload of the request frame, followed by the body
	body   bytes.Reader
	data   []byte // what the handler has written for the client
	ctx    context.Context
	cancel context.CancelFunc
}

var servedCalls = sync.Pool{New: func() any { return new(servedCall) }}

// free returns s to the pool, unless its buffers have grown large.
func (s *servedCall) free() {
	if cap(s.bytes)+cap(s.data)+cap(s.call.Reply) <= 2*keepBytes {
		servedCalls.Put(s)
	}
}

// write buffers the handler's data until the call ends. The client expects at most sharedBytes.
func (s *servedCall) write(p []byte) (int, error) {
	if len(s.data)+len(p) > sharedBytes {
		return 0, fault.New(fault.Invalid, "rpc: more than %d bytes of data on a shared connection", sharedBytes)
	}
	s.data = append(s.data, p...)
	return len(p), nil
}

// serveShared reads calls and runs each in a goroutine of its own, until the connection ends. It
// returns after all calls have ended.
func (c *serverConn) serveShared(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	s := &sharedServer{serverConn: c, out: newOutbox(c.conn, c.s.opts.IOTimeout),
		calls: map[uint64]context.CancelFunc{}, next: make(chan *servedCall)}
	defer s.work.Wait()
	defer cancel()
	defer close(s.next)
	c.br = bufio.NewReaderSize(c.rw, sharedBuffer)

	// Server.Close retires the connection. We then tell the client once, and go on reading to
	// refuse the calls that it had sent already.
	closing := false
	for {
		if !closing && c.state.Load() == stateRetired {
			closing = true
			const allNewCalls, noRequestID = 0, 0
			s.refuse(allNewCalls, noRequestID, fault.New(fault.Unavailable, "rpc: the server is closing"))
		}
		if closing { // the client closes the connection after its last answer
			c.readWithin(time.Second)
		} else {
			c.readWithin(c.s.opts.IdleTimeout)
			if c.state.Load() == stateRetired { // readWithin may have overwritten the deadline that retire set
				continue
			}
		}
		h, sum, err := c.receive()
		if err == nil {
			if err := s.receiveCall(ctx, h, sum, closing); err != nil {
				return err
			}
			continue
		}
		if !timedOut(err) {
			return err
		}

		// The read has timed out, or retire has interrupted it.
		if closing && s.running() == 0 {
			return err
		}
		c.readBy = time.Time{} // retire may have changed the deadline, so readWithin must set it again
		if !closing && s.running() == 0 {
			c.retire() // the connection has been unused for IdleTimeout
		}
	}
}

// buffer waits until the read buffer has n bytes. It retries once after a timeout, because retire
// interrupts a read by setting a deadline.
func (s *sharedServer) buffer(n uint32) error {
	for again := false; ; again = true {
		// readRest sets the read deadline unless n bytes are buffered. It reads only the length
		// from its header argument.
		s.readRest(header{length: n}, s.s.opts.IOTimeout)
		_, err := s.br.Peek(int(n))
		if err == nil || again || !timedOut(err) {
			return truncated(err)
		}
		s.readBy = time.Time{} // forget the expired deadline, so that readRest sets a new one
	}
}

// running returns the number of calls that run on the connection.
func (s *sharedServer) running() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.calls)
}

// receiveCall handles the frame with header h. It reads the rest of a request and starts the call,
// or it cancels a running call. If closing is true, it refuses the request instead. On a shared
// connection, h.generation is the number of the call.
func (s *sharedServer) receiveCall(ctx context.Context, h header, sum uint32, closing bool) error {
	if h.kind == typeCancel && h.length == 0 {
		s.mu.Lock()
		defer s.mu.Unlock()
		if cancel := s.calls[h.generation]; cancel != nil {
			cancel()
		}
		return nil
	}
	isWholeRequest := h.kind == typeRequest && h.flags&flagMore == 0
	validLength := h.length >= deadlineBytes && h.length <= sharedBytes+prefixBytes
	hasNumber := h.generation != 0
	if !isWholeRequest || !validLength || !hasNumber {
		return frameError("type %d of %d bytes where a small request begins", h.kind, h.length)
	}

	// Read the request, and the one data frame of its body. Both go into call.bytes, one after the
	// other. s.buffer waits until the given number of bytes has arrived.
	call := servedCalls.Get().(*servedCall)
	err := s.buffer(h.length)
	if err != nil {
		return err
	}
	call.bytes, err = s.payload(call.bytes[:0], h, sum)
	if err != nil {
		return err
	}
	if h.flags&flagBody != 0 {
		if err := s.buffer(headerBytes); err != nil {
			return err
		}
		d, sum, err := s.receive()
		if err != nil {
			return err
		}
		isWholeBody := d.kind == typeData && d.flags&flagEnd != 0
		sameCall := d.generation == h.generation
		if !isWholeBody || !sameCall || d.length > sharedBytes {
			return frameError("type %d of %d bytes instead of a small body", d.kind, d.length)
		}
		if err := s.buffer(d.length); err != nil {
			return err
		}
		call.bytes, err = s.payload(call.bytes, d, sum)
		if err != nil {
			return err
		}
	}
	// The request begins with a prefix p, which has the time until its deadline (limit), its user
	// and its span.
	p, request, err := splitPrefix(h, call.bytes[:h.length])
	if err != nil {
		return err
	}

	server := s.s
	if closing {
		s.refuse(h.generation, h.request, fault.New(fault.Unavailable, "rpc: the server is closing"))
		return nil
	}
	// MaxConns also limits the calls that run on all shared connections together.
	if n := server.shared.Add(1); n > int64(server.opts.MaxConns) {
		server.shared.Add(-1)
		s.refuse(h.generation, h.request, fault.New(fault.Unavailable, "rpc: too many calls"))
		return nil
	}

	// Give the call to an idle goroutine, or else to a new one.
	server.calls.Add(1)
	call.h = h
	call.span = p.span
	call.call.User = p.user
	call.call.Request = request
	ctx = logkey.WithRequestID(ctx, h.request)
	if p.limit > 0 {
		call.ctx, call.cancel = context.WithTimeout(ctx, p.limit)
	} else {
		call.ctx, call.cancel = context.WithCancel(ctx)
	}
	s.mu.Lock()
	// On a shared connection, h.generation is the number of the call, which a client never uses
	// twice.
	s.calls[h.generation] = call.cancel
	s.mu.Unlock()
	select {
	case s.next <- call:
	default:
		s.work.Go(func() { s.serveCalls(call) })
	}
	return nil
}

// serveCalls runs call, and then the calls from s.next. It returns when s.next is closed, or when
// enough other goroutines are idle.
func (s *sharedServer) serveCalls(call *servedCall) {
	for ok := true; ok; {
		s.run(call)
		// Wait for another call, unless too many goroutines wait already.
		if s.idle.Add(1) <= maxIdle {
			call, ok = <-s.next
		} else {
			ok = false
		}
		s.idle.Add(-1)
	}
}

// run runs the handler of a call, sends its result, and returns call to the pool.
func (s *sharedServer) run(call *servedCall) {
	h := call.h // h.generation is the number of the call
	c := &call.call
	c.Op = h.code
	c.RequestID = h.request
	c.Reply = c.Reply[:0]
	c.shared = call
	call.body.Reset(call.bytes[h.length:]) // the body follows the request's payload
	call.data = call.data[:0]
	err := s.runHandler(call.ctx, c, call.span)
	call.cancel()
	call.ctx = nil
	s.mu.Lock()
	delete(s.calls, h.generation)
	s.mu.Unlock()

	if err == nil && len(c.Reply) > MaxMessageBytes {
		err = fault.New(fault.TooLarge, "rpc: the reply has %d bytes: at most %d are allowed", len(c.Reply),
			MaxMessageBytes)
	}
	r := header{kind: typeReply, request: h.request, generation: h.generation}
	first := s.out.begin()
	if err != nil {
		r.kind = typeError
		r.code = uint16(fault.KindOf(err))
		s.out.add(r, nil, appendError(nil, err))
	} else {
		if len(call.data) > 0 {
			s.out.add(header{kind: typeData, request: h.request, generation: h.generation}, nil, call.data)
		}
		s.out.addMessage(r, nil, c.Reply)
	}
	call.free()
	s.s.shared.Add(-1)   // the server runs one call less on its shared connections
	_ = s.out.end(first) // a failed write closes the connection, which ends the other calls
}

// refuse tells the client that no handler saw the call with the given number. The number 0 stands
// for all calls that the client begins from now on. requestID is copied from the call's header.
func (s *sharedServer) refuse(number, requestID uint64, why error) {
	if number != 0 {
		s.s.refused.Add(1)
	}
	first := s.out.begin()
	s.out.add(header{kind: typeError, flags: flagRefused, code: uint16(fault.KindOf(why)), request: requestID,
		generation: number}, nil, appendError(nil, why))
	// Ignore the error, because a failed write closes the connection.
	_ = s.out.end(first)
}
