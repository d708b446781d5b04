//go:build linux

package locality_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/base/pause"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// interruption is a part of a body that has no bytes. It calls a function when it is reached.
type interruption func()

func (f interruption) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// TestServerDiesDuringUpload kills the object server beside a gateway while its socket still refers
// to the gateway's buffers. The gateway sends its copy to another server. It has the copy of the
// first object in memory, and that of the second one in a file.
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
		readBefore, err := bytesReadBy(server)
		must.Succeed(t, err)
		killed := make(chan error, 1)
		freezeAndKill := func() {
			err := awaitReads(t.Context(), server, readBefore+size/4)
			if err != nil {
				killed <- fmt.Errorf("the upload has not reached the server beside the gateway: %w", err)
				return
			}
			_ = syscall.Kill(server, syscall.SIGSTOP) // the next signal fails too if this one does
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

// bytesReadBy returns how many bytes a process has read from its files and sockets.
func bytesReadBy(pid int) (n int, _ error) {
	counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0, err
	}
	_, err = fmt.Sscanf(string(counters), "rchar: %d", &n)
	return n, err
}

// awaitReads waits until bytesReadBy has reached a number.
func awaitReads(ctx context.Context, pid, want int) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	for pause.For(ctx, 10*time.Millisecond) == nil {
		n, err := bytesReadBy(pid)
		if err != nil || n >= want {
			return err
		}
	}
	return ctx.Err()
}
