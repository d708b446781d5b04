package gateway

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/internal/content"
	"ostor/internal/cluster"
)

// pipes is a listener with connections in memory that have no buffer. A client that does not read
// blocks the next write of the server. Deadlines follow the clock of synctest.
type pipes struct {
	conns chan net.Conn
	done  chan struct{}
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.done:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error {
	close(p.done)
	return nil
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// dial returns the client's end of a new connection, and a channel that is closed when the server
// closes its end.
func (p *pipes) dial() (net.Conn, <-chan time.Time) {
	ours, theirs := net.Pipe()
	c := &closing{Conn: theirs, at: make(chan time.Time, 1)}
	p.conns <- c
	return ours, c.at
}

// closing closes a channel when the connection is closed.
type closing struct {
	net.Conn
	once sync.Once
	at   chan time.Time
}

func (c *closing) Close() error {
	c.once.Do(func() { c.at <- time.Now() })
	return c.Conn.Close()
}

// TestSlowClients: the gateway closes the connection of clients that send headers or a body, or
// read a reply, too slowly. After that it has no request in progress. The clock comes from
// synctest, so hours take no time.
func TestSlowClients(t *testing.T) {
	t.Parallel()
	const large = 1 << 20
	// The test repeats the limits instead of using the gateway's constants, so that it notices a
	// mistake in those.
	const headers, stall, idle = 15 * time.Second, time.Minute, 2 * time.Minute
	// linger is how long net/http waits before it closes a connection with an unread body.
	const linger = 500 * time.Millisecond
	form := "--b\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\nk\r\n--b\r\nContent-Disposition: " +
		"form-data; name=\"file\"; filename=\"f\"\r\n\r\n" + strings.Repeat("x", large) + "\r\n--b--\r\n"
	for _, tc := range []struct {
		name, method, target string
		header               []string
		body                 string
		anonymous            bool
		send                 int // bytes of the body that are sent at once; the rest a byte a second, or not at all
		stop                 bool
		read                 int // bytes of the reply that are read
		limit                time.Duration
	}{
		{name: "headers that do not end", method: "", limit: headers},
		{
			name: "PutObject stops", method: "PUT", target: "/box/slow", body: strings.Repeat("x", large),
			send: 70 << 10, stop: true, limit: 2 * stall,
		},
		{
			name: "PutObject trickles", method: "PUT", target: "/box/slow", body: strings.Repeat("x", large), send: 100,
			limit: 2 * stall,
		},
		{
			name: "small PutObject trickles", method: "PUT", target: "/box/slow", body: strings.Repeat("x", 1000),
			send: 10, limit: 2 * stall,
		},
		{
			name: "UploadPart trickles", method: "PUT",
			target: "/box/slow?partNumber=1&uploadId=" + cluster.NewUploadID().String(),
			body:   strings.Repeat("x", large), send: 100, limit: 2 * stall,
		},
		{
			name: "PostObject trickles", method: "POST", target: "/box",
			header: []string{"Content-Type: multipart/form-data; boundary=b"}, body: form, anonymous: true, send: 20,
			limit: 2 * stall,
		},
		{
			name: "PostObject's file trickles", method: "POST", target: "/box",
			header: []string{"Content-Type: multipart/form-data; boundary=b"}, body: form, anonymous: true,
			send: 200 << 10, limit: 2 * stall,
		},
		{
			name: "DeleteObjects trickles", method: "POST", target: "/box?delete", body: strings.Repeat(" ", 2000),
			send: 10, limit: 2*stall + linger,
		},
		{
			name: "PutBucketPolicy trickles", method: "PUT", target: "/box?policy", body: strings.Repeat(" ", 2000),
			send: 10, limit: 2 * stall,
		},
		{
			name: "a body that nobody wants", method: "GET", target: "/box/large", body: strings.Repeat(" ", 2000),
			send: 10, limit: 2*stall + content.CommitTimeout,
		},
		{name: "GetObject is not read", method: "GET", target: "/box/large", read: 10, limit: 2 * stall},
		{
			name: "GetObject is read in part", method: "GET", target: "/box/large", read: 300 << 10,
			limit: 4 * stall,
		},
		{name: "a listing is not read", method: "GET", target: "/box?list-type=2", read: 10, limit: 2 * stall},
		{
			name: "a page is not read", method: "GET", target: "/box", anonymous: true,
			header: []string{"Accept: text/html"}, read: 10, limit: 2 * stall,
		},
		{name: "an error is not read", method: "GET", target: "/none/key", read: 10, limit: 2 * stall},
		{
			name: "nothing after a reply", method: "GET", target: "/none/key", read: 1 << 20,
			limit: idle + time.Second,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g, l, server := slowSite(t, large)
				conn, closed := l.dial()
				begun := time.Now()
				var client sync.WaitGroup
				if tc.method == "" {
					client.Go(func() {
						for _, err := io.WriteString(conn, "GET / HTTP/1.1\r\n"); err == nil; time.Sleep(time.Second) {
							_, err = io.WriteString(conn, "X-A: a\r\n")
						}
					})
				} else {
					client.Go(func() {
						sendSlowly(t, g, conn, tc.method, tc.target, tc.header, tc.body, tc.anonymous, tc.send, tc.stop)
					})
				}
				got := readSome(conn, tc.read)
				end := begun.Add(10 * time.Minute)
				select {
				case end = <-closed:
				case <-time.After(10 * time.Minute):
				}
				if took := end.Sub(begun); took > tc.limit {
					t.Errorf(
						"cut off after %v, want at most %v; the reply begins with %q", took, tc.limit,
						got[:min(len(got), 100)])
				}
				_ = conn.Close()
				client.Wait()
				synctest.Wait()
				if n := g.admission.inFlight.Load(); n != 0 {
					t.Errorf("%d requests are still being answered", n)
				}
				if n := valueOf(t, g.metrics.panics); n != 0 {
					t.Errorf("%v panics", n)
				}
				if err := server.Shutdown(context.Background()); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// slowSite serves a slowGateway on connections in memory.
func slowSite(t *testing.T, large int) (*Gateway, *pipes, *Server) {
	t.Helper()
	g := slowGateway(t, large)
	l := &pipes{conns: make(chan net.Conn, 1), done: make(chan struct{})}
	return g, l, Serve(l, g)
}

// slowGateway returns a gateway that has a public bucket with a large object and many small ones.
func slowGateway(t *testing.T, large int) *Gateway {
	t.Helper()
	c := newFake(1)
	users := fakeAccounts{alice: {AccessKey: alice, Secret: "alice's secret", UserID: 1}}
	g, err := New(Options{EmbedBytes: -1, Topology: c, Accounts: users})
	if err != nil {
		t.Fatal(err)
	}
	open := []byte(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":["s3:PutObject",` +
			`"s3:ListBucket"],"Resource":["arn:aws:s3:::box","arn:aws:s3:::box/*"]}]}`)
	c.buckets["box"] = cluster.Bucket{
		Name: "box", ID: 7, Owner: 1, Epoch: 1, Attrs: []cluster.Attribute{{ID: cluster.AttrPolicy, Value: open}},
	}
	n := c.names[0]
	n.entries[7] = map[string]cluster.Entry{}
	link := cluster.Link{Server: 1, Object: cluster.NewObjectID()}
	c.bytes[link] = make([]byte, large)
	n.entries[7]["large"] = cluster.Entry{
		Key: "large", Owner: 1, Size: int64(large), Content: link, ETag: "d41d8cd98f00b204e9800998ecf8427e",
	}
	for i := range 900 {
		k := fmt.Sprintf("key-%d", i)
		n.entries[7][k] = cluster.Entry{
			Key: k, Owner: 1, Content: link, Size: 1, ETag: "d41d8cd98f00b204e9800998ecf8427e",
		}
	}
	return g
}

// sendSlowly sends a part of the body at once, and then one byte per second until the connection is
// closed.
func sendSlowly(
	t *testing.T, g *Gateway, conn net.Conn, method, target string, header []string, body string, anonymous bool,
	send int, stop bool,
) {
	path, query, _ := strings.Cut(target, "?")
	req, err := http.NewRequest(method, "http://h"+target, nil)
	if err != nil {
		t.Error(err)
		return
	}
	for _, h := range header {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Set(name, value)
	}
	if strings.Contains(target, "delete") {
		req.Header.Set("X-Amz-Sdk-Checksum-Algorithm", "CRC32")
	}
	if !anonymous {
		cred, _ := g.lookup(context.Background(), alice)
		sign(req, path, query, alice, cred, body)
	}
	var head bytes.Buffer
	fmt.Fprintf(&head, "%s %s HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n", method, target, len(body))
	_ = req.Header.Write(&head) // Writing to memory cannot fail.
	head.WriteString("\r\n" + body[:min(send, len(body))])
	if _, err := conn.Write(head.Bytes()); err != nil {
		return
	}
	for i := send; i < len(body) && !stop; i++ {
		time.Sleep(time.Second)
		if _, err := io.WriteString(conn, body[i:i+1]); err != nil {
			return
		}
	}
}

// readSome reads at most n bytes.
func readSome(conn net.Conn, n int) []byte {
	var got []byte
	buf := make([]byte, 32<<10)
	for len(got) < n {
		k, err := conn.Read(buf[:min(len(buf), n-len(got))])
		got = append(got, buf[:k]...)
		if err != nil {
			break
		}
	}
	return got
}
