package report

import (
	"maps"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"

	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/health"
	"ostor/internal/observe/jobs"
	"ostor/internal/observe/live"
)

// The releases up to 0.5.0 send only metrics, and no health.Process. This file decodes their
// replies, which a rolling upgrade needs. Those releases can't change, so the names and texts here
// can't change either. New facts do not belong in this file.

// lastWithoutVersion is the last release that does not report its version.
const lastWithoutVersion = "0.2.0"

// earlierMetrics are the metrics from which the facts of a process of a release up to 0.5.0 are
// built.
var earlierMetrics = []string{"ostor_build_info", "ostor_ns_guards", "ostor_os_objects", "ostor_s3gw_in_flight",
	"ostor_s3gw_held_requests", "ostor_s3gw_outlook", "ostor_cluster_key_missing", "ostor_certificate_end_seconds",
	"ostor_ns_store_damaged", "ostor_os_store_damaged", "ostor_ns_store_failed", "ostor_os_store_failed",
	"ostor_ns_store_full", "ostor_os_store_full", jobs.Details}

// earlierProcesses describes those processes of a host that run release 0.5.0 or older, and so send
// only metrics. It leaves out the services in "described", whose processes have sent their facts.
func earlierProcesses(reply live.Host, described map[cluster.ServiceID]bool) (all []health.Process) {
	processes := map[cluster.ServiceID]*health.Process{}
	processOf := func(id cluster.ServiceID) *health.Process {
		if processes[id] == nil {
			processes[id] = new(health.Process)
		}
		return processes[id]
	}
	for _, name := range earlierMetrics {
		for _, series := range reply.Families[name].GetMetric() {
			addSeries(processOf(serviceOf(series)), name, series)
		}
	}
	for _, j := range jobs.Of(reply) {
		if j.State == worker.StateFailing {
			p := processOf(j.Service)
			// These releases report no cause, so derive it from the job's name and error.
			j.Cause = earlierCause(&j.Status)
			p.FailingJobs = append(p.FailingJobs, j.Status)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(processes)) {
		if !described[id] {
			all = append(all, *processes[id])
		}
	}
	return all
}

// addSeries adds what one series of a metric says to the description of a process.
func addSeries(p *health.Process, name string, series *dto.Metric) {
	value := series.GetGauge().GetValue()
	switch name {
	case "ostor_build_info":
		p.Version = labelOf(series, "version")
	case "ostor_certificate_end_seconds":
		c := health.Certificate{Setting: "https-cert", End: time.Unix(int64(value), 0).UTC()}
		if labelOf(series, "use") == "host" {
			c.Setting = "tls-cert"
		}
		p.Certificates = append(p.Certificates, c)
	case "ostor_ns_guards", "ostor_os_objects", "ostor_s3gw_in_flight":
		// Each service that serves has one of these metrics, so they show which services run.
		if id := serviceOf(series); id.Type() == cluster.TypeGateway {
			p.Gateway = &health.Gateway{ID: id}
		} else {
			p.Stores = []health.Store{{Service: id}}
		}
	}

	// The other metrics show a problem if their value is not 0. They apply to the gateway or the
	// server that one of the metrics above has shown.
	switch {
	case value == 0:
	case p.Gateway != nil:
		addToGateway(p.Gateway, name, series)
	case len(p.Stores) > 0:
		addToStore(&p.Stores[0], name)
	}
}

// addToGateway records the problem of a gateway that a series with a value other than 0 shows.
func addToGateway(g *health.Gateway, name string, series *dto.Metric) {
	switch name {
	case "ostor_s3gw_held_requests":
		id, _ := cluster.ParseID(labelOf(series, "waits_for")) // The id 0 stands for the mount.
		g.Await(cluster.ServiceID(id))
	case "ostor_s3gw_outlook":
		g.CutOff = labelOf(series, "state") != "connected"
	case "ostor_cluster_key_missing":
		g.KeyMissing = true
	}
}

// addToStore records the problem of a storage engine that the metric with this name stands for.
func addToStore(s *health.Store, name string) {
	switch name {
	case "ostor_ns_store_damaged", "ostor_os_store_damaged":
		s.Damaged = true
	case "ostor_ns_store_failed", "ostor_os_store_failed":
		s.Failed = true
	case "ostor_ns_store_full", "ostor_os_store_full":
		s.Full = true
	}
}

// earlierCause returns the cause of a failing job of an earlier release. Such releases show the
// cause only in the first words of the error.
func earlierCause(j *worker.Status) worker.Cause {
	switch {
	case j.Name == health.EventsJob:
		return worker.CauseDestination
	case j.Name != health.ReplicationJob:
		return ""
	case strings.HasPrefix(j.LastError, "local copy from bucket "):
		return worker.CauseCustomer
	case strings.HasPrefix(j.LastError, "copy from bucket "):
		return worker.CauseDestination
	}
	return worker.CauseUnavailable
}
