package frames

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"ostor/internal/testkit/seccomptest"
)

// connect returns both ends of a TCP connection on loopback.
func connect(t *testing.T) (server, client net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err = net.Dial("tcp", l.Addr().String())
	if err == nil {
		server, err = l.Accept()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Close()
		_ = client.Close()
	})
	return server, client
}

// TestFreeWhileSending fills sockets whose clients do not read yet. Each frame is freed right after
// its write, and the next one is filled with other bytes. Each client must still get the original
// bytes, and exactly as many as the writes have counted.
func TestFreeWhileSending(t *testing.T) {
	const start = 4001 // an offset in the frame that is not at the boundary of a page
	source := rand.NewChaCha8([32]byte{})
	for range 3 {
		server, client := connect(t)
		var want []byte
		for full := false; !full; {
			f := Alloc()
			_, _ = source.Read(f[:])
			Freeze(f)
			_ = server.SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
			n, err := Write(server, f[start:])
			full = errors.Is(err, os.ErrDeadlineExceeded)
			if err != nil && !full {
				t.Fatal(err)
			}
			want = append(want, f[start:][:n]...)
			Free(f)
		}
		_ = server.Close()
		if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, want) {
			t.Errorf("got %d bytes and %v, want %d others", len(got), err, len(want))
		}
	}
}

// TestWithoutSplice runs TestFreeWhileSending under a seccomp filter that refuses splicing.
func TestWithoutSplice(t *testing.T) { seccomptest.Run(t, "TestFreeWhileSending") }

// TestOnlyFrozenFramesAreLent changes memory after writing it to a socket. The client must see the
// change only for a frozen frame, which was sent without a copy.
func TestOnlyFrozenFramesAreLent(t *testing.T) {
	f := Alloc()
	changing := Alloc()
	defer Free(f)
	defer Free(changing)
	Freeze(f)
	for i, b := range [][]byte{f[:MinLent], changing[:MinLent], make([]byte, MinLent)} {
		lent := i == 0
		server, client := connect(t)
		b[0] = 1
		if _, err := Write(server, b); err != nil {
			t.Fatal(err)
		}
		b[0] = 2
		var got [1]byte
		_, err := client.Read(got[:])
		sawChange := got[0] == 2
		wantChange := lent && !refused.Load()
		if err != nil || sawChange != wantChange {
			t.Errorf("memory %d: got %d, %v", i, got, err)
		}
	}
}

// TestMemoryGoesBack checks that free frames return their memory to the system, and that their
// addresses are reused. It frees every second frame first, so that the two frames of a page are
// released separately.
func TestMemoryGoesBack(t *testing.T) {
	sweepAll := func() {
		// Two sweeps release all free frames. The third allows for a concurrent sweep by the timer.
		for range 3 {
			sweep()
		}
	}
	awaitBytes := func(want int64) {
		t.Helper()
		for begin := time.Now(); Bytes() != want; sweepAll() {
			if time.Since(begin) > time.Minute {
				t.Fatalf("frames have %d bytes, want %d", Bytes(), want)
			}
		}
	}
	for round := range byte(3) {
		// Allocate more frames than one arena has. New memory is zero, so the mark of the last
		// round must be gone.
		awaitBytes(0)
		all := make([]*Frame, arenaFrames+2)
		for i := range all {
			all[i] = Alloc()
			if all[i][Size-1] != 0 || address(all[i][:])%4096 != 0 {
				t.Fatalf("round %d: frame %d has kept its memory, or is not aligned", round, i)
			}
			all[i][Size-1] = round + 1
		}

		// Once the even frames are released, the odd ones must still have their marks.
		for i := 0; i < len(all); i += 2 {
			Free(all[i])
		}
		awaitBytes(int64(len(all)) / 2 * Size)
		for i := 1; i < len(all); i += 2 {
			if all[i][Size-1] != round+1 {
				t.Fatalf("frame %d lost its bytes with its neighbour", i)
			}
			Free(all[i])
		}
	}
	if len(pool.arenas) > 2 {
		t.Errorf("%d arenas: addresses are not used again", len(pool.arenas))
	}
}

// TestClientLeaves checks that writes to a closed connection leak no pipes.
func TestClientLeaves(t *testing.T) {
	f := Alloc()
	defer Free(f)
	Freeze(f)
	server, client := connect(t)
	_ = client.Close()
	for failures := 0; failures < 2*maxPipes; {
		if _, err := Write(server, f[:]); err != nil {
			failures++
		}
	}
	if pipes.open != len(pipes.idle) {
		t.Errorf("%d pipes are open, and %d idle", pipes.open, len(pipes.idle))
	}
}
