//go:build linux

package fuse

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/fsbackend/fstest/fusesim"
	"ostor/integration/internal/harness"
	"ostor/integration/programs"
	"ostor/internal/testkit/longtest"
)

var commands = sync.OnceValues(func() (string, error) {
	return programs.Build("ostor/cmd/...", "ostor/integration/ostor-fuse")
})

func TestMain(m *testing.M) { programs.MainParallel(m, 4) }

// hang is the time after which a request counts as never answered. Benchmarks have tighter bounds.
const hang = time.Minute

// site is a simulated cluster with three hosts: a name server on host 0, an object server on host
// 1, and a gateway on host 2.
type site struct {
	t        testing.TB
	bin      string
	root     string // short, because of the unix sockets in it
	ctl      *fusesim.Client
	sim      *harness.Process // serves the mounts
	name     string           // id of the name server
	object   string           // id of the object server
	keys     harness.Keys
	s3       *awss3.Client
	services map[string]*harness.Process // the present or last process of each service
}

func newSite(t testing.TB) *site {
	t.Helper()
	s := newMounts(t)
	s.volume()
	return s
}

// bare returns a site without processes.
func bare(t testing.TB) *site {
	t.Helper()
	longtest.Only(t, "builds the programs, and waits for leases")
	bin, err := commands()
	if err != nil {
		t.Fatal(err)
	}
	return &site{t: t, bin: bin, root: harness.ShortDir(t), services: map[string]*harness.Process{}}
}

// newMounts starts the simulator with three hosts.
func newMounts(t testing.TB, more ...string) *site {
	t.Helper()
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs FUSE and root")
	}
	s := bare(t)
	args := append([]string{"--source", s.path("source"), "--control", s.path("control"), "--fast-sync"}, more...)
	for _, d := range []string{"source", "host0", "host1", "host2"} {
		if err := os.Mkdir(s.path(d), 0o700); err != nil {
			t.Fatal(err)
		}
		if d != "source" {
			args = append(args, s.path(d))
		}
	}
	s.sim = s.start("ostor-fuse", args...)
	s.await(s.sim, time.Minute)
	var err error
	if s.ctl, err = fusesim.DialControl(s.path("control")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // so that nothing hangs
		s.do(fusesim.Request{Do: "boot", Host: fusesim.AllHosts})
		s.do(fusesim.Request{Do: "heal", Host: fusesim.AllHosts})
		_ = s.ctl.Close()
	})
	return s
}

func (s *site) path(name string) string { return filepath.Join(s.root, name) }

// on returns the arguments of a command that runs on a host.
func (s *site) on(host int, args ...string) []string {
	local := s.path(fmt.Sprint("local", host))
	return append([]string{filepath.Join(s.path(fmt.Sprint("host", host)), "ostor"), "--local-dir", local, "--run-dir",
		filepath.Join(local, "run"), "--profile", "fast"}, args...)
}

// volume creates the volume, its user and bucket, and starts all services.
func (s *site) volume() {
	s.t.Helper()
	made := s.init(s.on(2, "--ns", "1", "--os", "1"))
	s.name, s.object = made.NameServers[0], made.ObjectServers[0]
	s.await(s.serve(1, s.object), time.Minute)
	s.await(s.serve(0, s.name), time.Minute)
	s.user(made.ID, 2)
	gw := s.start("ostor-s3gw", s.on(2, "--listen", "127.0.0.1:0")...)
	s.s3 = s.client(strings.TrimPrefix(s.await(gw, time.Minute), "ready "))
	if _, err := s.s3.CreateBucket(s.t.Context(), &awss3.CreateBucketInput{Bucket: &bucket}); err != nil {
		s.t.Fatal(err)
	}
}

// init creates a volume.
func (s *site) init(args []string) harness.Volume {
	s.t.Helper()
	return harness.VolumeIn(s.t, s.run("ostor", slices.Concat([]string{"init"}, args, []string{"--json"})...))
}

// user creates a user with a command on a host. The clients use its keys.
func (s *site) user(volume string, host int) {
	s.t.Helper()
	user := s.run("ostor-s3-admin", "create-user", "-e", "fuse@example.com", "-V", volume, "--mount", s.on(host)[0])
	s.keys = harness.UserIn(s.t, user).Keys
}

// client returns an S3 client of a gateway.
func (s *site) client(endpoint string) *awss3.Client {
	return harness.SDK(endpoint, s.keys, harness.NoRetries, harness.Over(&http.Transport{MaxIdleConnsPerHost: 16}, 0))
}

var bucket = "hosts"

// serve starts a service on a host.
func (s *site) serve(host int, id string, more ...string) *harness.Process {
	s.t.Helper()
	name := "ostor-ns"
	if id == s.object {
		name = "ostor-os"
	}
	p := s.start(name, s.on(host, append([]string{"--service", id}, more...)...)...)
	s.services[id] = p
	return p
}

// start starts a program, which gets SIGTERM at the end of the test.
func (s *site) start(name string, args ...string) *harness.Process {
	s.t.Helper()
	cmd := harness.EndWithParent(exec.Command(filepath.Join(s.bin, name), args...), syscall.SIGKILL)
	return harness.Start(s.t, cmd, syscall.SIGTERM)
}

// await waits until a process is ready, and returns its line.
func (s *site) await(p *harness.Process, patience time.Duration) string {
	s.t.Helper()
	return p.Ready(s.t, harness.AnyLine, patience)[0]
}

// stop ends a process, if it still runs.
func (s *site) stop(p *harness.Process) {
	if err := p.Stop(syscall.SIGTERM, time.Minute); errors.Is(err, harness.ErrStuck) {
		s.t.Error(err)
	}
}

func (s *site) run(name string, args ...string) string {
	s.t.Helper()
	return harness.Run(s.t, exec.Command(filepath.Join(s.bin, name), args...))
}

func (s *site) do(q fusesim.Request) {
	s.t.Helper()
	if err := s.ctl.Do(q, nil); err != nil {
		s.t.Errorf("%s: %v", q.Do, err)
	}
}

// get returns the content of a key, or nil.
func (s *site) get(ctx context.Context, key string) ([]byte, error) {
	out, err := s.s3.GetObject(ctx, &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
	if harness.Status(err) == http.StatusNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = out.Body.Close() }()
	return io.ReadAll(out.Body)
}
