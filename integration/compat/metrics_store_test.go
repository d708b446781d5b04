package compat

import (
	"strings"
	"testing"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// metricWait is the timeout and the polling interval with which the tests of metrics wait for a
// condition.
var metricWait = harness.Within(90 * time.Second).Every(time.Second)

// metricWiring is one way to divide the services of a store among processes. Each program exports
// metrics in only one wiring, so a record need not say from which wiring a metric comes.
type metricWiring struct {
	name string

	// run starts the processes with these flags, and sets the endpoint of the store.
	run func(t *testing.T, s *metricStore, flags []string)
}

var metricWirings = []metricWiring{
	{"serve", func(_ *testing.T, s *metricStore, flags []string) {
		s.services["ostor"] = s.Serve(flags...).Server
		s.Keys = s.CreateUser("metrics@example.com").Keys
	}},
	{"processes", func(_ *testing.T, s *metricStore, flags []string) {
		s.Init()
		s.StartServers(flags...)
		s.services["ostor-os"] = s.ObjectServers[0]
		s.services["ostor-ns"] = s.NameServers[0]
		s.services["ostor-s3gw"] = s.StartGateway(flags...).Service
	}},
	{"agent", func(t *testing.T, s *metricStore, flags []string) {
		s.Init()
		address := harness.FreeAddress(t)
		s.Endpoint = "http://" + address
		agent := s.Start("ostor-agentd", append([]string{s.Dir, "--gateway", address}, flags...)...)
		s.services["ostor-agentd"] = agent
		t.Cleanup(agent.Stop) // a clean stop of the agent also stops its services
		metricWait.Until(t, "the services of the agent", func() bool {
			const services = 3 // a name server, an object server and a gateway
			return strings.Count(s.Run("ostor-ctl", "agent-status", s.Dir), " ACTIVE ") == services
		})
		s.Keys = s.CreateUser("metrics@example.com").Keys
	}},
}

// metricStore is a running store whose metrics the tests scrape.
type metricStore struct {
	*rig.Store
	services map[string]*rig.Service // the processes that export metrics, by the name of their program
}

// start starts a new store in this wiring. Each server process gets the flags.
func (w metricWiring) start(t *testing.T, v *version, flags ...string) *metricStore {
	t.Helper()
	s := &metricStore{v.newStore(t, "OSTOR_GARBAGE_DELAY=0s"), map[string]*rig.Service{}}
	w.run(t, s, flags)
	return s
}

// scrape returns the metrics of a program.
func (s *metricStore) scrape(t *testing.T, program string) map[string]*dto.MetricFamily {
	t.Helper()
	text, err := harness.Metrics(s.services[program].MetricsSocket)
	must.Succeed(t, err)
	parser := expfmt.NewTextParser(model.UTF8Validation)
	all, err := parser.TextToMetricFamilies(strings.NewReader(text))
	if err != nil {
		t.Fatalf("metrics of %s: %v", program, err)
	}
	return all
}

// value returns the sum of a metric over all programs and labels, or -1 if no program exports it.
func (s *metricStore) value(t *testing.T, name string) float64 {
	t.Helper()
	sum := -1.0
	for program := range s.services {
		if f := s.scrape(t, program)[name]; f != nil {
			// With no labels to group by, metricSeriesOf adds up all series of the metric. The call
			// of max replaces the initial -1 of sum with 0.
			sum = max(sum, 0) + metricSeriesOf(f, nil)[noLabels].value
		}
	}
	return sum
}
