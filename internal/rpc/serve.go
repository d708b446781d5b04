package rpc

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"ostor/internal/base/checksum"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/observe/trace"
)

const (
	// A call that runs for longer than watchAfter is cancelled when its client closes the
	// connection.
	watchAfter = 100 * time.Millisecond
	// If a call's timeout is at most maxUnwatchedTimeout, the server does not check whether the
	// client has closed the connection during the call.
	maxUnwatchedTimeout = time.Second

	// After a handler has left a body unread, the server discards at most this many bytes of it,
	// for at most this long. Then it closes the connection.
	maxDrainBytes = 64 << 20
	maxDrainTime  = 5 * time.Second
)

// Call is a call at the server.
type Call struct {
	Op        uint16
	RequestID uint64 // the id of the S3 request to which the call belongs, for logs; 0 if there is none
	User      uint64 // the user for whom the call is made (see fair.WithUser); 0 if it is not known
	Request   []byte // valid until the handler returns
	Reply     []byte // append the reply here, at most MaxMessageBytes

	c      *serverConn
	shared *servedCall // nil if the call has the connection for itself
}

// Body returns the data that the client sends. It is empty when the call has none. It ends with
// io.EOF only if the client has sent its whole body. It ends with fault.Truncated if the client's
// body failed, or the client closed the connection.
func (c *Call) Body() io.Reader {
	if c.shared != nil {
		return &c.shared.body
	}
	return &c.c.body
}

// Write sends p as data to the client, in messages of up to 256 KiB. Small pieces are collected
// until the handler returns. It does not keep p.
func (c *Call) Write(p []byte) (int, error) {
	if c.shared != nil {
		return c.shared.write(p)
	}
	conn := c.c
	for n := 0; n < len(p); {
		piece := p[n:min(len(p), n+dataBytes)]
		conn.sendWithin(conn.s.opts.StreamTimeout)
		h := header{kind: typeData, request: c.RequestID, generation: conn.service.Generation}
		if err := conn.send(h, nil, piece); err != nil {
			return n, fault.Wrap(fault.Unavailable, err, "rpc: send data")
		}
		n += len(piece)
	}
	return len(p), nil
}

// Flush sends the data that Write has collected. On a shared connection it does nothing, because
// all data travels with the reply there.
func (c *Call) Flush() error {
	if c.shared != nil {
		return nil
	}
	conn := c.c
	conn.sendWithin(conn.s.opts.StreamTimeout)
	if err := conn.flush(); err != nil {
		return fault.Wrap(fault.Unavailable, err, "rpc: send data")
	}
	return nil
}

// serverConn is a connection at the server. Only its own goroutine uses it, except for retire,
// closeNow and watch.
type serverConn struct {
	*conn
	s       *Server
	service *registered // the service that the client calls; nil until the client has named it
	refused bool        // the server is full, and will refuse this connection
	shared  bool        // the connection carries many calls at the same time

	state atomic.Int32 // stateIdle, stateBusy or stateRetired
	// waitingSince is the time at which the call began to wait for its body, in milliseconds
	// since 1970. It is 0 while the call does not wait.
	waitingSince atomic.Int64
	user         atomic.Uint64 // the user of the last call that has waited for its body
	upload       atomic.Int64  // the server's number for the running call, if that call has a body; otherwise 0
	call         Call
	body         body
	watch        watch
}

// The states of a connection. retire closes an idle connection immediately, and a busy connection
// after its call.
const (
	stateIdle int32 = iota
	stateBusy
	stateRetired
)

func newServerConn(s *Server, nc net.Conn) *serverConn {
	c := &serverConn{conn: newConn(nc), s: s}
	c.call.c = c
	c.body.c = c
	c.watch.c = c
	return c
}

// retire closes the connection when no call runs on it.
func (c *serverConn) retire() {
	if c.state.Swap(stateRetired) == stateIdle {
		// Interrupt the read with a deadline in the past, instead of closing the connection. Then a
		// request that was just read can still be refused.
		_ = c.nc.SetReadDeadline(time.Unix(1, 0))
	}
}

// closeNow closes the connection at once. It bypasses TLS, whose Close would wait until the client
// has room for the closing alert.
func (c *serverConn) closeNow() {
	nc := c.nc
	if t, ok := nc.(*tls.Conn); ok {
		nc = t.NetConn()
	}
	_ = nc.Close()
}

// serve answers calls until the connection ends.
func (c *serverConn) serve() {
	defer c.close()
	if err := c.hello(); err != nil {
		c.finish(err)
		return
	}
	ctx, cancel := context.WithCancel(c.service.ctx)
	defer cancel()
	if c.shared {
		if err := c.serveShared(ctx); errors.Is(err, fault.Invalid) {
			c.s.refused.Add(1)
			c.s.log.Warn("malformed frame; connection closed", logkey.Error, err, logkey.Addr, c.nc.RemoteAddr())
		}
		return
	}

	// The connection carries one call at a time. Server.Close can set its state to retired at any
	// moment, and then the swaps between idle and busy fail.
	c.watch.cancel = cancel
	for {
		c.readWithin(c.s.opts.IdleTimeout)
		if c.state.Load() == stateRetired { // readWithin may have overwritten the deadline that retire set
			return
		}
		h, sum, err := c.receive()
		if err != nil {
			c.finish(err)
			return
		}
		if !c.state.CompareAndSwap(stateIdle, stateBusy) {
			c.finish(c.refuse(h, fault.New(fault.Unavailable, "rpc: the server is closing")))
			return
		}
		if err := c.serveFrame(ctx, h, sum); err != nil {
			c.finish(err)
			return
		}
		if !c.state.CompareAndSwap(stateBusy, stateIdle) {
			return
		}
	}
}

// hello reads which service the client wants to call, and accepts or refuses the connection.
func (c *serverConn) hello() error {
	c.readWithin(c.s.opts.HelloTimeout)
	c.sendWithin(c.s.opts.IOTimeout)
	h, sum, err := c.receive()
	if err != nil {
		return err
	}
	if h.kind != typeHello || h.length != helloBytes {
		return frameError("a connection must begin with a hello of %d bytes, not with type %d of %d bytes", helloBytes,
			h.kind, h.length)
	}
	b, err := c.payload(make([]byte, 0, helloBytes), h, sum)
	if err != nil {
		return err
	}
	id := binary.LittleEndian.Uint64(b)
	highest := binary.LittleEndian.Uint64(b[8:]) // the highest generation that the client knows
	// The server was full when it accepted this connection.
	if c.refused {
		return c.refuse(h, fault.New(fault.Unavailable, "rpc: too many connections"))
	}
	r := c.s.lookup(id)
	if r == nil {
		return c.refuse(h, fault.New(fault.Stale, "rpc: this server does not run service %016x", id))
	}
	c.s.mu.Lock()
	c.service = r
	c.s.mu.Unlock()
	c.shared = h.flags&flagShared != 0
	if h.generation != r.Generation || highest > r.Generation {
		return c.refuse(h, staleError(id, h.generation, r.Generation))
	}

	// Accept the connection, and tell the client which optional flags it may use. In a welcome, the
	// header's field "request" carries these features.
	features := uint64(featureUsers)
	if c.s.opts.Tracer != nil {
		features |= featureTraces
	}
	if err := c.send(header{kind: typeWelcome, request: features, generation: r.Generation}, nil, nil); err != nil {
		return err
	}
	return c.flush()
}

// staleError returns the error for a call to the service id that names the wrong generation.
// "wanted" is the generation of the call, and "here" is the generation that the server runs.
func staleError(id, wanted, here uint64) error {
	return fault.New(fault.Stale, "rpc: the call is for generation %d of service %016x, but the server runs %d", wanted,
		id, here)
}

// errRefused ends a connection whose client already knows the reason.
var errRefused = errors.New("rpc: refused")

// refuse sends an error that says that no handler saw the call. It returns errRefused.
func (c *serverConn) refuse(h header, why error) error {
	c.s.refused.Add(1)
	c.s.log.Debug("call refused", logkey.Error, why, logkey.Addr, c.nc.RemoteAddr())
	c.sendWithin(c.s.opts.IOTimeout)
	if err := c.sendError(h, flagRefused, why); err != nil {
		return err
	}
	if err := c.flush(); err != nil {
		return err
	}
	return errRefused
}

// finish prepares the closing of a connection that has failed with err. It tells the client about a
// malformed frame. After that, or after a refusal, it gives the client time to read the error.
func (c *serverConn) finish(err error) {
	switch {
	case errors.Is(err, errRefused):
		c.linger()
	case errors.Is(err, fault.Invalid):
		c.s.refused.Add(1)
		c.s.log.Warn("malformed frame; connection closed", logkey.Error, err, logkey.Addr, c.nc.RemoteAddr())
		c.sendWithin(c.s.opts.IOTimeout)
		if c.sendError(header{}, 0 /* flags */, err) == nil && c.flush() == nil {
			c.linger()
		}
	}
}

// linger waits until the client has closed the connection, but not for long. If we closed it while
// there are unread bytes, the kernel would reset the connection, and the client could lose our last
// frame.
func (c *serverConn) linger() {
	if w, ok := c.nc.(interface{ CloseWrite() error }); ok && w.CloseWrite() != nil {
		return
	}
	_ = c.nc.SetReadDeadline(time.Now().Add(time.Second))
	_, _ = io.CopyN(io.Discard, c.br, MaxFrameBytes)
}

// sendError adds an error frame to the write buffer, as the answer to the frame with header h.
func (c *serverConn) sendError(h header, flags uint8, err error) error {
	var generation uint64
	if c.service != nil {
		generation = c.service.Generation
	}
	return c.send(
		header{
			kind:       typeError,
			flags:      flags,
			code:       uint16(fault.KindOf(err)),
			request:    h.request,
			generation: generation,
		},
		nil,
		appendError(nil, err),
	)
}

// serveFrame answers a ping or a call, which begins with header h. The connection cannot be used
// after an error.
func (c *serverConn) serveFrame(ctx context.Context, h header, sum uint32) error {
	c.readRest(h, c.s.opts.IOTimeout)
	switch h.kind {
	case typePing:
		if h.length != 0 {
			return frameError("a ping with payload")
		}
		if h.generation != c.service.Generation {
			return c.refuse(h, staleError(c.service.ID, h.generation, c.service.Generation))
		}
		c.sendWithin(c.s.opts.IOTimeout)
		if err := c.send(header{kind: typeReply, request: h.request, generation: h.generation}, nil, nil); err != nil {
			return err
		}
		return c.flush()
	case typeRequest: // handled below the switch
	default:
		return frameError("type %d where a request begins", h.kind)
	}
	// Read the whole message into the buffer of the previous call. The message begins with a prefix
	// p, which has the call's deadline, user and span.
	msg, err := c.message(c.call.Request[:0], h, sum)
	c.call.Request = msg
	if err != nil {
		return err
	}
	p, request, err := splitPrefix(h, msg)
	if err != nil {
		return err
	}
	// The generation was right when the connection began, so a mismatch is a bug of the client.
	if h.generation != c.service.Generation {
		return c.refuse(h, staleError(c.service.ID, h.generation, c.service.Generation))
	}
	c.call.User = p.user
	err = c.handle(ctx, h, &p, request)
	// Keep the buffers for the next call, unless they have grown large.
	if cap(c.call.Request) > keepBytes {
		c.call.Request = nil
	} else {
		c.call.Request = msg
	}
	if cap(c.call.Reply) > keepBytes {
		c.call.Reply = nil
	}
	return err
}

// handle runs the handler and sends its result. If it returns an error, the connection must be
// closed.
func (c *serverConn) handle(ctx context.Context, h header, p *prefix, request []byte) error {
	hasBody := h.flags&flagBody != 0
	// Number the call. While a call with a body runs, c.upload has its number, so that the server
	// can list the running uploads.
	number := c.s.calls.Add(1)
	if hasBody {
		c.upload.Store(number)
		defer c.upload.Store(0)
	}
	ctx = logkey.WithRequestID(ctx, h.request)
	// p.limit is the time that remains until the client's deadline, or 0 if it has none.
	if p.limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.limit)
		defer cancel()
	}
	c.call.Op = h.code
	c.call.RequestID = h.request
	c.call.Request = request
	c.call.Reply = c.call.Reply[:0]
	c.body.begin(hasBody)

	// Run the handler. Meanwhile c.watch cancels it if the client closes the connection. That is
	// left out for a call with a short timeout, because the watch needs a timer, and even a timer
	// that is stopped wakes up the process once. Those wake-ups would be a large part of the cost
	// of an idle name server.
	c.watch.off = p.limit > 0 && p.limit <= maxUnwatchedTimeout
	if !hasBody { // with a body, the watch starts when the handler has read the body's end
		c.watch.arm()
	}
	err := c.runHandler(ctx, &c.call, p.span)
	c.watch.disarm()

	// Send the result.
	if err == nil && len(c.call.Reply) > MaxMessageBytes {
		err = fault.New(fault.TooLarge, "rpc: the reply has %d bytes: at most %d are allowed", len(c.call.Reply),
			MaxMessageBytes)
	}
	c.sendWithin(c.s.opts.IOTimeout)
	if err != nil {
		err = c.sendError(h, 0 /* flags */, err)
	} else {
		err = c.sendMessage(header{kind: typeReply, request: h.request, generation: c.service.Generation}, nil,
			c.call.Reply)
	}
	if err == nil {
		err = c.flush()
	}
	if err != nil {
		return err
	}

	// The connection can carry another call only if the body is read to its end. c.body.err is
	// io.EOF at that end, and nil while more can be read.
	if c.body.err == nil {
		return c.drain()
	}
	// After a failed read of the body, the start of the next frame is unknown, so the connection
	// must be closed.
	if c.body.err != io.EOF {
		return errRefused
	}
	return nil
}

// runHandler runs the handler of the service. If the call is traced, the handler gets a span whose
// parent is the span of the caller.
func (c *serverConn) runHandler(ctx context.Context, call *Call, parent trace.Parent) error {
	if parent == (trace.Parent{}) {
		return c.service.Handler(ctx, call)
	}
	ctx, span := c.s.opts.Tracer.Serve(ctx, parent, c.s.opts.OpName(call.Op))
	span.Text(serviceAttribute, fmt.Sprintf("%016x", c.service.ID))
	err := c.service.Handler(ctx, call)
	span.End(err)
	return err
}

// drain discards the rest of a body that the handler did not read. The client checks for an answer
// only between two data messages. If we closed the connection at once, the client would miss the
// answer.
func (c *serverConn) drain() error {
	buf := writeBuffers.Get().(*[writeBufferBytes]byte)
	defer writeBuffers.Put(buf)
	// Reading the end of the body starts c.watch, which reads the connection to notice its end.
	// Stop the watch, so that it does not compete for the next request.
	defer c.watch.disarm()
	end := time.Now().Add(maxDrainTime)
	for n := 0; c.body.err == nil; {
		k, _ := c.body.Read(buf[:])
		n += k
		if n > maxDrainBytes || time.Now().After(end) {
			return errRefused
		}
	}
	if c.body.err == io.EOF {
		return nil
	}
	return errRefused // the client closes the connection too
}

// body reads the data of a call.
type body struct {
	c    *serverConn
	h    header // the header of the current data message
	sum  uint32 // the checksum of the current data message so far
	left int    // how many bytes of the current message are unread
	err  error  // the result of all further reads; io.EOF at the end of the body
}

// begin resets b for a new call. If the request has not announced a body, the body is empty.
func (b *body) begin(announced bool) {
	b.h = header{}
	b.sum = 0
	b.left = 0
	b.err = nil
	if !announced {
		b.err = io.EOF
	}
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	if b.err != nil {
		return 0, b.err
	}
	if len(p) == 0 {
		return 0, nil
	}

	// Find a message that has unread bytes, or the end of the body. b.h is the header of the
	// current message, and b.left counts its unread bytes.
	for b.left == 0 {
		if b.h.flags&flagEnd != 0 {
			b.err = io.EOF
			// The handler may now wait long for the disks. Cancel it if the client leaves.
			b.c.watch.arm()
			return 0, b.err
		}
		if err := b.next(); err != nil {
			b.err = err
			return 0, err
		}
	}
	b.c.readWithin(b.c.s.opts.StreamTimeout)
	n, err := b.c.br.Read(p[:min(len(p), b.left)])
	b.left -= n
	if b.h.flags&flagPayloadCRC != 0 {
		b.sum = checksum.Update(b.sum, p[:n])
		if b.left == 0 && b.sum != b.h.crc {
			b.err = frameError("wrong checksum")
			return 0, b.err
		}
	}
	if err != nil {
		b.err = fault.Wrap(fault.Truncated, truncated(err), "rpc: the body is incomplete")
		return n, b.err
	}
	return n, nil
}

// next reads the header of the next data message.
func (b *body) next() error {
	b.c.readWithin(b.c.s.opts.StreamTimeout)
	// While we wait, a full server may close this upload as slow: see Server.endSlowUpload.
	b.c.user.Store(b.c.call.User)
	b.c.waitingSince.Store(time.Now().UnixMilli())
	h, sum, err := b.c.receive()
	b.c.waitingSince.Store(0)
	if err != nil {
		return fault.Wrap(fault.Truncated, truncated(err), "rpc: the body is incomplete")
	}
	switch h.kind {
	case typeData:
		if h.length == 0 && h.flags&flagEnd == 0 {
			return frameError("an empty data message that is not the last")
		}
		b.h = h
		b.sum = sum
		b.left = int(h.length)
		// Read verifies the checksum when it reads the last byte of a message. An empty message has
		// no such byte, so verify its checksum here.
		if h.length == 0 && h.flags&flagPayloadCRC != 0 && sum != h.crc {
			return frameError("wrong checksum")
		}
		return nil
	case typeAbort:
		text, err := b.c.payload(nil, h, sum)
		if err != nil {
			return fault.Wrap(fault.Truncated, err, "rpc: the body is incomplete")
		}
		return fault.New(fault.Truncated, "rpc: the body failed at the client: %s", clip(string(text), maxTextBytes))
	}
	return frameError("type %d within a body", h.kind)
}

// watch ends the context of a handler when the client closes the connection. For that it reads the
// connection while the handler runs.
type watch struct {
	c      *serverConn
	cancel context.CancelFunc
	timer  *time.Timer
	off    bool // the current call is not watched

	mu      sync.Mutex
	armed   bool
	running chan struct{} // closed when the method "wait" returns; nil until that method reads
}

// arm starts to watch the connection after the delay watchAfter. The body of the call must have
// been read to its end.
func (w *watch) arm() {
	if w.off {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.armed = true
	if w.timer == nil {
		w.timer = time.AfterFunc(watchAfter, w.wait)
		return
	}
	w.timer.Reset(watchAfter)
}

// wait cancels the handler's context if the client closes the connection. It runs in the goroutine
// of the timer, until the read returns or disarm interrupts it.
func (w *watch) wait() {
	w.mu.Lock()
	if !w.armed || w.running != nil {
		w.mu.Unlock()
		return
	}
	done := make(chan struct{})
	w.running = done
	// Clear the deadline under mu, so that this cannot overwrite the deadline with which disarm
	// interrupts the read.
	_ = w.c.nc.SetReadDeadline(time.Time{})
	w.mu.Unlock()
	if _, err := w.c.br.Peek(1); err != nil && !timedOut(err) {
		w.cancel()
	}
	close(done)
}

// disarm stops the watch. After it the connection may be read again.
func (w *watch) disarm() {
	w.mu.Lock()
	if !w.armed {
		w.mu.Unlock()
		return
	}
	w.armed = false
	running := w.running
	w.running = nil
	if running == nil {
		w.timer.Stop()
		w.mu.Unlock()
		return
	}
	w.mu.Unlock()

	// The goroutine of the timer is reading. A deadline in the past interrupts it.
	_ = w.c.nc.SetReadDeadline(time.Unix(1, 0))
	<-running
	// Forget the recorded deadline, so that the next readWithin replaces the one in the past.
	w.c.readBy = time.Time{}
}
