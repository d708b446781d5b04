// Package slowreader drops clients that do not read their replies, and no others.
//
// A deadline for each write cannot tell them apart. The kernel takes megabytes, and wakes a blocked
// writer only when a third of them has left: after more than a minute at 16 KiB a second. So a
// connection of this package tries a blocked write again at short intervals, and counts the bytes
// that the kernel takes. It lies below TLS, which cannot continue after a timeout.
//
// A client's kernel also reports progress in steps, of 100 KiB or more. So a client can save up
// time. Only the time in which a write waits is taken from it. Nor does a pause of this process
// use up a client's time for sending.
//
// The package runs no goroutines.
package slowreader

import (
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"ostor/internal/base/frames"
	"ostor/internal/base/socket"
)

// Limits say how slowly a client may read.
type Limits struct {
	Bytes int64         // so many bytes
	Time  time.Duration // earn so much time, which is also what a new connection has
	Most  time.Duration // that a client can save up
}

// triesPerTime is how often a blocked write is tried in Limits.Time.
const triesPerTime = 12

// Listener accepts connections whose writes fail with os.ErrDeadlineExceeded when the client has
// used up its time. Deadlines that their user sets hold as well.
type Listener struct {
	net.Listener
	Limits Limits
}

// Accept returns the next connection.
func (l Listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, small: socket.Wrap(c), limits: l.Limits, left: l.Limits.Time, accepted: time.Now()}, nil
}

type conn struct {
	net.Conn
	small    *socket.Conn // the same connection
	limits   Limits
	accepted time.Time

	writing sync.Mutex    // held during a write; before mu
	left    time.Duration // that writes may still wait

	mu       sync.Mutex
	deadline time.Time // of the user; zero = none
	nextTry  time.Time // when a blocked write wakes up
	readBy   time.Time // the user's deadline for reading; zero = none, or it has passed
}

func (c *conn) Write(p []byte) (int, error) {
	n, err := c.persist(func() (int64, error) {
		n, err := c.writeOnce(p)
		p = p[n:]
		return int64(n), err
	})
	return int(n), err
}

// httpBuffer is the size of the buffer of net/http. A reply that overflows it begins with a write
// of this size.
const httpBuffer = 4096

func (c *conn) writeOnce(p []byte) (int, error) {
	switch {
	case len(p) == httpBuffer:
		return c.small.WriteMore(p)
	case len(p) < frames.MinLent:
		return c.small.Write(p)
	}
	return frames.Write(c.Conn, p)
}

// WriteBuffers is Write for several buffers, with one system call.
func (c *conn) WriteBuffers(b net.Buffers) (int64, error) {
	return c.persist(func() (int64, error) { return b.WriteTo(c.Conn) })
}

// persist calls writeRest until it ends without a timeout, or the client's time is over.
func (c *conn) persist(writeRest func() (int64, error)) (total int64, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	interval := c.limits.Time / triesPerTime
	for {
		if c.left <= 0 {
			return total, os.ErrDeadlineExceeded
		}
		began := time.Now()
		c.wakeWithin(began, interval)
		n, err := writeRest()
		total += n
		waited := min(time.Since(began), interval) // the rest was a pause of this process
		earned := min(float64(n)/float64(c.limits.Bytes)*float64(c.limits.Time), float64(c.limits.Most))
		c.left = min(c.left-waited+time.Duration(earned), c.limits.Most)
		if !errors.Is(err, os.ErrDeadlineExceeded) || c.pastDeadline() {
			return total, err
		}
	}
}

// wakeWithin makes a blocked write return within an interval. Most calls set no deadline, because
// that takes a lock in the runtime.
func (c *conn) wakeWithin(now time.Time, interval time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.nextTry.After(now) {
		c.nextTry = now.Add(interval)
		_ = c.applyLocked() // it fails on a closed connection, and then the write fails too
	}
}

func (c *conn) pastDeadline() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.deadline.IsZero() && !time.Now().Before(c.deadline)
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t.Equal(c.deadline) {
		return nil
	}
	c.deadline = t
	return c.applyLocked()
}

func (c *conn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// applyLocked gives the socket the earlier one of the two times.
func (c *conn) applyLocked() error {
	if !c.deadline.IsZero() && c.deadline.Before(c.nextTry) {
		return c.Conn.SetWriteDeadline(c.deadline)
	}
	return c.Conn.SetWriteDeadline(c.nextTry)
}

// NetConn lets others find the socket.
func (c *conn) NetConn() net.Conn { return c.Conn }

// CloseWrite closes the sending side of a TCP connection. It does nothing to others.
func (c *conn) CloseWrite() error {
	if t, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return t.CloseWrite()
	}
	return nil
}

// SetLinger sets the linger time of a TCP connection. It does nothing to others.
func (c *conn) SetLinger(seconds int) error {
	if t, ok := c.Conn.(interface{ SetLinger(int) error }); ok {
		return t.SetLinger(seconds)
	}
	return nil
}
