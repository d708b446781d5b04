package gateway

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/internal/slowreader"
	"ostor/internal/rpc/rpctest"
)

// logLines is an io.Writer for a logger. It sends each line of the log to the channel.
type logLines chan string

func (r logLines) Write(p []byte) (int, error) {
	r <- string(p)
	return len(p), nil
}

// headOfRequest returns a request that alice has signed and that has no body. It also returns the
// request line and the headers as bytes. The headers in the argument "header" are added only to
// these bytes, and are not signed.
func headOfRequest(g *Gateway, method, path string, header http.Header) (*http.Request, []byte) {
	req, _ := http.NewRequest(method, "http://h"+path, http.NoBody) // The URL is always valid.
	cred, _ := g.lookup(context.Background(), alice)
	const query, body = "", ""
	sign(req, path, query, alice, cred, body)
	head := bytes.NewBufferString(method + " " + path + " HTTP/1.1\r\nHost: h\r\nConnection: close\r\n")
	_ = req.Header.Write(head) // Writing to memory cannot fail.
	_ = header.Write(head)
	return req, append(head.Bytes(), "\r\n"...)
}

// asFastCGI returns the FastCGI records of a request without a body. The request's parameters and
// headers together must be shorter than 64 KiB.
func asFastCGI(r *http.Request) []byte {
	values := map[string]string{"REQUEST_METHOD": r.Method, "REQUEST_URI": r.URL.Path, "HTTP_HOST": "h",
		"CONTENT_LENGTH": "0"}
	for name := range r.Header {
		values["HTTP_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))] = r.Header.Get(name)
	}

	// The length of a name takes one byte. The length of a value takes four, with the top bit set.
	var pairs []byte
	for name, value := range values {
		pairs = append(pairs, byte(len(name)), 0x80, 0, byte(len(value)>>8), byte(len(value)))
		pairs = append(pairs, name+value...)
	}

	b := appendFastCGIRecord(nil, fastCGIBegin, fastCGIResponder)
	b = appendFastCGIRecord(b, fastCGIParams, string(pairs))
	// Two empty records end the parameters and the body.
	b = appendFastCGIRecord(b, fastCGIParams, "")
	return appendFastCGIRecord(b, fastCGIStdin, "")
}

// readSteadily reads 1 MiB each second for the time slowFor, and then reads the rest at once. After
// a delay by a busy machine, it reads more to catch up. It returns the number of bytes read.
func readSteadily(r io.Reader, slowFor time.Duration) (n int64, err error) {
	for began := time.Now(); time.Since(began) < slowFor && err == nil; time.Sleep(10 * time.Millisecond) {
		// Read the bytes that are due by this time, and have not been read yet.
		var k int64
		k, err = io.CopyN(io.Discard, r, int64(time.Since(began).Seconds()*(1<<20))-n)
		n += k
	}
	rest, err := io.Copy(io.Discard, r)
	return n + rest, err
}

// errNotSteady means that a busy machine has delayed a client so much that the server was right to
// drop it.
var errNotSteady = errors.New("the client was dropped after a long gap between two reads")

// timedReader records the longest time from the end of one read to the end of the next.
type timedReader struct {
	io.Reader
	last       time.Time
	longestGap time.Duration
}

func (r *timedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.longestGap = max(r.longestGap, time.Since(r.last))
	r.last = time.Now()
	return n, err
}

// TestReadersOfRealSockets checks the timeout for slow readers on real TCP connections. The kernel
// can block the server's write for longer than that timeout although the client reads steadily, and
// such a client must still get everything. A client that reads nothing must be dropped. Neither
// that client nor a client that leaves may be logged as an error of the server.
func TestReadersOfRealSockets(t *testing.T) {
	t.Parallel()
	const large = 12 << 20 // more than the kernel's socket buffers hold
	// With each 16 KiB that a client reads, it earns 300 ms for which it may block the server's
	// writes. It can save up at most 900 ms.
	limits := slowreader.Limits{Bytes: 16 << 10, Time: 300 * time.Millisecond, Most: 900 * time.Millisecond}

	// check runs one download. way says how the gateway is reached, and client how the client
	// behaves. The access log shows the outcome: status 200 for a complete reply, and 499 for one
	// that the client did not take.
	check := func(way, client string) error {
		g := slowGateway(t, large)
		log := make(logLines, 1)
		g.conns.Readers = limits
		g.recorder.accessLog = slog.New(slog.NewTextHandler(log, nil))
		// For TLS, take a configuration that is meant for RPC, and turn off its checks of the
		// client's certificate.
		if way == "TLS" {
			g.conns.TLS = rpctest.NewAuthority(t).Config(t)
			g.conns.TLS.ClientAuth = tls.NoClientCert
			g.conns.TLS.VerifyConnection = nil
		}
		// The server's main listener stays unused. The method Server.Also adds a TCP listener with
		// the handler under test.
		server := Serve(&pipes{done: make(chan struct{})}, g)
		defer func() { _ = server.Shutdown(context.Background()) }()
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return err
		}
		var h http.Handler = g
		// This handler sets no deadlines, like the console. It writes its own line of the log.
		if way == "another handler" {
			h = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				_, err := w.Write(make([]byte, large))
				if err != nil {
					log <- `status=499 code="" `
					return
				}
				log <- `status=200 code="" `
			})
		}
		server.Also(l, h)
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		// Keep the client's receive buffer small. With a larger one, the server would see the
		// client's progress only in larger and rarer steps.
		_ = conn.(*net.TCPConn).SetReadBuffer(128 << 10)
		req, head := headOfRequest(g, http.MethodGet, "/box/large", nil)
		switch way {
		case "TLS":
			conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true}) //nolint:gosec // our own server
		case "FastCGI":
			head = asFastCGI(req)
		}
		if _, err := conn.Write(head); err != nil {
			return err
		}

		// A client that reads nothing needs no case here: it only waits for the log below.
		want := `status=499 code="" `
		switch client {
		case "is steady":
			want = `status=200 code="" `
			r := &timedReader{Reader: conn, last: time.Now()}
			// Read slowly for longer than the time that a client can save up.
			if n, err := readSteadily(r, limits.Most+limits.Time); n < large || err != nil {
				if r.longestGap > limits.Time {
					return errNotSteady
				}
				return fmt.Errorf("got %d bytes, error %v", n, err) //nolint:errorlint // it may be nil
			}
		case "leaves":
			readSome(conn, 1000)
			_ = conn.Close()
		}
		if line := <-log; !strings.Contains(line, want) {
			return fmt.Errorf("the log lacks %s: %s", want, line)
		}
		return nil
	}
	results := make(chan error)
	started := 0
	for _, way := range []string{"HTTP", "TLS", "FastCGI", "another handler"} {
		for _, client := range []string{"is steady", "reads nothing", "leaves"} {
			started++
			go func() { // All cases run at once, because they mostly wait.
				err := check(way, client)
				// Repeat a case that has failed only because the machine was too busy.
				for end := time.Now().Add(time.Minute); errors.Is(err, errNotSteady) && time.Now().Before(end); {
					err = check(way, client)
				}
				if err != nil {
					err = fmt.Errorf("%s, a client that %s: %w", way, client, err)
				}
				results <- err
			}()
		}
	}
	for range started {
		if err := <-results; err != nil {
			t.Error(err)
		}
	}
}

// TestSlowestClients uploads and downloads objects at the lowest rate that docs/reference/s3.md
// promises to accept. It uses the gateway's real timeouts, and the fake clock of synctest.
func TestSlowestClients(t *testing.T) {
	t.Parallel()
	const large, perSecond = 1 << 20, 2 << 10 // the object's size, and the bytes per second
	t.Run("download", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			g, listener, server := slowSite(t, large)
			server.jobs.inventories.Close() // The inventory job needs records, which the fake cluster lacks.
			defer func() { _ = server.Shutdown(context.Background()) }()
			conn, _ := listener.dial()
			defer func() { _ = conn.Close() }()
			_, head := headOfRequest(g, http.MethodGet, "/box/large", nil)
			if _, err := conn.Write(head); err != nil {
				t.Fatal(err)
			}
			const step = 128 << 10 // A kernel reports a reader's progress in steps of about this size.
			got := 0
			// After each step, pause for as long as the step takes at the lowest rate.
			for n := step; n == step; time.Sleep(step / perSecond * time.Second) {
				n = len(readSome(conn, step))
				got += n
			}
			if got < large {
				t.Errorf("got %d bytes", got)
			}
		})
	})

	// Upload the object plainly, and as Amazon's SDKs do: in aws-chunked encoding, inside a single
	// HTTP chunk. For each upload, frame has the texts that are sent before and after the object's
	// bytes.
	sum := binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(make([]byte, large)))
	before := fmt.Sprintf("%x\r\n", large)
	after := "\r\n0\r\nx-amz-checksum-crc32:" + base64.StdEncoding.EncodeToString(sum) + "\r\n\r\n"
	for name, frame := range map[string][2]string{
		"upload": {fmt.Sprintf("Content-Length: %d\r\n\r\n", large), ""},
		"upload in one chunk": {fmt.Sprintf("Transfer-Encoding: chunked\r\nContent-Encoding: aws-chunked\r\n"+
			"X-Amz-Content-Sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER\r\nX-Amz-Trailer: x-amz-checksum-crc32\r\n"+
			"X-Amz-Decoded-Content-Length: %d\r\n\r\n%x\r\n%s", large, len(before)+large+len(after), before),
			after + "\r\n0\r\n\r\n"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, listener, server := slowSite(t, large)
				server.jobs.inventories.Close() // The inventory job needs records, which the fake cluster lacks.
				defer func() { _ = server.Shutdown(context.Background()) }()
				conn, _ := listener.dial()
				sent := make(chan struct{})
				go func() {
					defer close(sent)
					_, err := io.WriteString(conn, "PUT /box/slow HTTP/1.1\r\nHost: h\r\n"+frame[0])
					for n := 0; n < large && err == nil; n += perSecond {
						time.Sleep(time.Second)
						_, err = conn.Write(make([]byte, perSecond))
					}
					_, _ = io.WriteString(conn, frame[1]) // A failed write shows in the reply.
				}()
				defer func() {
					_ = conn.Close()
					<-sent
				}()
				if line, err := bufio.NewReader(conn).ReadString('\n'); !strings.Contains(line, " 200 ") {
					t.Errorf("got %q, %v", line, err)
				}
			})
		})
	}
}
