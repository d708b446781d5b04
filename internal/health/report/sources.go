package report

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"ostor/internal/base/worker"
	"ostor/internal/health"
	"ostor/internal/observe/metrics"
)

// The facts of a process travel in a series with the name envelope. Its label factsLabel has a
// health.Process as JSON. That label changes all the time, so the endpoint for Prometheus leaves
// the series out.
const (
	envelope   = "ostor_process_facts"
	factsLabel = "facts"
)

// Sources collects the facts of a process from its parts. It is a prometheus.Collector.
type Sources struct {
	mu  sync.Mutex
	all []func(*health.Process)
}

// Add adds a function that writes its facts into the description of the process. The function must
// not wait for the mount. Add does nothing on a nil Sources, which a process has if nobody can ask
// it.
func (s *Sources) Add(source func(*health.Process)) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append(s.all, source)
}

// Describe implements prometheus.Collector. It describes nothing, like metrics.Func.
func (*Sources) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (s *Sources) Collect(ch chan<- prometheus.Metric) { collect(ch, s.describe()) }

// Brief returns a gatherer of only the facts, so that a busy host can answer a survey in time.
// While the gateway of the process holds requests, the gatherer returns the metrics of all instead,
// because they have the number of held requests.
func (s *Sources) Brief(all prometheus.Gatherer) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		p := s.describe()
		if holdsRequests(p.Gateway) {
			return all.Gather()
		}
		registry := prometheus.NewRegistry()
		registry.MustRegister(metrics.Func(func(ch chan<- prometheus.Metric) { collect(ch, p) }))
		return registry.Gather()
	})
}

// holdsRequests reports whether a gateway may be holding requests. g is nil if the process has no
// gateway.
func holdsRequests(g *health.Gateway) bool {
	if g == nil {
		return false
	}
	return g.CutOff || g.AwaitsMount || len(g.Awaited) > 0
}

// IsSurvey reports whether a request of the call METRICS comes from [Ask].
func IsSurvey(request string) bool { return strings.HasPrefix(request, envelope+" ") }

func (s *Sources) describe() (p health.Process) {
	s.mu.Lock()
	all := s.all
	s.mu.Unlock()
	for _, source := range all {
		source(&p)
	}
	return p
}

func collect(ch chan<- prometheus.Metric, p health.Process) {
	// Marshal can fail only for a time after the year 9999.
	if facts, err := json.Marshal(p); err == nil {
		metrics.Collect(ch, nil, metrics.Sample{Name: envelope, Kind: metrics.Gauge, Value: 1,
			Labels: prometheus.Labels{factsLabel: string(facts)}, Help: "what a process tells ostor status"})
	}
}

// Failing returns the jobs that fail. If a job was started several times, only its last start
// counts.
func Failing(jobs []worker.Status) (failing []worker.Status) {
	for i, j := range jobs {
		isRestarted := slices.ContainsFunc(jobs[i+1:], func(later worker.Status) bool { return later.Name == j.Name })
		if j.State == worker.StateFailing && !isRestarted {
			failing = append(failing, j)
		}
	}
	return failing
}

// WithoutFacts returns the metrics of g that are meant for Prometheus.
func WithoutFacts(g prometheus.Gatherer) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		all, err := g.Gather()
		return slices.DeleteFunc(all, func(f *dto.MetricFamily) bool { return f.GetName() == envelope }), err
	})
}
