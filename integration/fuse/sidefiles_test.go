//go:build linux

package fuse

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"os/exec"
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
	"ostor/fsbackend/fstest/fusesim"
	"ostor/fsbackend/lease"
	"ostor/integration/internal/harness"
	"ostor/internal/cli"
)

// nas is a site whose store is on a plain directory. The mount of host 0 has every file that a
// setting names and serving does not need.
type nas struct {
	*site
	settings string // the configuration file
	metrics  string // address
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

func newNAS(t *testing.T) *nas {
	t.Parallel()
	n := &nas{site: newMounts(t), metrics: harness.FreeAddress(t)}
	harness.Must(t, os.Mkdir(n.path("source/backup"), 0o700))
	for name, text := range map[string]string{"backup.key": "a passphrase of some words", "secret": "secret",
		"token": "token", "oidc-token": "token", "sign-on.yaml": signOnFile,
		"kms": "s3 " + base64.StdEncoding.EncodeToString(make([]byte, 32)) + "\n"} {
		harness.Must(t, os.WriteFile(n.path("source/"+name), []byte(text), 0o600))
	}
	n.settings = n.path("ostor.yaml")
	text := strings.ReplaceAll(`backup-dir: NAS/backup
backup-key-file: NAS/backup.key
backup-every: 1s
access-log: NAS/access.log
kms: NAS/kms
metrics-token: NAS/token
oidc-issuer: https://localhost:1
oidc-token: NAS/oidc-token
sign-on: NAS/sign-on.yaml
`, "NAS", n.path("host0"))
	harness.Must(t, os.WriteFile(n.settings, []byte(text), 0o600))
	return n
}

func (n *nas) args(more ...string) []string {
	return append([]string{n.path("store"), "--local-dir", n.path("local"), "--run-dir", n.path("run"), "--profile",
		"safe", "--config", n.settings}, more...)
}

func (n *nas) serveArgs(more ...string) []string {
	return slices.Concat([]string{"serve"}, n.args("--json", "--listen", "127.0.0.1:0", "--console", "127.0.0.1:0",
		"--metrics", n.metrics), more)
}

func (n *nas) freeze() { n.do(fusesim.Request{Do: "freeze", Host: 0}) }
func (n *nas) heal()   { n.do(fusesim.Request{Do: "heal", Host: 0}) }

// unreleased returns the services whose newest claim has no release.
func unreleased(t testing.TB, store string) (dirs []string) {
	fsys, err := fsbackend.NewOS(store)
	harness.Must(t, err)
	ids, err := discovery.Services(fsys)
	harness.Must(t, err)
	for _, id := range ids {
		s, err := lease.ReadStatus(fsys, discovery.ServiceDir(id), lease.Status{})
		if harness.Must(t, err); s.Generation > 0 && !s.Released {
			dirs = append(dirs, fmt.Sprint(id, ", generation ", s.Generation))
		}
	}
	return dirs
}

// ends expects a clean stop.
func (n *nas) ends(all ...*harness.Process) {
	n.t.Helper()
	for _, p := range all {
		p.Signal(syscall.SIGTERM)
	}
	for _, p := range all {
		harness.Must(n.t, p.Stop(syscall.SIGTERM, hang))
	}
	if left := unreleased(n.t, n.path("store")); len(left) > 0 {
		n.t.Errorf("no release: %q", left)
	}
}

func (n *nas) put(sse types.ServerSideEncryption) error {
	_, err := n.s3.PutObject(n.t.Context(), &awss3.PutObjectInput{Bucket: &bucket, Key: new("key"),
		Body: strings.NewReader("hello"), ServerSideEncryption: sse}, harness.Over(&http.Transport{}, hang))
	return err
}

func (n *nas) fetch(url string) harness.Reply {
	n.t.Helper()
	reply, err := harness.Request{Method: http.MethodGet, URL: url, Header: []string{"Authorization: Bearer token"}}.
		Send(n.t.Context(), &http.Transport{ResponseHeaderTimeout: hang})
	harness.Must(n.t, err)
	return reply
}

// TestServeWhileSideFilesHang starts, serves, reloads and stops while the files hang. What needs
// them fails meanwhile, and works when they are back.
func TestServeWhileSideFilesHang(t *testing.T) {
	n := newNAS(t)
	n.freeze()
	p := n.start("ostor", n.serveArgs()...)
	served := p.Served(t, hang)
	n.keys = served.Keys
	n.s3 = n.client(served.Endpoint)
	_, err := n.s3.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &bucket})
	harness.Must(t, err)
	whileFrozen := func(reloads int) {
		t.Helper()
		harness.Must(t, n.put(""))
		if err := n.put(types.ServerSideEncryptionAwsKms); harness.Status(err) != http.StatusServiceUnavailable {
			t.Errorf("SSE-KMS without its keys: %v", err)
		}
		if r := n.fetch("http://" + n.metrics + "/metrics"); r.Status != http.StatusServiceUnavailable {
			t.Errorf("metrics without their token: %d", r.Status)
		}
		if r := n.fetch(served.Console + "/login"); r.Status != http.StatusOK {
			t.Errorf("the console: %d", r.Status)
		}
		for _, verb := range []string{"status", "jobs"} { // they may report the trouble
			harness.Within(hang).Until(t, "the end of "+verb, ended(n.start("ostor-ctl", verb, n.path("store"),
				"--config", n.settings)))
		}
		p.Signal(syscall.SIGHUP)
		harness.Within(hang).Until(t, "a reload", func() bool {
			return strings.Count(p.Log(), "reloaded the") == reloads
		})
	}
	whileFrozen(1)

	n.heal()
	for what, works := range map[string]func() bool{
		"SSE-KMS": func() bool { return n.put(types.ServerSideEncryptionAwsKms) == nil },
		"metrics": func() bool { return n.fetch("http://"+n.metrics+"/metrics").Status == http.StatusOK },
		"sign-on": func() bool { return strings.Contains(n.fetch(served.Console+"/login").Body, "Example Corp") },
		"the first line of the access log": func() bool {
			b, _ := os.ReadFile(n.path("source/access.log"))
			return strings.Contains(string(b), "CreateBucket")
		},
		"a backup": func() bool {
			snapshots, _ := filepath.Glob(n.path("source/backup/points/*"))
			return len(snapshots) > 0
		},
	} {
		harness.Within(hang).Until(t, what, works)
	}

	n.freeze()
	whileFrozen(2)
	n.ends(p)
}

func ended(p *harness.Process) func() bool { return func() bool { return !p.Running() } }

func TestClusterWhileSideFilesHang(t *testing.T) {
	n := newNAS(t)
	made := n.init(n.args())
	n.freeze()
	socket := func(name string) string { return "unix:" + n.path("host0/"+name) }
	all := []*harness.Process{
		n.start("ostor-ns", n.args("--service", made.NameServers[0], "--metrics", socket("ns"))...),
		n.start("ostor-os", n.args("--service", made.ObjectServers[0], "--metrics", socket("os"))...),
		n.start("ostor-s3gw", n.args("--listen", "127.0.0.1:0")...)}
	var endpoint string
	for _, p := range all {
		endpoint = strings.TrimPrefix(n.await(p, hang), "ready ")
	}
	n.keys = harness.UserIn(t, n.run("ostor-s3-admin", "create-user", "-e", "nas@example.com", "--mount",
		n.path("store"))).Keys
	n.s3 = n.client(endpoint)
	_, err := n.s3.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &bucket})
	harness.Must(t, err)
	n.ends(all...)

	address := harness.FreeAddress(t)
	agent := n.start("ostor-agentd", n.args("--gateway", address)...)
	n.s3 = n.client("http://" + address)
	harness.Within(hang).For(t, "the services of the agent", func() error { return n.put("") })
	n.ends(agent)
}

// TestAgentStartsServicesWhileItsBackupHangs stops the server of the mount while the agent has a
// file open there. Then even a close of that file hangs.
func TestAgentStartsServicesWhileItsBackupHangs(t *testing.T) {
	n := newNAS(t)
	harness.Must(t, os.WriteFile(n.settings, nil, 0o600))
	n.init(n.args())
	agent := n.start("ostor-agentd", n.args("--backup-dir", n.path("host0/backup"), "--backup-every", "1s")...)
	t.Cleanup(func() { n.sim.Signal(syscall.SIGCONT) })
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
		n.sim.Freeze(t)
		time.Sleep(100 * time.Millisecond) // the file must stay open
		if hasOpenFile() {
			return true
		}
		n.sim.Signal(syscall.SIGCONT)
		return false
	})
	active := func() int { return strings.Count(agent.Log(), "service is active") }
	harness.Within(hang).Until(t, "both services", func() bool { return active() == 2 })
	harness.Must(t, syscall.Kill(harness.Children(agent.Pid())[0], syscall.SIGKILL))
	harness.Within(hang).Until(t, "the restart of a service", func() bool { return active() == 3 })
}

func TestMistakesInSideFilesAreRefused(t *testing.T) {
	n := newNAS(t)
	for _, flag := range []string{"--backup-key-file", "--access-log", "--kms", "--metrics-token", "--oidc-token",
		"--oidc-ca", "--sign-on"} {
		cmd := exec.Command(filepath.Join(n.bin, "ostor"), n.serveArgs(flag, n.path("host0/missing/file"))...)
		p := harness.Start(t, cmd, syscall.SIGKILL)
		harness.Within(hang).Until(t, "the refusal of "+flag, ended(p))
		if code := harness.ExitCode(p.Wait()); code == cli.ExitOK || !strings.Contains(p.Log(), "missing/file") {
			t.Errorf("%s: exit code %d: %s", flag, code, p.Log())
		}
	}
}
