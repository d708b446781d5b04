//go:build linux

package fuse

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/daemon"
	"ostor/integration/internal/harness"
)

// TestMountComesBack kills the client of the file system, and mounts the file system again. An
// agent, a gateway and `ostor serve` run on it. Each must end with exit code 3, and find everything
// after a restart.
func TestMountComesBack(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs FUSE and root")
	}
	a := &agents{site: bare(t), procs: make([]*harness.Process, 1), ids: make([]string, 1), gateways: make([]string, 1)}
	for _, d := range []string{"source", "host0"} {
		if err := os.Mkdir(a.path(d), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	mount := func() *harness.Process {
		t.Helper()
		sim := a.start("ostor-fuse", "--source", a.path("source"), a.path("host0"))
		a.await(sim, time.Minute)
		return sim
	}
	sim := mount()

	made := a.init(a.on(0, "--ns", "1", "--os", "1"))
	var serve, gateway *harness.Process
	var served harness.Served
	start := func() {
		t.Helper()
		a.up(0)
		a.settle("begin", func(rows []statusRow) bool { return len(rows) == 3 })
		gateway = a.start("ostor-s3gw", a.on(0, "--listen", "127.0.0.1:0")...)
		serve = a.start("ostor", "serve", a.path("host0/alone"), "--local-dir", a.path("alone"),
			"--run-dir", a.path("alone.run"), "--profile", "fast", "--listen", "127.0.0.1:0", "--json")
		served = serve.Served(t, time.Minute)
	}
	start()
	a.user(made.ID, 0)
	clients := func() []*awss3.Client {
		own := a.client(strings.TrimPrefix(a.await(gateway, time.Minute), "ready "))
		alone := *a.site
		alone.keys = served.Keys
		return []*awss3.Client{a.client(a.gateways[0]), own, alone.client(served.Endpoint)}
	}
	for i, s3 := range clients() {
		key := fmt.Sprint("key", i)
		if i != 1 {
			if _, err := s3.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &bucket}); err != nil {
				t.Fatal(err)
			}
		}
		put := &awss3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(key)}
		if _, err := s3.PutObject(t.Context(), put); err != nil {
			t.Fatal(err)
		}
	}

	sim.Kill()
	time.Sleep(leaseUnit) // the mount returns ENOTCONN
	if err := syscall.Unmount(a.path("host0"), syscall.MNT_DETACH); err != nil {
		t.Fatal(err)
	}
	time.Sleep(6 * leaseUnit) // the path is now the empty mount point, which no process may take for the new mount
	select {
	case <-a.procs[0].Ended():
		t.Error("the agent ended before there was a new mount")
	case <-gateway.Ended():
		t.Error("the gateway ended before there was a new mount")
	default:
	}
	mount()
	begin := time.Now()
	for _, p := range []*harness.Process{a.procs[0], gateway, serve} {
		select {
		case <-p.Ended():
			t.Logf("%s ended %.1fN after the mount was back", p, units(time.Since(begin)))
		case <-time.After(time.Minute):
			t.Fatalf("%s goes on with the dead mount", p)
		}
		if code := p.Cmd.ProcessState.ExitCode(); code != daemon.ExitLost {
			t.Errorf("%s ended with exit code %d, want %d: %s", p, code, daemon.ExitLost, p.Log())
		}
	}

	start()
	for i, s3 := range clients() {
		a.s3 = s3
		key := fmt.Sprint("key", i)
		if got, err := a.get(t.Context(), key); err != nil || string(got) != key {
			t.Errorf("%s: got %q, %v", key, got, err)
		}
	}
}
