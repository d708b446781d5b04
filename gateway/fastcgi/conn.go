package fastcgi

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// Types of records.
const (
	beginRequest    = 1
	abortRequest    = 2
	endRequest      = 3
	params          = 4
	stdin           = 5
	stdout          = 6
	getValues       = 9
	getValuesResult = 10
	unknownType     = 11
)

const (
	version     = 1 // the first byte of each record
	headerBytes = 8
	maxContent  = 65535
	responder   = 1 // the only FastCGI role that is supported
	keepConn    = 1 // the flag of beginRequest that keeps the connection open

	// The protocol statuses of endRequest.
	requestComplete = 0
	cannotMultiplex = 1
	unknownRole     = 3
)

// maxParams bounds the parameters of a request. The HTTP server has a lower limit for headers, and
// answers 431 above it.
const maxParams = 128 << 10

// maxSmall bounds the size of control records, which are read in one piece.
const maxSmall = 1024

// These limits protect against a client that sends control records and does not read the replies.
// The replies to maxControls records are too small to fill the kernel's buffers, and a write that
// blocks anyway ends after controlTimeout.
const (
	maxControls    = 16 // the most control records between two requests
	controlTimeout = 10 * time.Second
)

var errMalformed = errors.New("malformed FastCGI record")

// Listener accepts connections that may speak FastCGI.
type Listener struct{ net.Listener }

// Accept returns the next connection. It does not wait for its first byte.
func (l Listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: c}, nil
}

// Conn is a connection that may speak FastCGI. Like other connections, it can be read and written
// at the same time.
type Conn struct {
	net.Conn
	// protocol is the constant "unknown" until the first byte arrives, and then "plain" for HTTP or
	// "translated" for FastCGI.
	protocol atomic.Int32

	// Only Read uses these.
	in      *bufio.Reader
	err     error  // the error that has ended the connection
	content int    // unread bytes of the current record
	padding int    // unread bytes of padding after the content
	inBody  bool   // the content belongs to the body, not to the parameters
	chunked bool   // the body has no known length
	left    int64  // bytes of the body that have not arrived, unless chunked
	params  []byte // the parameters of the current request, as far as they have arrived
	ready   bool   // all parameters have arrived
	out     []byte // bytes of the request, as HTTP, that the server has not read yet
	// begun is a request whose HTTP header is held back until the first record of its body arrives.
	begun    *request
	controls int // how many control records have come since the last request began

	// mu guards the three fields below. It also keeps Read and Write from interleaving the records
	// that they send.
	mu      sync.Mutex
	request uint16 // the id of the request that is being answered; 0 = none
	keep    bool   // the web server wants to use the connection again
	head    bool   // the request is HEAD

	reply reply // the state of the reply that is being sent; only the method Write uses it
}

// Values of Conn.protocol.
const (
	unknown    = iota
	plain      // the bytes pass unchanged
	translated // the connection speaks FastCGI
)

// NetConn returns the underlying connection, for code that needs the socket.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// Read returns the next bytes of an HTTP request, which it translates from FastCGI if needed.
//
// A deadline may interrupt Read at any point, and the next call resumes there. The server relies on
// that: it interrupts a running Read with a deadline when it has answered a request.
func (c *Conn) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	switch c.protocol.Load() {
	case plain:
		return c.Conn.Read(p)
	case unknown:
		// The first byte decides: a FastCGI record begins with its version.
		n, err := c.Conn.Read(p)
		if n == 0 {
			return 0, err
		}
		if p[0] != version {
			c.protocol.Store(plain)
			return n, err
		}
		// Keep the bytes that were just read, so that they are parsed as FastCGI too.
		c.in = bufio.NewReader(io.MultiReader(bytes.NewReader(bytes.Clone(p[:n])), c.Conn))
		c.protocol.Store(translated)
	}

	// Return translated bytes first, and then body bytes straight from the socket. If there are
	// neither, parse more input.
	for {
		if len(c.out) > 0 {
			n := copy(p, c.out)
			c.out = c.out[n:]
			return n, nil
		}
		if c.err != nil {
			return 0, c.err
		}
		if c.content > 0 && c.inBody {
			n, err := c.in.Read(p[:min(len(p), c.content)])
			c.content -= n
			if c.chunked && c.content == 0 {
				c.out = append(c.out[:0], "\r\n"...) // ends the HTTP chunk
			}
			return n, err
		}
		if err := c.next(); err != nil {
			// Every error but a timeout ends the connection.
			var timeout net.Error
			if !errors.As(err, &timeout) || !timeout.Timeout() {
				c.err = err
			}
			return 0, err
		}
	}
}

// next consumes one piece of input: parameters, padding, or the header of a record. It leaves the
// bytes of a body to Read.
func (c *Conn) next() error {
	// Collect what has arrived of a record with parameters. c.content is the number of its unread
	// bytes.
	if c.content > 0 {
		if len(c.params)+c.content > maxParams {
			return errMalformed
		}
		if _, err := c.in.Peek(1); err != nil {
			return err
		}
		b, _ := c.in.Peek(min(c.content, c.in.Buffered())) // cannot fail: the bytes are buffered
		c.params = append(c.params, b...)
		c.content -= len(b)
		_, err := c.in.Discard(len(b))
		return err
	}
	if c.padding > 0 {
		n, err := c.in.Discard(c.padding)
		c.padding -= n
		return err
	}

	// Only peek at the header, and discard it at the end, so that a timeout loses nothing.
	h, err := c.in.Peek(headerBytes)
	if err != nil {
		return err
	}
	if h[0] != version {
		return errMalformed
	}
	kind := h[1]
	id := binary.BigEndian.Uint16(h[2:])
	size := int(binary.BigEndian.Uint16(h[4:]))
	padding := int(h[6])
	isKnownKind := kind == params || kind == stdin || kind == abortRequest
	switch {
	case id == 0 || kind == beginRequest:
		// This is a control record. The id 0 means that it is about the connection.
		if size > maxSmall {
			return errMalformed
		}
		b, err := c.in.Peek(headerBytes + size)
		if err != nil {
			return err
		}
		err = c.control(kind, id, b[headerBytes:])
		_, _ = c.in.Discard(len(b)) // cannot fail: the bytes are buffered
		c.padding = padding
		return err
	case id != c.current() || !isKnownKind:
		// Skip the record, by counting its content as padding. It is of an unknown kind, or its
		// request was refused or has ended.
		c.padding = size + padding
	case kind == abortRequest:
		return io.EOF
	// c.ready is set once all parameters have arrived.
	case kind == params && !c.ready:
		if size == 0 { // an empty record ends the parameters
			if err := c.endParams(); err != nil {
				return err
			}
		}
		c.content = size
		c.padding = padding
		c.inBody = false
	case kind == params:
		return errMalformed
	default: // stdin, which has the body
		if err := c.beginBody(size); err != nil {
			return err
		}
		c.padding = padding
	}
	_, err = c.in.Discard(headerBytes)
	return err
}

// current returns the id of the running request.
func (c *Conn) current() uint16 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.request
}

// control handles a record that is about the connection, or begins a request.
func (c *Conn) control(kind byte, id uint16, content []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	// Only maxControls such records may come between two requests.
	c.controls++
	if c.controls > maxControls {
		return errMalformed
	}
	switch {
	case kind == getValues && id == 0:
		// Answer those of the known variables that the web server has asked for.
		var b []byte
		for _, v := range []struct{ name, value string }{
			{"FCGI_MAX_CONNS", "1024"}, {"FCGI_MAX_REQS", "1024"}, {"FCGI_MPXS_CONNS", "0"},
		} {
			if bytes.Contains(content, []byte(v.name)) {
				b = append(b, byte(len(v.name)), byte(len(v.value)))
				b = append(append(b, v.name...), v.value...)
			}
		}
		return c.send(getValuesResult, 0, b)
	case id == 0:
		// Any other record about the connection has an unknown type. The reply names that type,
		// followed by seven reserved bytes.
		return c.send(unknownType, 0, []byte{kind, 0, 0, 0, 0, 0, 0, 0})
	case len(content) != 8: // all other cases are about a beginRequest, which has 8 bytes
		return errMalformed
	case c.request != 0:
		// A request is running already. The fifth byte of an endRequest says why the new one is
		// refused.
		return c.send(endRequest, id, []byte{0, 0, 0, 0, cannotMultiplex, 0, 0, 0})
	case binary.BigEndian.Uint16(content) != responder:
		// The first two bytes of a beginRequest record name a role, and this one is not supported.
		return c.send(endRequest, id, []byte{0, 0, 0, 0, unknownRole, 0, 0, 0})
	}

	// Accept the request.
	c.request = id
	// A beginRequest has the role in its first two bytes, and the flags in the third.
	c.keep = content[2]&keepConn != 0
	c.params = make([]byte, 0, 2048)
	c.ready = false
	c.chunked = false
	c.left = 0
	c.begun = nil
	c.controls = 0
	return nil
}

// send sends a small record. The caller holds c.mu.
func (c *Conn) send(kind byte, id uint16, content []byte) error {
	if c.request == 0 { // during a request, the server's own deadlines apply
		if err := c.SetWriteDeadline(time.Now().Add(controlTimeout)); err != nil {
			return err
		}
		defer func() { _ = c.SetWriteDeadline(time.Time{}) }() // fails only on a closed connection
	}
	if _, err := c.Conn.Write(append(appendHeader(nil, kind, id, len(content)), content...)); err != nil {
		return fmt.Errorf("send a FastCGI record: %v", err) //nolint:errorlint // Read would take it for its own timeout
	}
	return nil
}

// appendHeader appends the header of a record with size bytes of content, and without padding.
func appendHeader(b []byte, kind byte, id uint16, size int) []byte {
	b = append(b, version, kind)
	b = binary.BigEndian.AppendUint16(b, id)
	b = binary.BigEndian.AppendUint16(b, uint16(size))
	// The last two bytes are the length of the padding, and a reserved byte.
	return append(b, 0, 0)
}

// beginBody begins a record of the body. Size 0 ends the body.
//
// A body must have exactly its announced length. The server would read any further bytes as another
// request.
func (c *Conn) beginBody(size int) (err error) {
	// The body must not begin before all parameters have arrived.
	if !c.ready {
		return errMalformed
	}

	// If the head of the request was held back (c.begun), it can go out, because this record shows
	// whether there is a body.
	if c.begun != nil {
		c.begun.chunked = size > 0
		c.sendHead(c.begun)
	}
	switch {
	case c.chunked:
		// Each record becomes an HTTP chunk, and the empty one becomes the last chunk.
		c.out = fmt.Appendf(c.out, "%x\r\n", size)
		if size == 0 {
			c.chunked = false
			c.out = append(c.out, "\r\n"...)
		}
	// c.left is the number of announced bytes that have not arrived yet.
	case int64(size) > c.left:
		return errMalformed
	case size == 0 && c.left > 0:
		return io.ErrUnexpectedEOF
	default:
		c.left -= int64(size)
	}
	// The next "size" bytes of the connection are the record's content, and belong to the body.
	c.content = size
	c.inBody = true
	return nil
}

// endParams turns the parameters into the head of an HTTP request. The server gets the head before
// the body arrives, so that it can answer a client that never sends the body. Web servers say
// whether there is a body, except for HTTP/2 without a length. In that case the head is kept back
// until the first record of the body shows whether the body is empty.
func (c *Conn) endParams() error {
	r, err := parseParams(c.params)
	if err != nil {
		return err
	}
	c.params = nil
	c.ready = true
	if r.length < 0 && !r.chunked {
		c.begun = r
		return nil
	}
	c.sendHead(r)
	return nil
}

// sendHead puts the head of the HTTP request into c.out for the server to read, and prepares for
// its body.
func (c *Conn) sendHead(r *request) {
	c.mu.Lock()
	keep := c.keep
	c.head = r.method == "HEAD"
	c.mu.Unlock()
	r.chunked = r.chunked && r.length < 0 // a body of known length needs no chunks
	// c.left counts the bytes that the body still lacks. It is 0 if no length was announced.
	c.left = max(r.length, 0)
	c.chunked = r.chunked
	c.out = r.append(c.out[:0], keep)
	c.begun = nil
}
