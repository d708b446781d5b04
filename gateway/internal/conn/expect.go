package conn

import (
	"bytes"
	"crypto/tls"
	"net"
	"net/http"
	"sync/atomic"
)

// S3 ignores Expect headers other than 100-continue. net/http answers them with 417, which RFC
// 9110, 10.1.1, permits. So a connection renames such a header, with the same length, before
// net/http reads it. It misses a header name that is split between two reads. Such a request gets
// the 417.

// expectListener accepts connections that hide unknown Expect headers. It does not wrap TLS
// connections, because net/http must see their type, and their bytes are encrypted.
type expectListener struct{ net.Listener }

// Accept returns the next connection. Unless that connection uses TLS, it hides unknown Expect
// headers, beginning with those of its first request.
func (l expectListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if _, encrypted := c.(*tls.Conn); err != nil || encrypted {
		return c, err
	}
	e := &expectConn{Conn: c}
	e.head.Store(true)
	return e, nil
}

// expectConn is a connection that knows whether it is reading a request's head, that is, the
// request line and the headers. The head ends at an empty line. It also ends when a handler starts,
// because with pipelined requests net/http may have read the head already, before the connection
// became idle.
type expectConn struct {
	net.Conn
	head atomic.Bool // set while the request line and the headers are being read
	text bool        // whether the current line of the headers has any text so far
}

// NetConn returns the wrapped connection, so that other packages can reach the socket.
func (c *expectConn) NetConn() net.Conn { return c.Conn }

// beginHead records that the next bytes of a connection are the request line and headers of a new
// request.
func beginHead(c net.Conn) {
	if e, ok := c.(*expectConn); ok {
		e.text = false
		e.head.Store(true)
	}
}

// endHead records that a connection has received the headers of a request.
func endHead(c net.Conn) {
	if e, ok := c.(*expectConn); ok {
		e.head.Store(false)
	}
}

// Read reads from the connection. If the bytes belong to the headers of a request, it renames
// unknown Expect headers in place.
func (c *expectConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.head.Load() {
		headerBytes := c.endOfHead(p[:n])
		ignoreExpectation(p[:headerBytes])
	}
	return n, err
}

// endOfHead returns how many bytes of b belong to the request line and headers, which end with an
// empty line. It clears c.head when it finds that line. As in net/http, a line ends with LF, with
// or without a CR. A line may span several calls.
//
// An empty line before a request also counts as the end of the headers. So an unknown Expect header
// in such a request is not hidden, and gets a 417.
func (c *expectConn) endOfHead(b []byte) int {
	for at := 0; ; {
		line, _, ended := bytes.Cut(b[at:], []byte("\n"))
		if len(line) > 0 && string(line) != "\r" {
			c.text = true
		}
		if !ended {
			return len(b)
		}
		at += len(line) + 1
		// The line is complete. If it has no text, it ends the headers.
		if !c.text {
			c.head.Store(false)
			return at
		}
		c.text = false
	}
}

// CloseWrite lets net/http close a connection without a reset, which could destroy the reply on its
// way to the client.
func (c *expectConn) CloseWrite() error {
	if t, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return t.CloseWrite()
	}
	return nil
}

// hiddenExpect is the name under which an unknown Expect header is hidden from net/http. It is as
// long as "Expect", and is in canonical form.
const hiddenExpect = "X-Pect"

// restoreExpectation gives a hidden Expect header its name back, because the request's signature
// may cover it.
func restoreExpectation(h http.Header) {
	if v, ok := h[hiddenExpect]; ok {
		delete(h, hiddenExpect)
		h["Expect"] = v
	}
}

// ignoreExpectation renames each Expect header other than 100-continue to hiddenExpect, in place.
// head is the raw text of a request's headers, or a part of that text.
func ignoreExpectation(head []byte) {
	const name = "\nexpect:"
	for rest := head; ; {
		i := bytes.IndexByte(rest, '\n')
		if i < 0 || len(rest)-i < len(name) {
			return
		}
		rest = rest[i:]
		if bytes.EqualFold(rest[:len(name)], []byte(name)) {
			value, _, _ := bytes.Cut(rest[len(name):], []byte("\n"))
			if !bytes.EqualFold(bytes.TrimSpace(value), []byte("100-continue")) {
				copy(rest[1:], hiddenExpect) // rest[0] is the newline before the name
			}
		}
		rest = rest[1:]
	}
}
