package overview

import (
	"context"
	"slices"
	"time"

	dto "github.com/prometheus/client_model/go"

	"ostor/gateway/admin"
	"ostor/internal/observe/live"
	"ostor/internal/observe/rates"
)

// sampleTimeout is how long a sample of the load waits for hosts. An agent itself waits 2 s for a
// service that hangs.
const sampleTimeout = 3 * time.Second

// Load returns the recent load of each host, and the total. It implements admin.Options.Load. Its
// calls must not overlap each other.
func (d *Describer) Load(ctx context.Context) (admin.ClusterLoad, error) {
	report, err := d.meter.Measure(ctx, d.sample)
	if err != nil {
		return admin.ClusterLoad{}, err
	}
	// Show no traffic for a host without requests. A gateway counts bytes when a request ends, so
	// the bytes of such a host all come from the management API.
	for i := range report.Hosts {
		if h := &report.Hosts[i]; h.Requests == 0 {
			report.Total.In = max(report.Total.In-h.In, 0)
			report.Total.Out = max(report.Total.Out-h.Out, 0)
			h.In = 0
			h.Out = 0
		}
	}
	load := admin.ClusterLoad{Time: time.Now().UTC().Truncate(time.Millisecond), Seconds: report.Seconds,
		Total: describeLoad(&report.Total), Hosts: []admin.HostLoad{}, Silent: report.Silent}
	for i := range report.Hosts {
		h := &report.Hosts[i]
		load.Hosts = append(load.Hosts, admin.HostLoad{ID: h.HostID.String(), Name: h.Name, Load: describeLoad(h)})
	}
	return load, nil
}

func describeLoad(l *rates.Load) admin.Load {
	return admin.Load{Requests: l.Requests, Errors: l.Errors, BytesIn: l.In, BytesOut: l.Out, Latency: l.Slow,
		Processors: l.CPU, Memory: l.Memory}
}

// sample returns the current metrics of all hosts, without the requests of the management API. It
// is a rates.Sampler.
func (d *Describer) sample(ctx context.Context) ([]live.Host, error) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	hosts, err := d.o.Processes.LiveMetrics(ctx, rates.HostMetrics)
	if err != nil {
		return nil, err
	}
	hosts = d.withOwnMetrics(hosts)
	for _, h := range hosts {
		for _, f := range h.Families {
			f.Metric = slices.DeleteFunc(f.Metric, isManagement)
		}
	}
	return hosts, nil
}

// isManagement reports whether a metric counts requests of the management API. They are left out of
// the load. Otherwise the requests that ask for the load would be the whole load of an idle store,
// and decide its latency.
func isManagement(m *dto.Metric) bool {
	return slices.ContainsFunc(m.Label, func(l *dto.LabelPair) bool {
		return l.GetName() == "operation" && l.GetValue() == "Management"
	})
}

// withOwnMetrics adds the metrics of this process if it is a gateway without an agent, which
// LiveMetrics does not find.
func (d *Describer) withOwnMetrics(hosts []live.Host) []live.Host {
	g := d.gateway.Load()
	if g == nil || g.Metrics() == nil {
		return hosts
	}
	own := live.Host{Host: d.o.Host, At: time.Now(), Families: map[string]*dto.MetricFamily{}}

	// Add nothing if this host has reported a gateway already, or has failed to answer.
	isFound := func(m live.Host) bool {
		if m.Host != own.Host {
			return false
		}
		hasGateway := m.Families["ostor_s3gw_in_bytes_total"] != nil // even an idle gateway exports it
		return hasGateway || m.Err != nil
	}
	if slices.ContainsFunc(hosts, isFound) {
		return hosts
	}
	own.Name = d.o.HostName()
	families, err := g.Metrics().Gather()
	own.Err = err
	for _, f := range families {
		if slices.Contains(rates.HostMetrics, f.GetName()) {
			own.Families[f.GetName()] = f
		}
	}
	return append(hosts, own)
}
