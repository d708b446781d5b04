package daemon

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/internal/cluster"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
)

// writeMetrics writes the metrics with some names, separated by spaces, in the text format of
// Prometheus.
func writeMetrics(w io.Writer, from prometheus.Gatherer, names string) error {
	families, err := from.Gather()
	if err != nil {
		return err
	}
	wanted := strings.Fields(names)
	var b bytes.Buffer
	for _, f := range families {
		if slices.Contains(wanted, f.GetName()) {
			if _, err := expfmt.MetricFamilyToText(&b, f); err != nil {
				return err
			}
		}
	}
	_, err = w.Write(b.Bytes())
	return err
}

// withMetrics returns a handler that answers METRICS with the metrics of this process, and passes
// all other calls to h.
func (e *Env) withMetrics(h rpc.Handler) rpc.Handler {
	return func(ctx context.Context, c *rpc.Call) error {
		if c.Op != wire.OpMetrics || e.metrics == nil {
			return h(ctx, c)
		}
		if string(c.Request) == jobDetails {
			return writeMetrics(c, e.jobMetrics, jobDetails)
		}
		return writeMetrics(c, e.metrics, string(c.Request))
	}
}

// HostMetrics are the metrics of an agent with its services, or of a process without an agent.
type HostMetrics struct {
	Host     cluster.HostID
	Name     string // for people
	At       time.Time
	Families map[string]*dto.MetricFamily
	Err      error // it did not answer
}

// LiveMetrics asks the agents of all hosts for some metrics, and the services that have no agent.
// It needs no configuration of metrics. A gateway without an agent is not found, unless it runs in
// one process with the servers. Processes that do not answer delay it only once, however many they
// are.
func (e *Env) LiveMetrics(ctx context.Context, names []string) ([]HostMetrics, error) {
	beats, err := agent.Living(e.FS, time.Now())
	if err != nil {
		return nil, err
	}
	owners, err := e.ownersWithoutAgent(beats)
	if err != nil {
		return nil, err
	}
	return e.askAll(ctx, beats, owners, names), nil
}

// askAll returns the metrics of some agents, and of the processes of some owners.
func (e *Env) askAll(ctx context.Context, beats []discovery.Heartbeat, owners []discovery.Owner,
	names []string) []HostMetrics {
	all := make([]HostMetrics, len(beats))
	var wg sync.WaitGroup
	for i, b := range beats {
		wg.Go(func() {
			all[i] = HostMetrics{Host: b.Host, Name: b.Hostname}
			all[i].ask(ctx, e, b.Addresses[0], uint64(b.Host), agentGeneration, names)
		})
	}
	others := e.askOwners(ctx, owners, names)
	wg.Wait()
	return append(all, others...)
}

// ownersWithoutAgent returns the owners of services on hosts that are not among the living ones.
func (e *Env) ownersWithoutAgent(living []discovery.Heartbeat) (owners []discovery.Owner, err error) {
	hosts, managed := map[cluster.HostID]bool{}, map[cluster.ServiceID]bool{}
	for _, b := range living {
		hosts[b.Host] = true
		for _, r := range b.Running {
			managed[r.Service] = managed[r.Service] || r.Condition == discovery.Active
		}
	}
	volumes, err := discovery.Volumes(e.FS)
	if err != nil {
		return nil, err
	}
	for _, id := range volumes {
		v, err := discovery.LoadVolume(e.FS, id)
		if err != nil {
			return nil, err
		}
		for _, s := range append(v.Objects(), v.Names...) {
			if managed[s] {
				continue
			}
			// Otherwise it does not run, or its agent has just started it.
			if o, err := discovery.ReadOwner(e.FS, discovery.ServiceDir(s)); err == nil && !hosts[o.Host] {
				owners = append(owners, o)
			}
		}
	}
	return owners, nil
}

// askOwners returns the metrics of each process that answers for one of the owners.
func (e *Env) askOwners(ctx context.Context, owners []discovery.Owner, names []string) (all []HostMetrics) {
	security, err := e.Config.TLS()
	if err != nil {
		return nil
	}
	answers := make([]bool, len(owners))
	var wg sync.WaitGroup
	for i, o := range owners {
		wg.Go(func() {
			c, err := rpc.Dial(ctx, rpc.ClientOptions{Address: o.Addresses[0], Service: uint64(o.Service),
				Generation: uint64(o.Generation), TLS: security, DialTimeout: dialTimeout, ReplyTimeout: dialTimeout})
			if answers[i] = err == nil; answers[i] {
				_ = c.Close()
			}
		})
	}
	wg.Wait()
	for i, o := range owners {
		if !answers[i] || slices.ContainsFunc(all, func(m HostMetrics) bool { return m.has(o.Service) }) {
			continue
		}
		m := HostMetrics{Host: o.Host}
		if e.Host != nil && o.Host == e.Host.ID || strings.HasPrefix(o.Addresses[0], "unix:") {
			m.Name, _ = os.Hostname()
		}
		if m.ask(ctx, e, o.Addresses[0], uint64(o.Service), uint64(o.Generation), names); m.Err == nil {
			all = append(all, m)
		}
	}
	return all
}

// LocalMetrics asks the gateways of this host for some metrics, without the mount. It finds those
// of the agent and of ostor serve, whatever their store is, by their sockets in the run directory.
func LocalMetrics(ctx context.Context, c Config, names []string) (all []HostMetrics) {
	sockets, _ := os.ReadDir(c.Run) // without it, nothing runs here
	asked := map[int]bool{}         // by process
	for _, s := range sockets {
		var id, generation uint64
		var pid int
		path := filepath.Join(c.Run, s.Name())
		if _, err := fmt.Sscanf(s.Name(), "metrics-%x.sock", &id); err == nil {
			if cluster.ServiceID(id).Type() == cluster.TypeGateway {
				all = append(all, HostMetrics{Families: scrape(ctx, path)})
			}
		} else if _, err := fmt.Sscanf(s.Name(), "%x-%d-%d.sock", &id, &generation, &pid); err == nil && !asked[pid] {
			var m HostMetrics
			m.ask(ctx, &Env{}, "unix:"+path, id, generation, names)
			all, asked[pid] = append(all, m), true
		}
	}
	return all
}

// ask fills m with the reply of a process.
func (m *HostMetrics) ask(ctx context.Context, e *Env, address string, id, generation uint64, names []string) {
	security, err := e.Config.TLS()
	if err != nil {
		m.Err = err
		return
	}
	c := rpc.NewClient(rpc.ClientOptions{Address: address, Service: id, Generation: generation, TLS: security,
		DialTimeout: dialTimeout, ReplyTimeout: serviceTimeout})
	defer func() { _ = c.Close() }()
	var b bytes.Buffer
	if _, err := c.Download(ctx, wire.OpMetrics, []byte(strings.Join(names, " ")), &b, -1, nil); err != nil {
		m.Err = fmt.Errorf("metrics of %s: %w", address, err)
		return
	}
	m.At = time.Now()
	p := expfmt.NewTextParser(model.UTF8Validation)
	m.Families, m.Err = p.TextToMetricFamilies(&b)
}

// has reports whether m has metrics of a service.
func (m *HostMetrics) has(id cluster.ServiceID) bool {
	for _, f := range m.Families {
		for _, x := range f.Metric {
			for _, l := range x.Label {
				if l.GetName() == serviceLabel && l.GetValue() == id.String() {
					return true
				}
			}
		}
	}
	return false
}
