package spool

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"ostor/internal/base/frames"
	"ostor/internal/testkit/must"
)

// socketPair returns two connected unix sockets.
func socketPair(t *testing.T) (near, far *net.UnixConn) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	must.Succeed(t, err)
	open := func(fd int) *net.UnixConn {
		f := os.NewFile(uintptr(fd), "socket")
		defer f.Close()
		c := must.Get(net.FileConn(f))
		t.Cleanup(func() { _ = c.Close() })
		return c.(*net.UnixConn)
	}
	return open(fds[0]), open(fds[1])
}

// lendNext reads the next bytes of a body, and hands their pages to a socket without copying them,
// as package rpc does. It returns how many bytes it has sent, or 0 at the body's end. It takes so
// few bytes that they fit into any socket's buffer.
func lendNext(t *testing.T, b *Body, to *net.UnixConn) int {
	room := b.AvailableBuffer()
	// After a rewind or at its end, the body offers no buffer.
	if room == nil {
		room = make([]byte, frames.MinLent)
	}
	n, err := io.ReadFull(b, room[:frames.MinLent])
	if errors.Is(err, io.EOF) {
		return 0
	}
	must.Succeed(t, err)
	must.Succeed(t, frames.Lend(to, nil, room[:n]))
	b.Delivered(must.Get(frames.Unread(to)))
	return n
}

// TestLentBytesDoNotChange hands a body's pages to a socket without copying them. The reader at the
// other end must get the right bytes, although it lags behind and the body reuses its buffers
// meanwhile.
func TestLentBytesDoNotChange(t *testing.T) {
	data := random(5 * frames.Size)
	for name, test := range map[string]struct {
		memory, size int64
		hasDir       bool
	}{
		"in memory":        {1 << 30, int64(len(data)), true},
		"in a file":        {1 << 30, maxMemoryBody + 1, true},
		"with one frame":   {2 * frames.Size, maxMemoryBody + 1, true},
		"without its copy": {2 * frames.Size, int64(len(data)), false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, test.memory)
			if !test.hasDir {
				f.opts.Dir = ""
			}
			near, far := socketPair(t)
			b := f.Keep(bytes.NewReader(data), test.size)
			defer b.Close()
			var got bytes.Buffer
			for n := lendNext(t, b, near); n > 0; n = lendNext(t, b, near) {
				clear(b.AvailableBuffer()) // overwrite all that the body offers, before the peer reads
				must.Get(io.CopyN(&got, far, int64(n)))
			}
			if !bytes.Equal(got.Bytes(), data) {
				t.Error("the peer got other bytes")
			}
		})
	}
}

// TestAbandonedSocketKeepsItsBytes sends a body to one peer, and again to another. The first peer
// reads only after the body's memory has gone to the next body, and must still get the original
// bytes.
func TestAbandonedSocketKeepsItsBytes(t *testing.T) {
	f := newFixture(t, 1<<30)
	data := random(frames.MinLent)
	toFirst, first := socketPair(t)
	toSecond, second := socketPair(t)

	// Send the body to the first socket, which is not read, and then to the second, which is.
	b := f.Keep(bytes.NewReader(data), int64(len(data)))
	lendNext(t, b, toFirst)
	b.Rewind()
	must.Get(io.CopyN(io.Discard, second, int64(lendNext(t, b, toSecond))))
	const unread = 0
	b.Delivered(unread)
	b.Close()

	// A new body overwrites whatever buffer it gets.
	next := f.Keep(bytes.NewReader(nil), int64(len(data)))
	defer next.Close()
	clear(next.AvailableBuffer())
	got := make([]byte, len(data))
	must.Get(io.ReadFull(first, got))
	if !bytes.Equal(got, data) {
		t.Error("the first peer got the bytes of another body")
	}
}

// TestDeliveredFramesKeepTheirMemory checks that a buffer whose pages were lent to a socket can be
// reused once the other end has read them, so that the next upload needs no new pages.
func TestDeliveredFramesKeepTheirMemory(t *testing.T) {
	f := newFixture(t, 1<<30)
	near, far := socketPair(t)
	b := f.Keep(bytes.NewReader(random(frames.MinLent)), frames.MinLent)
	defer b.Close()
	n := lendNext(t, b, near)
	if b.regain(b.last, b.read) {
		t.Error("the frame may change before the peer has read it")
	}
	must.Get(io.CopyN(io.Discard, far, int64(n)))
	b.Delivered(must.Get(frames.Unread(near)))
	if !b.regain(b.last, b.read) {
		t.Error("the frame is still lent after the peer has read it")
	}
}
