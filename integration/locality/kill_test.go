//go:build linux

package locality_test

import (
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
		path, body := fmt.Sprint("/bucket/", size), content(size)
		server := h.Pids("ostor-os")
		killed := make(chan error, 1)
		freezeAndKill := func() {
			time.Sleep(200 * time.Millisecond)           // the gateway passes on what it has got
			_ = syscall.Kill(server[0], syscall.SIGSTOP) // the next signal fails too if this one does
			time.AfterFunc(300*time.Millisecond, func() { killed <- syscall.Kill(server[0], syscall.SIGKILL) })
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
