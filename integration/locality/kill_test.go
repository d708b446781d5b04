//go:build linux

package locality_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// interruption is a reader without bytes, to be put between two parts of a body. It calls its
// function when the upload reaches it.
type interruption func()

func (f interruption) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// TestServerDiesDuringUpload checks that an upload succeeds if the object server on the gateway's
// host dies in the middle of it. The server is killed while its socket still refers to the
// gateway's buffers. The gateway must send its own copy of the body to another server. It keeps
// that copy in memory for the first object, and in a file for the second.
func TestServerDiesDuringUpload(t *testing.T) {
	longtest.Only(t, "waits until the hosts have their shares")
	t.Parallel()
	s := startSite(t)
	h := s.Hosts[0]
	for _, size := range []int{12 << 20, 48 << 20} {
		s.awaitShares()
		s.awaitUploadsOn(h)
		path := fmt.Sprint("/bucket/", size)
		body := content(size)
		server := h.Pids("ostor-os")[0]
		before, err := harness.IOOf(server)
		must.Succeed(t, err)

		killed := make(chan error, 1)
		// freezeAndKill runs when half of the body is sent. It waits until the server has read a
		// quarter of the body. It then freezes the server, so that unread bytes pile up in its
		// socket, and kills it a little later.
		freezeAndKill := func() {
			err := awaitReads(t.Context(), server, before.Read+int64(size/4))
			if err != nil {
				killed <- fmt.Errorf("the upload has not reached the server beside the gateway: %w", err)
				return
			}
			_ = syscall.Kill(server, syscall.SIGSTOP) // if this fails, SIGKILL fails too, and reports it
			time.AfterFunc(300*time.Millisecond, func() { killed <- syscall.Kill(server, syscall.SIGKILL) })
		}

		r, err := harness.Request{Method: http.MethodPut, URL: h.Endpoint() + path, Body: body, Keys: s.Keys}.
			Signed(t.Context())
		must.Succeed(t, err)
		r.GetBody = nil // the client must not repeat the request
		r.Body = io.NopCloser(io.MultiReader(
			strings.NewReader(body[:size/2]), interruption(freezeAndKill), strings.NewReader(body[size/2:])))
		reply, err := harness.Exchange(h.Client().Transport, r)
		must.Succeed(t, err)
		must.Succeed(t, <-killed)

		if reply.Status != http.StatusOK {
			t.Fatalf("PUT %s: got status %d: %s", path, reply.Status, reply.Body)
		}
		if s.After(h).Client().Get(path) != body {
			t.Errorf("%s has other bytes", path)
		}
	}
}

// awaitReads waits until a process has read at least want bytes from its files and sockets.
func awaitReads(ctx context.Context, pid int, want int64) error {
	return harness.Within(20*time.Second).Every(10*time.Millisecond).Retry(ctx, func() error {
		counters, err := harness.IOOf(pid)
		if err != nil {
			return harness.Final(err)
		}
		if counters.Read < want {
			return fmt.Errorf("the process has read %d bytes, want %d", counters.Read, want)
		}
		return nil
	})
}
