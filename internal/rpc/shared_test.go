package rpc

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/internal/base/fair"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// sharing returns a client whose small calls all use the shared connection, because it believes
// that another call is running.
func (f *fixture) sharing(t testing.TB, change ...func(*ClientOptions)) *Client {
	t.Helper()
	c := f.client(t, change...)
	c.active.Add(1)
	return c
}

// TestSharedCalls checks that concurrent small calls, uploads and downloads all use one connection,
// and get the right answers.
func TestSharedCalls(t *testing.T) {
	t.Parallel()
	both(t, func(t *testing.T, network string) {
		f := newFixture(t, network, ServerOptions{})
		c := f.sharing(t)
		var wg sync.WaitGroup
		for i := range 50 {
			wg.Go(func() {
				for _, n := range []int{0, 1, 200 + i, sharedBytes - 1, sharedBytes} {
					data := bytes.Repeat([]byte{byte(i)}, n)
					if got, err := c.Call(t.Context(), opEcho, data, nil); err != nil || !bytes.Equal(got, data) {
						t.Errorf("call of %d bytes: got %d bytes, %v", n, len(got), err)
					}
					want := fmt.Sprintf("%d %x", n, sha256.Sum256(data))
					body := inOddPieces(bytes.NewReader(data), n)
					got, err := c.Upload(t.Context(), opSum, nil, body, int64(n), nil)
					if err != nil || string(got) != want {
						t.Errorf("upload of %d bytes: got %q, %v", n, got, err)
					}
					var w counter
					// The request of opSend has the number of bytes to send, and the size of each
					// write.
					_, err = c.Download(t.Context(), opSend, fmt.Appendf(nil, "%d 1000", n), &w, int64(n), nil)
					if err != nil || int(w) != n {
						t.Errorf("download of %d bytes: got %d, %v", n, w, err)
					}
				}
			})
		}
		wg.Wait()
		if st := f.srv.Stats(); st.Conns != 1 {
			t.Errorf("%d connections, want 1", st.Conns)
		}

		// opInfo replies with five values: the request id in the Call, the request id in the
		// handler's context, whether there is a deadline, the user in the Call, and the user in the
		// context. The handler's context never has a user.
		ctx, cancel := context.WithTimeout(fair.WithUser(logkey.WithRequestID(t.Context(), 0xabc), 7), time.Minute)
		defer cancel()
		if got, err := c.Call(ctx, opInfo, nil, nil); err != nil || string(got) != "abc abc true 7 0" {
			t.Errorf("got %q, %v", got, err)
		}
		// Larger calls have a connection of their own.
		large := make([]byte, 3*MaxFrameBytes)
		if got, err := c.Call(t.Context(), opEcho, large, nil); err != nil || len(got) != len(large) {
			t.Errorf("large call: got %d bytes, %v", len(got), err)
		}
	})
}

// countedConn counts writes.
type countedConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

// TestSharedWrites checks that all calls which begin during a write are sent together by the next
// write.
func TestSharedWrites(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "unix", ServerOptions{})
	var writes atomic.Int64
	c := f.sharing(t, func(o *ClientOptions) {
		o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			nc, err := dial(ctx, address, nil)
			return countedConn{nc, &writes}, err
		}
	})
	// The first call opens the shared connection.
	if _, err := c.Call(t.Context(), opEcho, nil, nil); err != nil {
		t.Fatal(err)
	}
	sc := c.shared.Load()

	// Take the outbox's write lock, which is a channel, as a long write would.
	sc.out.write <- struct{}{}
	before := writes.Load()
	const calls = 100
	var wg sync.WaitGroup
	for range calls {
		wg.Go(func() {
			if _, err := c.Call(t.Context(), opEcho, []byte("x"), nil); err != nil {
				t.Error(err)
			}
		})
	}
	// Release the lock when the frames of all calls are in the outbox.
	const frame = headerBytes + deadlineBytes + 1 // the request "x" has one byte
	for n := 0; n < calls*frame; time.Sleep(time.Millisecond) {
		sc.out.mu.Lock()
		n = len(sc.out.buf)
		sc.out.mu.Unlock()
	}
	<-sc.out.write
	wg.Wait()
	if n := writes.Load() - before; n != 1 {
		t.Errorf("%d calls needed %d writes, want 1", calls, n)
	}
}

// TestSharedErrors lets calls on a shared connection fail in each possible way. Only the call that
// fails may be affected.
func TestSharedErrors(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "unix", ServerOptions{MaxConns: 2})
	c := f.sharing(t)
	if _, err := c.Call(t.Context(), opFail, nil, nil); fault.KindOf(err) != fault.Corrupt || notExecuted(err) {
		t.Errorf("the handler's error: got %v", err)
	}

	// A call whose body fails must not reach a handler.
	before := f.srv.Stats().Calls
	for name, body := range map[string]io.Reader{"broken": &brokenReader{10}, "truncated": &truncatedReader{}} {
		if _, err := c.Upload(t.Context(), opSum, nil, body, 100, nil); err == nil {
			t.Errorf("%s body: no error", name)
		}
	}
	if n := f.srv.Stats().Calls - before; n != 0 {
		t.Errorf("%d handlers saw an incomplete body", n)
	}

	// A download fails if its writer fails, or if the handler sends more than a shared call allows.
	_, err := c.Download(t.Context(), opSend, []byte("10 10"),
		writerFunc(func([]byte) (int, error) { return 0, errBody }), 10, nil)
	if !errors.Is(err, errBody) {
		t.Errorf("the writer fails: got %v", err)
	}
	if _, err := c.Download(t.Context(), opSend, []byte("100000 1000"), io.Discard, 10, nil); err == nil {
		t.Error("the handler sends too much: no error")
	}
	<-f.ended // take the error of the handler that has sent too much

	// Two waiting calls fill the server, so that it refuses a third. Then one of the two gives up.
	// The context of its handler must end, while the other call goes on.
	ctx, cancel := context.WithCancel(t.Context())
	other := make(chan error, 1)
	go func() {
		_, err := c.Call(t.Context(), opWait, nil, nil)
		other <- err
	}()
	for f.running.Load() < 1 {
		time.Sleep(time.Millisecond)
	}
	go func() {
		for f.running.Load() < 2 {
			time.Sleep(time.Millisecond)
		}
		if _, err := c.Call(t.Context(), opEcho, nil, nil); !errors.Is(err, fault.Unavailable) || !notExecuted(err) {
			t.Errorf("more calls than MaxConns: got %v", err)
		}
		cancel()
	}()
	if _, err := c.Call(ctx, opWait, nil, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: got %v", err)
	}
	if err := <-f.ended; !errors.Is(err, context.Canceled) {
		t.Errorf("the handler's context ended with %v", err)
	}
	// The server counts a call towards its limit until shortly after the handler has ended. So
	// retry until there is room.
	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		_, err := c.Call(t.Context(), opEcho, nil, nil)
		if err == nil {
			break
		}
		if !errors.Is(err, fault.Unavailable) || time.Now().After(end) {
			t.Fatalf("afterwards: %v", err)
		}
	}

	// When the service is unregistered, the remaining call loses its connection.
	f.srv.Unregister(testService)
	if err := <-other; !errors.Is(err, fault.Unavailable) || notExecuted(err) {
		t.Errorf("cut off: got %v", err)
	}
}

// truncatedReader fails like a request whose client has left.
type truncatedReader struct{}

func (*truncatedReader) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

// TestSharedClose closes a server while many calls run. Each call must either succeed, or report
// that it was not executed.
func TestSharedClose(t *testing.T) {
	t.Parallel()
	for range 20 {
		f := newFixture(t, "unix", ServerOptions{})
		c := f.sharing(t)
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				for {
					if _, err := c.Call(t.Context(), opEcho, []byte("x"), nil); err != nil {
						if !notExecuted(err) {
							t.Errorf("got %v", err)
						}
						return
					}
				}
			})
		}
		for f.srv.Stats().Calls < 100 {
			time.Sleep(time.Millisecond)
		}
		if err := f.srv.Close(t.Context()); err != nil {
			t.Error(err)
		}
		wg.Wait()
	}
}

// TestSharedFrozen calls a server that stops answering. The call must end with a timeout, and the
// next call must use a new connection.
func TestSharedFrozen(t *testing.T) {
	t.Parallel()
	var conns atomic.Int64
	address := frozen(t, func(nc net.Conn) {
		conns.Add(1)
		welcome(nc)
	})
	c := NewClient(ClientOptions{Address: address, Service: testService, Generation: testGeneration,
		ReplyTimeout: silentAfter + 50*time.Millisecond})
	defer c.Close()
	c.active.Add(1) // pretend that another call runs, so that our calls use the shared connection
	for i := range int64(2) {
		if _, err := c.Call(t.Context(), opEcho, nil, nil); !timedOut(err) || notExecuted(err) {
			t.Errorf("got %v", err)
		}
		if n := conns.Load(); n != i+1 {
			t.Errorf("%d connections after %d calls", n, i+1)
		}
	}
}

func TestFlushOfSharedCall(t *testing.T) {
	t.Parallel()
	c := &Call{shared: &servedCall{}}
	if _, err := c.Write([]byte("data")); err != nil {
		t.Fatal(err)
	}
	if err := c.Flush(); err != nil || string(c.shared.data) != "data" {
		t.Errorf("after Flush the reply has %q, error %v", c.shared.data, err)
	}
}
