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
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// pipes is a listener whose connections are in memory and have no buffer. So a client that does not
// read blocks the server's next write. Deadlines follow the fake clock of synctest.
type pipes struct {
	conns chan net.Conn // the server's ends of the connections that wait for Accept
	done  chan struct{} // closed by Close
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

// dial returns the client's end of a new connection, and a channel that receives the time at which
// the server closes its end.
func (p *pipes) dial() (net.Conn, <-chan time.Time) {
	ours, theirs := net.Pipe()
	c := &closeReporter{Conn: theirs, at: make(chan time.Time, 1)}
	p.conns <- c
	return ours, c.at
}

// closeReporter is a connection that reports on a channel when it is first closed.
type closeReporter struct {
	net.Conn
	once sync.Once
	at   chan time.Time
}

func (c *closeReporter) Close() error {
	c.once.Do(func() { c.at <- time.Now() })
	return c.Conn.Close()
}

// TestSlowClients checks that the gateway closes the connection of a client that is too slow in
// sending headers, sending a body or reading a reply. No request may be left running afterwards.
// The test uses the fake clock of synctest, so the waits take no real time.
func TestSlowClients(t *testing.T) {
	t.Parallel()
	const large = 1 << 20
	// These are the gateway's timeouts for the headers, for a transfer without enough progress, and
	// for an idle connection. The test repeats the values instead of using the constants, so that
	// it notices a wrong constant.
	const headers, stall, idle = 15 * time.Second, time.Minute, 2 * time.Minute
	// linger is how long net/http waits before it closes a connection with an unread body.
	const linger = 500 * time.Millisecond
	form := "--b\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\nk\r\n--b\r\nContent-Disposition: " +
		"form-data; name=\"file\"; filename=\"f\"\r\n\r\n" + strings.Repeat("x", large) + "\r\n--b--\r\n"
	for _, tc := range []struct {
		name, method, target string // without a method, the client sends headers for ever
		header               []string
		body                 string
		anonymous            bool
		send                 int // how many bytes of the body are sent with the headers
		// if true, the rest of the body is never sent; if false, one byte each second
		stop  bool
		read  int           // how many bytes of the reply the client reads
		limit time.Duration // the time within which the gateway must close the connection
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
				g, listener, server := slowSite(t, large)
				conn, closed := listener.dial()
				begun := time.Now()
				var client sync.WaitGroup
				if tc.method == "" {
					// Send one more header each second, until the connection is closed.
					client.Go(func() {
						for _, err := io.WriteString(conn, "GET / HTTP/1.1\r\n"); err == nil; time.Sleep(time.Second) {
							_, err = io.WriteString(conn, "X-A: a\r\n")
						}
					})
				} else {
					client.Go(func() {
						sendSlowly(t, g, conn, slowRequest{
							method: tc.method, target: tc.target, header: tc.header, body: tc.body,
							anonymous: tc.anonymous, send: tc.send, stop: tc.stop,
						})
					})
				}

				// Read the beginning of the reply, and wait until the server closes the connection.
				// Give up after ten minutes, which exceeds every limit.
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

// slowSite serves the gateway from slowGateway on connections in memory. large is the size of the
// object "large" in its bucket "box".
func slowSite(t *testing.T, large int) (*Gateway, *pipes, *Server) {
	t.Helper()
	g := slowGateway(t, large)
	l := &pipes{conns: make(chan net.Conn, 1), done: make(chan struct{})}
	return g, l, Serve(l, g)
}

// slowGateway returns a gateway with the bucket "box", which everybody may list and write to. The
// bucket has the object "large" with the given size, and 900 small objects.
func slowGateway(t *testing.T, large int) *Gateway {
	t.Helper()
	const nameServers, bucketID = 1, 7
	c := newFake(nameServers)
	users := fakeAccounts{alice: {AccessKey: alice, Secret: "alice's secret", UserID: 1}}
	// EmbedBytes -1 keeps the name server from embedding any object.
	g, err := New(Options{EmbedBytes: -1, Topology: c, Accounts: users})
	if err != nil {
		t.Fatal(err)
	}
	open := []byte(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":["s3:PutObject",` +
			`"s3:ListBucket"],"Resource":["arn:aws:s3:::box","arn:aws:s3:::box/*"]}]}`)
	c.buckets["box"] = cluster.Bucket{
		Name: "box", ID: bucketID, Owner: 1, Epoch: 1,
		Attrs: []cluster.Attribute{{ID: cluster.AttrPolicy, Value: open}},
	}

	// Put the objects directly into the name server. The small ones make a listing long.
	nameServer := c.names[0]
	nameServer.entries[bucketID] = map[string]cluster.Entry{}
	link := cluster.Link{Server: 1, Object: cluster.NewObjectID()}
	c.bytes[link] = make([]byte, large)
	nameServer.entries[bucketID]["large"] = cluster.Entry{
		Key: "large", Owner: 1, Size: int64(large), Content: link, ETag: "d41d8cd98f00b204e9800998ecf8427e",
	}
	for i := range 900 {
		k := fmt.Sprintf("key-%d", i)
		nameServer.entries[bucketID][k] = cluster.Entry{
			Key: k, Owner: 1, Content: link, Size: 1, ETag: "d41d8cd98f00b204e9800998ecf8427e",
		}
	}
	return g
}

// slowRequest describes a request whose body is sent slowly.
type slowRequest struct {
	method, target string
	header         []string
	body           string
	anonymous      bool // if false, alice signs the request
	send           int  // how many bytes of the body are sent at once, together with the headers
	stop           bool // if true, the rest of the body is never sent; if false, one byte each second
}

// sendSlowly sends the headers of a request and the first r.send bytes of its body. Unless r.stop
// is set, it then sends one more byte each second. It returns when it has nothing more to send, or
// when the connection is closed.
func sendSlowly(t *testing.T, g *Gateway, conn net.Conn, r slowRequest) {
	path, query, _ := strings.Cut(r.target, "?")
	req, err := http.NewRequest(r.method, "http://h"+r.target, nil)
	if err != nil {
		t.Error(err)
		return
	}
	for _, h := range r.header {
		name, value, _ := strings.Cut(h, ": ")
		req.Header.Set(name, value)
	}
	// Without a checksum, the gateway would refuse DeleteObjects before it reads the slow body.
	if strings.Contains(r.target, "delete") {
		req.Header.Set("X-Amz-Checksum-Crc32", s3.SumChecksum(s3.ChecksumCRC32, []byte(r.body)).Text(0))
	}
	if !r.anonymous {
		cred, _ := g.lookup(context.Background(), alice)
		sign(req, path, query, alice, cred, r.body)
	}

	var head bytes.Buffer
	fmt.Fprintf(&head, "%s %s HTTP/1.1\r\nHost: h\r\nContent-Length: %d\r\n", r.method, r.target, len(r.body))
	_ = req.Header.Write(&head) // Writing to memory cannot fail.
	head.WriteString("\r\n" + r.body[:min(r.send, len(r.body))])
	if _, err := conn.Write(head.Bytes()); err != nil {
		return
	}
	for i := r.send; i < len(r.body) && !r.stop; i++ {
		time.Sleep(time.Second)
		if _, err := io.WriteString(conn, r.body[i:i+1]); err != nil {
			return
		}
	}
}

// readSome reads n bytes, or fewer if the connection ends or fails before.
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
