package rpc

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/base/fair"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/rpc/rpctest"
	"ostor/internal/testkit/shortdir"
)

// Operations of the test service.
const (
	opEcho uint16 = iota + 1
	opFail
	opSum     // reads the body, replies with its length and SHA-256
	opSend    // sends data; the request is "<total bytes> <bytes per write>"
	opWait    // waits for the end of its context
	opEarly   // fails without reading the body
	opSink    // reads 10 bytes of the body, then the rest; sends each result to bodyErr
	opDiscard // reads the body in pieces of 256 KiB
	// opInfo replies with the request id of the call, the request id of its context, whether it has
	// a deadline, the user of the call, and the user of its context.
	opInfo
)

const testService, testGeneration = 0x0800000000000000, 7

// fixture is a server with the test service. It records what happens in the handlers.
type fixture struct {
	srv     *Server
	tls     *tls.Config // server and clients both use it on TCP
	addr    string
	ended   chan error   // gets the errors with which the handlers of opWait and opSend end
	bodyErr chan error   // gets the errors that handlers read from their bodies
	running atomic.Int64 // how many handlers run
	most    atomic.Int64 // the highest value that running has had
	sent    atomic.Int64 // how many bytes opSend has sent
}

// newFixture starts a server with the test service until the test ends. network is "unix" or "tcp".
func newFixture(t testing.TB, network string, opts ServerOptions) *fixture {
	t.Helper()
	opts.HelloTimeout = cmp.Or(opts.HelloTimeout, 5*time.Minute) // as generous as the clients' DialTimeout
	if network == "tcp" && opts.TLS == nil {
		opts.TLS = rpctest.NewAuthority(t).Config(t)
	}
	f := &fixture{srv: NewServer(opts), tls: opts.TLS, ended: make(chan error, 100), bodyErr: make(chan error, 100)}
	if err := f.srv.Register(Service{ID: testService, Generation: testGeneration, Handler: f.handle}); err != nil {
		t.Fatal(err)
	}
	addr := "tcp:127.0.0.1:0"
	if network == "unix" {
		addr = "unix:" + filepath.Join(shortdir.New(t), "s")
	}
	l, err := Listen(context.Background(), addr)
	if err != nil {
		t.Fatal(err)
	}
	f.addr = network + ":" + l.Addr().String()
	done := make(chan error, 1)
	go func() { done <- f.srv.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_ = f.srv.Close(ctx)
		if err := <-done; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	return f
}

// client returns a client of the fixture's server. Each function in change adjusts its options.
func (f *fixture) client(t testing.TB, change ...func(*ClientOptions)) *Client {
	t.Helper()
	o := ClientOptions{
		Address:     f.addr,
		TLS:         f.tls,
		Service:     testService,
		Generation:  testGeneration,
		DialTimeout: 5 * time.Minute, // a busy machine is slow to open hundreds of connections
	}
	for _, c := range change {
		c(&o)
	}
	c := NewClient(o)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

var zeroes [1 << 20]byte

// handle is the handler of the test service. The constants of the operations say what each does.
func (f *fixture) handle(ctx context.Context, c *Call) error {
	n := f.running.Add(1)
	defer f.running.Add(-1)
	for { // record n in f.most if it is a new maximum
		most := f.most.Load()
		if n <= most || f.most.CompareAndSwap(most, n) {
			break
		}
	}
	switch c.Op {
	case opEcho:
		c.Reply = append(c.Reply, c.Request...)
		return nil
	case opFail:
		return fmt.Errorf("scrub: %w",
			&fault.Corruption{File: "pool-03.1", Offset: 1 << 40, What: "block 7", Want: "crc 1", Got: "crc 2"})
	case opSum:
		h := sha256.New()
		n, err := io.Copy(h, c.Body())
		if err != nil {
			f.bodyErr <- err
			return err
		}
		c.Reply = fmt.Appendf(c.Reply, "%d %x", n, h.Sum(nil))
		return nil
	case opSend:
		var n, piece int
		if _, err := fmt.Sscan(string(c.Request), &n, &piece); err != nil {
			return fault.Wrap(fault.Invalid, err, "")
		}
		for n > 0 {
			k, err := c.Write(zeroes[:min(n, piece)])
			if err != nil {
				f.ended <- err
				return err
			}
			n -= k
			f.sent.Add(int64(k))
		}
		return nil
	case opWait:
		<-ctx.Done()
		f.ended <- context.Cause(ctx)
		return ctx.Err()
	case opEarly:
		return fault.New(fault.NoSpace, "no room")
	case opSink:
		_, err := io.ReadFull(c.Body(), make([]byte, 10))
		f.bodyErr <- err
		_, err = io.Copy(io.Discard, c.Body())
		f.bodyErr <- err
		return err
	case opDiscard:
		buf := make([]byte, dataBytes)
		for {
			_, err := c.Body().Read(buf)
			if err == io.EOF {
				return nil
			}
			if err != nil {
				return err
			}
		}
	case opInfo:
		_, ok := ctx.Deadline()
		c.Reply = fmt.Appendf(c.Reply, "%x %x %t %x %x", c.RequestID, logkey.RequestIDOf(ctx), ok, c.User,
			fair.UserOf(ctx))
		return nil
	}
	return fault.New(fault.NotSupported, "operation %d", c.Op)
}

// both runs a test over a unix socket and over TCP.
func both(t *testing.T, test func(t *testing.T, network string)) {
	for _, n := range []string{"unix", "tcp"} {
		t.Run(n, func(t *testing.T) {
			t.Parallel()
			test(t, n)
		})
	}
}

// TestCall checks that requests and replies of all sizes arrive intact, and that the handler learns
// the request id, the deadline and the user of a call.
func TestCall(t *testing.T) {
	t.Parallel()
	both(t, func(t *testing.T, network string) {
		f := newFixture(t, network, ServerOptions{})
		c := f.client(t)

		// The sizes lie at the limits of the write buffer and of a frame. A request also needs a
		// header of 32 bytes and a timeout of 4 bytes.
		for _, n := range []int{0, 1, 200, 16 << 10, 32<<10 - 36, 32 << 10, MaxFrameBytes - 4, MaxFrameBytes,
			3*MaxFrameBytes + 5} {
			req := bytes.Repeat([]byte{byte(n)}, n)
			got, err := c.Call(t.Context(), opEcho, req, nil)
			if err != nil || !bytes.Equal(got, req) {
				t.Fatalf("%d bytes: got %d bytes, %v", n, len(got), err)
			}
		}
		if _, err := c.Call(t.Context(), opEcho, make([]byte, MaxMessageBytes), nil); !errors.Is(err, fault.TooLarge) {
			t.Errorf("oversize request: got %v", err)
		}
		if st := f.srv.Stats(); st.Conns != 1 {
			t.Errorf("%d connections for calls one after the other, want 1", st.Conns)
		}

		// opInfo replies with five values: the request id in the Call, the request id in the
		// handler's context, whether there is a deadline, the user in the Call, and the user in the
		// context. The handler's context never has a user.
		ctx, cancel := context.WithTimeout(fair.WithUser(logkey.WithRequestID(t.Context(), 0xabc), 7), time.Minute)
		defer cancel()
		if got, err := c.Call(ctx, opInfo, nil, nil); err != nil || string(got) != "abc abc true 7 0" {
			t.Errorf("got %q, %v", got, err)
		}
		if got, err := c.Call(t.Context(), opInfo, nil, nil); err != nil || string(got) != "0 0 false 0 0" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

// TestErrors checks that the error of a handler reaches the client with its kind, its text and the
// location of a corruption.
func TestErrors(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "unix", ServerOptions{})
	c := f.client(t)
	_, err := c.Call(t.Context(), opFail, nil, nil)
	corr, ok := errors.AsType[*fault.Corruption](err)
	sent := fault.Corruption{File: "pool-03.1", Offset: 1 << 40, What: "block 7", Want: "crc 1", Got: "crc 2"}
	if !ok || *corr != sent || fault.KindOf(err) != fault.Corrupt {
		t.Errorf("got %v (%#v)", err, corr)
	}
	want := "scrub: corrupt: block 7 at pool-03.1+1099511627776: want crc 1, got crc 2"
	if got := err.Error(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}

	const unknownOp, unknownKind = 999, 999
	if _, err := c.Call(t.Context(), unknownOp, nil, nil); !errors.Is(err, fault.NotSupported) || notExecuted(err) {
		t.Errorf("unknown operation: got %v", err)
	}
	for _, k := range []fault.Kind{fault.Other, fault.NotFound, fault.MethodNotAllowed, unknownKind} {
		err := decodeError(k, appendError(nil, fault.New(k, "why")))
		if fault.KindOf(err) != k || err.Error() != "why" {
			t.Errorf("kind %d: got %v", k, err)
		}
	}
	if err := decodeError(fault.Denied, nil); err.Error() != "denied" {
		t.Errorf("empty payload: got %q", err)
	}
}

// notExecuted reports whether err says that no handler saw the call.
func notExecuted(err error) bool {
	r, ok := errors.AsType[refusal](err)
	return ok && r.NotExecuted()
}

// TestUploadDownload transfers data of several sizes in both directions, all over one connection.
func TestUploadDownload(t *testing.T) {
	t.Parallel()
	both(t, func(t *testing.T, network string) {
		f := newFixture(t, network, ServerOptions{})
		c := f.client(t)
		const unknownSize = -1
		for _, n := range []int{0, 1, 4096, 16 << 10, dataBytes - 1, dataBytes, dataBytes + 1, 3 << 20} {
			data := bytes.Repeat([]byte("0123456789abcdef"), n/16+1)[:n]
			want := fmt.Sprintf("%d %x", n, sha256.Sum256(data))
			for _, body := range []io.Reader{bytes.NewReader(data), inOddPieces(bytes.NewReader(data), n)} {
				got, err := c.Upload(t.Context(), opSum, nil, body, int64(n), nil)
				if err != nil || string(got) != want {
					t.Fatalf("upload of %d: got %q, %v", n, got, err)
				}
			}
			got, err := c.Upload(t.Context(), opSum, nil, bytes.NewReader(data), unknownSize, nil)
			if err != nil || string(got) != want {
				t.Fatalf("upload of %d, size unknown: got %q, %v", n, got, err)
			}
			for _, piece := range []int{1000, 64 << 10, 1 << 20} {
				var w counter
				_, err := c.Download(t.Context(), opSend, fmt.Appendf(nil, "%d %d", n, piece), &w, unknownSize, nil)
				if err != nil || int(w) != n {
					t.Fatalf("download of %d in pieces of %d: got %d, %v", n, piece, w, err)
				}
			}
		}
		if st := f.srv.Stats(); st.Conns != 1 {
			t.Errorf("%d connections, want 1: streams that end well leave theirs in order", st.Conns)
		}
	})
}

// lendingBody is a bufferedBody that offers its buffer for every other message. It counts the reads
// into that buffer.
type lendingBody struct {
	io.Reader
	buf         []byte
	calls, used int
}

// AvailableBuffer returns the buffer at every other call, and otherwise nil.
func (b *lendingBody) AvailableBuffer() []byte {
	b.calls++
	if b.calls%2 == 0 {
		return nil
	}
	return b.buf
}

func (*lendingBody) Delivered(int) {}

// Read reads from the wrapped reader, and counts the read if p is the buffer that b has offered.
func (b *lendingBody) Read(p []byte) (int, error) {
	if &p[0] == &b.buf[0] {
		b.used++
	}
	return b.Reader.Read(p)
}

// TestUploadFromBufferOfBody checks that Upload reads into the buffer that a body offers, whether
// it is smaller or larger than a message.
func TestUploadFromBufferOfBody(t *testing.T) {
	t.Parallel()
	c := newFixture(t, "tcp", ServerOptions{}).client(t)
	data := bytes.Repeat([]byte("0123456789a"), 1<<18)
	for _, size := range []int{1000, dataBytes, 2 * MaxFrameBytes} {
		body := &lendingBody{Reader: bytes.NewReader(data), buf: make([]byte, size)}
		got, err := c.Upload(t.Context(), opSum, nil, body, int64(len(data)), nil)
		if err != nil || string(got) != fmt.Sprintf("%d %x", len(data), sha256.Sum256(data)) || body.used == 0 {
			t.Errorf("a buffer of %d bytes was used %d times: got %q, %v", size, body.used, got, err)
		}
	}
}

// inOddPieces returns a reader that delivers the n bytes of r in about seven pieces of an odd size,
// as a network would.
func inOddPieces(r io.Reader, n int) io.Reader { return &oddReader{r: r, max: n/7 + 1} }

// oddReader returns at most max bytes for each read.
type oddReader struct {
	r   io.Reader
	max int
}

func (o *oddReader) Read(p []byte) (int, error) { return o.r.Read(p[:min(len(p), o.max)]) }

// counter is a writer that counts bytes and discards them.
type counter int

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}

var errBody = errors.New("the client's reader broke")

// brokenReader returns left bytes, and then fails with errBody.
type brokenReader struct{ left int }

func (b *brokenReader) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, errBody
	}
	n := min(len(p), b.left)
	b.left -= n
	return n, nil
}

// TestBodyFails checks that the caller gets the error of its body, and that the handler reads
// fault.Truncated instead of io.EOF.
func TestBodyFails(t *testing.T) {
	t.Parallel()
	both(t, func(t *testing.T, network string) {
		f := newFixture(t, network, ServerOptions{})
		c := f.client(t)
		for _, n := range []int{0, 100, dataBytes, dataBytes + 77, 5 * dataBytes} {
			_, err := c.Upload(t.Context(), opSum, nil, &brokenReader{n}, int64(n)+1, nil)
			if !errors.Is(err, errBody) {
				t.Fatalf("after %d bytes: got %v", n, err)
			}
			if err := <-f.bodyErr; !errors.Is(err, fault.Truncated) {
				t.Fatalf("after %d bytes: the handler saw %v, want fault.Truncated", n, err)
			}
		}
	})
}

// TestEarlyAnswer checks that the client gets the error of a handler that has not read the body.
func TestEarlyAnswer(t *testing.T) {
	t.Parallel()
	both(t, func(t *testing.T, network string) {
		f := newFixture(t, network, ServerOptions{})
		c := f.client(t)
		for _, n := range []int{10, 100 << 10, 64 << 20} {
			_, err := c.Upload(t.Context(), opEarly, nil, io.LimitReader(zeroReader{}, int64(n)), int64(n), nil)
			if !errors.Is(err, fault.NoSpace) || notExecuted(err) {
				t.Errorf("body of %d: got %v, want the handler's error", n, err)
			}
		}
		if _, err := c.Call(t.Context(), opEcho, nil, nil); err != nil {
			t.Errorf("afterwards: %v", err)
		}
	})
}

// zeroReader is an endless reader that leaves the caller's buffer as it is.
type zeroReader struct{}

func (zeroReader) Read(p []byte) (int, error) { return len(p), nil }

// TestCancel checks that the handler ends when the client gives up a call, and that the client
// still works afterwards.
func TestCancel(t *testing.T) {
	t.Parallel()
	both(t, func(t *testing.T, network string) {
		f := newFixture(t, network, ServerOptions{})
		c := f.client(t)
		const unknownSize = -1
		t.Run("unary", func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			go func() {
				for f.running.Load() == 0 {
					time.Sleep(time.Millisecond)
				}
				cancel()
			}()
			if _, err := c.Call(ctx, opWait, nil, nil); !errors.Is(err, context.Canceled) {
				t.Errorf("got %v", err)
			}
			if err := <-f.ended; !errors.Is(err, context.Canceled) {
				t.Errorf("the handler's context ended with %v", err)
			}
		})
		t.Run("deadline", func(t *testing.T) {
			for wait := 50 * time.Millisecond; ; wait *= 2 { // retry until a call reaches the handler
				ctx, cancel := context.WithTimeout(t.Context(), wait)
				before := f.srv.Stats().Calls
				_, err := c.Call(ctx, opWait, nil, nil)
				cancel()
				if fault.KindOf(err) != fault.Unavailable {
					t.Errorf("got %v", err)
				}
				if f.srv.Stats().Calls > before {
					<-f.ended
					return
				}
			}
		})
		t.Run("upload", func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			r, w := io.Pipe()
			go func() {
				_, _ = w.Write(make([]byte, 2*dataBytes))
				<-f.bodyErr // the handler has read something
				cancel()
				_ = w.CloseWithError(errBody) // ends the blocked read
			}()
			_, err := c.Upload(ctx, opSink, nil, r, unknownSize, nil)
			if !errors.Is(err, context.Canceled) && !errors.Is(err, errBody) {
				t.Errorf("got %v", err)
			}
			if err := <-f.bodyErr; !errors.Is(err, fault.Truncated) {
				t.Errorf("the handler's body ended with %v", err)
			}
		})
		t.Run("download", func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			// Ask for a TiB, and cancel as soon as the first bytes arrive.
			_, err := c.Download(ctx, opSend, fmt.Appendf(nil, "%d %d", 1<<40, 1<<20),
				writerFunc(func(p []byte) (int, error) {
					cancel()
					return len(p), nil
				}), unknownSize, nil)
			if !errors.Is(err, context.Canceled) {
				t.Errorf("got %v", err)
			}
			<-f.ended // the handler's write has failed
		})
		t.Run("writer fails", func(t *testing.T) {
			_, err := c.Download(t.Context(), opSend, fmt.Appendf(nil, "%d %d", 1<<40, 1<<20),
				writerFunc(func([]byte) (int, error) { return 0, errBody }), unknownSize, nil)
			if !errors.Is(err, errBody) {
				t.Errorf("got %v", err)
			}
			<-f.ended // the handler's write has failed
		})
		if _, err := c.Call(t.Context(), opEcho, nil, nil); err != nil {
			t.Errorf("afterwards: %v", err)
		}
	})
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// TestGenerations checks that a server refuses calls for another generation or another service with
// fault.Stale, and that the client remembers the highest generation.
func TestGenerations(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "tcp", ServerOptions{})
	for _, g := range []uint64{testGeneration - 1, testGeneration + 1} {
		c := f.client(t, func(o *ClientOptions) { o.Generation = g })
		_, err := c.Call(t.Context(), opEcho, nil, nil)
		if !errors.Is(err, fault.Stale) || !notExecuted(err) {
			t.Errorf("generation %d: got %v", g, err)
		}
		if want := max(g, testGeneration); c.Highest() != want {
			t.Errorf("generation %d: the client remembers %d, want %d", g, c.Highest(), want)
		}
	}
	c := f.client(t, func(o *ClientOptions) { o.Service = 5 })
	if _, err := c.Call(t.Context(), opEcho, nil, nil); !errors.Is(err, fault.Stale) || !notExecuted(err) {
		t.Errorf("other service: got %v", err)
	}
	// When another generation replaces a service on the same server, the old client must get an
	// error, at the latest on a new connection.
	c = f.client(t)
	if _, err := c.Call(t.Context(), opEcho, nil, nil); err != nil {
		t.Fatal(err)
	}
	f.srv.Unregister(testService)
	if err := f.srv.Register(Service{ID: testService, Generation: testGeneration + 1, Handler: f.handle}); err != nil {
		t.Fatal(err)
	}
	var err error
	for range 3 { // the first call may still use the connection that is being closed
		_, err = c.Call(t.Context(), opEcho, nil, nil)
		if err == nil {
			t.Fatal("a replaced generation was served")
		}
	}
	if !errors.Is(err, fault.Stale) || !notExecuted(err) || c.Highest() != testGeneration+1 {
		t.Errorf("got %v, highest %d", err, c.Highest())
	}
	if err := f.srv.Register(Service{ID: testService}); !errors.Is(err, fault.Exists) {
		t.Errorf("registered twice: %v", err)
	}
}

// TestNobodyThere checks that Dial fails with fault.Unavailable, marked as not executed, if the
// address has no server or is invalid.
func TestNobodyThere(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{"unix:" + filepath.Join(t.TempDir(), "none"), "tcp:127.0.0.1:1", "http://x", "unix:",
		""} {
		_, err := Dial(t.Context(), ClientOptions{Address: addr, Service: 1, Generation: 1})
		if !errors.Is(err, fault.Unavailable) || !notExecuted(err) {
			t.Errorf("%q: got %v", addr, err)
		}
	}
}

// TestServerGoesAway closes a server during a call. That call may have been executed, but the next
// call must be marked as not executed.
func TestServerGoesAway(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "unix", ServerOptions{})
	c := f.client(t)
	if err := c.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	// Close the server once the handler runs. The handler never ends by itself, so Close times out.
	go func() {
		for f.running.Load() == 0 {
			time.Sleep(time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Millisecond)
		defer cancel()
		if err := f.srv.Close(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Close: %v", err)
		}
	}()
	if _, err := c.Call(t.Context(), opWait, nil, nil); !errors.Is(err, fault.Unavailable) || notExecuted(err) {
		t.Errorf("cut off: got %v", err)
	}
	if _, err := c.Call(t.Context(), opEcho, nil, nil); !errors.Is(err, fault.Unavailable) || !notExecuted(err) {
		t.Errorf("closed: got %v", err)
	}
}

// TestCloseWaits checks that Close lets running calls finish.
func TestCloseWaits(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "tcp", ServerOptions{})
	c := f.client(t)
	r, w := io.Pipe()
	closed := make(chan error, 1)
	// Send the second half of the body only after Close has begun.
	go func() {
		_, _ = w.Write(zeroes[:dataBytes]) // a whole message, so that the call begins
		for f.running.Load() == 0 {
			time.Sleep(time.Millisecond)
		}
		go func() { closed <- f.srv.Close(context.Background()) }()
		for !f.srv.isClosed() {
			time.Sleep(time.Millisecond)
		}
		_, _ = w.Write([]byte(" world"))
		_ = w.Close()
	}()
	want := fmt.Sprintf("%d %x", dataBytes+len(" world"),
		sha256.Sum256(append(zeroes[:dataBytes:dataBytes], " world"...)))
	const unknownSize = -1
	if got, err := c.Upload(t.Context(), opSum, nil, r, unknownSize, nil); err != nil || string(got) != want {
		t.Errorf("got %q, %v", got, err)
	}
	if err := <-closed; err != nil {
		t.Errorf("Close: %v", err)
	}
}

// TestBounded checks that a client runs at most MaxConns uploads at a time. It needs simulated
// time: on a busy machine an upload could look slow, and a slow upload does not count towards
// MaxConns.
func TestBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var f fixture
		_, client := overPipes(t, ServerOptions{}, f.handle)
		c := client(func(o *ClientOptions) { o.MaxConns = 4 })
		var wg sync.WaitGroup
		for range 64 {
			wg.Go(func() {
				for range 10 {
					_, err := c.Upload(t.Context(), opSum, nil, bytes.NewReader(zeroes[:50000]), 50000, nil)
					if err != nil {
						t.Error(err)
					}
				}
			})
		}
		wg.Wait()
		if most := f.most.Load(); most > 4 {
			t.Errorf("%d calls at the same time, want at most 4", most)
		}
	})
}

// TestCallWithoutPlace checks that a call that waits for a permit ends with its context.
func TestCallWithoutPlace(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "unix", ServerOptions{})
	c := f.client(t, func(o *ClientOptions) { o.MaxConns = 4 })
	// Five calls use up the permits for small calls: the first runs alone and so has its own
	// connection, and the other four take all permits of the shared connection.
	for n := range int64(5) {
		go func() { _, _ = c.Call(t.Context(), opWait, nil, nil) }()
		for f.running.Load() <= n {
			time.Sleep(time.Millisecond)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := c.Call(ctx, opEcho, nil, nil); !errors.Is(err, context.DeadlineExceeded) || !notExecuted(err) {
		t.Errorf("got %v", err)
	}
}

// TestTooManyConnections checks that a full server refuses a call, and counts the refusal.
func TestTooManyConnections(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "unix", ServerOptions{MaxConns: 2})
	c := f.client(t)
	// Fill the server. The first call has its own connection. The other two share one, and so reach
	// MaxConns, which limits the calls on shared connections too.
	for n := range int64(3) {
		go func() { _, _ = c.Call(t.Context(), opWait, nil, nil) }()
		for f.running.Load() <= n {
			time.Sleep(time.Millisecond)
		}
	}
	if _, err := c.Call(t.Context(), opEcho, nil, nil); !errors.Is(err, fault.Unavailable) || !notExecuted(err) {
		t.Errorf("got %v", err)
	}
	if f.srv.Stats().Refused == 0 {
		t.Error("a refusal is not counted")
	}
}

// TestThousandCalls checks that each of many concurrent calls gets its own reply.
func TestThousandCalls(t *testing.T) {
	t.Parallel()
	both(t, func(t *testing.T, network string) {
		f := newFixture(t, network, ServerOptions{})
		c := f.client(t)
		var wg sync.WaitGroup
		for i := range 1000 {
			wg.Go(func() {
				want := fmt.Appendf(nil, "call %d", i)
				for range 3 {
					got, err := c.Call(t.Context(), opEcho, want, nil)
					if err != nil || !bytes.Equal(got, want) {
						t.Errorf("got %q, %v, want %q", got, err, want)
					}
				}
			})
		}
		wg.Wait()
	})
}

// TestSlowPeers checks that the server closes connections whose peers send nothing or do not read.
func TestSlowPeers(t *testing.T) {
	t.Parallel()
	short := 20 * time.Millisecond
	// HelloTimeout stays long, because a slow machine may send the first frame of a connection
	// late.
	f := newFixture(t, "unix", ServerOptions{IOTimeout: short, StreamTimeout: short})
	t.Run("silent", func(t *testing.T) {
		t.Parallel()
		f := newFixture(t, "unix", ServerOptions{HelloTimeout: short})
		_, path, _ := splitAddress(f.addr)
		nc, err := net.Dial("unix", path)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if n, err := nc.Read(make([]byte, 1)); n != 0 || err != io.EOF {
			t.Errorf("got %d, %v, want the end", n, err)
		}
	})
	t.Run("reader stops", func(t *testing.T) {
		t.Parallel()
		c := f.client(t)
		stop := make(chan struct{})
		go func() {
			err := <-f.ended // the handler's write failed
			if !timedOut(err) || !errors.Is(err, fault.Unavailable) {
				t.Errorf("the handler's write ended with %v", err)
			}
			close(stop)
		}()
		// Ask for 1 GiB in writes of 1 MiB. The writer blocks until the server has given up. The
		// size -1 means that the size is not known.
		_, err := c.Download(t.Context(), opSend, fmt.Appendf(nil, "%d %d", 1<<30, 1<<20),
			writerFunc(func(p []byte) (int, error) {
				<-stop
				return len(p), nil
			}), -1, nil)
		// The server must close the connection without an error frame. The client would take that
		// frame for the rest of the unfinished data frame, and wait for more until its timeout.
		if !errors.Is(err, fault.Unavailable) || timedOut(err) {
			t.Errorf("got %v, want the end of the connection", err)
		}
	})
	t.Run("writer stops", func(t *testing.T) {
		t.Parallel()
		c := f.client(t)
		r, w := io.Pipe()
		// Send one message, and then nothing until the server has given up.
		go func() {
			_, _ = w.Write(make([]byte, dataBytes))
			<-f.bodyErr // the result of reading the first 10 bytes
			if err := <-f.bodyErr; !errors.Is(err, fault.Truncated) || !timedOut(err) {
				t.Errorf("the handler's body ended with %v", err)
			}
			_ = w.Close()
		}()
		if _, err := c.Upload(t.Context(), opSink, nil, r, -1, nil); err == nil {
			t.Error("no error")
		}
	})
}
