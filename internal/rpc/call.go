package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"ostor/internal/base/frames"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/observe/trace"
)

// durableBytesPerSecond is the lowest speed at which we expect a server to make data durable. A
// client waits longer for the reply when it has sent much data.
const durableBytesPerSecond = 32 << 20

// sendAfter is the time after which the client sends the bytes of a slow body without waiting for
// more.
const sendAfter = time.Second

// Call sends a request and appends the reply to reply[:0], which may be nil. request and reply must
// not overlap.
//
// It returns the error of the handler with its kind, fault.Unavailable when the connection failed,
// fault.Stale when the server has another generation, and the error of ctx when ctx has ended. See
// also NotExecuted in the package comment.
func (c *Client) Call(ctx context.Context, op uint16, request, reply []byte) (_ []byte, err error) {
	ctx, span := c.startSpan(ctx, op)
	defer endSpan(span, &err)
	if c.shares(int64(len(request))) {
		return c.callShared(ctx, op, request, nil /* body */, nil /* w */, reply)
	}
	x, err := c.begin(ctx, op, 0 /* flags */, request)
	if err != nil {
		return reply[:0], err
	}
	err = x.cc.flush()
	if err != nil {
		err = x.broken(err)
	} else {
		reply, err = x.reply(reply[:0])
	}
	return reply, x.end(err)
}

// startSpan begins the span of a call if the request in ctx is traced.
func (c *Client) startSpan(ctx context.Context, op uint16) (context.Context, *trace.Span) {
	if trace.Of(ctx) == nil {
		return ctx, nil
	}
	ctx, span := trace.StartCall(ctx, c.opts.OpName(op))
	span.Text(serviceAttribute, fmt.Sprintf("%016x", c.opts.Service))
	return ctx, span
}

// serviceAttribute names the called service in spans.
const serviceAttribute = "ostor.service"

// endSpan ends a span with the error in *err. It takes a pointer, so that a deferred call sees the
// final result.
func endSpan(s *trace.Span, err *error) { s.End(*err) }

// Ping checks that the server answers and has the right generation.
func (c *Client) Ping(ctx context.Context) error {
	x, err := c.open(ctx)
	if err != nil {
		return err
	}
	err = x.cc.send(header{kind: typePing, generation: c.opts.Generation}, nil, nil)
	if err == nil {
		err = x.cc.flush()
	}
	if err != nil {
		err = x.broken(err)
	} else {
		_, err = x.reply(nil)
	}
	return x.end(err)
}

// Upload is Call with a body. size is a hint; it is negative when the size is not known. Upload
// needs at most 256 KiB of memory. While body is slow, the call does not count towards
// ClientOptions.MaxConns. If there are too many slow uploads, the user who has the most loses their
// newest one, which ends with ErrSlow.
//
// When body fails, Upload returns its error, wrapped, and the handler reads fault.Truncated. When
// the server answers before the end of body, Upload does not read the rest.
func (c *Client) Upload(ctx context.Context, op uint16, request []byte, body io.Reader, size int64,
	reply []byte) (_ []byte, err error) {
	ctx, span := c.startSpan(ctx, op)
	defer endSpan(span, &err)
	if size >= 0 && c.shares(max(size, int64(len(request)))) {
		return c.callShared(ctx, op, request, body, nil /* w */, reply)
	}
	x, err := c.begin(ctx, op, flagBody, request)
	if err != nil {
		return reply[:0], err
	}
	err = x.sendBody(body, size)
	if err == nil {
		// The server replies only when the data is durable, so a large body gets more time.
		x.wait += time.Duration(x.sent/durableBytesPerSecond) * time.Second
		reply, err = x.reply(reply[:0])
	}
	if err == nil {
		x.reportDelivery()
	}
	return reply, x.end(err)
}

// Download is Call, and writes the data that the server sends to w, at most 256 KiB at a time. size
// is the expected length of the data; it is negative when it is not known. When w fails, the call
// ends and Download returns the error, wrapped.
func (c *Client) Download(ctx context.Context, op uint16, request []byte, w io.Writer, size int64, reply []byte) (
	[]byte, error) {
	return c.download(ctx, op, request, w, size, reply, false /* resumable */)
}

// slowAfter is how long a call may wait for the writer of a download, or for the body of an upload,
// before it counts as slow. A slow call does not count towards ClientOptions.MaxConns. The time
// starts again with each message.
const slowAfter = 250 * time.Millisecond

// ErrSlow says that the connection of a call was closed because the call's writer or body was slow.
// Either there were too many slow calls, or the server stopped waiting. Its kind is fault.Busy.
var ErrSlow = fault.New(fault.Busy, "rpc: too many slow transfers")

// DownloadPart is Download for a caller that can resume with another call. A call with a slow w
// does not count towards ClientOptions.MaxConns. If there are too many slow downloads, the user who
// has the most loses their newest one. That call ends with ErrSlow, after the current write to w
// has returned. A call with a slow w also ends with ErrSlow when its connection breaks.
func (c *Client) DownloadPart(ctx context.Context, op uint16, request []byte, w io.Writer, size int64, reply []byte) (
	[]byte, error) {
	return c.download(ctx, op, request, w, size, reply, true /* resumable */)
}

// download implements Download and DownloadPart. Only a resumable call can end with ErrSlow.
func (c *Client) download(ctx context.Context, op uint16, request []byte, w io.Writer, size int64, reply []byte,
	resumable bool) (_ []byte, err error) {
	ctx, span := c.startSpan(ctx, op)
	defer endSpan(span, &err)
	if size >= 0 && c.shares(max(size, int64(len(request)))) {
		return c.callShared(ctx, op, request, nil /* body */, w, reply)
	}
	x, err := c.begin(ctx, op, 0 /* flags */, request)
	if err != nil {
		return reply[:0], err
	}
	x.resumable = resumable
	err = x.cc.flush()
	if err != nil {
		err = x.broken(err)
	} else {
		err = x.receiveBody(w)
		if err == nil {
			reply, err = x.finish(reply[:0])
		}
	}
	return reply, x.end(err)
}

// exchange is the state of one call that has a connection for itself.
type exchange struct {
	c   *Client
	cc  *clientConn
	ctx context.Context
	// stop cancels the callback that closes cc when ctx ends. It is nil if ctx cannot end.
	stop      func() bool
	spoiled   bool          // the connection cannot be used again
	resumable bool          // the call is a DownloadPart, so it may end with ErrSlow
	slow      bool          // the call has waited for its writer or body for longer than slowAfter
	wait      time.Duration // the timeout for the reply
	sent      int64         // how many bytes of the body were sent
	h         header        // the header of the frame that was received last
	sum       uint32        // the checksum of h, as conn.receive returns it

	// lender is the body of the call, if the socket got the pages of that body's buffers instead of
	// a copy (see frames.Lend). Otherwise it is nil.
	lender bufferedBody
}

// open takes a connection for a call. When ctx ends, the connection is closed, and so the server
// learns that the call was cancelled.
func (c *Client) open(ctx context.Context) (exchange, error) {
	if ctx.Err() != nil {
		return exchange{}, refusal{fault.Wrap(fault.Unavailable, context.Cause(ctx), "rpc")}
	}
	cc, err := c.acquire(ctx)
	if err != nil {
		return exchange{}, err
	}
	x := exchange{c: c, cc: cc, ctx: ctx, wait: c.opts.ReplyTimeout}
	if ctx.Done() != nil {
		x.stop = context.AfterFunc(ctx, cc.abort)
	}
	cc.sendWithin(c.opts.IOTimeout)
	return x, nil
}

// begin opens an exchange and writes the request to the buffer of the connection.
func (c *Client) begin(ctx context.Context, op uint16, flags uint8, request []byte) (exchange, error) {
	if len(request)+prefixBytes > MaxMessageBytes {
		return exchange{}, refusal{
			fault.New(fault.TooLarge, "rpc: the request has %d bytes: at most %d are allowed", len(request),
				MaxMessageBytes-prefixBytes),
		}
	}
	x, err := c.open(ctx)
	if err != nil {
		return x, err
	}
	var left time.Duration // the time until the deadline; 0 tells the server that there is none
	if t, ok := ctx.Deadline(); ok {
		left = max(time.Until(t), time.Nanosecond)
		// Usually ctx ends the call at its deadline. The slightly longer timeout is a fallback.
		x.wait = min(x.wait, left+deadlineSlack)
	}
	h := header{
		kind:       typeRequest,
		flags:      flags,
		code:       op,
		request:    logkey.RequestIDOf(ctx),
		generation: c.opts.Generation,
	}
	// The payload starts with a prefix that has the deadline, the user and the span of the call.
	p := x.cc.prefixOf(ctx, left)
	first := p.append(x.cc.first[:0], &h)
	if err := x.cc.sendMessage(h, first, request); err != nil {
		return x, x.end(x.broken(err))
	}
	return x, nil
}

// broken returns the error of a call after which the connection cannot be used again.
func (x *exchange) broken(err error) error {
	x.spoiled = true
	if x.cc.evicted.Load() { // the client has closed the connection, because it had too many slow calls
		return ErrSlow
	}
	// A server waits for a slow reader only until its StreamTimeout. So the slowness of a download
	// is the likely reason why its connection broke.
	if x.resumable && x.slow {
		return ErrSlow
	}
	return x.c.broken(err)
}

// end returns the connection to the pool, or closes it if it cannot be used again. It returns the
// error of the call, or the error of ctx if the call failed because ctx has ended.
func (x *exchange) end(err error) error {
	aborted := x.stop != nil && !x.stop() // true if ctx has ended and so closed the connection
	if aborted && err != nil && x.ctx.Err() != nil {
		err = fmt.Errorf("rpc: %w", context.Cause(x.ctx))
	}
	// The connection of a slow call is closed, and removed from the client's list of slow calls.
	if x.slow {
		x.c.endSlow(x.cc)
	} else {
		reusable := !aborted && !x.spoiled
		x.c.release(x.cc, reusable)
	}
	return err
}

// reply waits for the answer and appends it to dst.
func (x *exchange) reply(dst []byte) ([]byte, error) {
	x.cc.readWithin(x.wait)
	var err error
	x.h, x.sum, err = x.cc.receive()
	if err != nil {
		return dst, x.broken(truncated(err))
	}
	return x.finish(dst)
}

// finish reads the reply or error whose header is in x.h. It appends a reply to dst.
func (x *exchange) finish(dst []byte) ([]byte, error) {
	x.cc.readRest(x.h, x.c.opts.IOTimeout)
	switch x.h.kind {
	case typeReply:
		dst, err := x.cc.message(dst, x.h, x.sum)
		if err != nil {
			return dst, x.broken(err)
		}
		return dst, nil
	case typeError:
		b, err := x.cc.payload(nil, x.h, x.sum)
		if err != nil {
			return dst, x.broken(err)
		}
		// After a refusal or a malformed frame, the server closes the connection.
		if x.h.flags&flagRefused != 0 || fault.Kind(x.h.code) == fault.Invalid {
			x.spoiled = true
		}
		return dst, x.c.remoteError(x.h, b)
	}
	return dst, x.broken(frameError("type %d instead of a reply", x.h.kind))
}

// Buffers for data messages.
var (
	smallBuffers = sync.Pool{New: func() any { return new([writeBufferBytes / 2]byte) }}
	largeBuffers = sync.Pool{New: func() any { return new([dataBytes]byte) }}
)

// bufferedBody has the methods of cluster.BufferedBody. It is a body that offers a buffer into
// which its next bytes should be read.
type bufferedBody interface {
	AvailableBuffer() []byte
	Delivered(unread int)
}

// reportDelivery tells the body how many of the sent bytes the server has not read yet, so that the
// body can reuse the buffers that the server has read. It does nothing if no buffer of the body was
// lent to the socket.
func (x *exchange) reportDelivery() {
	if x.lender == nil {
		return
	}
	if unread, err := frames.Unread(x.cc.unix); err == nil {
		x.lender.Delivered(unread)
	}
}

// sendData sends one message of a body. If data lies in the body's own buffer, owner is that body.
// Otherwise owner is nil.
func (x *exchange) sendData(h header, data []byte, owner bufferedBody) error {
	x.sent += int64(len(data))
	// A unix socket can take the pages of a large buffer without a copy.
	if owner != nil && x.cc.unix != nil && len(data) >= frames.MinLent {
		x.lender = owner
		if err := x.cc.lend(h, data); err != nil {
			return err
		}
		x.reportDelivery()
		return nil
	}
	if err := x.cc.send(h, nil, data); err != nil {
		return err
	}
	return x.cc.flush()
}

// sendBody sends body until it ends or the server has answered. After an error, the connection
// cannot be used again.
func (x *exchange) sendBody(body io.Reader, size int64) error {
	// Each message is read into the body's buffer if the body offers one. Otherwise it is read into
	// the buffer named own, which comes from a pool.
	var own []byte
	buffered, _ := body.(bufferedBody)
	if size >= 0 && size < writeBufferBytes/2 { // the buffer needs one spare byte, so that fill reads io.EOF
		b := smallBuffers.Get().(*[writeBufferBytes / 2]byte)
		defer smallBuffers.Put(b)
		own = b[:]
	}
	var large *[dataBytes]byte
	defer func() {
		if large != nil {
			largeBuffers.Put(large)
		}
	}()

	h := header{kind: typeData, request: logkey.RequestIDOf(x.ctx), generation: x.c.opts.Generation}
	for {
		// Read the next message from the body. If that takes long, the call counts as slow: x.await
		// starts a timer for that, and x.arrived stops it. The variable "owner" is the body if buf
		// is its buffer, and otherwise nil.
		x.await(uploads)
		var buf []byte
		owner := buffered
		if owner != nil {
			buf = owner.AvailableBuffer()
		}
		if len(buf) == 0 {
			owner = nil
			if own == nil {
				large = largeBuffers.Get().(*[dataBytes]byte)
				own = large[:]
			}
			buf = own
		}
		buf = buf[:min(len(buf), dataBytes)]
		n, end, err := fill(body, buf)
		x.arrived()
		if err != nil {
			x.spoiled = true
			return x.abort(err)
		}

		// Send the message. If the write fails, the server may have sent the reason before it
		// closed the connection.
		x.cc.sendWithin(x.c.opts.StreamTimeout)
		if end {
			h.flags |= flagEnd
		}
		if err := x.sendData(h, buf[:n], owner); err != nil {
			if e := x.earlyError(); e != nil {
				return e
			}
			return x.broken(err)
		}
		if end {
			return nil
		}
		if x.cc.pending() {
			// The server has answered and does not want more data. The connection cannot be used
			// after that.
			if e := x.earlyError(); e != nil {
				return e
			}
			return x.broken(errors.New("the server ended the call before it had all data"))
		}
	}
}

// earlyError returns the error that the server sent before it had all data, or nil when it sent
// none.
func (x *exchange) earlyError() error {
	x.spoiled = true
	x.cc.readWithin(x.c.opts.IOTimeout)
	h, sum, err := x.cc.receive()
	if err != nil || h.kind != typeError {
		return nil //nolint:nilerr // the server sent no error
	}
	b, err := x.cc.payload(nil, h, sum)
	if err != nil {
		return nil //nolint:nilerr // the server sent no complete error
	}
	return x.c.remoteError(h, b)
}

// abort tells the server that the body has failed.
func (x *exchange) abort(why error) error {
	x.cc.sendWithin(x.c.opts.IOTimeout)
	err := x.cc.send(header{kind: typeAbort, generation: x.c.opts.Generation}, nil,
		[]byte(clip(why.Error(), maxTextBytes)))
	if err == nil {
		_ = x.cc.flush() // if it fails, the server sees the end of the connection
	}
	return fmt.Errorf("rpc: body: %w", why)
}

// maxEmptyReads is how often in a row a body may return neither bytes nor an error.
const maxEmptyReads = 100

// fill reads until buf is full, body ends, or the first bytes in buf have waited for sendAfter. end
// reports whether body has returned io.EOF.
func fill(body io.Reader, buf []byte) (n int, end bool, err error) {
	var began time.Time // when the first bytes arrived
	// The variable "empty" counts the reads in a row that have returned no bytes.
	for empty := 0; n < len(buf); {
		k, err := body.Read(buf[n:])
		n += k
		switch {
		case err == io.EOF:
			return n, true, nil
		case err != nil:
			return n, false, err
		case k == 0:
			empty++
			if empty > maxEmptyReads {
				return n, false, io.ErrNoProgress
			}
			continue
		}
		empty = 0
		if now := time.Now(); began.IsZero() {
			began = now
		} else if now.Sub(began) > sendAfter {
			break
		}
	}
	return n, false, nil
}

// receiveBody writes data messages to w until another frame arrives. It leaves the header of that
// frame in x.h.
func (x *exchange) receiveBody(w io.Writer) error {
	var small *[writeBufferBytes / 2]byte
	var large *[dataBytes]byte
	defer func() {
		if small != nil {
			smallBuffers.Put(small)
		}
		if large != nil {
			largeBuffers.Put(large)
		}
	}()
	// The first frame may take as long as a reply (x.wait). Later frames get only StreamTimeout.
	x.cc.readWithin(max(x.wait, x.c.opts.StreamTimeout))
	for {
		var err error
		x.h, x.sum, err = x.cc.receive()
		if err != nil {
			return x.broken(truncated(err))
		}
		if x.h.kind != typeData {
			return nil
		}

		// Read the message into the smallest pooled buffer that has room for it.
		var buf []byte
		switch n := int(x.h.length); {
		case n <= writeBufferBytes/2:
			if small == nil {
				small = smallBuffers.Get().(*[writeBufferBytes / 2]byte)
			}
			buf = small[:0]
		default: // for a frame that is larger than this buffer, the method "payload" allocates one
			if large == nil {
				large = largeBuffers.Get().(*[dataBytes]byte)
			}
			buf = large[:0]
		}
		buf, err = x.cc.payload(buf, x.h, x.sum)
		if err != nil {
			return x.broken(err)
		}
		n, err := x.write(w, buf)
		if err == nil && n < len(buf) {
			err = io.ErrShortWrite
		}
		if err != nil {
			// The rest of the body stays unread, so the connection cannot be used again.
			x.spoiled = true
			return fmt.Errorf("rpc: write data: %w", err)
		}
		x.cc.readWithin(x.c.opts.StreamTimeout)
	}
}

// write writes b to w. If the call is resumable and the write takes longer than slowAfter, the call
// counts as slow, and stops counting towards MaxConns.
func (x *exchange) write(w io.Writer, b []byte) (int, error) {
	if x.resumable {
		x.await(downloads)
		defer x.arrived()
	}
	return w.Write(b)
}

// await starts a timer before the call waits for the writer of a download or the body of an upload.
// Unless arrived is called within slowAfter, the timer moves the connection to the client's list of
// slow calls. kind is the constant downloads or uploads, and selects that list.
func (x *exchange) await(kind int) {
	if x.slow {
		return
	}
	cc := x.cc
	cc.kind = kind
	if cc.slowTimer != nil {
		cc.slowTimer.Reset(slowAfter)
		return
	}
	c := x.c
	cc.slowTimer = time.AfterFunc(slowAfter, func() { c.setAside(cc) })
}

// arrived stops the timer of await. If the timer has fired already, the call counts as slow until
// its end.
func (x *exchange) arrived() {
	if !x.slow {
		x.slow = !x.cc.slowTimer.Stop()
	}
}
