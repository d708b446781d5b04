package socket

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"ostor/internal/testkit/shortdir"
)

// connect returns both ends of a connection of the kind "tcp", "unix" or "pipe". Only the first end
// is wrapped in a Conn.
func connect(t *testing.T, network string) (*Conn, net.Conn) {
	t.Helper()
	if network == "pipe" {
		a, b := net.Pipe()
		return Wrap(a), b
	}
	address := map[string]string{"tcp": "127.0.0.1:0", "unix": filepath.Join(shortdir.New(t), "s")}[network]
	l, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	peer, err := net.Dial(network, l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.Close()
		_ = peer.Close()
	})
	return Wrap(c), peer
}

// TestEcho sends more bytes than the kernel can buffer, in pieces of all sizes, and checks that the
// peer's echo is the same.
func TestEcho(t *testing.T) {
	t.Parallel()
	want := make([]byte, 16<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	for _, network := range []string{"tcp", "unix", "pipe"} {
		c, peer := connect(t, network)
		// The peer echoes all bytes. The struct hides ReadFrom, so that it does plain reads and
		// writes.
		go func() {
			defer peer.Close()
			_, _ = io.CopyN(struct{ io.Writer }{peer}, peer, int64(len(want)))
		}()

		// The pieces grow from one byte to 1 MiB, and then start small again. Every third goes
		// through WriteMore.
		sent := make(chan error, 1)
		go func() {
			var err error
			for i, rest := 0, want; len(rest) > 0 && err == nil; i++ {
				write := c.Write
				n := min(len(rest), 1<<(i%21)+i)
				if i%3 == 0 {
					write = c.WriteMore
				}
				n, err = write(rest[:n])
				rest = rest[n:]
			}
			sent <- err
		}()
		got, err := io.ReadAll(c)
		err = errors.Join(err, <-sent)
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %d bytes and %v, want %d others", network, len(got), err, len(want))
		}
	}
}

// TestErrors checks that errors have the same type and operation as those of package net, because
// callers such as net/http inspect them.
func TestErrors(t *testing.T) {
	t.Parallel()
	// want checks that err is a net.OpError of the operation op, and wraps cause.
	want := func(op string, cause, err error) {
		t.Helper()
		if e, ok := errors.AsType[*net.OpError](err); !ok || e.Op != op || !errors.Is(err, cause) {
			t.Errorf("got %v, want %s: %v", err, op, cause)
		}
	}
	c, peer := connect(t, "tcp")
	b := make([]byte, 50_000)
	_ = c.SetDeadline(time.Now().Add(50 * time.Millisecond))
	_, err := c.Read(b)
	want("read", os.ErrDeadlineExceeded, err)

	// Write until the buffers are full and the deadline passes. All counted bytes must arrive.
	_ = c.SetDeadline(time.Now().Add(200 * time.Millisecond))
	written := 0
	for err = nil; err == nil; {
		var n int
		n, err = c.Write(b)
		written += n
	}
	want("write", os.ErrDeadlineExceeded, err)
	_ = c.SetDeadline(time.Time{})
	if _, err := io.CopyN(io.Discard, peer, int64(written)); err != nil {
		t.Errorf("%d bytes were counted, and did not arrive: %v", written, err)
	}

	// A close without lingering resets the connection.
	_ = peer.(*net.TCPConn).SetLinger(0)
	_ = peer.Close()
	_, err = c.Read(b)
	want("read", syscall.ECONNRESET, err)
	_, err = c.Write(b)
	want("write", syscall.EPIPE, err)
	_ = c.Close()
	_, err = c.Read(b)
	want("read", net.ErrClosed, err)
}
