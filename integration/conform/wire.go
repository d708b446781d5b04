package conform

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

// runWire sends raw HTTP requests that no client library would send, and checks their replies. The
// requests need no signature, because everybody may write to the bucket.
func (s *Site) runWire(t *testing.T) {
	vars := map[string]string{"b": bucketName()}
	put("/{b}", "").with("x-amz-acl: public-read-write").run(t, s, vars)
	host := strings.TrimPrefix(s.Endpoint, "http://")
	// Prepare requests that must be refused: create a private bucket, and define the start of a
	// request to a bucket that does not exist.
	closed := bucketName()
	put("/"+closed, "").run(t, s, vars)
	const missing = "PUT /no-such-bucket-here/k HTTP/1.1\r\nHost: h\r\n"
	type wireCase struct {
		name, request string
		status        int
		code          string
	}

	// A case with the code "" checks only the status.
	cases := []wireCase{
		{"no length", "PUT /{b}/k HTTP/1.1\r\nHost: h\r\n\r\n", 411, "MissingContentLength"},
		{"length 0", "PUT /{b}/k HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n", 200, ""},
		{"empty length", "PUT /{b}/k HTTP/1.1\r\nHost: h\r\nContent-Length: \r\n\r\n", 400, ""},
		{"negative length", "PUT /{b}/k HTTP/1.1\r\nHost: h\r\nContent-Length: -1\r\n\r\n", 400, ""},
		{"two lengths", "PUT /{b}/k HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nxx", 400, ""},
		{"body in chunks", "PUT /{b}/k HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nbar\r\n0\r\n\r\n",
			200, ""},
		{"continue", "PUT /{b}/k HTTP/1.1\r\nHost: h\r\nContent-Length: 123\r\nExpect: 100-continue\r\n\r\n", 100, ""},
		{"unknown coding", missing + "Transfer-Encoding: gzip, chunked\r\n\r\n", 501, ""},
		{"two hosts", "GET / HTTP/1.1\r\nHost: h\r\nHost: h\r\n\r\n", 400, ""},
		{"bad escape", "GET /{b}/%zz HTTP/1.1\r\nHost: h\r\n\r\n", 400, ""},
		{"control character", "GET /{b}/\x01 HTTP/1.1\r\nHost: h\r\n\r\n", 400, ""},
		{"empty bucket", "GET //key HTTP/1.1\r\nHost: h\r\n\r\n", 400, ""},
		{"CONNECT", "CONNECT localhost:1 HTTP/1.1\r\nHost: h\r\n\r\n", 400, ""},
		{"odd expectation", "PUT /{b}/k HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\nExpect: 200\r\n\r\nbar", 200, ""},
		{"empty expectation", "PUT /{b}/k HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\nExpect: \r\n\r\nbar", 200, ""},
		{"no user agent", "GET /{b} HTTP/1.1\r\nHost: h\r\n\r\n", 200, ""},
		{"HTTP/1.0", "GET /{b} HTTP/1.0\r\nHost: h\r\n\r\n", 200, ""},
		{"no host", "GET /{b} HTTP/1.1\r\n\r\n", 400, ""},
		{"unknown method", "BREW /{b}/k HTTP/1.1\r\nHost: h\r\n\r\n", 405, "MethodNotAllowed"},
		{"broken chunks", "PUT /{b}/k HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n" +
			"zz\r\nbar\r\n0\r\n\r\n", 400, "IncompleteBody"},
		{"body ends early", "PUT /{b}/k HTTP/1.1\r\nHost: h\r\nContent-Length: 10\r\n\r\nshort", 400,
			"IncompleteBody"},
		{"no continue", "PUT /" + closed +
			"/k HTTP/1.1\r\nHost: h\r\nContent-Length: 123\r\nExpect: 100-continue\r\n\r\n", 403, "AccessDenied"},
		{"no continue for a missing bucket", missing + "Content-Length: 123\r\nExpect: 100-continue\r\n\r\n", 404,
			"NoSuchBucket"},
		{"length and chunks", missing + "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", 404,
			"NoSuchBucket"},
		{"asterisk", "OPTIONS * HTTP/1.1\r\nHost: h\r\n\r\n", 200, ""},
		{"path to a parent", "GET /{b}/../../etc/passwd HTTP/1.1\r\nHost: h\r\n\r\n", 404, "NoSuchKey"},
	}
	for _, c := range cases {
		// Skip a case whose reply the proxy in front of the gateway is known to change.
		if s.Proxy.changesWire(c.name) {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			got := s.wire(t, host, strings.ReplaceAll(c.request, "{b}", vars["b"]))
			code, _ := got.element("Code")
			wrongCode := c.code != "" && code != c.code
			if got.status != c.status || wrongCode {
				t.Errorf("got %d %s, want %d %s\n%s", got.status, code, c.status, c.code, got.body)
			}
		})
	}
}

// wire sends the raw bytes of a request on a new connection, and reads one reply. If the request
// ends in "short", wire closes the sending side, so that the server sees the body end early.
func (s *Site) wire(t *testing.T, host, request string) reply {
	t.Helper()
	conn, err := s.Dial(t.Context(), "tcp", host)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close() //nolint:errcheck // the reply was read
	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Fprint(conn, request); err != nil {
		t.Fatal(err)
	}
	if strings.HasSuffix(request, "short") {
		// CloseWrite may fail if the server has already replied and closed the connection.
		_ = conn.(*net.TCPConn).CloseWrite()
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close() //nolint:errcheck // the body was read
	var b strings.Builder
	if resp.StatusCode != http.StatusContinue {
		// Ignore errors, because the server may close the connection before the body ends.
		_, _ = bufio.NewReader(resp.Body).WriteTo(&b)
	}
	return reply{resp.StatusCode, resp.Header, b.String()}
}
