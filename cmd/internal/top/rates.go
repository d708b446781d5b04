package top

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"

	"ostor/cmd/internal/status"
	"ostor/daemon"
	"ostor/gateway/admin"
	"ostor/internal/cluster"
)

// Metrics are the metrics that top asks for.
var Metrics = append([]string{
	"ostor_s3gw_req_total", "ostor_req_server_err_total", "ostor_s3gw_in_bytes_total", "ostor_s3gw_out_bytes_total",
	"ostor_s3gw_req_latency_ms", "ostor_ns_req_latency_ms", "ostor_os_req_latency_ms", "ostor_os_creates_total",
	"ostor_os_reads_total", "ostor_os_deletes_total", "ostor_os_created_bytes_total", "ostor_os_read_bytes_total",
	"ostor_s3gw_bucket_req_total", "ostor_s3gw_bucket_bytes_total", "ostor_s3gw_user_req_total",
	"ostor_s3gw_user_bytes_total", "ostor_s3gw_sender_req_total", "ostor_s3gw_sender_bytes_total",
	"process_cpu_seconds_total",
}, status.HeldMetrics...)

// Load is what a service, a host, a bucket or a user does, in one second.
type Load struct {
	Type     string  `json:"type,omitempty"` // of a service: S3GW, NS or OS
	Name     string  `json:"name"`
	Host     string  `json:"host,omitempty"`    // of a service
	Account  string  `json:"account,omitempty"` // the address, if Name is the id of an account or user
	User     string  `json:"user,omitempty"`    // the name, if Name is the id of a user
	Requests float64 `json:"requests_per_second"`
	Errors   float64 `json:"errors_per_second"` // replies with a 5xx status
	In       float64 `json:"in_bytes_per_second"`
	Out      float64 `json:"out_bytes_per_second"`
	Latency  float64 `json:"latency_ms"`    // mean; 0 = no requests
	Slow     float64 `json:"latency_95_ms"` // 95 % of the requests were faster
	CPU      float64 `json:"processors"`    // that were busy; 0 also if it is not known

	times histogram
}

// histogram has the requests by their time.
type histogram struct {
	count, sum float64
	upTo       map[float64]float64 // requests by the upper limit of their time in ms
}

func (h *histogram) add(o histogram) {
	h.count += o.count
	h.sum += o.sum
	for limit, n := range o.upTo {
		if h.upTo == nil {
			h.upTo = map[float64]float64{}
		}
		h.upTo[limit] += n
	}
}

// quantile returns the time that a share of the requests did not exceed. Between two limits it
// assumes that times are spread evenly, as Prometheus does.
func (h *histogram) quantile(share float64) float64 {
	limits := make([]float64, 0, len(h.upTo))
	for l := range h.upTo {
		limits = append(limits, l)
	}
	slices.Sort(limits)
	before, low := 0.0, 0.0
	for _, l := range limits {
		if n := h.upTo[l]; n >= share*h.count && n > before {
			return low + (l-low)*(share*h.count-before)/(n-before)
		}
		before, low = h.upTo[l], l
	}
	return low
}

// Report is the load of a whole cluster between two looks.
type Report struct {
	Seconds  float64  `json:"seconds"` // between the two looks
	Total    Load     `json:"total"`   // of the gateways
	Services []Load   `json:"services"`
	Hosts    []Load   `json:"hosts"`
	Buckets  []Load   `json:"buckets"`
	Users    []Load   `json:"users"`   // accounts, each with all its users
	Senders  []Load   `json:"senders"` // users, roles and root users
	Silent   []string `json:"silent"`  // hosts that did not answer, and why

	Held status.Held `json:"held"` // at the second look
}

// series is one metric of a host, with the labels that top uses.
type series struct {
	host                                            cluster.HostID
	name, service, bucket, user, sender, dir, other string
}

func seriesOf(host cluster.HostID, name string, m *dto.Metric) series {
	s := series{host: host, name: name}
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
		default: // tells two series apart
			s.other += v + "\x00"
		}
	}
	return s
}

// ratesBetween compares two looks at a cluster.
func ratesBetween(before, after []daemon.HostMetrics) *Report {
	old := map[series]*dto.Metric{}
	times := map[cluster.HostID]time.Time{}
	for _, h := range before {
		times[h.Host] = h.At
		for name, f := range h.Families {
			for _, m := range f.Metric {
				old[seriesOf(h.Host, name, m)] = m
			}
		}
	}
	c := &Report{Services: []Load{}, Hosts: []Load{}, Buckets: []Load{}, Users: []Load{}, Silent: []string{},
		Held: status.HeldIn(after)}
	services, hosts := map[string]*Load{}, map[string]*Load{}
	buckets, users, senders := map[string]*Load{}, map[string]*Load{}, map[string]*Load{}
	for _, h := range after {
		name := cmp.Or(h.Name, h.Host.String())
		if h.Err != nil {
			c.Silent = append(c.Silent, name+": "+h.Err.Error())
			continue
		}
		host := entry(hosts, name)
		since, seen := times[h.Host]
		seconds := h.At.Sub(since).Seconds()
		if !seen || since.IsZero() || seconds <= 0 {
			continue // the next look has its rates
		}
		c.Seconds = max(c.Seconds, seconds)
		for name, f := range h.Families {
			for _, m := range f.Metric {
				s := seriesOf(h.Host, name, m)
				d := difference(old[s], m, seconds)
				switch {
				case s.bucket != "":
					entry(buckets, s.bucket).count(s, d)
				case s.user != "":
					entry(users, s.user).count(s, d)
				case s.sender != "":
					entry(senders, s.sender).count(s, d)
				default:
					if s.service != "" {
						entry(services, s.service).count(s, d)
						services[s.service].Host = host.Name
					}
					if name == "process_cpu_seconds_total" || strings.Contains(name, "s3gw") ||
						name == "ostor_req_server_err_total" {
						host.count(s, d)
					}
				}
			}
		}
	}
	for _, s := range services {
		if id, err := cluster.ParseID(s.Name); err == nil {
			s.Type = status.TypeName(cluster.ServiceID(id))
		}
	}
	c.Services, c.Hosts = listLoads(services), listLoads(hosts)
	c.Buckets, c.Users, c.Senders = listLoads(buckets), listLoads(users), listLoads(senders)
	c.Total.Name = "total"
	for _, h := range c.Hosts {
		c.Total.Requests, c.Total.Errors = c.Total.Requests+h.Requests, c.Total.Errors+h.Errors
		c.Total.In, c.Total.Out, c.Total.CPU = c.Total.In+h.In, c.Total.Out+h.Out, c.Total.CPU+h.CPU
		c.Total.times.add(h.times)
	}
	c.Total.finish()
	return c
}

// addNames names the accounts and users.
func (c *Report) addNames(ctx context.Context, namesOf NamesOf) {
	if namesOf == nil {
		return
	}
	for _, loads := range [][]Load{c.Users, c.Senders} {
		var ids []string
		for i := range loads {
			ids = append(ids, loads[i].Name)
		}
		names := namesOf(ctx, ids...)
		for i := range loads {
			w := names[loads[i].Name]
			loads[i].Account, loads[i].User = w.Account, w.User
		}
	}
}

// title returns what people call a row.
func (l *Load) title() string {
	return cmp.Or(admin.Who{Account: l.Account, User: l.User}.String(), l.Name)
}

func entry(all map[string]*Load, name string) *Load {
	if all[name] == nil {
		all[name] = &Load{Name: name}
	}
	return all[name]
}

// difference returns what was added to a metric in a second. After a restart it begins at 0 again.
func difference(old, now *dto.Metric, seconds float64) (d histogram) {
	if h := now.GetHistogram(); h != nil {
		o := old.GetHistogram()
		if o.GetSampleCount() > h.GetSampleCount() {
			o = nil
		}
		d.count = float64(h.GetSampleCount()-o.GetSampleCount()) / seconds
		d.sum = (h.GetSampleSum() - o.GetSampleSum()) / seconds
		d.upTo = map[float64]float64{}
		for i, b := range h.Bucket {
			n := b.GetCumulativeCount()
			if o != nil && i < len(o.Bucket) {
				n -= o.Bucket[i].GetCumulativeCount()
			}
			if !math.IsInf(b.GetUpperBound(), 1) {
				d.upTo[b.GetUpperBound()] = float64(n) / seconds
			}
		}
		return d
	}
	was, is := old.GetCounter().GetValue(), now.GetCounter().GetValue()
	if was > is {
		was = 0
	}
	d.count = (is - was) / seconds
	return d
}

// count adds the change of a metric to the figure that it belongs to.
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
	case "process_cpu_seconds_total":
		l.CPU += d.count
	case "ostor_ns_req_latency_ms":
		l.Requests += d.count
		l.times.add(d)
	case "ostor_s3gw_req_latency_ms", "ostor_os_req_latency_ms":
		l.times.add(d)
	}
}

// finish computes the latencies.
func (l *Load) finish() {
	if l.times.count > 0 {
		l.Latency, l.Slow = l.times.sum/l.times.count, l.times.quantile(0.95)
	}
}

// listLoads returns loads with their latencies, the busiest first.
func listLoads(all map[string]*Load) []Load {
	list := make([]Load, 0, len(all))
	for _, l := range all {
		l.finish()
		list = append(list, *l)
	}
	sortLoads(list, "requests")
	return list
}

// sortLoads sorts by a column, the largest first.
func sortLoads(list []Load, by string) {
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
	slices.SortFunc(list, func(a, b Load) int {
		return cmp.Or(cmp.Compare(key(&b), key(&a)), cmp.Compare(b.In+b.Out, a.In+a.Out), cmp.Compare(a.Name, b.Name))
	})
}
