//go:build linux

// Package held kills and freezes servers under a gateway, each in a process of its own.
// Clients that never retry must get their replies, and others must not feel that thousands wait.
package held

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/integration/internal/harness"
	"ostor/integration/programs"
)

func TestMain(m *testing.M) { programs.Main(m) }

const patience = 3 * time.Minute

// site is a volume with a gateway, one object server, and a user with the bucket "box".
type site struct {
	t         testing.TB
	bin, dir  string
	volume    harness.Volume
	settings  []string // variables of all programs
	objects   *harness.Process
	names     []*harness.Process
	gateway   *harness.Process
	endpoint  string
	metrics   string // its socket
	keys      harness.Keys
	transport *http.Transport
}

func newSite(t testing.TB, names int, settings ...string) *site {
	t.Helper()
	bin, err := programs.Build("ostor/cmd/...")
	harness.Must(t, err)
	s := &site{t: t, bin: bin, dir: harness.ShortDir(t), settings: settings,
		transport: &http.Transport{MaxIdleConnsPerHost: 64}}
	t.Cleanup(s.transport.CloseIdleConnections)
	harness.Must(t, os.Mkdir(s.path("mount"), 0o700))
	s.volume = harness.VolumeIn(t,
		harness.Run(t, s.command("ostor", "init", s.path("mount"), "--ns", fmt.Sprint(names), "--json")))
	s.startObjects()
	for _, id := range s.volume.NameServers {
		s.names = append(s.names, s.start("ostor-ns", "--service", id))
	}
	s.keys = s.user("a@example.com")
	s = s.withGateway()
	s.want(http.StatusOK, harness.Request{Method: "PUT", URL: "/box"})
	return s
}

// memory is what a gateway may use, in MiB.
const memory = 512

// withGateway returns the site as the clients of one more gateway see it.
func (s *site) withGateway() *site {
	s.t.Helper()
	seen := *s
	seen.metrics = filepath.Join(harness.ShortDir(s.t), "metrics")
	seen.gateway = s.start("ostor-s3gw", "--listen", "127.0.0.1:0", "--hold-for", "10m",
		"--memory", fmt.Sprint(memory, "MiB"), "--metrics", "unix:"+seen.metrics)
	seen.endpoint = seen.gateway.Ready(s.t, `ready (http\S+)`, patience)[1]
	return &seen
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

func (s *site) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(s.bin, program), args...)
	cmd.Env = append(os.Environ(), "OSTOR_MOUNT="+s.path("mount"), "OSTOR_LOCAL_DIR="+s.path("local"),
		"OSTOR_RUN_DIR="+s.path("run"), "OSTOR_PROFILE=safe")
	cmd.Env = append(cmd.Env, s.settings...)
	return harness.EndWithParent(cmd, syscall.SIGKILL)
}

func (s *site) start(program string, args ...string) *harness.Process {
	s.t.Helper()
	p := harness.Start(s.t, s.command(program, args...), syscall.SIGKILL)
	p.Ready(s.t, "ready", patience)
	return p
}

func (s *site) startObjects() {
	s.t.Helper()
	s.objects = s.start("ostor-os", "--service", s.volume.ObjectServers[0], "--metrics", "unix:"+s.path("os-metrics"))
}

func (s *site) user(email string) harness.Keys {
	s.t.Helper()
	return harness.UserIn(s.t, harness.Run(s.t, s.command("ostor-s3-admin", "create-user", "-e", email, "--json"))).Keys
}

// faults take the first name server away. They return what brings it back.
var faults = map[string]func(*site) (back func()){
	"killed": func(s *site) func() {
		s.names[0].Kill()
		return func() { s.names[0] = s.start("ostor-ns", "--service", s.volume.NameServers[0]) }
	},
	"frozen": func(s *site) func() {
		s.names[0].Freeze(s.t)
		return func() { s.names[0].Signal(syscall.SIGCONT) }
	},
}

// send sends a request once. Its URL is a path, and without keys it is of the site's user.
func (s *site) send(q harness.Request) (harness.Reply, error) {
	if q.URL = s.endpoint + q.URL; q.Keys == (harness.Keys{}) {
		q.Keys = s.keys
	}
	return q.Send(s.t.Context(), s.transport)
}

func (s *site) want(status int, q harness.Request) harness.Reply {
	s.t.Helper()
	reply, err := s.send(q)
	if err != nil || reply.Status != status {
		s.t.Errorf("%s %s: got %d, want %d: %v %.300s", q.Method, q.URL, reply.Status, status, err, reply.Body)
	}
	return reply
}

// metric returns the sum of the series of one of the gateway's metrics.
func (s *site) metric(name string) float64 { return s.metricAt(s.metrics, name) }

func (s *site) metricAt(socket, name string) (sum float64) {
	s.t.Helper()
	text, err := harness.Metrics(socket)
	harness.Must(s.t, err)
	for _, m := range regexp.MustCompile(`(?m)^`+name+`(?:\{.*\})? (\S+)$`).FindAllStringSubmatch(text, -1) {
		v, err := strconv.ParseFloat(m[1], 64)
		harness.Must(s.t, err)
		sum += v
	}
	return sum
}

func (s *site) held() int { return int(s.metric("ostor_s3gw_held_requests")) }

// bucketOn makes a bucket whose keys without a slash are on a name server, and returns its path.
func (s *site) bucketOn(server int) string {
	s.t.Helper()
	c := daemon.Defaults()
	c.Run, c.Log = s.path("run"), "error"
	running, err := daemon.FindRunning(c, s.path("mount"))
	harness.Must(s.t, err)
	defer func() { harness.Must(s.t, running.Close()) }()
	v := running.Volume()
	slots := v.KeySlotsOf(v.Names[server])
	for i := range 100 {
		name := fmt.Sprint("box-", server, "-", i)
		s.want(http.StatusOK, harness.Request{Method: "PUT", URL: "/" + name})
		ns, err := running.NameServerOfBucket(name)
		harness.Must(s.t, err)
		b, err := ns.GetBucket(s.t.Context(), name)
		harness.Must(s.t, err)
		if slots.Has(v.BucketSlots.SlotOf(b.ID, "")) {
			return "/" + name + "/"
		}
	}
	s.t.Fatal("no bucket has its keys on this name server")
	return ""
}
