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
	work sync.WaitGroup // goroutines that run calls
	next chan *servedCall
	idle atomic.Int64 // goroutines that wait for next

	mu    sync.Mutex
	calls map[uint64]context.CancelFunc // that run
}

// maxIdle is how many goroutines wait for the next call. Their stacks have the right size already.
const maxIdle = 64

// servedCall is a call of a shared connection at the server.
type servedCall struct {
	call   Call
	h      header
	span   trace.Parent
	bytes  []byte // of the request, after the deadline; then the body
	body   bytes.Reader
	data   []byte // for the client
	ctx    context.Context
	cancel context.CancelFunc
}

var servedCalls = sync.Pool{New: func() any { return new(servedCall) }}

func (s *servedCall) free() {
	if cap(s.bytes)+cap(s.data)+cap(s.call.Reply) <= 2*keepBytes {
		servedCalls.Put(s)
	}
}

// write keeps the data of a call until its end. The client expects at most sharedBytes.
func (s *servedCall) write(p []byte) (int, error) {
	if len(s.data)+len(p) > sharedBytes {
		return 0, fault.New(fault.Invalid, "rpc: more than %d bytes of data on a shared connection", sharedBytes)
	}
	s.data = append(s.data, p...)
	return len(p), nil
}

// serveShared reads calls and runs each in a goroutine of its own, until the connection ends. It
// returns after all of them.
func (c *serverConn) serveShared(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	s := &sharedServer{serverConn: c, out: newOutbox(c.conn, c.s.opts.IOTimeout),
		calls: map[uint64]context.CancelFunc{}, next: make(chan *servedCall)}
	defer s.work.Wait()
	defer cancel()
	defer close(s.next)
	c.br = bufio.NewReaderSize(c.rw, sharedBuffer)
	closing := false
	for {
		if !closing && c.state.Load() == stateRetired {
			closing = true
			s.refuse(0, 0, fault.New(fault.Unavailable, "rpc: the server is closing"))
		}
		if closing { // the client closes the connection after its last answer
			c.readWithin(time.Second)
		} else {
			c.readWithin(c.s.opts.IdleTimeout)
			if c.state.Load() == stateRetired { // retire may have set its deadline before this one
				continue
			}
		}
		h, sum, err := c.receive()
		switch {
		case err == nil:
			if err := s.receiveCall(ctx, h, sum, closing); err != nil {
				return err
			}
		case !timedOut(err) || closing && s.running() == 0:
			return err
		default:
			c.readBy = time.Time{} // retire sets another deadline
			if !closing && s.running() == 0 {
				c.retire() // nobody uses the connection
			}
		}
	}
}

// buffer waits until the buffer has n bytes.
func (s *sharedServer) buffer(n uint32) error {
	for again := false; ; again = true {
		s.readRest(header{length: n}, s.s.opts.IOTimeout)
		_, err := s.br.Peek(int(n))
		if err == nil || again || !timedOut(err) {
			return truncated(err)
		}
		s.readBy = time.Time{} // retire interrupts a read
	}
}

func (s *sharedServer) running() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.calls)
}

// receiveCall reads the rest of a call and starts it, or cancels one.
func (s *sharedServer) receiveCall(ctx context.Context, h header, sum uint32, closing bool) error {
	switch {
	case h.kind == typeCancel && h.length == 0:
		s.mu.Lock()
		defer s.mu.Unlock()
		if cancel := s.calls[h.generation]; cancel != nil {
			cancel()
		}
		return nil
	case h.kind != typeRequest || h.flags&flagMore != 0 || h.length < deadlineBytes ||
		h.length > sharedBytes+prefixBytes || h.generation == 0:
		return frameError("type %d of %d bytes where a small request begins", h.kind, h.length)
	}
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
		if d.kind != typeData || d.flags&flagEnd == 0 || d.length > sharedBytes || d.generation != h.generation {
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
	p, request, err := splitPrefix(h, call.bytes[:h.length])
	if err != nil {
		return err
	}
	if closing {
		s.refuse(h.generation, h.request, fault.New(fault.Unavailable, "rpc: the server is closing"))
		return nil
	}
	if n := s.s.shared.Add(1); n > int64(s.s.opts.MaxConns) {
		s.s.shared.Add(-1)
		s.refuse(h.generation, h.request, fault.New(fault.Unavailable, "rpc: too many calls"))
		return nil
	}
	s.s.calls.Add(1)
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
	s.calls[h.generation] = call.cancel // the numbers of a client are unique
	s.mu.Unlock()
	select {
	case s.next <- call:
	default:
		s.work.Go(func() { s.serveCalls(call) })
	}
	return nil
}

// serveCalls runs a call, and then others.
func (s *sharedServer) serveCalls(call *servedCall) {
	for ok := true; ok; {
		s.run(call)
		if s.idle.Add(1) <= maxIdle {
			call, ok = <-s.next
		} else {
			ok = false
		}
		s.idle.Add(-1)
	}
}

// run runs the handler and sends its result.
func (s *sharedServer) run(call *servedCall) {
	h := call.h
	c := &call.call
	c.Op = h.code
	c.RequestID = h.request
	c.Reply = c.Reply[:0]
	c.sent = false
	c.shared = call
	call.body.Reset(call.bytes[h.length:])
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
	s.s.shared.Add(-1)
	_ = s.out.end(first) // after an error, the reader ends the other calls
}

// refuse says that no handler saw a call. Call 0 means all calls that the client begins from now
// on.
func (s *sharedServer) refuse(number, request uint64, why error) {
	if number != 0 {
		s.s.refused.Add(1)
	}
	first := s.out.begin()
	s.out.add(header{kind: typeError, flags: flagRefused, code: uint16(fault.KindOf(why)), request: request,
		generation: number}, nil, appendError(nil, why))
	_ = s.out.end(first)
}
