// Package slowreader drops clients that do not read their replies, but keeps clients that only read
// slowly.
//
// A deadline for each write cannot tell the two apart. The kernel buffers megabytes, and wakes a
// blocked writer only when a third of them has left: after more than a minute at 16 KiB a second.
// So a connection of this package retries a blocked write at short intervals, and counts the bytes
// that the kernel takes. The connection lies below TLS, because TLS cannot continue after a
// timeout.
//
// Each client has a credit of time. Bytes that it reads add to the credit, and time in which a
// write is blocked is taken from it. A client can save up credit, because its kernel reports
// progress only in steps of 100 KiB or more. A pause of this process counts neither against this
// credit, nor against a client's time for sending its request.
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

// Limits say how slowly a client may read. For each Bytes that it reads, it may block writes for
// Time.
type Limits struct {
	Bytes int64
	Time  time.Duration // Time is also the credit with which a new connection starts.
	Most  time.Duration // the largest credit that a client can save up
}

// triesPerTime is how often a blocked write is tried in Limits.Time.
const triesPerTime = 12

// Listener accepts connections whose writes fail with os.ErrDeadlineExceeded when the client has
// used up its credit of time. Deadlines that the caller sets on a connection apply as well.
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
	small    *socket.Conn // wraps the same connection; used for reads and small writes
	limits   Limits
	accepted time.Time

	writing sync.Mutex    // held during a write; taken before mu
	left    time.Duration // the client's credit: how long writes may still be blocked

	mu       sync.Mutex
	deadline time.Time // the caller's write deadline; zero if there is none
	nextTry  time.Time // when a blocked write wakes up
	readBy   time.Time // the caller's read deadline; zero if there is none, or a read has missed it
}

// Write writes p. It keeps trying as long as the client reads fast enough (see Limits).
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

// writeOnce makes one attempt to write p, in the way that is cheapest for its size.
func (c *conn) writeOnce(p []byte) (int, error) {
	switch {
	case len(p) == httpBuffer:
		// More of the reply probably follows, so the kernel may wait for it.
		return c.small.WriteMore(p)
	case len(p) < frames.MinLent:
		return c.small.Write(p)
	}
	// A large write may lend its pages to the socket, which saves a copy.
	return frames.Write(c.Conn, p)
}

// WriteBuffers is Write for several buffers, with one system call.
func (c *conn) WriteBuffers(b net.Buffers) (int64, error) {
	return c.persist(func() (int64, error) { return b.WriteTo(c.Conn) })
}

// persist calls writeRest again whenever it times out, until the caller's deadline has passed or
// the client has used up its credit. The credit, c.left, is the time for which the client may still
// block writes. Each byte that the client takes adds to it.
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

		// Update the client's credit. A write wakes up within interval, so any longer time was a
		// pause of this process, and is not charged.
		waited := min(time.Since(began), interval)
		earned := min(float64(n)/float64(c.limits.Bytes)*float64(c.limits.Time), float64(c.limits.Most))
		c.left = min(c.left-waited+time.Duration(earned), c.limits.Most)
		if !errors.Is(err, os.ErrDeadlineExceeded) || c.pastDeadline() {
			return total, err
		}
	}
}

// wakeWithin makes sure that a blocked write returns within interval. It sets a new deadline only
// if the last one has passed, because setting one takes a lock in the runtime.
func (c *conn) wakeWithin(now time.Time, interval time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.nextTry.After(now) {
		c.nextTry = now.Add(interval)
		_ = c.applyLocked() // it fails on a closed connection, and then the write fails too
	}
}

// pastDeadline reports whether the write deadline that the caller has set has passed.
func (c *conn) pastDeadline() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.deadline.IsZero() && !time.Now().Before(c.deadline)
}

// SetWriteDeadline sets the caller's deadline, which applies in addition to the limits for slow
// clients.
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

// applyLocked sets the socket's write deadline to the earlier of c.deadline and c.nextTry.
func (c *conn) applyLocked() error {
	if !c.deadline.IsZero() && c.deadline.Before(c.nextTry) {
		return c.Conn.SetWriteDeadline(c.deadline)
	}
	return c.Conn.SetWriteDeadline(c.nextTry)
}

// NetConn returns the wrapped connection, so that other packages can reach the socket.
func (c *conn) NetConn() net.Conn { return c.Conn }

// CloseWrite closes the sending side of a TCP connection. For other kinds of connections it does
// nothing.
func (c *conn) CloseWrite() error {
	if t, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return t.CloseWrite()
	}
	return nil
}

// SetLinger sets the linger time of a TCP connection. For other kinds of connections it does
// nothing.
func (c *conn) SetLinger(seconds int) error {
	if t, ok := c.Conn.(interface{ SetLinger(int) error }); ok {
		return t.SetLinger(seconds)
	}
	return nil
}
