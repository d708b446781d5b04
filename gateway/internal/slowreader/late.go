package slowreader

import (
	"errors"
	"os"
	"time"
)

// lateAfter is the margin for a missed read deadline. If a read notices its deadline later than
// this, the process itself has caused the delay, and not the client.
const lateAfter = 100 * time.Millisecond

// Read gives the client a little more time, once, if the deadline passed while nobody was reading:
// the process was paused, or the handler waited for the mount. Go would otherwise fail the read
// although the client's bytes have long been in the kernel.
func (c *conn) Read(p []byte) (int, error) {
	n, err := c.small.Read(p)
	if n == 0 && errors.Is(err, os.ErrDeadlineExceeded) && c.excuse() {
		return c.small.Read(p)
	}
	return n, err
}

// excuse extends a read deadline that was noticed late, and reports whether it has. It never
// extends a deadline from before the connection was accepted, because such a deadline is set on
// purpose to abort a read.
func (c *conn) excuse() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	missed := c.readBy
	c.readBy = time.Time{} // excuse each deadline at most once

	// If the deadline is long past, give the client more time: a fraction of what it usually gets.
	if !missed.After(c.accepted) || time.Since(missed) < lateAfter {
		return false
	}
	return c.Conn.SetReadDeadline(time.Now().Add(c.limits.Time/triesPerTime)) == nil
}

// SetReadDeadline sets the deadline, and remembers it, so that Read can tell if it is noticed late.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readBy = t
	return c.Conn.SetReadDeadline(t)
}
