package socket

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"testing"
	"time"
)

// TestExpect checks that the peer receives all bytes after the last promised write, without a
// further call by the writer.
func TestExpect(t *testing.T) {
	t.Parallel()
	all := make([]byte, 3*gatherBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(all)
	c, peer := connect(t, "tcp")
	_ = peer.SetReadDeadline(time.Now().Add(time.Minute))

	// Write small pieces, pieces as large as a TLS record, and everything at once. Promise to
	// Expect either the exact number of bytes, or a little less.
	for _, size := range []int{100, gatherBytes, gatherBytes + 1, len(all)} {
		for _, record := range []int{50, 16406, len(all)} {
			for _, promised := range []int{size, size - 60} {
				written := make(chan struct{})
				go func() {
					defer close(written)
					c.Expect(promised)
					for p := range slices.Chunk(all[:size], record) {
						if n, err := c.Write(p); n != len(p) || err != nil {
							t.Errorf("wrote %d of %d bytes: %v", n, len(p), err)
						}
					}
				}()
				got := make([]byte, size)
				_, err := io.ReadFull(peer, got)
				<-written
				if err != nil || !bytes.Equal(got, all[:size]) {
					t.Fatalf("%d bytes in writes of %d are wrong: %v", size, record, err)
				}
			}
		}
	}
}

// TestExpectJoinsWritesAndReportsErrors promises two bytes, and writes them one by one. The first
// must stay in the buffer. The second write does the sending, so it must report that the connection
// is closed.
func TestExpectJoinsWritesAndReportsErrors(t *testing.T) {
	t.Parallel()
	c, peer := connect(t, "tcp")
	c.Expect(2)
	if _, err := c.Write([]byte{1}); err != nil {
		t.Fatal(err)
	}
	_ = peer.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	if n, err := peer.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the peer got %d bytes early: %v", n, err)
	}
	_ = c.Close()
	if _, err := c.Write([]byte{2}); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the last write: %v", err)
	}
}
