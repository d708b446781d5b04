package rates

import (
	"cmp"
	"slices"

	"ostor/internal/cluster"
)

// Load is the activity of a service, a host, a bucket or a user, per second.
type Load struct {
	Type     string  `json:"type,omitempty"` // for a service: S3GW, NS or OS
	Name     string  `json:"name"`
	Host     string  `json:"host,omitempty"`    // for a service: the host on which it runs
	Account  string  `json:"account,omitempty"` // the account's email address, if Name is the id of an account or user
	User     string  `json:"user,omitempty"`    // the user's name, if Name is the id of a user
	Requests float64 `json:"requests_per_second"`
	Errors   float64 `json:"errors_per_second"` // replies with a 5xx status
	In       float64 `json:"in_bytes_per_second"`
	Out      float64 `json:"out_bytes_per_second"`
	Latency  float64 `json:"latency_ms"`    // the mean latency; 0 if there were no requests
	Slow     float64 `json:"latency_95_ms"` // the 95th percentile of the latency
	CPU      float64 `json:"processors"`    // the number of busy processors, or 0 if unknown

	HostID cluster.HostID `json:"-"` // set only in the load of a host
	Memory int64          `json:"-"` // for a host: the resident bytes of ostor's processes

	times histogram
}

// add adds the load of a host to a total.
func (l *Load) add(host *Load) {
	l.Requests += host.Requests
	l.Errors += host.Errors
	l.In += host.In
	l.Out += host.Out
	l.CPU += host.CPU
	l.Memory += host.Memory
	l.times.add(host.times)
}

// count adds the increase of a metric to the field of l that the metric belongs to.
func (l *Load) count(s series, d histogram) {
	switch s.name {
	case "ostor_s3gw_req_total", "ostor_s3gw_bucket_req_total", "ostor_s3gw_user_req_total",
		"ostor_s3gw_sender_req_total", "ostor_os_creates_total", "ostor_os_reads_total", "ostor_os_deletes_total":
		l.Requests += d.count
	case "ostor_req_server_err_total":
		l.Errors += d.count
	case "ostor_s3gw_in_bytes_total", "ostor_os_created_bytes_total":
		l.In += d.count
	case "ostor_s3gw_out_bytes_total", "ostor_os_read_bytes_total":
		l.Out += d.count
	case "ostor_s3gw_bucket_bytes_total", "ostor_s3gw_user_bytes_total", "ostor_s3gw_sender_bytes_total":
		if s.dir == "in" {
			l.In += d.count
		} else {
			l.Out += d.count
		}
	case cpuMetric:
		l.CPU += d.count
	case "ostor_ns_req_latency_ms":
		// The requests of a name server are counted by its latency histogram.
		l.Requests += d.count
		l.times.add(d)
	case "ostor_s3gw_req_latency_ms", "ostor_os_req_latency_ms":
		l.times.add(d)
	}
}

// finish computes the mean latency and its 95th percentile from the histogram of l.
func (l *Load) finish() {
	if l.times.count > 0 {
		l.Latency = l.times.sum / l.times.count
		l.Slow = l.times.quantile(0.95)
	}
}

// Sort sorts loads by the named column, the largest first. The default column is the requests.
func Sort(list []Load, by string) {
	key := func(l *Load) float64 {
		switch by {
		case "in":
			return l.In
		case "out":
			return l.Out
		case "latency":
			return l.Slow
		case "errors":
			return l.Errors
		case "processors":
			return l.CPU
		}
		return l.Requests
	}
	// Ties go by traffic, and then by name and host, so that the order is stable.
	slices.SortFunc(list, func(a, b Load) int {
		return cmp.Or(cmp.Compare(key(&b), key(&a)), cmp.Compare(b.In+b.Out, a.In+a.Out), cmp.Compare(a.Name, b.Name),
			cmp.Compare(a.HostID, b.HostID))
	})
}
