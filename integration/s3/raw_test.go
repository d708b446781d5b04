package s3

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"ostor/internal/testkit/must"
)

// raw writes text to a new connection to the gateway, and returns the first HTTP reply. The status
// is 0 if the server closes the connection without a reply.
func (s *site) raw(text string) (status int, body string) {
	s.t.Helper()
	sent.Add(1)
	conn, err := net.Dial("tcp", strings.TrimPrefix(s.gateway.URL, "http://"))
	must.Succeed(s.t, err)
	defer func() { _ = conn.Close() }()
	must.Succeed(s.t, conn.SetDeadline(time.Now().Add(time.Minute)))
	if _, err := io.WriteString(conn, text); err != nil {
		return 0, ""
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0, ""
	}
	b, _ := io.ReadAll(resp.Body) // the server may close the connection early
	return resp.StatusCode, string(b)
}

// TestHugeHeader sends a header of 2 MiB. The server must reply with 431, or close the connection.
func TestHugeHeader(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	request := "GET / HTTP/1.1\r\nHost: localhost\r\nX-A: " + strings.Repeat("a", 2<<20) + "\r\n\r\n"
	if status, body := s.raw(request); status != 0 && status != http.StatusRequestHeaderFieldsTooLarge {
		t.Errorf("got %d %s, want 431", status, body)
	}
}

// TestEarlyEnd sends uploads whose body ends after half of its Content-Length. They must be
// refused, and leave no bytes on the object servers.
func TestEarlyEnd(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 2)
	s.bucket("box")
	for _, size := range []int{100, 1 << 20} {
		body := strings.Repeat("x", size)
		req := s.signed(ask{method: "PUT", target: "/box/key", body: body})

		// Go's client cannot send such a request, so write it by hand, and then close the sending
		// side.
		conn, err := net.Dial("tcp", strings.TrimPrefix(s.gateway.URL, "http://"))
		must.Succeed(t, err)
		text := fmt.Sprintf("PUT /box/key HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n",
			strings.TrimPrefix(s.gateway.URL, "http://"), size)
		for name, v := range req.Header {
			text += name + ": " + v[0] + "\r\n"
		}
		_, err = io.WriteString(conn, text+"\r\n"+body[:size/2])
		must.Succeed(t, err)
		must.Succeed(t, conn.(*net.TCPConn).CloseWrite())
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err == nil {
			b, _ := io.ReadAll(resp.Body) // an incomplete body fails the check below
			if resp.StatusCode != 400 || (answer{body: string(b)}).code() != "IncompleteBody" {
				t.Errorf("%d of %d bytes: got %d %s", size/2, size, resp.StatusCode, b)
			}
		}
		_ = conn.Close()
		s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/key"})
	}
	// The gateway drops the guards of a refused body before it replies, so garbage collection can
	// free the bytes at once.
	s.nothingLeft()
}

// TestFormEndsEarly cuts off POST forms at many positions. Each must be refused, and leave nothing
// behind. It tries a small and a large file, because only large files stream to the object servers.
func TestFormEndsEarly(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	for _, size := range []int{100, 300_000} {
		f := s.goodForm("V4", &s.alice)
		f.file = string(content(size))
		a := f.ask("/box")
		// The steps are small near both ends of the body, where the fields and boundaries are.
		for end := 0; end < len(a.body); end += 1 + min(end, len(a.body)-end)/8 {
			conn, err := net.Dial("tcp", strings.TrimPrefix(s.gateway.URL, "http://"))
			must.Succeed(t, err)
			_, err = fmt.Fprintf(conn, "POST /box HTTP/1.1\r\nHost: localhost\r\n%s\r\nContent-Length: %d\r\n\r\n%s",
				a.header[0], len(a.body), a.body[:end])
			must.Succeed(t, err)
			must.Succeed(t, conn.(*net.TCPConn).CloseWrite())
			resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
			must.Succeed(t, err)
			b, _ := io.ReadAll(resp.Body) // an incomplete body fails the check below
			must.Succeed(t, conn.Close())
			if code := (answer{body: string(b)}).code(); resp.StatusCode != 400 || code != "IncompleteBody" {
				t.Errorf("%d of %d bytes: got %d %s", end, len(a.body), resp.StatusCode, b)
			}
		}
	}
	s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/form"})
	s.nothingLeft()
}

// replies writes text to a new connection to the gateway, and reads replies until the server closes
// the connection. It returns their statuses and their joined bodies, without "100 Continue".
func (s *site) replies(text string) (statuses []int, bodies string) {
	s.t.Helper()
	sent.Add(1)
	conn, err := net.Dial("tcp", strings.TrimPrefix(s.gateway.URL, "http://"))
	must.Succeed(s.t, err)
	defer func() { _ = conn.Close() }()
	must.Succeed(s.t, conn.SetDeadline(time.Now().Add(time.Minute)))
	go func() { _, _ = io.WriteString(conn, text) }() // the server may close the connection early
	r := bufio.NewReader(conn)
	for {
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			return statuses, bodies
		}
		b, _ := io.ReadAll(resp.Body) // the server may close the connection early
		if resp.StatusCode != http.StatusContinue {
			statuses = append(statuses, resp.StatusCode)
			bodies += string(b)
		}
	}
}

// TestNothingSmuggled tries HTTP request smuggling: it hides a request in the body of a refused
// one. It uses every framing that a proxy and a server could read differently. The hidden request
// must get no reply.
func TestNothingSmuggled(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/page", body: "public page",
		header: []string{"X-Amz-Acl: public-read"}})
	const (
		hidden = "GET /box/page HTTP/1.1\r\nHost: localhost\r\n\r\n"
		last   = "GET /last-one HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
		start  = "PUT /box/key HTTP/1.1\r\nHost: localhost\r\n"
	)
	for name, text := range map[string]string{
		"length": start + fmt.Sprintf("Content-Length: %d\r\n\r\n", len(hidden)) + hidden,
		"long": start + fmt.Sprintf("Content-Length: %d\r\n\r\n", 300_000) +
			strings.Repeat(hidden, 300_000/len(hidden)+1)[:300_000],
		"100-continue": start +
			fmt.Sprintf("Expect: 100-continue\r\nContent-Length: %d\r\n\r\n", len(hidden)) + hidden,
		"long and 100-continue": start + "Expect: 100-continue\r\nContent-Length: 300000\r\n\r\n" +
			strings.Repeat(hidden, 300_000/len(hidden)+1)[:300_000],
		"chunked": start +
			fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(hidden), hidden),
		"chunked and length": start +
			fmt.Sprintf("Content-Length: 4\r\nTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", len(hidden),
				hidden),
		"chunked, length first": start +
			fmt.Sprintf("Transfer-Encoding: chunked\r\nContent-Length: %d\r\n\r\n0\r\n\r\n%s", len(hidden)+5, hidden),
		"two lengths": start +
			fmt.Sprintf("Content-Length: 0\r\nContent-Length: %d\r\n\r\n", len(hidden)) + hidden,
		"length list":      start + fmt.Sprintf("Content-Length: 0, %d\r\n\r\n", len(hidden)) + hidden,
		"length with sign": start + fmt.Sprintf("Content-Length: +%d\r\n\r\n", len(hidden)) + hidden,
		"two codings": start +
			"Transfer-Encoding: chunked\r\nTransfer-Encoding: identity\r\n\r\n0\r\n\r\n" + hidden,
		"coding with space":  start + "Transfer-Encoding : chunked\r\n\r\n0\r\n\r\n" + hidden,
		"coding in disguise": start + "Transfer-Encoding: \x0bchunked\r\n\r\n0\r\n\r\n" + hidden,
		"folded header":      start + "X-A: b\r\n Content-Length: 5\r\nContent-Length: 0\r\n\r\n",
		"chunk size with extension": start +
			fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x;a=\"\r\n\"\r\n%s\r\n0\r\n\r\n", len(hidden), hidden),
		"chunk size overflows": start + "Transfer-Encoding: chunked\r\n\r\nfffffffffffffffff\r\n" + hidden,
		"chunked trailer": start +
			"Transfer-Encoding: chunked\r\nTrailer: X-Amz-Acl\r\n\r\n0\r\nX-Amz-Acl: public-read\r\n\r\n",
		"form": "POST /box HTTP/1.1\r\nHost: localhost\r\nContent-Type: multipart/form-data; boundary=b\r\n" +
			fmt.Sprintf("Content-Length: %d\r\n\r\n", len(hidden)) + hidden,
		"GET with a body": "GET /box HTTP/1.1\r\nHost: localhost\r\n" +
			fmt.Sprintf("Content-Length: %d\r\n\r\n", len(hidden)) + hidden,
		"OPTIONS with a body": "OPTIONS /box HTTP/1.1\r\nHost: localhost\r\n" +
			fmt.Sprintf("Content-Length: %d\r\n\r\n", len(hidden)) + hidden,
		"unknown method and body": "BREW /box HTTP/1.1\r\nHost: localhost\r\n" +
			fmt.Sprintf("Content-Length: %d\r\n\r\n", len(hidden)) + hidden,
	} {
		// An honest request follows on the same connection. It gets a 404, unless the server has
		// closed the connection.
		statuses, bodies := s.replies(text + last)
		if len(statuses) == 0 || len(statuses) > 2 || strings.Contains(bodies, "public page") {
			t.Errorf("%s: %v %s", name, statuses, bodies)
			continue
		}
		firstRefused := statuses[0]/100 == 4 || statuses[0] == 501
		secondIsWrong := len(statuses) == 2 && statuses[1] != 404
		if !firstRefused || secondIsWrong {
			t.Errorf("%s: %v %s", name, statuses, bodies)
		}
	}
	s.want(404, "NoSuchKey", ask{method: "GET", target: "/box/key"})
}
