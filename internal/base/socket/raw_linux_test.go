//go:build !race

package socket

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestReadSendsTheRest: a reply that ends with WriteMore does not wait for the timer of the kernel.
func TestReadSendsTheRest(t *testing.T) {
	t.Parallel()
	c, _ := connect(t, "tcp")
	unsent := func() (n int) {
		var err error
		closed := c.raw.Control(func(fd uintptr) { n, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQNSD) })
		if closed != nil || err != nil {
			t.Fatal(closed, err)
		}
		return n
	}
	_ = c.SetReadDeadline(time.Unix(1, 0))
	for range 100 { // the timer may come first
		if _, err := c.WriteMore([]byte("reply")); err != nil {
			t.Fatal(err)
		}
		before := unsent()
		_, _ = c.Read(make([]byte, 1))
		if before > 0 && unsent() == 0 {
			return
		}
	}
	t.Error("the kernel keeps nothing back, or does so after a read")
}
