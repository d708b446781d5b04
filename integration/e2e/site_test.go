//go:build linux

// Package e2e tests real processes with real S3 clients: `ostor serve` on a directory, and separate
// services and gateways on a FUSE mount. `make e2e` runs it. contrib/install-e2e-deps.sh installs
// the clients.
package e2e

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/integration/conform"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/testhttp"
)

// site is a running ostor.
type site struct {
	name                     string
	endpoint, access, secret string
	console                  string   // URL of the web console; "" = none
	dir                      string   // the ostor directory, through the mount if there is one
	common                   []string // flags that other processes of the site need
	procs                    *procs
	server                   *harness.Process // nil unless it is ostor serve
}

// procs starts the programs of a directory. They end with the test, in reverse order.
type procs struct {
	t   *testing.T
	bin string
}

// patience is how long a program may need to get ready.
const patience = 2 * time.Minute

func newProcs(t *testing.T) *procs {
	t.Helper()
	if os.Getenv("OSTOR_E2E") == "" {
		t.Skip("needs Debian's S3 clients and built commands: run `make e2e`")
	}
	bin := os.Getenv("OSTOR_BIN")
	if _, err := os.Stat(filepath.Join(bin, "ostor")); err != nil {
		t.Fatalf("no commands in OSTOR_BIN=%q: run `make e2e`", bin)
	}
	return &procs{t, bin}
}

// start starts a program, and does not wait for it.
func (p *procs) start(name string, args ...string) *harness.Process {
	p.t.Helper()
	cmd := harness.EndWithParent(exec.Command(filepath.Join(p.bin, name), args...), syscall.SIGKILL)
	return harness.Start(p.t, cmd, syscall.SIGTERM)
}

// service starts a service of ostor, and waits until it is ready. It returns the address that the
// service has printed, if any.
func (p *procs) service(name string, args ...string) string {
	p.t.Helper()
	return p.start(name, args...).Ready(p.t, `ready ?(\S*)`, patience)[1]
}

// run runs one of our commands to its end and returns its output.
func (p *procs) run(name string, args ...string) string {
	p.t.Helper()
	return p.runWith(nil, name, args...)
}

// runWith is run with more environment variables than the test has.
func (p *procs) runWith(env []string, name string, args ...string) string {
	p.t.Helper()
	cmd := exec.Command(filepath.Join(p.bin, name), args...)
	cmd.Env = append(os.Environ(), env...)
	return harness.Run(p.t, cmd)
}

// domains are the domains of the gateways. Clients can also use the address.
var domains = []string{"--domain", "s3.localhost", "--website-domain", conform.WebsiteDomain}

// serveSite is `ostor serve` on a local directory.
func serveSite(t *testing.T) *site {
	return serveAt(t, newProcs(t), t.TempDir(), t.TempDir(), domains...)
}

func serveAt(t *testing.T, p *procs, dir, local string, more ...string) *site {
	t.Helper()
	server := p.start("ostor", append([]string{"serve", dir, "--json", "--listen", "127.0.0.1:0", "--local-dir",
		local, "--run-dir", filepath.Join(local, "run")}, more...)...)
	hello := server.Served(t, patience)
	return &site{name: "serve", endpoint: hello.Endpoint, console: hello.Console, access: hello.AccessKey,
		secret: hello.SecretKey, dir: dir, server: server,
		common: []string{"--local-dir", local, "--run-dir", filepath.Join(local, "run")}, procs: p}
}

// fuseSite has two name servers, three object servers and a gateway as processes on a FUSE mount.
func fuseSite(t *testing.T) *site {
	p := newProcs(t)
	source, mount, local := t.TempDir(), t.TempDir(), t.TempDir()
	p.service("ostor-fuse", "--source", source, mount)
	dir := filepath.Join(mount, "ostor")
	common := []string{"--local-dir", local, "--run-dir", filepath.Join(local, "run"), "--profile", "safe"}
	out := p.run("ostor", append([]string{"init", dir, "--ns", "2", "--os", "3", "--json"}, common...)...)
	made := harness.VolumeIn(t, out)
	for _, id := range made.ObjectServers {
		p.service("ostor-os", append([]string{dir, "--service", id}, common...)...)
	}
	for _, id := range made.NameServers {
		p.service("ostor-ns", append([]string{dir, "--service", id}, common...)...)
	}
	user := p.run("ostor-s3-admin", "create-user", "-e", "e2e@example.com", "-V", made.ID, "--mount", dir)
	keys := harness.UserIn(t, user)
	gw := p.service("ostor-s3gw",
		slices.Concat([]string{dir, "--listen", "127.0.0.1:0"}, common, domains)...)
	return &site{name: "fuse", endpoint: gw, access: keys.AccessKey, secret: keys.SecretKey, dir: dir,
		common: common, procs: p}
}

// gateway starts another gateway with some flags, and returns its endpoint.
func (s *site) gateway(flags ...string) string {
	s.procs.t.Helper()
	return s.procs.service("ostor-s3gw",
		slices.Concat([]string{s.dir, "--listen", "127.0.0.1:0"}, s.common, flags)...)
}

// customer returns the site with the keys of a new customer, who is no system user.
func (s *site) customer(t *testing.T, email string) *site {
	t.Helper()
	own := *s
	own.procs = &procs{t, s.procs.bin}
	user := own.newUser(t, email)
	own.access, own.secret = user.AccessKey, user.SecretKey
	return &own
}

func (s *site) keys() harness.Keys { return harness.Keys{AccessKey: s.access, SecretKey: s.secret} }

// tool runs a client and returns its output. It fails the test if the client fails.
func (s *site) tool(t *testing.T, name string, args ...string) string {
	t.Helper()
	out, err := s.try(t, name, args...)
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}

func (s *site) try(t *testing.T, name string, args ...string) (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	var out, errOut bytes.Buffer
	cmd := exec.CommandContext(ctx, filepath.Join("/usr/bin", name), args...) // Debian's
	// Use a clean environment, without the proxies, CA bundles and profiles of this machine.
	cmd.Env = []string{"PATH=/usr/bin:/bin", "LANG=C.UTF-8", "HOME=" + t.TempDir(), "TMPDIR=" + t.TempDir(),
		"AWS_ACCESS_KEY_ID=" + s.access, "AWS_SECRET_ACCESS_KEY=" + s.secret,
		"AWS_DEFAULT_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true", "AWS_PAGER="}
	cmd.Stdout, cmd.Stderr = &out, &errOut
	if err := cmd.Run(); err != nil {
		return out.String() + errOut.String(), err
	}
	return out.String(), nil
}

func (s *site) host(t *testing.T) string {
	t.Helper()
	h, ok := strings.CutPrefix(s.endpoint, "http://")
	if !ok {
		t.Fatalf("endpoint %q", s.endpoint)
	}
	return h
}

func httpStatus(t *testing.T, url string) int {
	t.Helper()
	resp, err := testhttp.Client.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}
