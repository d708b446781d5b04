//go:build !race

package socket

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// TestReadSendsTheRest checks that a Read flushes the bytes of WriteMore, so that a reply does not
// wait for the kernel's timer.
func TestReadSendsTheRest(t *testing.T) {
	t.Parallel()
	c, _ := connect(t, "tcp")
	// unsent returns how many bytes the kernel is holding back.
	unsent := func() (n int) {
		var err error
		controlErr := c.raw.Control(func(fd uintptr) { n, err = unix.IoctlGetInt(int(fd), unix.SIOCOUTQNSD) })
		if controlErr != nil || err != nil {
			t.Fatal(controlErr, err)
		}
		return n
	}
	_ = c.SetReadDeadline(time.Unix(1, 0)) // a deadline in the past makes Read return at once
	// Try many times, because the kernel's timer may send the bytes before the test sees them.
	for range 100 {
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
