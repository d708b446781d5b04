// Package live asks the processes of a cluster for their metrics over RPC. So it works without
// Prometheus, and without the setting "metrics". ostor top, ostor status and the console use it.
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

// AgentGeneration is the generation that an RPC call to an agent must name. Unlike the generation
// of a service, it never changes.
const AgentGeneration = 1

// How long a process may take to accept a connection, and to begin its reply.
const (
	dialTimeout  = 2 * time.Second
	replyTimeout = 5 * time.Second
)

// Cluster says where the processes of a cluster are found, and how they are called.
type Cluster struct {
	FS   fsbackend.FS
	TLS  func() (*tls.Config, error) // returns a nil configuration if the processes use no TLS
	Self cluster.HostID              // the caller's host; zero if the caller is a command-line tool
}

// Host has the metrics of an agent with its services, or of a process without an agent.
type Host struct {
	Host     cluster.HostID
	Name     string // the host's name, for display
	At       time.Time
	Families map[string]*dto.MetricFamily
	Err      error // why the host has not answered
}

// Metrics returns the named metrics of the agents of all hosts, and of the services that have no
// agent. It needs no configuration of metrics. A gateway without an agent is not found, unless it
// runs in one process with the servers. Processes that do not answer time out together, so their
// number does not add to the delay.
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

// Ask returns the named metrics of the agents whose heartbeats are given, and of the processes that
// run the services in owners.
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

// OwnersWithoutAgent returns the owners of the services that run on hosts without a living agent.
// living has the heartbeats of the living agents.
func OwnersWithoutAgent(fsys fsbackend.FS, living []discovery.Heartbeat) (owners []discovery.Owner, err error) {
	// Note the hosts that have an agent, and the services that those agents report as active.
	hosts := map[cluster.HostID]bool{}
	managed := map[cluster.ServiceID]bool{}
	for _, b := range living {
		hosts[b.Host] = true
		for _, r := range b.Running {
			managed[r.Service] = managed[r.Service] || r.Condition == discovery.Active
		}
	}

	// Read the owners of all other servers of all volumes.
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
			// Skip a service without an owner, because it does not run. Also skip an owner on a
			// host with an agent, because the agent has just started that service.
			o, err := discovery.ReadOwner(fsys, discovery.ServiceDir(s))
			if err == nil && !hosts[o.Host] {
				owners = append(owners, o)
			}
		}
	}
	return owners, nil
}

// askOwners returns the metrics of the owners' processes. It leaves out the processes that do not
// answer.
func (c Cluster) askOwners(ctx context.Context, owners []discovery.Owner, names []string) (all []Host) {
	security, err := c.TLS()
	if err != nil {
		return nil
	}

	// First find out concurrently which owners are reachable, so that their timeouts overlap.
	reachable := make([]bool, len(owners))
	var wg sync.WaitGroup
	for i, o := range owners {
		wg.Go(func() {
			client, err := rpc.Dial(ctx, rpc.ClientOptions{Address: o.Addresses[0], Service: uint64(o.Service),
				Generation: uint64(o.Generation), TLS: security, DialTimeout: dialTimeout, ReplyTimeout: dialTimeout})
			if err == nil {
				reachable[i] = true
				_ = client.Close()
			}
		})
	}
	wg.Wait()

	// Ask the reachable owners one by one. A process may run several services, and is asked only
	// once.
	for i, o := range owners {
		if !reachable[i] || slices.ContainsFunc(all, func(m Host) bool { return m.has(o.Service) }) {
			continue
		}

		// Without an agent, the name of a host is known only if it is this host.
		m := Host{Host: o.Host}
		isOwnHost := c.Self != 0 && o.Host == c.Self
		// A server that listens on a Unix socket is on this host too.
		if isOwnHost || strings.HasPrefix(o.Addresses[0], "unix:") {
			m.Name, _ = os.Hostname()
		}
		m.ask(ctx, c.TLS, o.Addresses[0], uint64(o.Service), uint64(o.Generation), names)
		if m.Err == nil {
			all = append(all, m)
		}
	}
	return all
}

// Local returns the named metrics of the gateways on this host, without using the mount. It finds
// the gateways of the agent and of ostor serve by their sockets in the run directory, whichever
// store they belong to.
func Local(ctx context.Context, run string, names []string) (all []Host) {
	sockets, _ := os.ReadDir(run) // without a run directory, nothing runs here
	asked := map[int]bool{}       // by process id
	for _, s := range sockets {
		var id, generation uint64
		var pid int
		path := filepath.Join(run, s.Name())

		// A child of the agent has a socket for its metrics.
		if _, err := fmt.Sscanf(s.Name(), "metrics-%x.sock", &id); err == nil {
			if cluster.ServiceID(id).Type() == cluster.TypeGateway {
				all = append(all, Host{Families: metrics.Scrape(ctx, path)})
			}
			continue
		}

		// Any other process is asked over RPC, at the socket of one of its services.
		if _, err := fmt.Sscanf(s.Name(), "%x-%d-%d.sock", &id, &generation, &pid); err == nil && !asked[pid] {
			var m Host
			m.ask(ctx, noTLS, "unix:"+path, id, generation, names)
			all = append(all, m)
			asked[pid] = true
		}
	}
	return all
}

func noTLS() (*tls.Config, error) { return nil, nil }

// ask asks the process at an address for the named metrics, and stores them or the error in m. id
// and generation identify the service or the agent that is called.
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
	const unknownSize = -1
	if _, err := c.Download(ctx, wire.OpMetrics, []byte(strings.Join(names, " ")), &b, unknownSize, nil); err != nil {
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

// Write answers the call METRICS. It writes the requested metrics in the text format of Prometheus.
// names has their names, separated by spaces.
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
