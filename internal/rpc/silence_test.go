package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/internal/fault"
	"ostor/internal/testkit/shortdir"
)

// frozen starts a server that stops answering, like a process that got SIGSTOP, for which the
// kernel still accepts connections. talk handles the messages of each connection before the
// silence.
func frozen(t *testing.T, talk func(nc net.Conn)) (addr string) {
	t.Helper()
	path := filepath.Join(shortdir.New(t), "s")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	var conns sync.WaitGroup
	end := make(chan struct{})
	go func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return
			}
			conns.Go(func() {
				talk(nc)
				<-end
				_ = nc.Close()
			})
		}
	}()
	t.Cleanup(func() {
		_ = l.Close()
		close(end)
		conns.Wait()
	})
	return "unix:" + path
}

// welcome plays a server that accepts the connection: it answers the client's hello frame, and
// nothing else.
func welcome(nc net.Conn) { welcomeWith(nc, featureUsers) }

// welcomeWith reads the client's hello frame, and answers with a welcome that announces features.
func welcomeWith(nc net.Conn, features uint64) {
	c := newConn(nc)
	h, sum, err := c.receive()
	if err == nil {
		_, err = c.payload(nil, h, sum)
	}
	if err == nil && c.send(header{kind: typeWelcome, request: features, generation: testGeneration}, nil, nil) == nil {
		_ = c.flush()
	}
}

// TestServerOfFirstRelease checks that a client sends no request to a server of 0.1.0, and says how
// to upgrade.
func TestServerOfFirstRelease(t *testing.T) {
	t.Parallel()
	const noFeatures = 0 // this is what 0.1.0 announces
	addr := frozen(t, func(nc net.Conn) { welcomeWith(nc, noFeatures) })
	c := NewClient(ClientOptions{Address: addr, Service: testService, Generation: testGeneration,
		ReplyTimeout: time.Second})
	defer c.Close()
	_, err := c.Call(t.Context(), opEcho, nil, nil)
	if !notExecuted(err) || !strings.Contains(err.Error(), "stop ostor on all hosts") {
		t.Errorf("got %v, want a refusal that says what to do", err)
	}
}

// answerOnce plays a server without tracing, which accepts the connection and answers one request.
// It sends the flags of that request to the channel.
func answerOnce(flags chan<- uint8) func(net.Conn) {
	return func(nc net.Conn) {
		welcome(nc)
		c := newConn(nc)
		h, sum, err := c.receive()
		if err == nil {
			_, err = c.payload(nil, h, sum)
		}
		if err == nil && c.send(header{kind: typeReply, generation: testGeneration}, nil, nil) == nil {
			_ = c.flush()
		}
		flags <- h.flags
	}
}

// TestFrozenServer calls a server that no longer answers. Every type of call must end with a
// timeout, also when its context has no deadline.
func TestFrozenServer(t *testing.T) {
	t.Parallel()
	const timeout = 30 * time.Millisecond
	// client starts a server that runs talk and then falls silent, and returns a client of it.
	client := func(talk func(net.Conn), dialTimeout time.Duration) *Client {
		c := NewClient(
			ClientOptions{
				Address:       frozen(t, talk),
				Service:       testService,
				Generation:    testGeneration,
				DialTimeout:   dialTimeout,
				ReplyTimeout:  timeout,
				IOTimeout:     timeout,
				StreamTimeout: timeout,
			},
		)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	hour, cancel := context.WithTimeout(t.Context(), time.Hour)
	t.Cleanup(cancel)
	half := func(nc net.Conn) { // sends one data message, then falls silent
		welcome(nc)
		c := newConn(nc)
		if _, _, err := c.receive(); err == nil &&
			c.send(header{kind: typeData, generation: testGeneration}, nil, []byte("first")) == nil {
			_ = c.flush()
		}
	}
	for _, tc := range []struct {
		name     string
		talk     func(net.Conn)
		executed bool // the client must assume that the call may have been executed
		call     func(ctx context.Context, c *Client) error
	}{
		{"at the hello", func(net.Conn) {}, false, func(ctx context.Context, c *Client) error { return c.Ping(ctx) }},
		{"at a ping", welcome, true, func(ctx context.Context, c *Client) error { return c.Ping(ctx) }},
		{"at a call", welcome, true, func(ctx context.Context, c *Client) error {
			_, err := c.Call(ctx, opEcho, []byte("x"), nil)
			return err
		}},
		{"after a short body", welcome, true, func(ctx context.Context, c *Client) error {
			_, err := c.Upload(ctx, opSum, nil, bytes.NewReader(make([]byte, 100)), 100, nil)
			return err
		}},
		{"within a long body", welcome, true, func(ctx context.Context, c *Client) error {
			_, err := c.Upload(ctx, opSum, nil, io.LimitReader(zeroReader{}, 64<<20), 64<<20, nil)
			return err
		}},
		{"before the first data", welcome, true, func(ctx context.Context, c *Client) error {
			// The size -1 says that the length of the download is unknown.
			_, err := c.Download(ctx, opSend, nil, io.Discard, -1, nil)
			return err
		}},
		{"between two data", half, true, func(ctx context.Context, c *Client) error {
			_, err := c.Download(ctx, opSend, nil, io.Discard, -1, nil)
			return err
		}},
	} {
		for name, ctx := range map[string]context.Context{"no deadline": t.Context(), "an hour": hour} {
			t.Run(tc.name+", "+name, func(t *testing.T) {
				t.Parallel()
				dialTimeout := timeout
				if tc.executed {
					// this server answers the hello, so the dial must not time out
					dialTimeout = time.Minute
				}
				err := tc.call(ctx, client(tc.talk, dialTimeout))
				// Retry if the machine was too slow to send the hello before the timeout.
				for range 100 {
					missedHello := tc.executed && notExecuted(err) && timedOut(err)
					if !missedHello {
						break
					}
					err = tc.call(ctx, client(tc.talk, dialTimeout))
				}
				isTimeout := timedOut(err) || errors.Is(err, context.DeadlineExceeded)
				if !errors.Is(err, fault.Unavailable) || !isTimeout {
					t.Errorf("got %v, want a timeout of the kind fault.Unavailable", err)
				}
				if notExecuted(err) == tc.executed {
					t.Errorf("got %v (not executed: %t)", err, notExecuted(err))
				}
			})
		}
	}
}

// TestAnswerBeforeShortBody calls a handler that answers before it reads the body. After the server
// has discarded the body, it must stop watching whether the client closes the connection. Otherwise
// two goroutines would read the next request at the same time, and bufio could panic.
func TestAnswerBeforeShortBody(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "unix", ServerOptions{})
	c := f.client(t, func(o *ClientOptions) { o.MaxConns = 1 })
	if _, err := c.Upload(t.Context(), opInfo, nil, bytes.NewReader(make([]byte, 100)), 100, nil); err != nil {
		t.Fatal(err)
	}

	// Inspect the server's side of the connection, as soon as it is idle again.
	f.srv.mu.Lock()
	defer f.srv.mu.Unlock()
	for sc := range f.srv.conns {
		for sc.state.Load() != stateIdle {
			time.Sleep(time.Millisecond)
		}
		sc.watch.mu.Lock()
		if sc.watch.armed {
			t.Error("somebody else is about to read from an idle connection")
		}
		sc.watch.mu.Unlock()
	}
	if len(f.srv.conns) != 1 {
		t.Errorf("%d connections", len(f.srv.conns))
	}
}
