// Package live asks the processes of a cluster for their metrics over RPC, so it needs neither
// Prometheus nor the setting metrics. ostor top, ostor status and the console use it.
//
// Each call waits for its goroutines.
package live

import (
	"bytes"
	"context"
	"crypto/tls"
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
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/observe/metrics"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
)

// AgentGeneration is the generation under which an agent answers calls. Agents have only one.
const AgentGeneration = 1

// How long a process may take to accept a connection, and to begin its reply.
const (
	dialTimeout  = 2 * time.Second
	replyTimeout = 5 * time.Second
)

// Cluster is where the processes are found, and how they are called.
type Cluster struct {
	FS   fsbackend.FS
	TLS  func() (*tls.Config, error) // it returns nil if the processes need none
	Self cluster.HostID              // of the caller; zero for a tool
}

// Host has the metrics of an agent with its services, or of a process without an agent.
type Host struct {
	Host     cluster.HostID
	Name     string // for people
	At       time.Time
	Families map[string]*dto.MetricFamily
	Err      error // it did not answer
}

// Metrics asks the agents of all hosts for some metrics, and the services that have no agent.
// It needs no configuration of metrics. A gateway without an agent is not found, unless it runs in
// one process with the servers. Processes that do not answer delay it only once, however many they
// are.
func (c Cluster) Metrics(ctx context.Context, names []string) ([]Host, error) {
	beats, err := agent.Living(c.FS, time.Now())
	if err != nil {
		return nil, err
	}
	owners, err := OwnersWithoutAgent(c.FS, beats)
	if err != nil {
		return nil, err
	}
	return c.Ask(ctx, beats, owners, names), nil
}

// Ask returns the metrics of some agents, and of the processes of some owners.
func (c Cluster) Ask(ctx context.Context, beats []discovery.Heartbeat, owners []discovery.Owner,
	names []string) []Host {
	all := make([]Host, len(beats))
	var wg sync.WaitGroup
	for i, b := range beats {
		wg.Go(func() {
			all[i] = Host{Host: b.Host, Name: b.Hostname}
			all[i].ask(ctx, c.TLS, b.Addresses[0], uint64(b.Host), AgentGeneration, names)
		})
	}
	others := c.askOwners(ctx, owners, names)
	wg.Wait()
	return append(all, others...)
}

// OwnersWithoutAgent returns the owners of services on hosts that are not among the living ones.
func OwnersWithoutAgent(fsys fsbackend.FS, living []discovery.Heartbeat) (owners []discovery.Owner, err error) {
	hosts := map[cluster.HostID]bool{}
	managed := map[cluster.ServiceID]bool{}
	for _, b := range living {
		hosts[b.Host] = true
		for _, r := range b.Running {
			managed[r.Service] = managed[r.Service] || r.Condition == discovery.Active
		}
	}
	volumes, err := discovery.Volumes(fsys)
	if err != nil {
		return nil, err
	}
	for _, id := range volumes {
		v, err := discovery.LoadVolume(fsys, id)
		if err != nil {
			return nil, err
		}
		for _, s := range append(v.Objects(), v.Names...) {
			if managed[s] {
				continue
			}
			// Otherwise it does not run, or its agent has just started it.
			if o, err := discovery.ReadOwner(fsys, discovery.ServiceDir(s)); err == nil && !hosts[o.Host] {
				owners = append(owners, o)
			}
		}
	}
	return owners, nil
}

// askOwners returns the metrics of each process that answers for one of the owners.
func (c Cluster) askOwners(ctx context.Context, owners []discovery.Owner, names []string) (all []Host) {
	security, err := c.TLS()
	if err != nil {
		return nil
	}
	answers := make([]bool, len(owners))
	var wg sync.WaitGroup
	for i, o := range owners {
		wg.Go(func() {
			client, err := rpc.Dial(ctx, rpc.ClientOptions{Address: o.Addresses[0], Service: uint64(o.Service),
				Generation: uint64(o.Generation), TLS: security, DialTimeout: dialTimeout, ReplyTimeout: dialTimeout})
			if err == nil {
				answers[i] = true
				_ = client.Close()
			}
		})
	}
	wg.Wait()
	for i, o := range owners {
		if !answers[i] || slices.ContainsFunc(all, func(m Host) bool { return m.has(o.Service) }) {
			continue
		}
		m := Host{Host: o.Host}
		if c.Self != 0 && o.Host == c.Self || strings.HasPrefix(o.Addresses[0], "unix:") {
			m.Name, _ = os.Hostname()
		}
		m.ask(ctx, c.TLS, o.Addresses[0], uint64(o.Service), uint64(o.Generation), names)
		if m.Err == nil {
			all = append(all, m)
		}
	}
	return all
}

// Local asks the gateways of this host for some metrics, without the mount. It finds those
// of the agent and of ostor serve, whatever their store is, by their sockets in the run directory.
func Local(ctx context.Context, run string, names []string) (all []Host) {
	sockets, _ := os.ReadDir(run) // without it, nothing runs here
	asked := map[int]bool{}       // by process
	for _, s := range sockets {
		var id, generation uint64
		var pid int
		path := filepath.Join(run, s.Name())
		if _, err := fmt.Sscanf(s.Name(), "metrics-%x.sock", &id); err == nil {
			if cluster.ServiceID(id).Type() == cluster.TypeGateway {
				all = append(all, Host{Families: metrics.Scrape(ctx, path)})
			}
		} else if _, err := fmt.Sscanf(s.Name(), "%x-%d-%d.sock", &id, &generation, &pid); err == nil && !asked[pid] {
			var m Host
			m.ask(ctx, noTLS, "unix:"+path, id, generation, names)
			all = append(all, m)
			asked[pid] = true
		}
	}
	return all
}

func noTLS() (*tls.Config, error) { return nil, nil }

// ask fills m with the reply of a process.
func (m *Host) ask(ctx context.Context, loadTLS func() (*tls.Config, error), address string,
	id, generation uint64, names []string) {
	security, err := loadTLS()
	if err != nil {
		m.Err = err
		return
	}
	c := rpc.NewClient(rpc.ClientOptions{Address: address, Service: id, Generation: generation, TLS: security,
		DialTimeout: dialTimeout, ReplyTimeout: replyTimeout})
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
func (m *Host) has(id cluster.ServiceID) bool {
	for _, f := range m.Families {
		for _, x := range f.Metric {
			for _, l := range x.Label {
				if l.GetName() == metrics.ServiceLabel && l.GetValue() == id.String() {
					return true
				}
			}
		}
	}
	return false
}

// Write answers the call METRICS. It writes the metrics with some names, separated by spaces, in
// the text format of Prometheus.
func Write(w io.Writer, from prometheus.Gatherer, names string) error {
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
