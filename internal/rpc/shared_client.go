package rpc

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"sync"
	"time"

	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

const (
	// sharedBytes is the size up to which requests and bodies are sent on a shared connection. For
	// larger ones, the extra copy would cost as much as sharing saves.
	sharedBytes = 16 << 10
	// sharedBuffer is the size of the buffer from which the frames of a shared connection are read.
	// A whole request must fit.
	sharedBuffer = 32 << 10
	// silentAfter is how long a server may answer no call at all before new calls use another
	// connection.
	silentAfter = time.Second
	// maxLoneSharedCalls is how many calls in a row still use the shared connection although no
	// other call runs at the same time.
	maxLoneSharedCalls = 16
)

// sharedConn is a connection on which a client sends many small calls at the same time. One
// goroutine reads it, and hands each answer to its caller.
type sharedConn struct {
	*clientConn
	c   *Client
	out outbox

	mu      sync.Mutex
	calls   map[uint64]*sharedCall // the calls that wait for an answer, by their numbers
	last    uint64                 // the number of the newest call
	answers uint64                 // how many answers have arrived
	retired bool                   // no new calls; the connection is closed after the last answer
	err     error                  // why the connection has ended
}

// sharedCall is a call on a shared connection.
type sharedCall struct {
	answer
	done          chan struct{} // gets a value when the answer is here
	timer         *time.Timer
	number        uint64
	start         [prefixBytes]byte // buffer for the deadline, user and span that precede the request
	began         time.Time
	answersBefore uint64 // the value of sharedConn.answers when the call began
}

// answer is what the server sends for one call on a shared connection: data, if any, and then a
// reply or an error.
type answer struct {
	h           header // the header of the reply or the error frame
	data, reply []byte
	err         error // not nil if the connection ended before the answer came
}

// newCall returns an unused sharedCall. Each client has its own pool of them, because a test with
// simulated time must not use the channels and timers of another simulation.
func (c *Client) newCall() *sharedCall {
	if s, ok := c.calls.Get().(*sharedCall); ok {
		return s
	}
	// The timer starts stopped. Each call resets it.
	t := time.NewTimer(time.Hour)
	t.Stop()
	return &sharedCall{done: make(chan struct{}, 1), timer: t}
}

// freeCall returns s to the pool, unless its buffers have grown large.
func (c *Client) freeCall(s *sharedCall) {
	s.err = nil
	if cap(s.data)+cap(s.reply) <= 2*keepBytes {
		c.calls.Put(s)
	}
}

// shares reports whether a call should use the shared connection. size is the largest of its
// request, its body, and the expected data; it is negative when it is not known.
//
// A call that runs alone is cheaper on a connection of its own, because the caller itself reads the
// answer. But the first call of a burst also seems to run alone, and would not be sent in one write
// with the others. So calls go on sharing for a while after the last concurrent call.
func (c *Client) shares(size int64) bool {
	if size < 0 || size > sharedBytes {
		return false
	}
	if c.active.Load() > 0 {
		c.loneSharedCalls.Store(maxLoneSharedCalls)
		return true
	}
	// This call runs alone. It uses the shared connection only if it is among the first
	// maxLoneSharedCalls calls after a concurrent call.
	return c.loneSharedCalls.Add(-1) >= 0
}

// callShared does a call on the shared connection. It sends the data of body, and writes the
// server's data to w. Both may be nil.
func (c *Client) callShared(ctx context.Context, op uint16, request []byte, body io.Reader, w io.Writer, reply []byte) (
	[]byte, error) {
	reply = reply[:0]
	if ctx.Err() != nil {
		return reply, refusal{fault.Wrap(fault.Unavailable, context.Cause(ctx), "rpc")}
	}
	permit, err := c.occupy(ctx, c.small)
	if err != nil {
		return reply, err
	}
	s := c.newCall()
	defer c.freeCall(s)
	err = c.exchangeShared(ctx, s, op, request, body)
	c.vacate(&permit) // give the permit back before writing to w, which may be slow
	if err != nil {
		return reply, err
	}
	return c.sharedResult(&s.answer, w, reply)
}

// exchangeShared sends a call on the shared connection, and waits for its answer. If it returns
// nil, the outcome is in s.answer, and may still be an error.
func (c *Client) exchangeShared(ctx context.Context, s *sharedCall, op uint16, request []byte, body io.Reader) error {
	sc, err := c.connectShared(ctx)
	for err == nil && !sc.begin(s) { // the connection was just closed
		sc, err = c.connectShared(ctx)
	}
	if err != nil {
		return err
	}

	// The whole body is sent together with the request.
	var data []byte
	if body != nil {
		buf := largeBuffers.Get().(*[dataBytes]byte)
		defer largeBuffers.Put(buf)
		data, err = readSmall(body, buf[:])
		if err != nil {
			sc.forget(s)
			return fmt.Errorf("rpc: body: %w", err)
		}
	}
	// sc.send returns the longest wait that the deadline of ctx allows.
	wait := sc.send(ctx, s, op, request, data, body != nil)
	s.timer.Reset(min(wait, c.opts.ReplyTimeout))
	select {
	case <-s.done:
	case <-s.timer.C:
		err = fault.Wrap(fault.Unavailable, os.ErrDeadlineExceeded, "rpc: %s", c.opts.Address)
	case <-ctx.Done():
		err = fmt.Errorf("rpc: %w", context.Cause(ctx))
	}
	s.timer.Stop()
	// After a timeout or the end of ctx, give up the call, unless its answer has arrived at the
	// last moment.
	if err != nil && sc.forget(s) {
		sc.cancel(s)
		return err
	}
	return nil
}

// sharedResult writes the data of an answer to w and appends the reply to reply.
func (c *Client) sharedResult(a *answer, w io.Writer, reply []byte) ([]byte, error) {
	if a.err != nil {
		return reply, c.broken(a.err)
	}
	if len(a.data) > 0 {
		if w == nil {
			return reply, c.broken(frameError("data that nobody asked for"))
		}
		n, err := w.Write(a.data)
		if err == nil && n < len(a.data) {
			err = io.ErrShortWrite
		}
		if err != nil {
			return reply, fmt.Errorf("rpc: write data: %w", err)
		}
	}
	if a.h.kind == typeReply {
		return append(reply, a.reply...), nil
	}
	// The answer is an error frame. With flagRefused, the server says that no handler has seen the
	// call.
	err := decodeError(fault.Kind(a.h.code), a.reply)
	if a.h.flags&flagRefused != 0 {
		err = refusal{err}
	}
	return reply, err
}

// readSmall reads body to its end, into buf. It fails if the body fills all of buf.
func readSmall(body io.Reader, buf []byte) ([]byte, error) {
	for n := 0; ; {
		k, end, err := fill(body, buf[n:])
		n += k
		switch {
		case err != nil:
			return nil, err
		case end:
			return buf[:n], nil
		case n == len(buf):
			return nil, fault.New(fault.Invalid, "it is longer than announced")
		}
	}
}

// connectShared returns the shared connection. If there is none, the first caller opens it, and the
// others wait.
func (c *Client) connectShared(ctx context.Context) (*sharedConn, error) {
	// c.highest is the highest generation of the service that the client has heard of. If that is
	// not the client's own, the call is refused below. The type "refusal" marks the error of a call
	// that no handler has seen.
	if sc := c.shared.Load(); sc != nil && c.highest.Load() == c.opts.Generation {
		return sc, nil
	}

	// Take the lock c.sharing, which is a channel so that the wait can end with ctx.
	select {
	case c.sharing <- struct{}{}:
	case <-ctx.Done():
		return nil, refusal{fault.Wrap(fault.Unavailable, context.Cause(ctx), "rpc: connect to %s", c.opts.Address)}
	}
	defer func() { <-c.sharing }()
	if h := c.highest.Load(); h != c.opts.Generation {
		return nil, refusal{staleError(c.opts.Service, c.opts.Generation, h)}
	}
	if sc := c.shared.Load(); sc != nil {
		return sc, nil
	}
	c.mu.Lock()
	closed := c.closed
	c.mu.Unlock()
	// Refuse before connecting. Otherwise the calls of a closed client that wait for the lock would
	// each try to connect to a frozen server, one after the other.
	if closed {
		return nil, refusal{c.errClosed()}
	}
	cc, err := c.connect(ctx, flagShared)
	if err != nil {
		return nil, refusal{err}
	}
	_ = cc.nc.SetDeadline(time.Time{}) // each call has a timeout of its own
	cc.br = bufio.NewReaderSize(cc.rw, sharedBuffer)
	sc := &sharedConn{clientConn: cc, c: c, out: newOutbox(cc.conn, c.opts.IOTimeout), calls: map[uint64]*sharedCall{}}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		sc.close()
		return nil, refusal{c.errClosed()}
	}
	c.shared.Store(sc)
	go func() { // ends when the connection is closed: by retire, or by the server
		sc.end(sc.read())
	}()
	return sc, nil
}

// begin gives a call its number. It returns false if the connection takes no new calls.
func (sc *sharedConn) begin(s *sharedCall) bool {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	if sc.retired || sc.err != nil {
		return false
	}
	sc.last++
	s.number = sc.last
	s.answersBefore = sc.answers
	sc.calls[s.number] = s
	return true
}

// send sends a call, and returns how long to wait for the answer. If the write fails, the
// connection is closed, and the goroutine that reads it fails the call.
func (sc *sharedConn) send(ctx context.Context, s *sharedCall, op uint16, request, data []byte, hasBody bool) (
	wait time.Duration) {
	s.began = time.Now()
	var left time.Duration // the time until the deadline; 0 tells the server that there is none
	wait = math.MaxInt64
	if t, ok := ctx.Deadline(); ok {
		left = max(t.Sub(s.began), time.Nanosecond)
		// Usually ctx ends the call at its deadline. The slightly longer timeout is a fallback.
		wait = left + deadlineSlack
	}

	// On a shared connection, the field generation carries the number of the call.
	h := header{kind: typeRequest, code: op, request: logkey.RequestIDOf(ctx), generation: s.number}
	if hasBody {
		h.flags = flagBody
	}
	p := sc.prefixOf(ctx, left)
	start := p.append(s.start[:0], &h)
	first := sc.out.begin()
	sc.out.add(h, start, request)
	if hasBody {
		sc.out.add(header{kind: typeData, flags: flagEnd, request: h.request, generation: s.number}, nil, data)
	}
	_ = sc.out.end(first)
	return wait
}

// forget stops waiting for the answer to a call. It returns false if the answer has arrived after
// all.
func (sc *sharedConn) forget(s *sharedCall) bool {
	sc.mu.Lock()
	_, waiting := sc.calls[s.number]
	delete(sc.calls, s.number)
	if sc.retired && len(sc.calls) == 0 {
		_ = sc.nc.Close()
	}
	sc.mu.Unlock()
	// If the call was not in sc.calls, the goroutine that reads answers has removed it, and will
	// signal s.done. Wait until that goroutine has stored the answer.
	if !waiting {
		<-s.done
	}
	return waiting
}

// cancel tells the server that nobody waits for a call. But if the server has answered nothing
// since the call began, and that is at least silentAfter ago, cancel retires the connection
// instead, so that new calls use another one.
func (sc *sharedConn) cancel(s *sharedCall) {
	sc.mu.Lock()
	silent := sc.answers == s.answersBefore && time.Since(s.began) >= silentAfter
	sc.mu.Unlock()
	if silent {
		sc.retire()
		return
	}
	// On a shared connection, the field "generation" carries the number of the call.
	h := header{kind: typeCancel, generation: s.number}
	// Send in the background, so that the caller need not wait. The goroutine ends with its write,
	// at the latest after IOTimeout.
	go func() {
		first := sc.out.begin()
		sc.out.add(h, nil, nil)
		// Ignore the error, because a failed write closes the connection.
		_ = sc.out.end(first)
	}()
}

// retire makes new calls use another connection, and closes this one as soon as no call waits for
// an answer.
func (sc *sharedConn) retire() {
	sc.c.shared.CompareAndSwap(sc, nil)
	sc.mu.Lock()
	defer sc.mu.Unlock()
	sc.retired = true
	if len(sc.calls) == 0 {
		_ = sc.nc.Close()
	} else {
		// A write to a server that has stopped reading must not block its caller for long.
		_ = sc.nc.SetWriteDeadline(time.Now().Add(silentAfter))
	}
}

// read reads answers and hands them to their callers, until the connection ends.
func (sc *sharedConn) read() error {
	var a answer
	for {
		h, sum, err := sc.receive()
		if err != nil {
			return err
		}
		switch h.kind {
		case typeData:
			if len(a.data)+int(h.length) > MaxMessageBytes {
				return frameError("too much data on a shared connection")
			}
			a.data, err = sc.payload(a.data, h, sum)
			if err != nil {
				return err
			}
			continue
		case typeReply, typeError: // these end an answer, and are handled below
		default:
			return frameError("type %d instead of an answer", h.kind)
		}
		a.h = h
		a.reply, err = sc.message(a.reply[:0], h, sum)
		if err != nil {
			return err
		}
		sc.deliver(&a)
		a.data = a.data[:0]
	}
}

// deliver hands an answer to its caller. To avoid a copy, it swaps the buffers of a with the
// caller's buffers.
func (sc *sharedConn) deliver(a *answer) {
	// On a shared connection, the field "generation" carries the number of the call.
	number := a.h.generation
	if number == 0 { // an answer to call 0 says that the server is closing
		sc.retire()
		return
	}
	sc.mu.Lock()
	sc.answers++
	s := sc.calls[number]
	delete(sc.calls, number)
	if sc.retired && len(sc.calls) == 0 {
		_ = sc.nc.Close()
	}
	sc.mu.Unlock()
	if s != nil { // nil if the caller has given up
		s.answer, *a = *a, s.answer
		s.done <- struct{}{}
	}
}

// end closes the connection, and fails all calls that still wait for an answer.
func (sc *sharedConn) end(why error) {
	sc.c.shared.CompareAndSwap(sc, nil)
	_ = sc.nc.Close()
	sc.mu.Lock()
	sc.err = why
	calls := sc.calls
	sc.calls = nil
	sc.mu.Unlock()
	for _, s := range calls {
		s.err = why
		s.done <- struct{}{}
	}
}
