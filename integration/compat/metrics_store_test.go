package compat

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"ostor/integration/internal/harness"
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

const (
	loopbackURL = `http://127\.0\.0\.1:[1-9]\d*`
	saysReady   = `ready`
)

// metricStore is a running store.
type metricStore struct {
	bin, home, dir string
	flags          []string          // of each process that serves
	sockets        map[string]string // where metrics are, by program
	endpoint       string
	keys           harness.Keys
}

// start runs a new store with the programs in bin.
func (w metricWiring) start(t *testing.T, bin string, flags ...string) *metricStore {
	t.Helper()
	home := harness.ShortDir(t)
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
				s.endpoint = regexp.MustCompile(loopbackURL).FindString(status)
			}
		}
		return s.endpoint != ""
	})
	s.keys = harness.UserIn(t, s.output(t, "ostor-s3-admin", "create-user", "-e", "metrics@example.com")).Keys
}

func (s *metricStore) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(filepath.Join(s.bin, program), args...)
	cmd.Env = []string{"HOME=" + s.home, "OSTOR_MOUNT=" + s.dir, "OSTOR_LOCAL_DIR=" + filepath.Join(s.home, "local"),
		"OSTOR_RUN_DIR=" + filepath.Join(s.home, "run"), "OSTOR_PROFILE=safe", "OSTOR_GARBAGE_DELAY=0s",
		"OSTOR_CONSOLE=none"}
	return cmd
}

func (s *metricStore) output(t *testing.T, program string, args ...string) string {
	t.Helper()
	return harness.RunCombined(t, s.command(program, args...))
}

func (s *metricStore) hasAdminCommand(t *testing.T, name string) bool {
	t.Helper()
	return strings.Contains(s.output(t, "ostor-s3-admin", "--help"), "  "+name+" ")
}

// launch starts a program that serves. It waits until its output matches ready, and returns the
// match.
func (s *metricStore) launch(t *testing.T, ready, program string, args ...string) (match string) {
	t.Helper()
	s.sockets[program] = filepath.Join(s.home, program+".sock")
	cmd := s.command(program, append(append(args, "--metrics", "unix:"+s.sockets[program]), s.flags...)...)
	return harness.Start(t, cmd, syscall.SIGTERM).Ready(t, ready, metricPatience)[0]
}

func (s *metricStore) await(t *testing.T, what string, done func() bool) {
	t.Helper()
	harness.Within(metricPatience).Every(time.Second).Until(t, what+" of "+s.bin, done)
}

// scrape returns the metrics of a program.
func (s *metricStore) scrape(t *testing.T, program string) map[string]*dto.MetricFamily {
	t.Helper()
	text, err := harness.Metrics(s.sockets[program])
	harness.Must(t, err)
	parser := expfmt.NewTextParser(model.UTF8Validation)
	all, err := parser.TextToMetricFamilies(strings.NewReader(text))
	if err != nil {
		t.Fatalf("metrics of %s/%s: %v", s.bin, program, err)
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
