//go:build linux

package kill

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/daemon"
	"ostor/fsbackend/lease"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// startBrief starts a server whose leases have the profile lease.Test. Its client waits for ever.
func startBrief(t *testing.T, cmd *exec.Cmd) *server {
	t.Helper()
	cmd.Env = append(cmd.Env, "OSTOR_KILL_PROFILE=test")
	p := harness.Start(t, cmd, syscall.SIGKILL)
	served := p.Served(t, 10*time.Minute)
	return &server{p, harness.SDK(served.Endpoint, served.Keys, harness.NoRetries,
		harness.Over(&http.Transport{MaxIdleConnsPerHost: 32}, 0))}
}

// load is workers that send requests until each has had an error.
type load struct {
	workers []*worker
	steps   []atomic.Int64 // that have succeeded, by worker
	errs    chan error
	ended   atomic.Bool
	running sync.WaitGroup
}

func startLoad(t *testing.T, srv *server) *load {
	t.Helper()
	for i := range buckets {
		_, err := srv.s3.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &buckets[i]})
		harness.Must(t, err)
	}
	const count = 12
	seed := testseed.New(t)
	l := &load{steps: make([]atomic.Int64, count), errs: make(chan error, count)}
	for i := range count {
		w := &worker{id: i, bucket: &buckets[i%2], rng: rand.New(rand.NewPCG(seed, uint64(i))),
			state: map[string]*value{}}
		l.workers = append(l.workers, w)
		l.running.Go(func() {
			for !l.ended.Load() {
				if err := w.step(context.WithoutCancel(t.Context()), srv.s3); err != nil {
					l.errs <- err
					return
				}
				l.steps[i].Add(1)
			}
		})
	}
	t.Cleanup(func() { srv.Kill(); l.end() })
	l.awaitProgress(t)
	return l
}

// awaitProgress returns when every worker has begun and finished a request.
func (l *load) awaitProgress(t *testing.T) {
	t.Helper()
	for i := range l.steps {
		for want := l.steps[i].Load() + 2; l.steps[i].Load() < want && len(l.errs) == 0; {
			time.Sleep(time.Millisecond)
		}
	}
	if len(l.errs) > 0 {
		t.Fatalf("requests have failed:\n%v", errors.Join(l.end()...))
	}
}

// end waits for the running requests, and returns the errors of the workers.
func (l *load) end() (errs []error) {
	l.ended.Store(true)
	l.running.Wait()
	for len(l.errs) > 0 {
		errs = append(errs, <-l.errs)
	}
	return errs
}

// TestPausesUnderLoad stops the process for times around those of its leases. No request may fail,
// although the clients do not retry.
func TestPausesUnderLoad(t *testing.T) {
	t.Parallel()
	p := lease.Test
	pauses := []time.Duration{p.N, p.Validity() - p.N, p.Validity(), p.Wait(), 3 * p.Wait()}
	if longtest.On(t) {
		pauses = append(pauses, 70*time.Second) // longer than a client may stall
	}
	dir := filepath.Join(t.TempDir(), "s3")
	srv := startBrief(t, command(dir))
	l := startLoad(t, srv)
	for _, pause := range pauses {
		t.Logf("a pause of %v", pause)
		srv.Freeze(t)
		time.Sleep(pause)
		srv.Signal(syscall.SIGCONT)
		l.awaitProgress(t)
	}
	harness.Must(t, errors.Join(l.end()...))
	if !strings.Contains(srv.Log(), "lease lapsed") {
		t.Errorf("the log has no lapse:\n%s", srv.Log())
	}
	srv.Kill()
	srv, _ = start(t, dir)
	verify(t, 0, srv, l.workers)
	srv.Kill()
	checkFiles(t, dir)
}

// TestTakeoverDuringAPause starts a server of another host. The first one must acknowledge no
// write that the second one lacks, and answer no new request.
func TestTakeoverDuringAPause(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "s3")
	first := startBrief(t, command(dir))
	l := startLoad(t, first)
	first.Freeze(t)
	cmd := command(dir)
	cmd.Env = append(cmd.Env, "OSTOR_KILL_HOST=second")
	second := startBrief(t, cmd)
	late := make(chan error, 1)
	go func() {
		_, err := first.s3.ListObjectsV2(t.Context(), &awss3.ListObjectsV2Input{Bucket: &buckets[0]})
		late <- err
	}()
	time.Sleep(lease.Test.Renewal()) // the request waits in the kernel
	first.Signal(syscall.SIGCONT)
	if err := first.Wait(); harness.ExitCode(err) != daemon.ExitLost {
		t.Errorf("the first server ended with %v, want exit code %d", err, daemon.ExitLost)
	}
	if <-late == nil {
		t.Error("the first server has answered after the takeover")
	}
	for _, err := range l.end() {
		if wrong := (*lost)(nil); errors.As(err, &wrong) {
			t.Errorf("the first server: %v", err)
		}
	}
	verify(t, 0, second, l.workers)
}

// TestCopyDuringAPause puts a copy of the services in their place. The paused server must not go on
// with files that have lost their names.
func TestCopyDuringAPause(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "s3")
	srv := startBrief(t, command(dir))
	srv.Freeze(t)
	time.Sleep(lease.Test.Wait())
	services, old := filepath.Join(dir, "services"), dir+".old"
	harness.Must(t, os.Rename(services, old))
	out, err := exec.Command("cp", "-a", old, services).CombinedOutput() // keeps the holes
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	srv.Signal(syscall.SIGCONT)
	if _, err := srv.s3.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &buckets[0]}); err == nil {
		t.Fatal("the server has acknowledged a write")
	}
	if err := srv.Wait(); harness.ExitCode(err) != daemon.ExitLost {
		t.Errorf("the server ended with %v, want exit code %d", err, daemon.ExitLost)
	}
}
