//go:build linux

package kill

import (
	"errors"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/daemon"
	"ostor/fsbackend/lease"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// shortLeases is the flag that gives a server the lease profile lease.Test.
const shortLeases = "--profile=test"

// TestPausesUnderLoad freezes the server for times just below and above the deadlines of its
// leases. No request may fail, although the clients do not retry.
func TestPausesUnderLoad(t *testing.T) {
	t.Parallel()
	p := lease.Test
	pauses := []time.Duration{p.N, p.Validity() - p.N, p.Validity(), p.Wait(), 3 * p.Wait()}
	if longtest.On(t) {
		// This is longer than the gateway waits for a client that sends nothing.
		pauses = append(pauses, 70*time.Second)
	}
	s := newStore(t).Serve(shortLeases)
	l := newLoad(t, s)
	l.start()
	for _, pause := range pauses {
		t.Logf("a pause of %v", pause)
		s.Server.Freeze()
		time.Sleep(pause)
		s.Server.Thaw()
		l.awaitProgress()
	}
	must.Succeed(t, errors.Join(l.end()...))

	// The longer pauses must have let a lease lapse, or the test has shown nothing.
	if !strings.Contains(s.Server.Log(), "lease lapsed") {
		t.Errorf("the log has no lapse:\n%s", s.Server.Log())
	}
	s.Kill()
	s.Serve()
	l.verify(s)
	s.Kill()
	checkFiles(t, s)
}

// TestTakeoverDuringAPause lets a server on another host take over while the first server is
// frozen. After its thaw, the first server must not acknowledge a write that the second one lacks,
// nor answer a new request.
func TestTakeoverDuringAPause(t *testing.T) {
	t.Parallel()
	first := newStore(t).Serve(shortLeases)
	l := newLoad(t, first)
	l.start()
	first.Server.Freeze()
	second := first.OnAnotherHost().Serve(shortLeases, "--takeover")

	// Send a request to the first server after the takeover, while it is still frozen.
	late := make(chan error, 1)
	go func() {
		_, err := first.Try(http.StatusOK, harness.Request{Method: http.MethodGet, URL: "/" + buckets[0]})
		late <- err
	}()
	time.Sleep(lease.Test.Renewal()) // Give the request time to reach the frozen server's socket.
	first.Server.Thaw()
	rig.AwaitExit(t, first.Server.Process, daemon.ExitLost)
	if <-late == nil {
		t.Error("the first server has answered after the takeover")
	}
	l.endAfterFault()
	l.verify(second)
}

// TestCopyDuringAPause replaces the directories of the services by copies while the server is
// frozen. The server must then exit, instead of writing to open files that are no longer in the
// store.
func TestCopyDuringAPause(t *testing.T) {
	t.Parallel()
	s := newStore(t).Serve(shortLeases)
	s.Server.Freeze()
	time.Sleep(lease.Test.Wait())
	services := filepath.Join(s.Dir, "services")
	old := s.Path("old")
	must.Succeed(t, os.Rename(services, old))
	harness.Run(t, exec.Command("cp", "-a", old, services)) // Unlike os.CopyFS, cp keeps files sparse.
	s.Server.Thaw()
	_, err := s.SDK(harness.NoRetries).CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &buckets[0]})
	if err == nil {
		t.Fatal("the server has acknowledged a write")
	}
	rig.AwaitExit(t, s.Server.Process, daemon.ExitLost)
}
