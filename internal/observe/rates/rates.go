// Package rates computes the load of a cluster from two samples of its metrics, for ostor top and
// for the management API. It has no goroutines and no locks.
package rates

import (
	"cmp"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"

	"ostor/internal/cluster"
	"ostor/internal/observe/live"
)

const (
	cpuMetric    = "process_cpu_seconds_total"
	memoryMetric = "process_resident_memory_bytes"
)

// HostMetrics are the metrics from which [Between] computes the load of hosts, and the total.
var HostMetrics = []string{"ostor_s3gw_req_total", "ostor_req_server_err_total", "ostor_s3gw_in_bytes_total",
	"ostor_s3gw_out_bytes_total", "ostor_s3gw_req_latency_ms", cpuMetric, memoryMetric}

// AllMetrics are the [HostMetrics], and the metrics for the load of services, buckets and users.
var AllMetrics = slices.Concat(HostMetrics, []string{
	"ostor_ns_req_latency_ms", "ostor_os_req_latency_ms", "ostor_os_creates_total", "ostor_os_reads_total",
	"ostor_os_deletes_total", "ostor_os_created_bytes_total", "ostor_os_read_bytes_total",
	"ostor_s3gw_bucket_req_total", "ostor_s3gw_bucket_bytes_total", "ostor_s3gw_user_req_total",
	"ostor_s3gw_user_bytes_total", "ostor_s3gw_sender_req_total", "ostor_s3gw_sender_bytes_total",
})

// Report is the load of a whole cluster between two samples. Its lists begin with the busiest.
type Report struct {
	Seconds  float64  `json:"seconds"` // the time between the two samples
	Total    Load     `json:"total"`   // the load of all gateways together
	Services []Load   `json:"services"`
	Hosts    []Load   `json:"hosts"`
	Buckets  []Load   `json:"buckets"`
	Users    []Load   `json:"users"`   // one load for each account, including its users
	Senders  []Load   `json:"senders"` // one load for each IAM user, role and root user
	Silent   []string `json:"silent"`  // hosts that did not answer, and why
}

// Between computes the load of a cluster from two samples of each of its processes. A process that
// is missing in before counts as idle.
func Between(before, after []live.Host) Report {
	// Index the first samples by series, and note when each process was sampled.
	old := map[series]*dto.Metric{}
	times := map[process]time.Time{}
	for i, from := range processesOf(before) {
		times[from] = before[i].At
		for name, f := range before[i].Families {
			for _, m := range f.Metric {
				old[seriesOf(from, name, m)] = m
			}
		}
	}

	// Add the increase of each series to the loads that it belongs to: those of its host, service,
	// bucket, user or sender. The variable "parts" has all loads but those of the hosts.
	report := Report{Silent: []string{}, Total: Load{Name: "total"}}
	hosts := map[cluster.HostID]*Load{}
	parts := tables{services: loads{}, buckets: loads{}, users: loads{}, senders: loads{}}
	for i, from := range processesOf(after) {
		sample := &after[i]
		hostName := cmp.Or(sample.Name, sample.Host.String())
		if sample.Err != nil {
			report.Silent = append(report.Silent, hostName+": "+sample.Err.Error())
			continue
		}
		host := hosts[sample.Host]
		if host == nil {
			host = &Load{Name: hostName, HostID: sample.Host}
			hosts[sample.Host] = host
		}
		for _, m := range sample.Families[memoryMetric].GetMetric() {
			host.Memory += int64(m.GetGauge().GetValue())
		}

		// Rates need an earlier sample of the same process.
		since := times[from]
		seconds := sample.At.Sub(since).Seconds()
		if since.IsZero() || seconds <= 0 {
			continue
		}
		report.Seconds = max(report.Seconds, seconds)
		for name, f := range sample.Families {
			for _, m := range f.Metric {
				s := seriesOf(from, name, m)
				parts.count(host, s, difference(old[s], m, seconds))
			}
		}
	}

	report.Hosts = list(hosts)
	report.Services = list(parts.services)
	report.Buckets = list(parts.buckets)
	report.Users = list(parts.users)
	report.Senders = list(parts.senders)
	for i := range report.Hosts {
		report.Total.add(&report.Hosts[i])
	}
	report.Total.finish()
	return report
}

// process identifies one process among the samples. A host without an agent has a sample for each
// of its processes, and the field "number" tells these samples apart.
type process struct {
	host   cluster.HostID
	number int
}

// processesOf identifies the process of each sample, by its host and its position among the samples
// of that host.
func processesOf(samples []live.Host) []process {
	all := make([]process, len(samples))
	seen := map[cluster.HostID]int{}
	for i := range samples {
		host := samples[i].Host
		all[i] = process{host, seen[host]}
		seen[host]++
	}
	return all
}

// series is one metric of a process, with the labels that a report uses.
type series struct {
	from                                            process
	name, service, bucket, user, sender, dir, other string
}

// seriesOf returns the key that identifies a metric of a process in both samples.
func seriesOf(from process, name string, m *dto.Metric) series {
	s := series{from: from, name: name}
	for _, l := range m.Label {
		switch v := l.GetValue(); l.GetName() {
		case "service":
			s.service = v
		case "bucket":
			s.bucket = v
		case "user":
			s.user = v
		case "sender":
			s.sender = v
		case "direction":
			s.dir = v
		default: // other labels only serve to keep series apart
			s.other += v + "\x00"
		}
	}
	return s
}

// tables has the loads of a report's services, buckets, users and senders.
type tables struct{ services, buckets, users, senders loads }

// count adds the change of a metric to each load that it belongs to.
func (t tables) count(host *Load, s series, change histogram) {
	switch {
	case s.bucket != "":
		t.buckets.entry(s.bucket).count(s, change)
	case s.user != "":
		t.users.entry(s.user).count(s, change)
	case s.sender != "":
		t.senders.entry(s.sender).count(s, change)
	default:
		if s.service != "" {
			service := t.services.entry(s.service)
			service.Host = host.Name
			service.count(s, change)
		}
		// Besides its CPU time, a host's load counts only the requests of its gateways ("s3gw") and
		// their errors. The requests to its servers are just steps of S3 requests.
		if s.name == cpuMetric || strings.Contains(s.name, "s3gw") || s.name == "ostor_req_server_err_total" {
			host.count(s, change)
		}
	}
}

// loads has a load for each name.
type loads map[string]*Load

// entry returns the load with the given name, and creates it if necessary.
func (all loads) entry(name string) *Load {
	if all[name] == nil {
		all[name] = &Load{Name: name}
	}
	return all[name]
}

// list returns loads with their latencies, the busiest first.
func list[K comparable](all map[K]*Load) []Load {
	sorted := make([]Load, 0, len(all))
	for _, l := range all {
		l.finish()
		sorted = append(sorted, *l)
	}
	Sort(sorted, "requests")
	return sorted
}
