package fastcgi

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// record encodes one record, with padding as web servers add it.
func record(kind byte, id uint16, content string) []byte {
	b := appendHeader(nil, kind, id, len(content))
	b[6] = byte(-len(content) & 7) // the padding fills the content up to a multiple of 8
	return append(append(b, content...), make([]byte, b[6])...)
}

// pairs encodes parameters of the form NAME=value as FastCGI's name-value pairs.
func pairs(list ...string) string {
	var b []byte
	for _, p := range list {
		name, value, _ := strings.Cut(p, "=")
		for _, s := range []string{name, value} {
			// A length takes one byte, or else four bytes with the highest bit set.
			if len(s) < 128 {
				b = append(b, byte(len(s)))
			} else {
				b = binary.BigEndian.AppendUint32(b, uint32(len(s))|1<<31)
			}
		}
		b = append(append(b, name...), value...)
	}
	return string(b)
}

// These are the contents of a beginRequest for a responder, without and with the flag keepConn.
const begin, beginAndKeep = "\x00\x01\x00\x00\x00\x00\x00\x00", "\x00\x01\x01\x00\x00\x00\x00\x00"

// ask encodes a request with the parameters in list, which it splits over two records. Each piece
// of the body is a record too.
func ask(id uint16, list []string, body ...string) []byte {
	b := record(beginRequest, id, beginAndKeep)
	p := pairs(list...)
	b = append(b, record(params, id, p[:len(p)/2])...)
	b = append(b, record(params, id, p[len(p)/2:])...)
	b = append(b, record(params, id, "")...)
	for _, piece := range append(body, "") {
		b = append(b, record(stdin, id, piece)...)
	}
	return b
}

// answer reads the output of a request up to its endRequest, and returns the output and the
// protocol status. For a record of another type, it returns that type and the quoted content.
func answer(t *testing.T, r io.Reader) (out string, status byte) {
	t.Helper()
	for {
		h := make([]byte, headerBytes)
		if _, err := io.ReadFull(r, h); err != nil {
			t.Fatalf("no end of the request after %q: %v", out, err)
		}
		// The header has the type in byte 1, the size of the content from byte 4, and the padding
		// in byte 6.
		b := make([]byte, int(binary.BigEndian.Uint16(h[4:]))+int(h[6]))
		if _, err := io.ReadFull(r, b); err != nil {
			t.Fatal(err)
		}
		switch h[1] {
		case stdout:
			out += string(b)
		case endRequest:
			// Byte 4 of an endRequest is the protocol status.
			return out, b[4]
		default:
			return fmt.Sprintf("%d %q", h[1], b), 0
		}
	}
}

// echo replies with a description of the request. Some paths make it stall, abort, flush, or send a
// large body.
func echo(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/stall":
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	case "/cut":
		w.Header().Set("Content-Length", "100")
		fallthrough
	case "/cut-without-length":
		_, _ = io.WriteString(w, "begin")
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}
	b, err := io.ReadAll(r.Body)
	fmt.Fprintf(w, "%s %s host=%s length=%d body=%d %v", r.Method, r.RequestURI, r.Host, r.ContentLength, len(b), err)
	for _, name := range []string{"X-Amz-Meta-A_b", "X-Amz-Meta-A-B", "X-Forwarded-For", "X-Forwarded-Proto",
		"X-Forwarded-Tls-Version", "Content-Type"} {
		if v := r.Header[name]; v != nil {
			fmt.Fprintf(w, " %s=%q", name, v)
		}
	}
	switch r.URL.Path {
	case "/large":
		_, _ = w.Write(bytes.Repeat([]byte("x"), 200_000))
	case "/flush":
		_ = http.NewResponseController(w).Flush()
		_, _ = io.WriteString(w, " more")
	}
}

// serve starts a server with the handler echo behind a Listener, and returns a connection to it.
func serve(t *testing.T) net.Conn {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(echo), MaxHeaderBytes: 32 << 10}
	go func() { _ = server.Serve(Listener{l}) }()
	t.Cleanup(func() { _ = server.Close() })
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	return c
}

// TestRequests sends several FastCGI requests on one connection, and checks what the HTTP handler
// sees of each and what comes back.
func TestRequests(t *testing.T) {
	t.Parallel()
	c := serve(t)
	r := bufio.NewReader(c)
	const signed = "HTTP_AUTHORIZATION=AWS4-HMAC-SHA256 Credential=x, SignedHeaders=host;x-amz-meta-a_b, Signature=y"
	// Each case has the request's parameters in "list", the records of its body, and texts that the
	// reply must contain.
	for i, tc := range []struct {
		name string
		list []string
		body []string
		want []string
	}{
		{"GET", []string{"REQUEST_METHOD=GET", "REQUEST_URI=/a%2Fb//c?d=+", "HTTP_HOST=s3:80", "CONTENT_LENGTH=",
			"REMOTE_ADDR=198.51.100.1"}, nil,
			[]string{"Status: 200 OK\r\n", "GET /a%2Fb//c?d=+ host=s3:80 length=0 body=0 <nil>",
				`X-Forwarded-For=["198.51.100.1"] X-Forwarded-Proto=["http"]`}},
		{"PUT", []string{"REQUEST_METHOD=PUT", "REQUEST_URI=/k", "HTTP_HOST=x", "CONTENT_LENGTH=6", "CONTENT_TYPE=a/b",
			"HTTP_CONTENT_LENGTH=6", "HTTP_EXPECT=100-continue", "HTTP_CONNECTION=close",
			"HTTP_X_AMZ_META_A_B=1", signed,
			"HTTPS=on", "SSL_PROTOCOL=TLSv1.3", "HTTP_X_FORWARDED_FOR=192.0.2.1", "REMOTE_ADDR=198.51.100.1"},
			[]string{"abc", "def"}, []string{"length=6 body=6 <nil>", `X-Amz-Meta-A_b=["1"]`, `Content-Type=["a/b"]`,
				`X-Forwarded-For=["192.0.2.1" "198.51.100.1"] X-Forwarded-Proto=["https"]`,
				`X-Forwarded-Tls-Version=["TLSv1.3"]`}},
		{"without a length", []string{"REQUEST_METHOD=PUT", "REQUEST_URI=/k", "HTTP_HOST=x",
			"HTTP_TRANSFER_ENCODING=chunked", "HTTP_X_AMZ_META_A_B=1"}, []string{"abc", strings.Repeat("d", 60_000)},
			[]string{"length=-1 body=60003 <nil>", `X-Amz-Meta-A-B=["1"]`, `X-Forwarded-For=["unknown"]`}},
		{"HEAD", []string{"REQUEST_METHOD=HEAD", "REQUEST_URI=/k", "HTTP_HOST=x"}, nil, []string{"Content-Length: "}},
		{"large", []string{"REQUEST_METHOD=GET", "REQUEST_URI=/large", "HTTP_HOST=x"}, nil,
			[]string{strings.Repeat("x", 200_000)}},
		{"flush", []string{"REQUEST_METHOD=GET", "REQUEST_URI=/flush", "HTTP_HOST=x"}, nil, []string{`"http"] more`}},
		{"no commas", []string{"REQUEST_METHOD=PUT", "HTTP_HOST=x", "HTTP_X_AMZ_META_A_B=1", "REQUEST_URI=/k",
			"HTTP_AUTHORIZATION=AWS4-HMAC-SHA256 signedheaders=Host;X-Amz-Meta-A_b Signature=y"}, nil,
			[]string{`X-Amz-Meta-A_b=["1"]`}},
		{"presigned", []string{"REQUEST_METHOD=PUT", "HTTP_HOST=x", "HTTP_X_AMZ_META_A_B=1",
			"REQUEST_URI=/k?X-Amz-SignedHeaders=host%3Bx-amz-meta-a_b&x=y"}, nil, []string{`X-Amz-Meta-A_b=["1"]`}},
	} {
		if _, err := c.Write(ask(uint16(i+1), tc.list, tc.body...)); err != nil {
			t.Fatal(err)
		}
		got, status := answer(t, r)
		for _, want := range tc.want {
			if !strings.Contains(got, want) || status != requestComplete {
				t.Errorf("%s: got %.1000q, want %.100q", tc.name, got, want)
			}
		}
		// FastCGI replies have no Transfer-Encoding, and the reply to HEAD must end with its
		// headers.
		headHasBody := tc.name == "HEAD" && !strings.HasSuffix(got, "\r\n\r\n")
		if strings.Contains(got, "Transfer-Encoding") || headHasBody {
			t.Errorf("%s: got %.1000q", tc.name, got)
		}
	}
}

// TestProtocol checks that unknown roles, concurrent requests and management records get the
// replies that the specification asks for.
func TestProtocol(t *testing.T) {
	t.Parallel()
	c := serve(t)

	// In the expected texts, 10 and 11 are the record types getValuesResult and unknownType. The
	// numbers after "end" are the statuses unknownRole (3) and cannotMultiplex (1).
	for _, tc := range []struct {
		sent []byte
		want string
	}{
		{record(getValues, 0, pairs("FCGI_MPXS_CONNS=")), "10 \"\\x0f\\x01FCGI_MPXS_CONNS0\""},
		// The record type 77, which is "M" in the reply, does not exist.
		{record(77, 0, ""), "11 \"M\\x00\\x00\\x00\\x00\\x00\\x00\\x00\""},
		// The request asks for the role 2, which is not supported.
		{record(beginRequest, 1, "\x00\x02\x00\x00\x00\x00\x00\x00"), "end 3"},
		{append(record(beginRequest, 1, begin), record(beginRequest, 2, begin)...), "end 1"},
	} {
		if _, err := c.Write(tc.sent); err != nil {
			t.Fatal(err)
		}
		got, status := answer(t, c)
		if got == "" {
			got = fmt.Sprint("end ", status)
		}
		if got != tc.want {
			t.Errorf("got %s, want %s", got, tc.want)
		}
	}

	// The request with id 1 from the last case still runs. It has not asked to keep the connection,
	// which must be closed after the reply.
	rest := append(
		record(params, 1, pairs("REQUEST_METHOD=GET", "REQUEST_URI=/", "HTTP_HOST=x")),
		record(params, 1, "")...)
	if _, err := c.Write(append(rest, record(stdin, 1, "")...)); err != nil {
		t.Fatal(err)
	}
	if got, _ := answer(t, c); !strings.Contains(got, "200 OK") {
		t.Errorf("got %q", got)
	}
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the connection stays open: %v", err)
	}
}

// TestErrors checks that the web server gets a complete reply when a client makes a mistake.
// Otherwise the web server would consider the gateway broken, and send it nothing for some time.
func TestErrors(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		sent []byte
		want string
	}{
		"HEAD with a bad header": {ask(1, []string{"REQUEST_METHOD=HEAD", "REQUEST_URI=/k", "HTTP_HOST=x",
			"HTTP_A(B=1"}), "Status: 400 "},
		"HEAD with long headers": {ask(1, []string{"REQUEST_METHOD=HEAD", "REQUEST_URI=/k", "HTTP_HOST=x",
			"HTTP_A=" + strings.Repeat("a", 48<<10)}), "Status: 431 "},
		// The last two requests lack the empty record that ends a body.
		"a body that does not come": {bytes.TrimSuffix(ask(1, []string{"REQUEST_METHOD=PUT", "REQUEST_URI=/stall",
			"HTTP_HOST=x", "CONTENT_LENGTH=5"}), record(stdin, 1, "")), "i/o timeout"},
		"no chunked body": {bytes.TrimSuffix(ask(1, []string{"REQUEST_METHOD=PUT",
			"REQUEST_URI=/stall", "HTTP_HOST=x", "HTTP_TRANSFER_ENCODING=chunked"}), record(stdin, 1, "")),
			"i/o timeout"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := serve(t)
			if _, err := c.Write(tc.sent); err != nil {
				t.Fatal(err)
			}
			if got, status := answer(t, c); !strings.Contains(got, tc.want) || status != requestComplete {
				t.Errorf("got %.300q, want %q", got, tc.want)
			}
		})
	}
}

// TestCutReply checks that a reply that breaks off gets no endRequest record, and that the
// connection is reset.
func TestCutReply(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/cut", "/cut-without-length"} {
		c := serve(t)
		if _, err := c.Write(ask(1, []string{"REQUEST_METHOD=GET", "REQUEST_URI=" + path, "HTTP_HOST=x"})); err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(c)
		// The four bytes below begin the header of an endRequest record for request 1.
		if !errors.Is(err, syscall.ECONNRESET) ||
			bytes.Contains(got, []byte{version, endRequest, 0, 1}) {
			t.Errorf("%s: got %q, %v", path, got, err)
		}
	}
}

// TestUnreadReplies checks that the server closes the connection of a client that sends control
// records and does not read the replies.
func TestUnreadReplies(t *testing.T) {
	t.Parallel()
	c := serve(t)
	flood := bytes.Repeat(record(getValues, 0, pairs("FCGI_MAX_CONNS=", "FCGI_MAX_REQS=", "FCGI_MPXS_CONNS=")), 1000)
	for {
		if _, err := c.Write(flood); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal("the connection stays open")
		} else if err != nil {
			return
		}
	}
}

// TestPlain checks that a plain HTTP connection passes the Listener unchanged.
func TestPlain(t *testing.T) {
	t.Parallel()
	c := serve(t)
	fmt.Fprint(c, "GET /x HTTP/1.1\r\nHost: x\r\n\r\n")
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil || resp.StatusCode != 200 {
		t.Errorf("got %v, %v", resp, err)
	}
}

// input is a connection that reads from a buffer.
type input struct {
	net.Conn
	io.Reader
}

func (i input) Read(p []byte) (int, error)     { return i.Reader.Read(p) }
func (i input) Write(p []byte) (int, error)    { return len(p), nil }
func (input) SetWriteDeadline(time.Time) error { return nil }

// TestMalformed checks that nobody can hide a second request in a body or a parameter.
func TestMalformed(t *testing.T) {
	t.Parallel()
	get := []string{"REQUEST_METHOD=GET", "REQUEST_URI=/", "HTTP_HOST=x"}
	with := func(p ...string) []string { return append(p, get...) }
	for name, sent := range map[string][]byte{
		"a longer body than announced":  ask(1, with("CONTENT_LENGTH=2"), "abc"),
		"a shorter body than announced": ask(1, with("CONTENT_LENGTH=2"), "a"),
		"a negative length":             ask(1, with("CONTENT_LENGTH=-1")),
		"a line end in a value":         ask(1, with("HTTP_A=b\r\nc: d")),
		"a line end in a name":          ask(1, with("HTTP_A: b\r\nc=d")),
		"a space in the URI":            ask(1, []string{"REQUEST_METHOD=GET", "REQUEST_URI=/ HTTP/1.1"}),
		"no method":                     ask(1, get[1:]),
		"too many parameters": append(record(beginRequest, 1, begin),
			bytes.Repeat(record(params, 1, strings.Repeat("a", 60_000)), 3)...),
		"a body before the parameters": append(record(beginRequest, 1, begin), record(stdin, 1, "x")...),
		// The appended bytes are the header of a record with the version 2.
		"another version": append(record(beginRequest, 1, begin), 2, 0, 0, 0, 0, 0, 0, 0),
	} {
		got, err := io.ReadAll(&Conn{Conn: input{Reader: bytes.NewReader(sent)}})
		if err == nil {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

// FuzzRead checks that no sequence of records yields a second HTTP request before the first is
// answered.
func FuzzRead(f *testing.F) {
	get := []string{"REQUEST_METHOD=GET", "REQUEST_URI=/", "HTTP_HOST=x"}
	f.Add(ask(1, get), 3)
	f.Add(ask(1, append(get, "CONTENT_LENGTH=3"), "abc"), 100)
	f.Add(ask(1, append(get, "HTTP_X=y"), "abc", "d"), 1)
	f.Add(record(getValues, 0, pairs("FCGI_MAX_CONNS=")), 9)
	f.Fuzz(func(t *testing.T, sent []byte, size int) {
		if len(sent) == 0 || sent[0] != version {
			return
		}
		c := &Conn{Conn: input{Reader: bytes.NewReader(sent)}}
		var got []byte
		// The fuzzed number "size" is the size of each read, kept between 1 and 10,000 bytes.
		for p := make([]byte, max(1, min(size, 10_000))); ; {
			n, err := c.Read(p)
			got = append(got, p[:n]...)
			if err != nil {
				break
			}
		}
		r := bufio.NewReader(bytes.NewReader(got))
		for requests := 0; ; requests++ {
			req, err := http.ReadRequest(r)
			if err != nil {
				return
			}
			if requests > 0 {
				t.Fatalf("more than one request in %q", got)
			}
			if _, err := io.Copy(io.Discard, req.Body); err != nil {
				return
			}
		}
	})
}
