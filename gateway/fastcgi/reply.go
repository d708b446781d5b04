package fastcgi

import (
	"bytes"
	"io"
	"net"
	"strconv"
	"strings"
)

// reply is the state of the translation of the HTTP server's reply. The server writes valid HTTP,
// so unexpected bytes mean a bug in this package.
type reply struct {
	state int
	// line collects the HTTP header, or one line of the chunked encoding, until it is complete.
	line    []byte
	left    int64       // bytes of the body or chunk that follow; -1 = until the connection is closed
	chunked bool        // the body has chunks
	close   bool        // the server closes the connection after this reply
	bufs    net.Buffers // what the current Write will send
	headers []byte      // the headers of the records in bufs
}

// States of a reply.
const (
	inHead = iota
	inBody
	inChunkLine
	inChunk
	inChunkEnd
	inTrailer
	// In the state "complete" the reply has been sent, but its FastCGI record endRequest is held
	// back until the connection is closed.
	complete
)

// Write takes the next bytes of an HTTP reply, and sends them as FastCGI records if the connection
// needs that.
func (c *Conn) Write(p []byte) (int, error) {
	if c.protocol.Load() != translated {
		return c.Conn.Write(p)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r := &c.reply
	r.headers = r.headers[:0]
	r.bufs = r.bufs[:0]
	for rest := p; len(rest) > 0; {
		n, err := c.take(rest)
		if err != nil {
			return 0, err
		}
		rest = rest[n:]
	}
	if _, err := writeBuffers(c.Conn, r.bufs); err != nil {
		return 0, err
	}
	return len(p), nil
}

// writeBuffers writes with one system call, also to a connection that wraps a socket.
func writeBuffers(c net.Conn, b net.Buffers) (int64, error) {
	if w, ok := c.(interface {
		WriteBuffers(net.Buffers) (int64, error)
	}); ok {
		return w.WriteBuffers(b)
	}
	return b.WriteTo(c)
}

// take translates a line or a piece of the body from the start of p, and returns how many bytes it
// has used.
func (c *Conn) take(p []byte) (n int, err error) {
	r := &c.reply
	switch r.state {
	case inHead, inChunkLine, inChunkEnd, inTrailer:
		i := bytes.IndexByte(p, '\n')
		if i < 0 {
			r.line = append(r.line, p...)
			return len(p), nil
		}
		r.line = append(r.line, p[:i+1]...)
		return i + 1, c.takeLine()
	case inBody, inChunk:
		n = len(p)
		// r.left is negative if the length of the body is unknown.
		if r.left >= 0 {
			n = int(min(int64(n), r.left))
			r.left -= int64(n)
		}
		c.emit(p[:n])
		if r.left == 0 {
			if r.state == inChunk {
				r.state = inChunkEnd
			} else {
				c.end()
			}
		}
		return n, nil
	}

	// The reply is complete, but the server writes more.
	if c.head {
		// Discard the body of a reply to HEAD. net/http sends one with its own errors, such as 431,
		// and then closes the connection.
		return len(p), nil
	}
	return 0, io.ErrShortWrite // the reply is longer than it said
}

// takeLine handles a complete line outside of the body.
func (c *Conn) takeLine() error {
	r := &c.reply
	switch r.state {
	case inHead:
		if bytes.HasSuffix(r.line, []byte("\r\n\r\n")) {
			c.takeHead(string(r.line))
			r.line = r.line[:0]
		}
		return nil
	case inChunkLine:
		size, err := strconv.ParseInt(strings.TrimSpace(string(r.line)), 16, 64)
		if err != nil {
			return err
		}
		r.left = size
		r.state = inChunk
		if size == 0 {
			r.state = inTrailer
		}
	case inChunkEnd:
		r.state = inChunkLine
	case inTrailer: // FastCGI has no trailers
		if len(r.line) == 2 { // an empty line, just CRLF, ends the reply
			c.end()
		}
	}
	r.line = r.line[:0]
	return nil
}

// takeHead translates the status and the headers of a reply.
func (c *Conn) takeHead(head string) {
	r := &c.reply
	// The variable "status" is the code with its text, such as "200 OK".
	status, rest, _ := strings.Cut(strings.TrimPrefix(head, "HTTP/1.1 "), "\r\n")
	if strings.HasPrefix(status, "1") {
		return // drop a 1xx reply: the web server has sent its own 100 Continue
	}

	// Copy the headers, except those about the HTTP connection, and learn from them how the body
	// ends. r.left is the length of the body, or -1 if that is unknown. c.keep says that the web
	// server wants to use the connection again.
	out := append(make([]byte, 0, len(head)+16), "Status: "+status+"\r\n"...)
	r.left = -1
	r.chunked = false
	r.close = !c.keep
	for line := range strings.SplitSeq(strings.TrimSuffix(rest, "\r\n\r\n"), "\r\n") {
		name, value, _ := strings.Cut(line, ": ")
		switch strings.ToLower(name) {
		case "connection":
			r.close = r.close || value == "close"
			continue
		case "transfer-encoding":
			r.chunked = true
			continue
		case "content-length":
			r.left, _ = strconv.ParseInt(value, 10, 64)
		}
		out = append(append(out, line...), "\r\n"...)
	}
	c.emit(append(out, "\r\n"...))
	switch {
	// These replies have no body, so they end with their headers. c.head is set for a HEAD request.
	case c.head || r.left == 0 || strings.HasPrefix(status, "204") || strings.HasPrefix(status, "304"):
		c.end()
	case r.chunked:
		r.state = inChunkLine
	default:
		r.state = inBody
	}
}

// emit adds b to what the current Write sends to the web server, as stdout records. b must not
// change before that Write ends.
func (c *Conn) emit(b []byte) {
	for len(b) > 0 {
		n := min(len(b), maxContent)
		c.record(stdout, n)
		c.reply.bufs = append(c.reply.bufs, b[:n])
		b = b[n:]
	}
}

// record adds the header of a record to what the current Write sends. The caller adds its size
// bytes of content.
func (c *Conn) record(kind byte, size int) {
	r := &c.reply
	at := len(r.headers)
	r.headers = appendHeader(r.headers, kind, c.request, size)
	r.bufs = append(r.bufs, r.headers[at:])
}

// requestEnded is the content of an endRequest.
var requestEnded = []byte{0, 0, 0, 0, requestComplete, 0, 0, 0}

// end marks the reply as complete, and adds the endRequest record to the current Write. If the
// server is about to close the connection, the method "finish" sends that record instead.
func (c *Conn) end() {
	r := &c.reply
	r.state = complete
	if r.close {
		return
	}
	c.record(endRequest, len(requestEnded))
	r.bufs = append(r.bufs, requestEnded)
	c.request = 0
	r.state = inHead
}

// finish runs when the connection is closed, and sends the endRequest that end has held back. It
// does nothing during a Write. If the reply has broken off, finish makes Close reset the
// connection, because nginx would take a normal close for the end of the reply.
//
// nginx must not send the next request to a connection that is about to end: a request that writes
// would get 502. FastCGI has no record that announces the end of a connection. But nginx uses a
// connection again only if nothing follows the endRequest. So an empty record follows it, in the
// same write.
func (c *Conn) finish() {
	// Only a connection that speaks FastCGI is "translated". A running Write holds c.mu.
	if c.protocol.Load() != translated || !c.mu.TryLock() {
		return
	}
	defer c.mu.Unlock()
	// A body without a length, for which the field "left" is negative, ends when the connection is
	// closed.
	endsWithClose := c.reply.state == inBody && c.reply.left < 0
	isComplete := c.reply.state == complete || endsWithClose
	if c.request != 0 && isComplete {
		end := append(appendHeader(nil, endRequest, c.request, len(requestEnded)), requestEnded...)
		if c.keep {
			// This empty record keeps nginx from using the connection again.
			end = appendHeader(end, getValuesResult, 0, 0)
		}
		_, _ = c.Conn.Write(end) // the web server may have left
		c.request = 0
	} else if t, ok := c.Conn.(interface{ SetLinger(int) error }); ok && c.request != 0 {
		_ = t.SetLinger(0) // makes Close reset; fails only if already closed
	}
}

// CloseWrite ends the reply. It lets net/http close a connection without a reset.
func (c *Conn) CloseWrite() error {
	c.finish()
	if t, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return t.CloseWrite()
	}
	return nil
}

// Close closes the connection. After an incomplete reply it resets the connection, so that the web
// server notices.
func (c *Conn) Close() error {
	c.finish()
	return c.Conn.Close()
}
