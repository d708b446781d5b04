package rpc

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ostor/internal/base/checksum"
	"ostor/internal/base/frames"
	"ostor/internal/base/sendbuffer"
	"ostor/internal/base/socket"
)

const (
	readBufferBytes  = 16 << 10
	writeBufferBytes = 32 << 10  // frames are collected up to this size and written together
	dataBytes        = 256 << 10 // the size of a data message. Smaller messages cost large GETs more CPU time
	keepBytes        = 64 << 10  // an idle connection keeps its message buffers only up to this size
	deadlineSlack    = 5 * time.Second
)

// conn reads and writes the frames of one connection. One goroutine uses it at a time.
type conn struct {
	nc net.Conn
	// rw is the connection for reads and plain writes. It is nc, which package socket wraps if it
	// is a unix socket.
	rw     net.Conn
	tls    bool
	below  *socket.Conn    // the connection below TLS; nil without TLS, or if it has another type
	unix   *net.UnixConn   // nc with its concrete type; nil unless it is a unix socket
	plain  bool            // payloads need no checksum, because this is a unix socket or TLS
	raw    syscall.RawConn // lets pending poll the socket; nil if there is no socket
	br     *bufio.Reader
	wbuf   *[writeBufferBytes]byte // the write buffer, from a pool; nil while nothing is buffered
	wlen   int
	failed error     // the error of the write that failed; nothing is sent after it
	vec    [2][]byte // the array behind vecs, so that a vectored write allocates nothing
	vecs   net.Buffers
	readBy time.Time // the read deadline that is set on nc
	sendBy time.Time // the write deadline that is set on nc
	poll   []unix.PollFd
	peek   func(fd uintptr) // polls the socket, and stores in ready whether a read would return at once
	ready  bool
}

// pendingReporter is a connection of a simulated network. It has no socket to poll, so it reports
// itself whether there is something to read.
type pendingReporter interface{ Pending() bool }

var writeBuffers = sync.Pool{New: func() any { return new([writeBufferBytes]byte) }}

// newConn prepares nc for reading and writing frames.
func newConn(nc net.Conn) *conn {
	c := &conn{nc: nc, rw: nc, poll: make([]unix.PollFd, 1)}
	switch t := nc.(type) {
	case *tls.Conn:
		c.tls = true
		c.plain = true
		c.below, _ = t.NetConn().(*socket.Conn)
	case *net.UnixConn:
		c.rw = socket.Wrap(nc)
		c.unix = t
		c.plain = true
	}
	c.br = bufio.NewReaderSize(c.rw, readBufferBytes)

	// Prepare what the method pending needs to poll the socket without an allocation.
	if s := sendbuffer.Socket(nc); s != nil {
		if raw, err := s.SyscallConn(); err == nil {
			c.raw = raw
		}
	}
	c.peek = func(fd uintptr) {
		c.poll[0] = unix.PollFd{Fd: int32(fd), Events: unix.POLLIN} // POLLIN also reports the end of the stream
		n, err := unix.Poll(c.poll, 0 /* timeout */)
		c.ready = err == nil && n > 0
	}
	return c
}

// pending reports whether there is something to read, or the end of the stream. It does not wait.
func (c *conn) pending() bool {
	if c.br.Buffered() > 0 {
		return true
	}
	if p, ok := c.nc.(pendingReporter); ok {
		return p.Pending()
	}
	if c.raw == nil {
		return false
	}
	c.ready = false
	if err := c.raw.Control(c.peek); err != nil {
		return true // the connection is closed
	}
	return c.ready
}

// readWithin sets the deadline of the next reads to between d and d + slack(d).
func (c *conn) readWithin(d time.Duration) {
	if now := time.Now(); c.readBy.Before(now.Add(d)) || c.readBy.After(now.Add(d+slack(d))) {
		c.readBy = now.Add(d + slack(d))
		_ = c.nc.SetReadDeadline(c.readBy) // it fails only on a closed connection, and then the read fails too
	}
}

// readRest sets the read deadline for the payload of a frame, unless the payload is in the buffer
// already.
func (c *conn) readRest(h header, d time.Duration) {
	if c.br.Buffered() < int(h.length) {
		c.readWithin(d)
	}
}

// sendWithin sets the deadline of the next writes to between d and d + slack(d).
func (c *conn) sendWithin(d time.Duration) {
	if now := time.Now(); c.sendBy.Before(now.Add(d)) || c.sendBy.After(now.Add(d+slack(d))) {
		c.sendBy = now.Add(d + slack(d))
		_ = c.nc.SetWriteDeadline(c.sendBy)
	}
}

// slack returns how much later than requested a timeout of d may expire. This tolerance saves
// setting the deadline for every frame.
func slack(d time.Duration) time.Duration { return min(max(d, 0)/8, deadlineSlack) }

// send adds a frame to the write buffer, and writes the buffer when it is full. The frame's payload
// consists of two slices: a short prefix, and then payload. send keeps no reference to payload.
func (c *conn) send(h header, prefix, payload []byte) error {
	if err := c.begin(h, prefix, payload); err != nil {
		return err
	}
	if len(payload) <= writeBufferBytes-c.wlen {
		c.wlen += copy(c.wbuf[c.wlen:], payload)
		return nil
	}
	return c.writeOut(payload)
}

// lend sends a frame on a unix socket without copying its payload: the kernel may refer to the
// pages of payload until the peer has read them. Buffered frames are sent first.
func (c *conn) lend(h header, payload []byte) error {
	if c.failed != nil {
		return c.failed
	}
	if err := c.begin(h, nil, payload); err != nil {
		return err
	}
	c.failed = frames.Lend(c.unix, c.wbuf[:c.wlen], payload)
	c.dropBuffer()
	return c.failed
}

// begin starts a frame whose payload consists of prefix and payload. It adds the header and prefix
// to the write buffer. The caller sends payload itself.
func (c *conn) begin(h header, prefix, payload []byte) error {
	h.length = uint32(len(prefix) + len(payload))
	// A "plain" connection is a unix socket or uses TLS, so its payloads need no checksum.
	if !c.plain && h.length > 0 {
		h.flags |= flagPayloadCRC
	}
	// Make room for the header and the prefix in the write buffer c.wbuf, of which c.wlen bytes are
	// used.
	if c.wbuf != nil && c.wlen+headerBytes+len(prefix) > writeBufferBytes {
		if err := c.flush(); err != nil {
			return err
		}
	}
	if c.wbuf == nil {
		c.wbuf = writeBuffers.Get().(*[writeBufferBytes]byte)
	}
	b := (*[headerBytes]byte)(c.wbuf[c.wlen:])
	h.put(b)
	// put has stored the checksum of the header at offset 12. Extend it over the payload.
	if h.flags&flagPayloadCRC != 0 {
		binary.LittleEndian.PutUint32(b[12:], checksum.Update(checksum.Update(h.crc, prefix), payload))
	}
	c.wlen += headerBytes
	c.wlen += copy(c.wbuf[c.wlen:], prefix)
	return nil
}

// flush writes the buffer.
func (c *conn) flush() error { return c.writeOut(nil) }

// writeOut writes the buffer and then payload, in one system call if possible. After an error it
// writes nothing more: the peer may have received a part of a frame, and would take the next bytes
// for the rest.
func (c *conn) writeOut(payload []byte) (err error) {
	if c.failed != nil {
		return c.failed
	}
	defer func() { c.failed = err }()
	if c.wbuf == nil {
		return nil
	}
	switch {
	case len(payload) == 0:
		_, err = c.rw.Write(c.wbuf[:c.wlen])
	case c.tls:
		// TLS splits the buffer and the payload into several writes. Tell the underlying socket how
		// many bytes are coming.
		if c.below != nil {
			c.below.Expect(c.wlen + len(payload))
		}
		_, err = c.nc.Write(c.wbuf[:c.wlen])
		if err == nil {
			_, err = c.nc.Write(payload)
		}
	default:
		// Write both slices with one writev, and keep no reference to them.
		c.vec = [2][]byte{c.wbuf[:c.wlen], payload}
		c.vecs = c.vec[:]
		_, err = c.vecs.WriteTo(c.nc)
		c.vec = [2][]byte{}
		c.vecs = nil
	}
	c.dropBuffer()
	return err
}

// dropBuffer returns the write buffer to the pool.
func (c *conn) dropBuffer() {
	writeBuffers.Put(c.wbuf)
	c.wbuf = nil
	c.wlen = 0
}

// receive reads the header of the next frame. sum is the checksum of that header, which the reader
// of the payload continues. receive returns io.EOF only if the stream ends between two frames.
func (c *conn) receive() (h header, sum uint32, err error) {
	b, err := c.br.Peek(headerBytes)
	if err != nil {
		if errors.Is(err, io.EOF) && len(b) > 0 {
			err = io.ErrUnexpectedEOF
		}
		return h, 0, err
	}
	h, sum, err = decodeHeader((*[headerBytes]byte)(b))
	if err != nil {
		return h, 0, err
	}
	_, _ = c.br.Discard(headerBytes) // cannot fail after Peek
	return h, sum, nil
}

// payload appends the payload of the frame with header h to dst. sum is the result of receive.
func (c *conn) payload(dst []byte, h header, sum uint32) ([]byte, error) {
	n := int(h.length)
	have := len(dst)
	if cap(dst)-have < n {
		const minCapacity = 512
		grown := make([]byte, have, max(have+n, 2*cap(dst), minCapacity))
		copy(grown, dst)
		dst = grown
	}
	dst = dst[:have+n]
	if _, err := io.ReadFull(c.br, dst[have:]); err != nil {
		return dst[:have], truncated(err)
	}
	if h.flags&flagPayloadCRC != 0 && checksum.Update(sum, dst[have:]) != h.crc {
		return dst[:have], frameError("wrong checksum")
	}
	return dst, nil
}

// message appends to dst the payload of a message whose first frame has header h. A message has one
// or more frames of the same type. sum is the result of receive.
func (c *conn) message(dst []byte, h header, sum uint32) ([]byte, error) {
	for {
		var err error
		dst, err = c.payload(dst, h, sum)
		if err != nil {
			return dst, err
		}
		if h.flags&flagMore == 0 {
			return dst, nil
		}
		kind := h.kind
		h, sum, err = c.receive()
		if err != nil {
			return dst, truncated(err)
		}
		if h.kind != kind || len(dst)+int(h.length) > MaxMessageBytes {
			return dst, frameError("a message that is incomplete, or longer than %d bytes", MaxMessageBytes)
		}
	}
}

// sendMessage sends the bytes of first, followed by those of b, as a message of one or more frames.
func (c *conn) sendMessage(h header, first, b []byte) error {
	for len(first)+len(b) > MaxFrameBytes {
		n := MaxFrameBytes - len(first)
		more := h
		more.flags |= flagMore
		if err := c.send(more, first, b[:n]); err != nil {
			return err
		}
		first = nil
		b = b[n:]
	}
	return c.send(h, first, b)
}

// truncated turns io.EOF into io.ErrUnexpectedEOF, for reads that must not meet the end of the
// stream.
func truncated(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// timedOut reports whether err is a timeout of the connection.
func timedOut(err error) bool { return errors.Is(err, os.ErrDeadlineExceeded) }

// close closes the connection, and returns its write buffer to the pool.
func (c *conn) close() {
	_ = c.nc.Close()
	if c.wbuf != nil {
		c.dropBuffer()
	}
}
