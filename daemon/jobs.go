package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"ostor/gateway/admin"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/text/escape"
)

// The background jobs of a process (package worker) leave it in one way: with its metrics.
// Prometheus gets the numbers. LiveMetrics also gets jobDetails, from which ostor ctl jobs and the
// console read the whole status. So agents pass on the jobs of their services without more code.

// processJobs returns the jobs that belong to the whole process and to none of its services. Each
// ends with its own context. The first call must not overlap with others.
func (e *Env) processJobs() *worker.Group {
	if e.jobs == nil {
		e.jobs = new(worker.Group)
	}
	return e.jobs
}

// StartJob starts a job of the whole process, which ostor ctl jobs shows. It is worker.Group.Start.
func (e *Env) StartJob(ctx context.Context, j worker.Job) (stop func()) {
	return e.processJobs().Start(ctx, j)
}

// failingJob lets work that has no rounds appear among the jobs while it has trouble.
func failingJob(name string, trouble error) []worker.Status {
	if trouble == nil {
		return nil
	}
	return []worker.Status{{Name: name, State: worker.StateFailing, LastError: escape.Line(trouble.Error()),
		LastErrorAt: time.Now()}}
}

// jobTable has the metrics of a job: ostor_job_<name>, with the label name.
var jobTable = []metric[worker.Status]{
	{"failing", gauge, "1 while the last round of a background job failed, or the job reports trouble: " +
		"see ostor ctl jobs", func(s *worker.Status) float64 { return flag(s.State == worker.StateFailing) }},
	{"running", gauge, "1 while a background job works",
		func(s *worker.Status) float64 { return flag(s.State == worker.StateRunning) }},
	{"rounds_total", counter, "rounds of a background job",
		func(s *worker.Status) float64 { return number(s.Rounds) }},
	{"failures_total", counter, "rounds of a background job that failed",
		func(s *worker.Status) float64 { return number(s.Failures) }},
	{"last_success_seconds", gauge, "Unix time at which the last successful round of a background job ended; " +
		"0 before the first", func(s *worker.Status) float64 { return number(max(s.LastSuccess.Unix(), 0)) }},
	{"progress", gauge, "what a background job has done, in the unit that ostor ctl jobs shows",
		func(s *worker.Status) float64 { return number(s.Progress.Done) }},
}

// The label statusLabel of jobDetails has the worker.Status of a job as JSON. It changes all the
// time, so the endpoint for Prometheus leaves this metric out.
const (
	jobDetails  = "ostor_job_details"
	statusLabel = "status"
)

// jobCollector exports the jobs that a function describes.
type jobCollector struct {
	jobs   func() []worker.Status
	labels prometheus.Labels
}

// Describe implements prometheus.Collector. It describes nothing, like Metrics.Describe.
func (jobCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c jobCollector) Collect(ch chan<- prometheus.Metric) {
	seen := map[string]bool{}
	for _, s := range slices.Backward(c.jobs()) {
		if seen[s.Name] { // the job was started again
			continue
		}
		seen[s.Name] = true
		labels := prometheus.Labels{"name": s.Name}
		maps.Copy(labels, c.labels)
		for _, x := range samples("ostor_job_", jobTable, &s) {
			ch <- x.metric(labels)
		}
		if status, err := json.Marshal(s); err == nil { // only a time after the year 9999 fails
			labels[statusLabel] = string(status)
			details := sample{name: jobDetails, kind: gauge, value: 1, help: "the status of a background job"}
			ch <- details.metric(labels)
		}
	}
}

// withoutJobDetails returns the metrics of g that are meant for Prometheus.
func withoutJobDetails(g prometheus.Gatherer) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		all, err := g.Gather()
		return slices.DeleteFunc(all, isJobDetails), err
	})
}

func isJobDetails(f *dto.MetricFamily) bool { return f.GetName() == jobDetails }

// JobList has the background jobs of a cluster.
type JobList struct {
	Jobs   []Job    `json:"jobs"`   // sorted by host, service and name
	Silent []string `json:"silent"` // hosts whose jobs are missing, each with the reason
}

// Job is a background job of a process.
type Job struct {
	Host     cluster.HostID    `json:"host"`
	HostName string            `json:"host_name,omitempty"`
	Service  cluster.ServiceID `json:"service,omitzero"` // zero: the job belongs to the whole process
	worker.Status
}

// Jobs asks the processes that [Env.LiveMetrics] finds for their background jobs.
func (e *Env) Jobs(ctx context.Context) (JobList, error) {
	hosts, err := e.LiveMetrics(ctx, []string{jobDetails})
	list := JobList{Jobs: []Job{}, Silent: []string{}}
	for _, h := range hosts {
		name := cmp.Or(h.Name, h.Host.String())
		switch jobs := jobsIn(h.Families[jobDetails], h.Host, h.Name); {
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
	slices.SortFunc(list.Jobs, compareJobs)
	return list, err
}

func compareJobs(a, b Job) int {
	return cmp.Or(cmp.Compare(a.HostName, b.HostName), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Service, b.Service),
		cmp.Compare(a.Name, b.Name))
}

// jobsIn reads the jobs of a host from its jobDetails, which may be nil.
func jobsIn(details *dto.MetricFamily, host cluster.HostID, hostName string) (jobs []Job) {
	for _, m := range details.GetMetric() {
		j := Job{Host: host, HostName: hostName}
		var err error
		for _, l := range m.Label {
			switch l.GetName() {
			case serviceLabel:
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

// jobsTimeout is how long the management API waits for hosts. It gives up on the mount after 10 s.
const jobsTimeout = 8 * time.Second

// Jobs implements admin.Options.Jobs. Its calls may overlap.
func (d *Describer) Jobs(ctx context.Context) (admin.JobList, error) {
	ctx, cancel := context.WithTimeout(ctx, jobsTimeout)
	defer cancel()
	list, err := d.env.Jobs(ctx)
	all := admin.JobList{Jobs: []admin.Job{}, Silent: list.Silent}
	for _, j := range d.withOwnJobs(list.Jobs) {
		job := admin.Job{Name: j.Name, State: string(j.State), Host: j.Host.String(), HostName: j.HostName,
			Done: j.Progress.Done, Total: j.Progress.Total, Unit: j.Progress.Unit, Rounds: j.Rounds,
			Failures: j.Failures, LastSuccess: j.LastSuccess.UTC(), Next: j.Next.UTC(), LastError: j.LastError,
			LastErrorAt: j.LastErrorAt.UTC()}
		if j.Service != 0 {
			job.Service, job.ServiceType = j.Service.String(), typeNames[j.Service.Type()]
		}
		all.Jobs = append(all.Jobs, job)
	}
	return all, err
}

// withOwnJobs adds the jobs of the gateway of this process, if no agent has reported a gateway
// here.
func (d *Describer) withOwnJobs(jobs []Job) []Job {
	g := d.started.Load()
	if g == nil {
		return jobs
	}
	host := d.env.Host.ID
	isOwn := func(j Job) bool { return j.Host == host && j.Service.Type() == cluster.TypeGateway }
	if slices.ContainsFunc(jobs, isOwn) {
		return jobs
	}
	name, _ := os.Hostname()
	for _, s := range g.Jobs() {
		jobs = append(jobs, Job{Host: host, HostName: name, Service: gatewayID(host, 0), Status: s})
	}
	slices.SortFunc(jobs, compareJobs)
	return jobs
}
