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

func (l expectListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if _, encrypted := c.(*tls.Conn); err != nil || encrypted {
		return c, err
	}
	e := &expectConn{Conn: c}
	e.head.Store(true)
	return e, nil
}

// expectConn is a connection that knows whether it reads the head of a request. The head ends at an
// empty line, or when a handler starts: with pipelined requests, net/http may read a head before
// the connection was idle.
type expectConn struct {
	net.Conn
	head atomic.Bool
	text bool // whether the current line has any text; only Read uses it, while head is set
}

// NetConn returns the wrapped connection, so that other packages can reach the socket.
func (c *expectConn) NetConn() net.Conn { return c.Conn }

// beginHead notes that the next bytes of a connection begin a request.
func beginHead(c net.Conn) {
	if e, ok := c.(*expectConn); ok {
		e.text = false
		e.head.Store(true)
	}
}

// endHead notes that a connection has received the headers of a request.
func endHead(c net.Conn) {
	if e, ok := c.(*expectConn); ok {
		e.head.Store(false)
	}
}

func (c *expectConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && c.head.Load() {
		ignoreExpectation(p[:c.endOfHead(p[:n])])
	}
	return n, err
}

// endOfHead returns how many bytes of b belong to the head. Lines end with LF, with or without a
// CR, as in net/http. A read may end anywhere. The bytes after the head must not be changed. An
// empty line before a request counts as the end of its head, so an unknown Expect header after it
// gets a 417.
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

// ignoreExpectation renames the Expect headers other than 100-continue in a head, or in a part of
// one.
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
				copy(rest[1:], hiddenExpect)
			}
		}
		rest = rest[1:]
	}
}
