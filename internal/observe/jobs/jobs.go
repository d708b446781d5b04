// Package jobs shows the background jobs (package worker) of a cluster.
//
// The state of a job leaves its process only as metrics. Prometheus gets the numbers. Package live
// also gets the metric [Details], from which ostor jobs and the console read the whole status.
// Agents pass on the metrics of their services anyway, so they need no code for jobs.
package jobs

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/observe/live"
	"ostor/internal/observe/metrics"
	"ostor/internal/text/escape"
)

// Failing returns the status of a failing job with the given name and the error "trouble", or nil
// if that error is nil. It lets work that is not a worker.Job appear among the jobs while that work
// fails.
func Failing(name string, trouble error) []worker.Status {
	if trouble == nil {
		return nil
	}
	return []worker.Status{{Name: name, State: worker.StateFailing, LastError: escape.Line(trouble.Error()),
		LastErrorAt: time.Now()}}
}

// samplesOf returns the metrics of a job.
func samplesOf(s *worker.Status) []metrics.Sample {
	return []metrics.Sample{
		{Name: "ostor_job_failing", Kind: metrics.Gauge, Value: metrics.Flag(s.State == worker.StateFailing),
			Help: "1 while the last round of a background job failed, or the job reports trouble: see ostor jobs"},
		{Name: "ostor_job_running", Kind: metrics.Gauge, Value: metrics.Flag(s.State == worker.StateRunning),
			Help: "1 while a background job works"},
		{Name: "ostor_job_rounds_total", Kind: metrics.Counter, Value: float64(s.Rounds),
			Help: "rounds of a background job"},
		{Name: "ostor_job_failures_total", Kind: metrics.Counter, Value: float64(s.Failures),
			Help: "rounds of a background job that failed"},
		{Name: "ostor_job_last_success_seconds", Kind: metrics.Gauge, Value: float64(max(s.LastSuccess.Unix(), 0)),
			Help: "Unix time at which the last successful round of a background job ended; 0 before the first"},
		{Name: "ostor_job_progress", Kind: metrics.Gauge, Value: float64(s.Progress.Done),
			Help: "what a background job has done, in the unit that ostor jobs shows"},
	}
}

// Details is a metric whose label statusLabel contains the worker.Status of a job as JSON. That
// label changes all the time, so the endpoint for Prometheus leaves this metric out.
const (
	Details     = "ostor_job_details"
	statusLabel = "status"
)

// Collector exports the metrics of the jobs that Jobs returns.
type Collector struct {
	Jobs   func() []worker.Status
	Labels prometheus.Labels
}

// Describe implements prometheus.Collector. It describes nothing, like metrics.Func.
func (Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Collector) Collect(ch chan<- prometheus.Metric) {
	seen := map[string]bool{}
	for _, s := range slices.Backward(c.Jobs()) {
		if seen[s.Name] { // the job was restarted, and only its newest status counts
			continue
		}
		seen[s.Name] = true
		labels := prometheus.Labels{"name": s.Name}
		maps.Copy(labels, c.Labels)
		metrics.Collect(ch, labels, samplesOf(&s)...)
		if status, err := json.Marshal(s); err == nil { // fails only for a time after the year 9999
			labels[statusLabel] = string(status)
			metrics.Collect(ch, labels,
				metrics.Sample{Name: Details, Kind: metrics.Gauge, Value: 1, Help: "the status of a background job"})
		}
	}
}

// WithoutDetails returns the metrics of g that are meant for Prometheus.
func WithoutDetails(g prometheus.Gatherer) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		all, err := g.Gather()
		return slices.DeleteFunc(all, isDetails), err
	})
}

func isDetails(f *dto.MetricFamily) bool { return f.GetName() == Details }

// List has the background jobs of a cluster.
type List struct {
	Jobs   []Job    `json:"jobs"`   // sorted by host, service and name
	Silent []string `json:"silent"` // hosts whose jobs are missing, each with the reason
}

// Job is a background job of a process.
type Job struct {
	Host     cluster.HostID    `json:"host"`
	HostName string            `json:"host_name,omitempty"`
	Service  cluster.ServiceID `json:"service,omitzero"` // zero if the job belongs to the whole process
	worker.Status
}

// Ask asks the processes of a cluster for their background jobs.
func Ask(ctx context.Context, c live.Cluster) (List, error) {
	hosts, err := c.Metrics(ctx, []string{Details})
	list := List{Jobs: []Job{}, Silent: []string{}}
	for _, h := range hosts {
		name := cmp.Or(h.Name, h.Host.String())
		jobs := Of(h)
		switch {
		case h.Err != nil:
			list.Silent = append(list.Silent, name+": "+h.Err.Error())
		case len(jobs) == 0:
			list.Silent = append(list.Silent, name+": its version of ostor does not report jobs")
		default:
			list.Jobs = append(list.Jobs, jobs...)
		}
	}
	slices.Sort(list.Silent)
	list.Silent = slices.Compact(list.Silent)
	slices.SortFunc(list.Jobs, Compare)
	return list, err
}

// Compare orders jobs by host, service and name.
func Compare(a, b Job) int {
	return cmp.Or(cmp.Compare(a.HostName, b.HostName), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Service, b.Service),
		cmp.Compare(a.Name, b.Name))
}

// Of returns the jobs of a host, from the metric [Details].
func Of(h live.Host) (jobs []Job) {
	for _, m := range h.Families[Details].GetMetric() {
		j := Job{Host: h.Host, HostName: h.Name}
		var err error
		for _, l := range m.Label {
			switch l.GetName() {
			case metrics.ServiceLabel:
				err = errors.Join(err, j.Service.UnmarshalText([]byte(l.GetValue())))
			case statusLabel:
				err = errors.Join(err, json.Unmarshal([]byte(l.GetValue()), &j.Status))
			}
		}
		if err == nil {
			jobs = append(jobs, j)
		}
	}
	return jobs
}
