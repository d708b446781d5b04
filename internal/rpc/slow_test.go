package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/internal/base/fair"
	"ostor/internal/fault"
)

// stalledBody is a body of 1 MiB. It stops in the middle until release is closed.
type stalledBody struct {
	n       int // how many bytes have been read
	release <-chan struct{}
}

// Read returns the first half of 1 MiB, waits until b.release is closed, and then returns the
// second half. It leaves the bytes in p as they are.
func (b *stalledBody) Read(p []byte) (int, error) {
	const size = 1 << 20
	const half = size / 2
	if b.n == size {
		return 0, io.EOF
	}
	if b.n == half {
		<-b.release
	}
	n := min(len(p), half-b.n%half) // no read goes past the middle or the end of the body
	b.n += n
	return n, nil
}

// TestSlowUploads lets two users begin many more uploads than there are connections, and stall them
// in the middle. A fast upload must not wait for them. Only the user who has the most slow uploads
// may lose those above the limit.
func TestSlowUploads(t *testing.T) {
	t.Parallel()
	const limit = 64 // how many slow uploads the client keeps
	const few = 3    // how many uploads user 2 begins
	const extra = 10 // how many uploads exceed the limit
	f := newFixture(t, "unix", ServerOptions{})
	c := f.client(t, func(o *ClientOptions) { o.MaxConns = 16 })
	c.maxSlow[uploads] = limit
	release := make(chan struct{})
	var work sync.WaitGroup
	var mu sync.Mutex
	lost := map[uint64]int{} // for each user, how many uploads have ended with ErrSlow
	// begin starts n uploads of a user, which stall until release is closed.
	begin := func(user uint64, n int) {
		for range n {
			work.Go(func() {
				ctx := fair.WithUser(t.Context(), user)
				_, err := c.Upload(ctx, opSum, nil, &stalledBody{release: release}, 1<<20, nil)
				if errors.Is(err, ErrSlow) && fault.KindOf(err) == fault.Busy {
					mu.Lock()
					defer mu.Unlock()
					lost[user]++
				} else if err != nil {
					t.Errorf("a slow upload: %v", err)
				}
			})
		}
	}

	begin(1, limit-few+extra)
	begin(2, few)
	for range extra { // wait until the uploads above the limit have ended
		select {
		case <-f.bodyErr:
		case <-time.After(time.Minute):
			t.Fatal("slow uploads wait for the connections of others")
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := c.Upload(ctx, opSum, nil, bytes.NewReader(zeroes[:]), int64(len(zeroes)), nil); err != nil {
		t.Errorf("a fast upload beside slow ones: %v", err)
	}
	close(release)
	work.Wait()
	if lost[1] != extra || lost[2] != 0 {
		t.Errorf("users lost %v uploads, want %d of user 1", lost, extra)
	}
}

// TestFullOfSlowUploads fills a server with slow uploads, most of them by user 1. Other clients
// must still get connections, and only user 1 may lose uploads for them.
func TestFullOfSlowUploads(t *testing.T) {
	t.Parallel()
	const maxConns, newClients = 24, 5
	f := newFixture(t, "unix", ServerOptions{MaxConns: maxConns})
	gateways := []*Client{f.client(t), f.client(t)}
	release := make(chan struct{})
	var work sync.WaitGroup
	var lost atomic.Int64
	// begin starts n uploads of a user, which stall until release is closed.
	begin := func(user uint64, n int, c *Client) {
		for range n {
			work.Go(func() {
				ctx := fair.WithUser(t.Context(), user)
				_, err := c.Upload(ctx, opSum, nil, &stalledBody{release: release}, 1<<20, nil)
				if user == 1 && fault.KindOf(err) == fault.Unavailable {
					lost.Add(1)
				} else if err != nil {
					t.Errorf("a slow upload of user %d: %v", user, err)
				}
			})
		}
	}

	// User 2 has two uploads, and user 1 has all other connections.
	begin(2, 2, gateways[1])
	begin(1, maxConns-2, gateways[0])
	for end := time.Now().Add(time.Minute); f.stalledUploads() < maxConns; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d slow uploads are seen, want %d", f.stalledUploads(), maxConns)
		}
	}

	// Each new client needs a connection, for which the server must end one upload.
	for range newClients {
		if _, err := f.client(t).Call(t.Context(), opSum, nil, nil); err != nil {
			t.Errorf("a call to a full server: %v", err)
		}
	}
	close(release)
	work.Wait()
	if n := lost.Load(); n != newClients {
		t.Errorf("%d slow uploads failed, want %d", n, newClients)
	}
}

// TestSlowUploadEndsOnce checks that one slow upload makes room only once, even if the goroutine of
// its closed connection has not woken up yet.
func TestSlowUploadEndsOnce(t *testing.T) {
	t.Parallel()
	near, far := net.Pipe()
	defer far.Close()
	c := &serverConn{conn: &conn{nc: near}}
	c.waitingSince.Store(time.Now().Add(-2 * slowAfter).UnixMilli())
	s := &Server{conns: map[*serverConn]struct{}{c: {}}}
	const anyAddress = ""
	first := s.endSlowUpload(anyAddress)
	second := s.endSlowUpload(anyAddress)
	if !first || second {
		t.Errorf("one slow upload made room: %t, and again: %t; want true and false", first, second)
	}
}

// stalledUploads returns how many calls at the server have waited long for their bodies.
func (f *fixture) stalledUploads() (n int) {
	f.srv.mu.Lock()
	defer f.srv.mu.Unlock()
	for c := range f.srv.conns {
		if t := c.waitingSince.Load(); t > 0 && time.Since(time.UnixMilli(t)) > 2*slowAfter {
			n++
		}
	}
	return n
}

// TestSlowDownloads checks that the server sends little to a reader on another host that has
// stopped reading. If the kernel buffered much, hundreds of such readers would keep the server
// busy.
func TestSlowDownloads(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "tcp", ServerOptions{})
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	work.Go(func() {
		const request = "67108864 65536" // 64 MiB, in pieces of 64 KiB
		const unknownSize = -1
		_, err := f.client(t).DownloadPart(ctx, opSend, []byte(request), stuck{ctx}, unknownSize, nil)
		if err == nil {
			t.Error("a reader that stops got everything")
		}
	})
	// Wait until the server makes no more progress.
	for last := int64(-1); last != f.sent.Load() || last == 0; time.Sleep(100 * time.Millisecond) {
		last = f.sent.Load()
	}
	if n := f.sent.Load(); n > 2<<20 {
		t.Errorf("the server sent %d bytes to a reader that stops", n)
	}
	cancel()
	work.Wait()
}

// stuck is a writer that blocks until its context ends.
type stuck struct{ ctx context.Context }

func (s stuck) Write([]byte) (int, error) {
	<-s.ctx.Done()
	return 0, s.ctx.Err()
}
