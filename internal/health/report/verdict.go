package report

import (
	"context"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/health"
	"ostor/internal/health/survey"
	"ostor/internal/observe/live"
	"ostor/internal/observe/metrics"
)

// Watcher exports the verdict on the store from one process. Prometheus scrapes each host itself,
// so the watcher reads only the mount and the facts of this host, and asks no other agent.
type Watcher struct {
	FS      fsbackend.FS
	Host    cluster.HostID
	Metrics prometheus.Gatherer // has the facts of this process and of its children
	Space   func() (free, size uint64, err error)

	// Wait and AskReplicas are as in survey.Inquiry. The watcher asks the replicas of the
	// configuration, because Prometheus does not.
	Wait        time.Duration
	AskReplicas func(context.Context, *configuration.State) []error
}

// Collector returns the collector of the verdict.
func (w Watcher) Collector() prometheus.Collector {
	return &metrics.Slow{Read: func() ([]metrics.Sample, error) { return VerdictSamples(w.Host, w.read()), nil }}
}

// read surveys the store as this host sees it. A failure becomes a problem in the result.
func (w Watcher) read() survey.Health {
	q := survey.Inquiry{Wait: w.Wait, Partial: true, Ask: w.askSelf, AskReplicas: w.AskReplicas}
	h, _, err := q.Read(context.Background(), w.FS, time.Now())
	if err == nil {
		var free, size uint64
		free, size, err = w.Space()
		h.AddSpace(free, size)
	}
	if err != nil {
		h.Problems = append(h.Problems, health.StoreUnreadable(health.Environment{}, err))
	}
	return h
}

// askSelf serves as survey.Inquiry.Ask. It calls no other host, and answers only from the metrics
// of this process.
func (w Watcher) askSelf(context.Context, []discovery.Heartbeat) []survey.Answer {
	reply := live.Host{Host: w.Host, Families: map[string]*dto.MetricFamily{}}
	// Ignore both errors. A host without a name is shown by its id, and an error of the metrics is
	// reported when Prometheus scrapes them.
	reply.Name, _ = os.Hostname()
	families, _ := w.Metrics.Gather()
	for _, f := range families {
		reply.Families[f.GetName()] = f
	}
	return []survey.Answer{answerOf(reply)}
}

// VerdictSamples returns the metrics for the verdict h. host is the host that has made the verdict.
func VerdictSamples(host cluster.HostID, h survey.Health) []metrics.Sample {
	all := []metrics.Sample{{Name: "ostor_host_info", Kind: metrics.Gauge, Value: 1,
		Labels: prometheus.Labels{"host_id": host.String()}, Help: "the id of this host, as a label; always 1"}}
	count := func(counts func(health.Problem) bool) (n float64) {
		for _, p := range h.Problems {
			n += metrics.Flag(counts(p))
		}
		return n
	}

	// Count the problems by state, and then by check and state. Counts of 0 are exported too.
	for _, state := range []string{health.Degraded, health.Unknown, health.Down} {
		all = append(all, metrics.Sample{Name: "ostor_status_problems", Kind: metrics.Gauge,
			Value:  count(func(p health.Problem) bool { return p.State() == state }),
			Labels: prometheus.Labels{"state": state},
			Help: "problems that ostor status would report, as this host sees them, by state: degraded, " +
				"unknown or down"})
	}
	for _, check := range health.Checks {
		info := check.About()
		for _, state := range info.States() {
			all = append(all, metrics.Sample{Name: "ostor_status_check_problems", Kind: metrics.Gauge,
				Value:  count(func(p health.Problem) bool { return p.ID == info.ID && p.State() == state }),
				Labels: prometheus.Labels{"check": string(info.ID), "state": state},
				Help:   "the same problems by the id of their check, as in ostor status --json"})
		}
	}
	for _, e := range h.Excused {
		all = append(all, metrics.Sample{Name: "ostor_host_excused", Kind: metrics.Gauge, Value: 1,
			Labels: prometheus.Labels{"host_id": e.Host.String(), "host": e.Name, "check": string(e.By)},
			Help:   "1 for each host that may be away, because it restarts cleanly or is in maintenance"})
	}
	return all
}
