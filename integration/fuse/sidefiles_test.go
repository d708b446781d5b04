//go:build linux

package fuse

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/cli"
	"ostor/internal/testkit/must"
)

// nas is a store on a plain directory, whose settings name files outside the store: backups, keys,
// tokens, the sign-on configuration and the access log. Plain S3 requests do not need these files,
// which the names of the tests call "side files". The files are on a mount of the simulator, which
// stands for a NAS that can hang.
type nas struct {
	*rig.Store
	t         *testing.T
	simulator *rig.Simulator
	settings  string // the path of the configuration file
	metrics   string // the address on which the server offers its metrics
}

const signOnFile = `name: Example Corp
issuer: https://localhost:1/realms/staff
client-id: ostor
client-secret-file: secret
console-url: https://localhost:2
rules:
  - when: {groups: staff}
    account: it@example.com
    policies: [AmazonS3ReadOnlyAccess]
`

// newNAS puts a backup directory, keys, tokens and a sign-on configuration on a mount of the
// simulator, and writes a configuration file that names them. It does not start the store.
func newNAS(t *testing.T) *nas {
	long(t)
	n := &nas{Store: rig.NewStore(t, "OSTOR_PROFILE=safe"), t: t, simulator: rig.Simulate(t, 1),
		metrics: harness.FreeAddress(t)}
	must.Succeed(t, os.Mkdir(n.source("backup"), 0o700))
	for name, text := range map[string]string{"backup.key": "a passphrase of some words", "secret": "secret",
		"token": "token", "oidc-token": "token", "sign-on.yaml": signOnFile,
		"kms": "s3 " + base64.StdEncoding.EncodeToString(make([]byte, 32)) + "\n"} {
		must.Succeed(t, os.WriteFile(n.source(name), []byte(text), 0o600))
	}

	// In the configuration, NAS stands for the mount point.
	n.settings = n.Path("ostor.yaml")
	text := strings.ReplaceAll(`backup-dir: NAS/backup
backup-key-file: NAS/backup.key
backup-every: 1s
access-log: NAS/access.log
kms: NAS/kms
metrics-token: NAS/token
oidc-issuer: https://localhost:1
oidc-token: NAS/oidc-token
sign-on: NAS/sign-on.yaml
`, "NAS", n.mounted(""))
	must.Succeed(t, os.WriteFile(n.settings, []byte(text), 0o600))
	return n
}

// source returns the path of a file of the NAS in the simulator's backing directory, which never
// hangs.
func (n *nas) source(name string) string { return filepath.Join(n.simulator.Options.Source, name) }

// mounted returns the path of a file of the NAS on the simulator's mount. Access through this path
// hangs after a call of n.freeze.
func (n *nas) mounted(name string) string { return filepath.Join(n.simulator.Mounts()[0], name) }

// args returns the arguments that name the store and its configuration file, followed by more.
func (n *nas) args(more ...string) []string {
	return append([]string{n.Dir, "--config", n.settings}, more...)
}

// serveArgs returns the arguments for `ostor serve` with a console and metrics, followed by more.
func (n *nas) serveArgs(more ...string) []string {
	return slices.Concat([]string{"serve"}, n.args("--json", "--listen", "127.0.0.1:0", "--console", "127.0.0.1:0",
		"--metrics", n.metrics), more)
}

func (n *nas) freeze() { n.simulator.Ctl("freeze --host 0") }
func (n *nas) heal()   { n.simulator.Ctl("heal --host 0") }

// unreleased returns the services of a store whose latest owner has not stopped cleanly: their
// newest claim has no release.
func unreleased(t testing.TB, store string) (dirs []string) {
	fsys, err := fsbackend.NewOS(store)
	must.Succeed(t, err)
	ids, err := discovery.Services(fsys)
	must.Succeed(t, err)
	for _, id := range ids {
		// The empty lease.Status says that there is no earlier result to reuse.
		s, err := lease.ReadStatus(fsys, discovery.ServiceDir(id), lease.Status{})
		must.Succeed(t, err)
		if s.Generation > 0 && !s.Released {
			dirs = append(dirs, fmt.Sprint(id, ", generation ", s.Generation))
		}
	}
	return dirs
}

// stopCleanly sends SIGTERM to the processes, and checks that they exit without an error and
// release all their leases.
func (n *nas) stopCleanly(all ...*harness.Process) {
	n.t.Helper()
	// Signal all processes first, so that they stop at the same time. The second loop waits for
	// each.
	for _, p := range all {
		p.Signal(syscall.SIGTERM)
	}
	for _, p := range all {
		must.Succeed(n.t, p.Stop(syscall.SIGTERM, hang))
	}
	if left := unreleased(n.t, n.Dir); len(left) > 0 {
		n.t.Errorf("no release: %q", left)
	}
}

// put sends one PUT with the given kind of encryption, or without encryption if sse is empty.
func (n *nas) put(sse types.ServerSideEncryption) error {
	_, err := n.SDK(harness.NoRetries).PutObject(n.t.Context(), &awss3.PutObjectInput{Bucket: &bucket, Key: new("key"),
		Body: strings.NewReader("hello"), ServerSideEncryption: sse}, harness.Over(&http.Transport{}, hang))
	return err
}

// fetch sends a GET with the bearer token of the metrics, and returns the reply.
func (n *nas) fetch(url string) harness.Reply {
	n.t.Helper()
	reply, err := harness.Request{Method: http.MethodGet, URL: url, Header: []string{"Authorization: Bearer token"}}.
		Send(n.t.Context(), &http.Transport{ResponseHeaderTimeout: hang})
	must.Succeed(n.t, err)
	return reply
}

// TestServeWhileSideFilesHang checks that `ostor serve` starts, serves, reloads and stops while the
// NAS with its backups, keys, tokens and access log hangs. The store itself is not on that NAS. The
// features that need these files fail meanwhile, and work once the NAS answers again.
func TestServeWhileSideFilesHang(t *testing.T) {
	n := newNAS(t)
	n.freeze()
	p := launch(t, n.Store, "ostor", n.serveArgs()...)
	served := p.Served(t, hang)
	n.Keys = served.Keys
	n.Endpoint = served.Endpoint
	n.Put("/"+bucket, "")

	// whileFrozen checks what must work and what must fail while the NAS hangs. Then whileFrozen
	// makes the server reload. The argument is the total number of reloads that the log must show
	// afterwards.
	whileFrozen := func(reloads int) {
		t.Helper()
		const noEncryption = ""
		must.Succeed(t, n.put(noEncryption))
		if err := n.put(types.ServerSideEncryptionAwsKms); harness.Status(err) != http.StatusServiceUnavailable {
			t.Errorf("SSE-KMS without its keys: %v", err)
		}
		if r := n.fetch("http://" + n.metrics + "/metrics"); r.Status != http.StatusServiceUnavailable {
			t.Errorf("metrics without their token: %d", r.Status)
		}
		if r := n.fetch(served.Console + "/login"); r.Status != http.StatusOK {
			t.Errorf("the console: %d", r.Status)
		}
		for _, verb := range []string{"status", "jobs"} { // They must not hang, but may report a problem.
			harness.Within(hang).Until(t, "the end of "+verb, ended(launch(t, n.Store, "ostor-ctl", verb, n.Dir,
				"--config", n.settings)))
		}
		p.Signal(syscall.SIGHUP)
		harness.Within(hang).Until(t, "a reload", func() bool {
			return strings.Count(p.Log(), "reloaded the") == reloads
		})
	}
	whileFrozen(1)

	// Once the files are back, each feature starts to work without a restart.
	n.heal()
	for what, works := range map[string]func() bool{
		"SSE-KMS": func() bool { return n.put(types.ServerSideEncryptionAwsKms) == nil },
		"metrics": func() bool { return n.fetch("http://"+n.metrics+"/metrics").Status == http.StatusOK },
		"sign-on": func() bool { return strings.Contains(n.fetch(served.Console+"/login").Body, "Example Corp") },
		"the first line of the access log": func() bool {
			b, _ := os.ReadFile(n.source("access.log"))
			return strings.Contains(string(b), "CreateBucket")
		},
		"a backup": func() bool {
			snapshots, _ := filepath.Glob(n.source("backup/points/*"))
			return len(snapshots) > 0
		},
	} {
		harness.Within(hang).Until(t, what, works)
	}

	// The files hang again, this time while the server is using them.
	n.freeze()
	whileFrozen(2)
	n.stopCleanly(p)
}

// TestClusterWhileSideFilesHang checks that ostor-ns, ostor-os and ostor-s3gw, and then an agent,
// start, serve and stop cleanly while the NAS with their backups, keys, tokens and access log
// hangs. The store itself is not on that NAS.
func TestClusterWhileSideFilesHang(t *testing.T) {
	n := newNAS(t)
	n.Init("--config", n.settings)
	n.freeze()
	socket := func(name string) string { return "unix:" + n.mounted(name) }
	all := []*harness.Process{
		launch(t, n.Store, "ostor-ns", n.args("--service", n.Volume.NameServers[0], "--metrics", socket("ns"))...),
		launch(t, n.Store, "ostor-os", n.args("--service", n.Volume.ObjectServers[0], "--metrics", socket("os"))...),
		launch(t, n.Store, "ostor-s3gw", n.args("--listen", "127.0.0.1:0")...)}
	for _, p := range all { // The gateway comes last, so its address stays in Endpoint.
		n.Endpoint = strings.TrimPrefix(p.Ready(t, harness.AnyLine, hang)[0], "ready ")
	}
	n.Keys = n.CreateUser("nas@example.com").Keys
	n.Put("/"+bucket, "")
	n.stopCleanly(all...)

	// An agent runs the same services.
	address := harness.FreeAddress(t)
	agent := launch(t, n.Store, "ostor-agentd", n.args("--gateway", address)...)
	n.Endpoint = "http://" + address
	const noEncryption = ""
	harness.Within(hang).For(t, "the services of the agent", func() error { return n.put(noEncryption) })
	n.stopCleanly(agent)
}

// TestAgentStartsServicesWhileItsBackupHangs checks that an agent can restart a service while its
// backup directory hangs. The test freezes the mount's FUSE process while the agent has a file open
// there, so that even closing that file hangs.
func TestAgentStartsServicesWhileItsBackupHangs(t *testing.T) {
	n := newNAS(t)
	must.Succeed(t, os.WriteFile(n.settings, nil, 0o600))
	n.Init("--config", n.settings)
	agent := launch(t, n.Store, "ostor-agentd",
		n.args("--backup-dir", n.mounted("backup"), "--backup-every", "1s")...)
	t.Cleanup(func() { n.simulator.Process.Signal(syscall.SIGCONT) })

	// A backup writes each file under a name that ends in ".part". Freeze the FUSE process at a
	// moment when the agent has such a file open, and try again if the agent could still close it.
	hasOpenFile := func() bool {
		descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", agent.Pid()))
		return slices.ContainsFunc(descriptors, func(name string) bool {
			file, _ := os.Readlink(name)
			return strings.HasSuffix(file, ".part")
		})
	}
	harness.Within(3*hang).Every(time.Millisecond).Until(t, "a write of a backup", func() bool {
		if !hasOpenFile() {
			return false
		}
		n.simulator.Process.Freeze(t)
		time.Sleep(100 * time.Millisecond) // Wait to see whether the file stays open.
		if hasOpenFile() {
			return true
		}
		n.simulator.Process.Signal(syscall.SIGCONT)
		return false
	})

	// Kill one of the two services. The agent must start it again.
	active := func() int { return strings.Count(agent.Log(), "service is active") }
	harness.Within(hang).Until(t, "both services", func() bool { return active() == 2 })
	must.Succeed(t, syscall.Kill(harness.Children(agent.Pid())[0], syscall.SIGKILL))
	harness.Within(hang).Until(t, "the restart of a service", func() bool { return active() == 3 })
}

// TestMistakesInSideFilesAreRefused checks that `ostor serve` refuses to start if the flag for a
// key, a token, the access log or a similar file names a path in a missing directory. A file that
// only hangs does not prevent the start. The message must name the file.
func TestMistakesInSideFilesAreRefused(t *testing.T) {
	n := newNAS(t)
	for _, flag := range []string{"--backup-key-file", "--access-log", "--kms", "--metrics-token", "--oidc-token",
		"--oidc-ca", "--sign-on"} {
		cmd := n.Command("ostor", n.serveArgs(flag, n.mounted("missing/file"))...)
		p := harness.Start(t, cmd, syscall.SIGKILL)
		harness.Within(hang).Until(t, "the refusal of "+flag, ended(p))
		if code := harness.ExitCode(p.Wait()); code == cli.ExitOK || !strings.Contains(p.Log(), "missing/file") {
			t.Errorf("%s: exit code %d: %s", flag, code, p.Log())
		}
	}
}
