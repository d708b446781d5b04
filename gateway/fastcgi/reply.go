package fastcgi

import (
	"bytes"
	"io"
	"net"
	"strconv"
	"strings"
)

// reply translates the reply of the HTTP server. The server writes it correctly, so that unexpected
// bytes are bugs here.
type reply struct {
	state   int
	line    []byte      // the head, or the line of a chunk, as far as it was written
	left    int64       // bytes of the body or chunk that follow; -1 = until the connection is closed
	chunked bool        //
	close   bool        // the server closes the connection after this reply
	bufs    net.Buffers // of one Write
	headers []byte      // of the records in bufs
}

// States of a reply.
const (
	inHead = iota
	inBody
	inChunkLine
	inChunk
	inChunkEnd
	inTrailer
	complete // and the record endRequest waits for the end of the connection
)

// Write takes a part of an HTTP reply.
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

// take translates the next step of a reply, and returns its length.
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
	if c.head {
		// net/http sends a text with its own errors, such as 431. Then it closes the connection.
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
		if len(r.line) == 2 {
			c.end()
		}
	}
	r.line = r.line[:0]
	return nil
}

// takeHead translates the status and the headers of a reply.
func (c *Conn) takeHead(head string) {
	r := &c.reply
	status, rest, _ := strings.Cut(strings.TrimPrefix(head, "HTTP/1.1 "), "\r\n")
	if strings.HasPrefix(status, "1") {
		return // the web server has sent 100 Continue
	}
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
	case c.head || r.left == 0 || strings.HasPrefix(status, "204") || strings.HasPrefix(status, "304"):
		c.end()
	case r.chunked:
		r.state = inChunkLine
	default:
		r.state = inBody
	}
}

// emit sends bytes to the web server. They must not change before Write ends.
func (c *Conn) emit(b []byte) {
	for len(b) > 0 {
		n := min(len(b), maxContent)
		c.record(stdout, n)
		c.reply.bufs = append(c.reply.bufs, b[:n])
		b = b[n:]
	}
}

// record adds the header of a record.
func (c *Conn) record(kind byte, size int) {
	r := &c.reply
	at := len(r.headers)
	r.headers = appendHeader(r.headers, kind, c.request, size)
	r.bufs = append(r.bufs, r.headers[at:])
}

// requestEnded is the content of an endRequest.
var requestEnded = []byte{0, 0, 0, 0, requestComplete, 0, 0, 0}

// end ends the request. If the server closes the connection, finish does it later.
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

// finish sends the end of the request that waits for the end of the connection. During a Write
// there is none. When the reply has broken off, it lets Close reset the connection: nginx takes a
// normal end of the connection for the end of the reply.
//
// nginx must not send the next request to a connection that is about to end: a write would get 502.
// FastCGI has no record that says so. But nginx uses a connection again only if nothing follows the
// endRequest. So an empty record follows it, in the same write.
func (c *Conn) finish() {
	if c.protocol.Load() != translated || !c.mu.TryLock() {
		return
	}
	defer c.mu.Unlock()
	if c.request != 0 && (c.reply.state == complete || c.reply.state == inBody && c.reply.left < 0) {
		end := append(appendHeader(nil, endRequest, c.request, len(requestEnded)), requestEnded...)
		if c.keep {
			end = appendHeader(end, getValuesResult, 0, 0)
		}
		_, _ = c.Conn.Write(end) // the web server may have left
		c.request = 0
	} else if t, ok := c.Conn.(interface{ SetLinger(int) error }); ok && c.request != 0 {
		_ = t.SetLinger(0) // fails when the connection is closed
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

// Close closes the connection. A reply that is not complete stays so, and the web server notices
// that.
func (c *Conn) Close() error {
	c.finish()
	return c.Conn.Close()
}
