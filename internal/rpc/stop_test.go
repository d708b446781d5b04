package rpc

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/fault"
)

// pipes is a network in memory, for tests in simulated time.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (p *pipes) Addr() net.Addr { return &net.UnixAddr{Net: "unix"} }
func (p *pipes) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case nc := <-p.conns:
		return nc, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

// dial connects to the network in memory. It waits until Accept takes the other end of the
// connection.
func (p *pipes) dial(context.Context, string) (net.Conn, error) {
	client, server := net.Pipe()
	select {
	case p.conns <- server:
		return client, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

// overPipes starts a server with the handler h on a network in memory. It also returns a function
// that makes clients of that server.
func overPipes(t *testing.T, opts ServerOptions, h Handler) (*Server, func(...func(*ClientOptions)) *Client) {
	t.Helper()
	s := NewServer(opts)
	network := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
	if err := s.Register(Service{ID: testService, Generation: testGeneration, Handler: h}); err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(network) }()
	t.Cleanup(func() { _ = s.Close(t.Context()) })
	return s, func(changes ...func(*ClientOptions)) *Client {
		o := ClientOptions{Dial: network.dial, Service: testService, Generation: testGeneration}
		for _, change := range changes {
			change(&o)
		}
		c := NewClient(o)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
}

// lateEnd is an empty body that ends after some time.
type lateEnd time.Duration

func (d lateEnd) Read([]byte) (int, error) {
	time.Sleep(time.Duration(d))
	return 0, io.EOF
}

// TestAwaitUploads checks how long AwaitUploads waits: until the last long upload has ended, but
// not for short uploads, and not beyond the end of its context.
func TestAwaitUploads(t *testing.T) {
	t.Parallel()
	const limit = 10 * time.Second
	type upload struct{ begins, takes time.Duration }
	// The short uploads overlap, so that one of them runs at every moment.
	short := make([]upload, 100)
	for i := range short {
		short[i] = upload{time.Duration(i) * longUpload / 4, longUpload / 2}
	}
	for name, c := range map[string]struct {
		uploads []upload
		want    time.Duration
	}{
		"none":              {nil, 0},
		"short ones":        {short, 0},
		"a long one":        {[]upload{{0, 3 * time.Second}}, 3 * time.Second},
		"one after another": {[]upload{{0, 3 * time.Second}, {time.Second, 4 * time.Second}}, 5 * time.Second},
		"too long":          {[]upload{{0, time.Minute}}, limit},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, client := overPipes(t, ServerOptions{}, func(_ context.Context, c *Call) error {
					if c.Op == opWait {
						time.Sleep(time.Minute)
					}
					_, err := io.Copy(io.Discard, c.Body())
					return err
				})
				var calls sync.WaitGroup
				defer calls.Wait()
				// A long call without a body is no upload, so AwaitUploads must not wait for it.
				calls.Go(func() { _, _ = client().Call(t.Context(), opWait, nil, nil) })
				for _, u := range c.uploads {
					calls.Go(func() {
						time.Sleep(u.begins)
						first := io.LimitReader(zeroReader{}, dataBytes) // a whole message, so that the call begins
						body := io.MultiReader(first, lateEnd(u.takes))
						// The size -1 means that the size of the body is not known.
						if _, err := client().Upload(t.Context(), opSum, nil, body, -1, nil); err != nil {
							t.Error(err)
						}
					})
				}
				synctest.Wait()
				ctx, cancel := context.WithTimeout(t.Context(), limit)
				defer cancel()
				began := time.Now()
				s.AwaitUploads(ctx)
				if took := time.Since(began); took < c.want || took > c.want+longUpload {
					t.Errorf("waited for %s, want %s", took, c.want)
				}
			})
		})
	}
}

// TestCutCallsAreUnavailable closes a server while calls of each type run. Their clients must see a
// broken connection, and not the error that the cancelled handler returns.
func TestCutCallsAreUnavailable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, client := overPipes(t, ServerOptions{}, func(ctx context.Context, c *Call) error {
			if c.Op == opSend {
				_, _ = c.Write(zeroes[:dataBytes])
			}
			_, _ = io.Copy(io.Discard, c.Body())
			<-ctx.Done()
			return fault.Wrap(fault.Internal, ctx.Err(), "interrupted")
		})
		var calls sync.WaitGroup
		// run starts a call in the background, and returns when that call is blocked. The call must
		// end with a broken connection.
		run := func(name string, call func() ([]byte, error)) {
			calls.Go(func() {
				if _, err := call(); fault.KindOf(err) != fault.Unavailable || errors.Is(err, context.Canceled) {
					t.Errorf("%s: %v", name, err)
				}
			})
			synctest.Wait()
		}
		for range 50 {
			c := client()
			ctx := t.Context()
			// The first call of a client gets its own connection. The second runs beside the first,
			// and so uses the shared connection.
			run("call", func() ([]byte, error) { return c.Call(ctx, opWait, nil, nil) })
			run("shared call", func() ([]byte, error) { return c.Call(ctx, opWait, nil, nil) })
			run("download", func() ([]byte, error) { return c.DownloadPart(ctx, opSend, nil, io.Discard, -1, nil) })
			run("upload", func() ([]byte, error) {
				body := io.MultiReader(io.LimitReader(zeroReader{}, dataBytes), lateEnd(time.Minute))
				return c.Upload(ctx, opSum, nil, body, -1, nil)
			})
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := s.Close(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Close: %v", err)
		}
		calls.Wait()
	})
}

// TestStalledHandlers blocks all handlers for a minute, while clients give up and try again. The
// server must stay within its limits, show that it is alive, and serve again afterwards.
func TestStalledHandlers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const maxConns = 16
		stallEnded := make(chan struct{})
		s, client := overPipes(t, ServerOptions{MaxConns: maxConns}, func(context.Context, *Call) error {
			<-stallEnded
			return nil
		})
		agent := client()
		// The agent connects before the server is full.
		if err := agent.Ping(t.Context()); err != nil {
			t.Fatal(err)
		}

		// Eight gateways each have four callers, which start a millisecond apart. For a minute,
		// each caller gives up after 5 s and tries again.
		var gateways sync.WaitGroup
		for i := range 8 {
			c := client()
			for j := range 4 {
				gateways.Go(func() {
					time.Sleep(time.Duration(4*i+j) * time.Millisecond)
					defer c.Close()
					for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
						ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
						_, err := c.Call(ctx, opEcho, nil, nil)
						cancel()
						if fault.KindOf(err) != fault.Unavailable {
							t.Errorf("a call during the stall: %v", err)
						}
					}
				})
			}
		}
		time.Sleep(10 * time.Second) // until the server is full
		for range 10 {
			time.Sleep(5 * time.Second)
			synctest.Wait()
			if err := agent.Ping(t.Context()); err != nil {
				t.Errorf("a ping on an old connection: %v", err)
			}
			if err := client().Ping(t.Context()); !errors.Is(err, ErrFull) || !notExecuted(err) {
				t.Errorf("a ping on a new connection: %v", err)
			}
			// MaxConns limits the connections, and separately the calls on shared connections.
			if n := s.Stats().Calls; n > 2*maxConns {
				t.Errorf("%d calls run, want at most %d", n, 2*maxConns)
			}
		}
		gateways.Wait()
		close(stallEnded)
		time.Sleep(time.Second)
		if _, err := client().Call(t.Context(), opEcho, nil, nil); err != nil {
			t.Errorf("a call after the stall: %v", err)
		}
	})
}
