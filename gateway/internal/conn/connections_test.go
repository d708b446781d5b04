package conn

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
)

// pipes is a listener whose connections are in-memory pipes, so that their deadlines follow the
// fake clock of synctest.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error {
	close(p)
	return nil
}

func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }

// dial returns the client's end of a new connection, and a channel that gets a value when the
// server closes its end.
func (p pipes) dial() (net.Conn, <-chan struct{}) {
	ours, theirs := net.Pipe()
	closed := make(chan struct{}, 1)
	p <- closing{theirs, sync.OnceFunc(func() { closed <- struct{}{} })}
	return ours, closed
}

// closing is a connection whose Close also calls the function in its field note.
type closing struct {
	net.Conn
	note func()
}

func (c closing) Close() error {
	c.note()
	return c.Conn.Close()
}

// serve starts a server that reads each body, and answers 200 if it was complete.
func serve() (pipes, *Server) {
	l := make(pipes)
	s := NewServer(Options{Logger: slog.New(slog.DiscardHandler)})
	s.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	return l, s
}

// askOver sends text, which is a whole request or its rest, over c. It returns the status of the
// reply.
func askOver(t *testing.T, c net.Conn, text string) int {
	t.Helper()
	if _, err := io.WriteString(c, text); err != nil {
		t.Fatal(err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode
}

// TestTooManyConnections opens more connections than the server keeps. The oldest idle ones are
// closed, and no request ends early.
func TestTooManyConnections(t *testing.T) {
	t.Parallel()
	// The server's limit on connections is the constant "most". The test opens silent connections,
	// which send nothing, and used connections, which send one request.
	const most, silent, used = 6, 10, 10
	synctest.Test(t, func(t *testing.T) {
		l, server := serve()
		server.connections.most = most

		// Begin an upload, and send half of its body.
		upload, _ := l.dial()
		put := "PUT /box/k HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\n\r\nstart"
		if _, err := io.WriteString(upload, put); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()

		// Open connections that send nothing, and then connections that send one request.
		conns := []net.Conn{upload}
		var closed []<-chan struct{}
		for i := range silent + used {
			conn, end := l.dial()
			conns = append(conns, conn)
			closed = append(closed, end)
			if i >= silent {
				if status := askOver(t, conn, "GET /box?max-keys=1 HTTP/1.1\r\nHost: h\r\n\r\n"); status != 200 {
					t.Errorf("connection %d: a request got %d", i, status)
				}
			}
			synctest.Wait()
		}

		// The upload counts against the limit too. So the newest idle connections survive, one
		// fewer than the limit.
		firstKept := len(closed) - (most - 1)
		for i, end := range closed {
			got := len(end) > 0
			want := i < firstKept
			if got != want {
				t.Errorf("connection %d of %d: closed %v, want %v", i, len(closed), got, want)
			}
		}

		// The upload has survived, and can send the second half of its body.
		if status := askOver(t, upload, "12345"); status != 200 {
			t.Errorf("the upload got %d", status)
		}
		for _, conn := range conns {
			_ = conn.Close()
		}
		if err := server.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// closable is a fake connection that records when it is closed. It has no address, like a
// connection behind a proxy before the client has sent anything.
type closable struct {
	net.Conn
	closed bool
}

func (c *closable) Close() error {
	c.closed = true
	return nil
}

// TestManyConnectionsOfOneAddress checks that a client that opens too many connections loses its
// own, and not the older connection of another client.
func TestManyConnectionsOfOneAddress(t *testing.T) {
	t.Parallel()
	cs := newConnections(0) // no memory, so the limit is minConnections
	// ask simulates a request from the given address, after which the connection is idle.
	ask := func(c net.Conn, from string) {
		cs.begin(c, from)
		cs.noteState(c, http.StateIdle)
	}

	// One client has the oldest connection. A second client opens three times the limit, and sends
	// a request on every other connection.
	other := &closable{}
	cs.noteState(other, http.StateNew)
	ask(other, "10.0.0.1:80")
	for i := range 3 * cs.most {
		c := &closable{}
		cs.noteState(c, http.StateNew)
		if i%2 == 0 {
			ask(c, "10.0.0.2:80")
		}
	}
	if other.closed {
		t.Error("the oldest connection was closed, and not one of the address with many")
	}

	// All connections above the limit must have been closed. Report their end, as net/http would.
	closed := 0
	for c := range cs.all {
		if c.(*closable).closed {
			closed++
			cs.noteState(c, http.StateClosed)
		}
	}
	if left := len(cs.all); left != cs.most || closed != 2*cs.most+1 {
		t.Errorf("%d connections were closed, and %d are left", closed, left)
	}

	// When the other connections end too, nothing of them may be left.
	for c := range cs.all {
		cs.noteState(c, http.StateClosed)
	}
	if len(cs.from) > 0 || cs.waiting.Len() > 0 {
		t.Errorf("without connections, addresses are left: %v, and %d wait", cs.from, cs.waiting.Len())
	}
}

// TestRequestsForTheServer sends "OPTIONS *", which net/http answers without the handler.
// Afterwards the connection must be in the list of idle connections only once.
func TestRequestsForTheServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, server := serve()
		conn, _ := l.dial()
		for range 3 {
			if status := askOver(t, conn, "OPTIONS * HTTP/1.1\r\nHost: h\r\n\r\n"); status != 200 {
				t.Errorf("got %d", status)
			}
			synctest.Wait()
		}
		if n := server.connections.waiting.Len(); n != 1 {
			t.Errorf("one connection waits %d times", n)
		}
		_ = conn.Close()
		if err := server.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
