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

// The facts of a process travel as a metric, whose name is the constant envelope. Its label
// factsLabel has a health.Process as JSON. That label changes all the time, so the endpoint for
// Prometheus leaves the metric out.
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
// not wait for the mount. Add does nothing if s is nil, as it is in a process that nobody can ask
// for its facts.
func (s *Sources) Add(source func(*health.Process)) {
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append(s.all, source)
}

// Describe implements prometheus.Collector. It describes no metrics, which makes s an unchecked
// collector.
func (*Sources) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (s *Sources) Collect(ch chan<- prometheus.Metric) { collect(ch, s.describe()) }

// Brief returns a gatherer of only the facts, so that a busy host can answer a survey in time.
// While the gateway of the process holds requests, the gatherer returns everything from the
// gatherer all instead, because only the full metrics have the number of held requests.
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

// IsSurvey reports whether a request for metrics comes from [Ask]. In such a request, the first
// name is that of the metric that carries the facts.
func IsSurvey(request string) bool { return strings.HasPrefix(request, envelope+" ") }

// describe calls all sources, and returns the description of the process that they have filled.
func (s *Sources) describe() (p health.Process) {
	s.mu.Lock()
	all := s.all
	s.mu.Unlock()
	for _, source := range all {
		source(&p)
	}
	return p
}

// collect sends the facts of a process as one metric, with the JSON in a label.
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

// WithoutFacts returns a gatherer with all metrics of g except the one that carries the facts of a
// process, which is not meant for Prometheus.
func WithoutFacts(g prometheus.Gatherer) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		all, err := g.Gather()
		return slices.DeleteFunc(all, func(f *dto.MetricFamily) bool { return f.GetName() == envelope }), err
	})
}
