package compat

import (
	"context"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// metricPatience is how long the tests of metrics wait for a condition.
const metricPatience = time.Minute

// metricWiring is one way to run a store.
type metricWiring struct {
	name string
	run  func(*testing.T, *metricStore) // starts the processes; all but agents set the endpoint
}

var metricWirings = []metricWiring{
	{"serve", func(t *testing.T, s *metricStore) {
		s.endpoint = s.launch(t, loopbackURL, "ostor", "serve", s.dir, "--listen", "127.0.0.1:0", "--json")
	}},
	{"processes", func(t *testing.T, s *metricStore) {
		s.output(t, "ostor", "init", s.dir)
		s.launch(t, saysReady, "ostor-os", s.dir, "--service", "1000000000000000")
		s.launch(t, saysReady, "ostor-ns", s.dir, "--service", "0800000000000000")
		s.endpoint = s.launch(t, loopbackURL, "ostor-s3gw", s.dir, "--listen", "127.0.0.1:0")
	}},
	{"agent", func(t *testing.T, s *metricStore) {
		s.output(t, "ostor", "init", s.dir)
		s.launch(t, saysReady, "ostor-agentd", s.dir, "--gateway", "127.0.0.1:0")
	}},
}

var (
	loopbackURL = regexp.MustCompile(`http://127\.0\.0\.1:[1-9]\d*`)
	saysReady   = regexp.MustCompile(`ready`)
)

// metricStore is a running store.
type metricStore struct {
	bin, home, dir string
	flags          []string          // of each process that serves
	sockets        map[string]string // where metrics are, by program
	endpoint       string
	keys           aws.Credentials
}

// start runs a new store with the programs in bin.
func (w metricWiring) start(t *testing.T, bin string, flags ...string) *metricStore {
	t.Helper()
	home, err := os.MkdirTemp("", "m") // t.TempDir is too long for sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(home) })
	s := &metricStore{bin: bin, home: home, dir: filepath.Join(home, "store"), flags: flags,
		sockets: map[string]string{}}
	w.run(t, s)
	return s
}

// makeUser makes the user of all requests. It first waits until an agent has started its services.
func (s *metricStore) makeUser(t *testing.T) {
	t.Helper()
	s.await(t, "the services of the agent", func() bool {
		if s.endpoint == "" {
			if status := s.output(t, "ostor-ctl", "agent-status", s.dir); strings.Count(status, " ACTIVE ") == 3 {
				s.endpoint = loopbackURL.FindString(status)
			}
		}
		return s.endpoint != ""
	})
	user := s.output(t, "ostor-s3-admin", "create-user", "-e", "metrics@example.com")
	keys := regexp.MustCompile(`(?s)S3AccessKeyId:(\S+).*S3SecretAccessKey:(\S+)`).FindStringSubmatch(user)
	if keys == nil {
		t.Fatal("create-user shows no keys")
	}
	s.keys = aws.Credentials{AccessKeyID: keys[1], SecretAccessKey: keys[2]}
}

// command returns a command that gets SIGTERM at the end of the test.
func (s *metricStore) command(t *testing.T, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), filepath.Join(s.bin, program), args...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = metricPatience
	cmd.Env = []string{"HOME=" + s.home, "OSTOR_MOUNT=" + s.dir, "OSTOR_LOCAL_DIR=" + filepath.Join(s.home, "local"),
		"OSTOR_RUN_DIR=" + filepath.Join(s.home, "run"), "OSTOR_PROFILE=safe", "OSTOR_GARBAGE_DELAY=0s",
		"OSTOR_CONSOLE=none"}
	return cmd
}

func (s *metricStore) output(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := s.command(t, program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s/%s %q: %v\n%s", s.bin, program, args, err, out)
	}
	return string(out)
}

func (s *metricStore) hasAdminCommand(t *testing.T, name string) bool {
	t.Helper()
	return strings.Contains(s.output(t, "ostor-s3-admin", "--help"), "  "+name+" ")
}

// launch starts a program that serves. It waits until its output matches ready, and returns the
// match.
func (s *metricStore) launch(t *testing.T, ready *regexp.Regexp, program string, args ...string) (match string) {
	t.Helper()
	base := filepath.Join(s.home, program)
	s.sockets[program] = base + ".sock"
	cmd := s.command(t, program, append(append(args, "--metrics", "unix:"+s.sockets[program]), s.flags...)...)
	var log strings.Builder
	out, err := os.Create(base + ".out")
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	cmd.Stdout, cmd.Stderr = out, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("log of %s:\n%s", cmd.Path, &log)
		}
	})
	s.await(t, "the start of "+program, func() bool {
		text, _ := os.ReadFile(out.Name())
		match = ready.FindString(string(text))
		return match != ""
	})
	return match
}

func (s *metricStore) await(t *testing.T, what string, done func() bool) {
	t.Helper()
	pause := 10 * time.Millisecond
	for end := time.Now().Add(metricPatience); !done(); pause = min(2*pause, 2*time.Second) {
		if time.Now().After(end) {
			t.Fatalf("%s: waited in vain for %s", s.bin, what)
		}
		time.Sleep(pause)
	}
}

// scrape returns the metrics of a program.
func (s *metricStore) scrape(t *testing.T, program string) map[string]*dto.MetricFamily {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", s.sockets[program])
		}}}
	resp, err := client.Get("http://localhost/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	all, err := parser.TextToMetricFamilies(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("metrics of %s/%s: %s, %v", s.bin, program, resp.Status, err)
	}
	return all
}

// value returns the sum of a metric over all programs and labels, or -1 if none has it.
func (s *metricStore) value(t *testing.T, name string) float64 {
	t.Helper()
	sum := -1.0
	for program := range s.sockets {
		if f := s.scrape(t, program)[name]; f != nil {
			sum = max(sum, 0) + metricSeriesOf(f, nil)["{}"].value
		}
	}
	return sum
}
