package gateway

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ostor/gateway/internal/conn"
	"ostor/internal/cluster"
)

// TestServeAndShutdown shuts a server down during a request. The server must refuse new
// connections, but complete and log that request.
func TestServeAndShutdown(t *testing.T) {
	t.Parallel()
	c := newFake(1)
	var logged bytes.Buffer
	// With EmbedBytes -1, even a tiny object goes to the object server, where the test can block
	// its read.
	g, err := New(Options{EmbedBytes: -1, Topology: c,
		Accounts:  fakeAccounts{alice: {AccessKey: alice, Secret: "alice's secret", UserID: 1}},
		AccessLog: slog.New(slog.NewJSONHandler(&logged, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := Serve(l, g)
	client := &site{t: t, cluster: c, gateway: g}
	client.url = "http://" + l.Addr().String()
	client.want(200, "", ask{method: "PUT", target: "/box"})
	client.want(200, "", ask{method: "PUT", target: "/box/key", body: "body"})

	// Start a GET, and block it in its read from the object server.
	reading := make(chan struct{})
	goOn := make(chan struct{})
	c.onRead = func(cluster.Link) error {
		close(reading)
		<-goOn
		return nil
	}
	got := make(chan answer)
	go func() { got <- client.do(ask{method: "GET", target: "/box/key"}) }()
	<-reading

	// Begin the shutdown. Let the GET go on only once the listener refuses connections.
	stopped := make(chan error)
	go func() { stopped <- server.Shutdown(context.Background()) }()
	for {
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			break
		}
		_ = conn.Close()
	}
	close(goOn)
	if a := <-got; a.status != 200 || a.body != "body" {
		t.Errorf("the request in flight got %d %q", a.status, a.body)
	}
	if err := <-stopped; err != nil {
		t.Errorf("shutdown: %v", err)
	}

	// The access log has a record for each request. The last is that of the GET during the
	// shutdown.
	lines := strings.Split(strings.TrimSpace(logged.String()), "\n")
	if len(lines) != 3 {
		t.Fatalf("%d records for 3 requests:\n%s", len(lines), logged.String())
	}
	var record map[string]any
	if err := json.Unmarshal([]byte(lines[2]), &record); err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]any{
		"operation": "GetObject", "bucket": "box", "key": "key", "status": 200.0, "bytes": 4.0, "method": "GET",
		"user": "0000000000000001", "code": "", "received": 0.0, "user_agent": "Go-http-client/1.1",
	} {
		if record[key] != want {
			t.Errorf("%s is %v, want %v", key, record[key], want)
		}
	}
}

// TestHeaderLimits checks that the server accepts headers of the size that S3 allows, and refuses
// much longer ones. TestSlowClients checks the time limit for headers.
func TestHeaderLimits(t *testing.T) {
	t.Parallel()
	g, err := New(Options{EmbedBytes: -1, Topology: newFake(1), Accounts: fakeAccounts{}})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := Serve(l, g)
	// The request is anonymous, so 403 shows that its headers were accepted.
	for _, tc := range []struct{ bytes, status int }{{10 << 10, 403}, {64 << 10, 431}} {
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(time.Minute)) // This cannot fail on an open connection.
		head := "GET / HTTP/1.1\r\nHost: h\r\nX-A: " + strings.Repeat("a", tc.bytes) + "\r\n\r\n"
		if status := askOver(t, conn, head); status != tc.status {
			t.Errorf("%d bytes of headers: got %d, want %d", tc.bytes, status, tc.status)
		}
		_ = conn.Close()
	}
	if err := server.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestExpectationOverReusedConnection sends unknown Expect headers, which the server must ignore,
// over one connection. The bodies contain lines that look like such headers, and must be stored
// unchanged.
func TestExpectationOverReusedConnection(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := Serve(l, s.gateway)
	t.Cleanup(func() { _ = server.Shutdown(context.Background()) })
	s.url = "http://" + l.Addr().String()
	s.want(200, "", ask{method: "PUT", target: "/box"})
	body := "\r\nExpect: 200\r\n\r\n" + strings.Repeat("\nExpect: 300", 1000)
	for range 3 {
		s.want(200, "", ask{method: "PUT", target: "/box/key", body: body, header: []string{"Expect: 200"}})
		got := s.want(200, "", ask{method: "GET", target: "/box/key", header: []string{"Expect: nothing"}})
		if got.body != body {
			t.Fatalf("the body was changed: %.100q", got.body)
		}
	}
}

// TestPipelinedBodyIsNeverHead pipelines two requests, and sends the rest of the second body only
// after the first reply. That rest looks like a header, and must be stored unchanged.
func TestPipelinedBodyIsNeverHead(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := Serve(l, s.gateway)
	t.Cleanup(func() { _ = server.Shutdown(context.Background()) })
	s.url = "http://" + l.Addr().String()
	s.want(200, "", ask{method: "PUT", target: "/box", header: []string{"X-Amz-Acl: public-read-write"}})
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	// Send a GET, and behind it a PUT with only the first part of its body.
	const begun, rest = "begun", "\nExpect: 300\n"
	fmt.Fprintf(
		conn,
		"GET /box/none HTTP/1.1\r\nHost: h\r\n\r\nPUT /box/key HTTP/1.1\r\nHost: h\r\nX-Amz-Acl: public-read\r\n"+
			"Content-Length: %d\r\n\r\n%s",
		len(begun+rest), begun)
	r := bufio.NewReader(conn)
	for _, want := range []int{http.StatusNotFound, http.StatusOK} {
		// The first reply has been read, so send the rest of the body.
		if want == http.StatusOK {
			fmt.Fprint(conn, rest)
		}
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != want {
			t.Fatalf("status %d, %v; want %d", resp.StatusCode, err, want)
		}
	}
	if got := s.want(200, "", ask{method: "GET", target: "/box/key"}); got.body != begun+rest {
		t.Errorf("the body was changed: %q", got.body)
	}
}

// countingListener is a listener that counts the bytes that the server has written to each
// connection.
type countingListener struct {
	net.Listener
	conns []*countingConn // not safe to read before the server has shut down
	sent  atomic.Int64    // the bytes written to all connections together
}

func (l *countingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	conn := &countingConn{TCPConn: c.(*net.TCPConn), all: &l.sent}
	l.conns = append(l.conns, conn)
	return conn, nil
}

// countingConn is a TCP connection that counts the bytes that are written to it.
type countingConn struct {
	*net.TCPConn
	sent int           // the bytes written to this connection
	all  *atomic.Int64 // the bytes written to all connections of the listener
}

// Write writes in pieces of 64 KiB, so that the count includes the progress of a write that blocks.
func (c *countingConn) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var k int
		k, err = c.TCPConn.Write(p[n:min(n+64<<10, len(p))])
		c.sent += k
		c.all.Add(int64(k))
		n += k
	}
	return n, err
}

// ReadFrom replaces TCPConn.ReadFrom, which would bypass the counting in Write. It wraps c, so that
// io.Copy does not call ReadFrom again.
func (c *countingConn) ReadFrom(r io.Reader) (int64, error) {
	return io.Copy(struct{ io.Writer }{c}, r)
}

// TestStuckClients lets many clients ask for a large object and not read it. The server must hand
// only a small part of each reply to the kernel, because hundreds of such clients would otherwise
// keep the object servers busy. The first conn.FewReplies replies are exempt from that bound.
func TestStuckClients(t *testing.T) {
	t.Parallel()
	const objectSize = 64 << 20
	g := slowGateway(t, objectSize)
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := &countingListener{Listener: inner}
	server := Serve(l, g)
	var clients []net.Conn
	for range 2 * conn.FewReplies {
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		clients = append(clients, conn)
		sendSlowly(t, g, conn, slowRequest{method: "GET", target: "/box/large"})
		readSome(conn, 1) // Read one byte, so that this reply begins before the next client connects.
	}

	// Wait until the count of written bytes stands still, because the server can write no more.
	for last := int64(-1); last != l.sent.Load(); time.Sleep(100 * time.Millisecond) {
		last = l.sent.Load()
	}
	for _, conn := range clients {
		_ = conn.Close()
	}
	if err := server.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	const maxSent = 2 << 20
	for i, c := range l.conns {
		if i >= conn.FewReplies && c.sent > maxSent {
			t.Errorf("the server sent %d bytes to client %d, which reads nothing", c.sent, i)
		}
	}
}

// TestDrain checks that a draining gateway reports that it is not ready, and that it announces with
// "Connection: close" in each reply that it will close the connection.
func TestDrain(t *testing.T) {
	t.Parallel()
	g, err := New(Options{Topology: newFake(1), Accounts: fakeAccounts{}})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := Serve(l, g)
	client := &http.Client{Transport: &http.Transport{}}
	// expect sends a HEAD, and checks the status and whether the reply has "Connection: close".
	expect := func(path string, status int, closes bool) {
		t.Helper()
		reply, err := client.Head("http://" + l.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		defer reply.Body.Close()
		if reply.StatusCode != status || reply.Close != closes {
			t.Errorf("%s: status %d, closes %t; want %d, %t", path, reply.StatusCode, reply.Close, status, closes)
		}
	}
	const staysOpen, closes = false, true
	expect("/-/ready", 200, staysOpen)
	server.Drain()
	expect("/-/healthy", 200, closes)
	expect("/-/ready", 503, closes)
	// The gateway clears the reply's headers before it sends an error, but must keep Connection.
	expect("/box/key", 404, closes)
	if err := server.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}
