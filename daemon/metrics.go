package daemon

import (
	"context"
	"errors"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"golang.org/x/net/netutil"

	"ostor/internal/base/stall"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/health/report"
	"ostor/internal/observe/exporter"
	"ostor/internal/observe/jobs"
	"ostor/internal/observe/live"
	"ostor/internal/observe/logkey"
	"ostor/internal/observe/metrics"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
	"ostor/internal/space/freespace"
)

// Metrics serves the Prometheus metrics of a process.
type Metrics struct {
	server *http.Server
	done   chan struct{}
	reg    prometheus.Registerer

	mu       sync.Mutex
	services []*Service
	others   prometheus.Gatherer // metrics of other processes; nil = none
}

// maxMetricsConns limits the connections to the metrics endpoint, so that strangers cannot use up
// the file descriptors that the services need.
const maxMetricsConns = 64

// ServeMetrics registers the metrics of the process, the mount and the services. It answers GET
// /metrics and /targets at the address Config.Metrics. If that is empty, the metrics are available
// only through LiveMetrics.
func ServeMetrics(e *Env, reg *prometheus.Registry) (*Metrics, error) {
	// Register the collectors, which the RPC calls for metrics need even without a listener.
	m := &Metrics{reg: reg}
	e.facts = new(report.Sources)
	e.facts.Add(e.processFacts)
	e.facts.Add(m.serverFacts)
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		exporter.Mount(e.Mount), &metrics.Space{Read: func() (uint64, uint64, error) { return freespace.Of(e.Path) }},
		metrics.Certificates{S3: e.Config.HTTPSCert, Host: e.Config.TLSCert}, buildInfo(), m,
		jobs.Collector{Jobs: e.processJobs().Status}, hazardCollector{e}, e.facts)
	// A second registry has only a subset of the metrics, for callers that want the background
	// jobs. m.all adds the metrics of an agent's children to those of a registry.
	e.jobRegistry = prometheus.NewRegistry()
	e.jobRegistry.MustRegister(m, jobs.Collector{Jobs: e.processJobs().Status})
	e.metrics = m.all(reg)
	e.jobMetrics = m.all(e.jobRegistry)
	addr := e.Config.Metrics
	if addr == "" {
		return m, nil
	}

	// Build the handler. The collector for the verdict of ostor status reads e.metrics, so it needs
	// a registry of its own.
	limits := promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 10 * time.Second}
	status := prometheus.NewRegistry()
	if e.FS != nil {
		status.MustRegister(e.statusCollector())
	}
	// The public metrics leave out what only ostor status needs: the facts, and the details of
	// jobs.
	public := report.WithoutFacts(jobs.WithoutDetails(e.metrics))
	handler := promhttp.HandlerFor(prometheus.Gatherers{public, status}, limits)
	mux := http.NewServeMux()
	// On a unix socket, the agent of this host can also get all metrics unfiltered, or only those
	// that ostor status needs. The socket needs no token, because only the user of this process can
	// open it.
	if strings.HasPrefix(addr, "unix:") {
		brief := promhttp.HandlerFor(e.facts.Brief(e.metrics), promhttp.HandlerOpts{Timeout: limits.Timeout})
		handler = metrics.ForAgent(promhttp.HandlerFor(e.metrics, limits), brief, handler)
	} else {
		// On a port, the token protects both /metrics and /targets.
		targets := exporter.Targets{Path: e.Path, Metrics: addr, Log: e.Log}
		if e.inCluster {
			targets.FS = e.FS
		}
		both := http.NewServeMux()
		both.Handle("/metrics", handler)
		both.Handle("/targets", targets)
		protected, err := metrics.Protect(both, e.Config.MetricsToken, addr, e.Log)
		if err != nil {
			return nil, wrongSettings(err)
		}
		handler = protected
		mux.Handle("GET /targets", handler)
		addr = "tcp:" + addr
	}

	// Listen and serve. A unix socket is a file, so its file system may hang. In that case the
	// start goes on, and the metrics are served once the listener is there.
	wanted := addr
	listening := stall.Begin(addr, func() (net.Listener, error) { return rpc.Listen(context.Background(), wanted) })
	l, err := listening.Wait()
	if err == nil {
		addr = l.Addr().String()
	} else if stall.Optional(e.Log, "metrics", err) != nil {
		return nil, fault.Wrap(fault.Invalid, err, "listen for metrics; choose another address with --metrics")
	}
	mux.Handle("GET /metrics", handler)
	m.server = &http.Server{Addr: addr, Handler: mux,
		ReadHeaderTimeout: 5 * time.Second, WriteTimeout: 30 * time.Second, IdleTimeout: time.Minute}
	m.done = make(chan struct{})
	go func() {
		defer close(m.done)
		// Unlike Wait above, Result waits for the listener without a time limit.
		l, err := listening.Result()
		if err != nil {
			e.Log.Error("cannot listen for metrics", logkey.Error, err)
			return
		}
		// Serve returns ErrServerClosed after a call of Close.
		_ = m.server.Serve(netutil.LimitListener(l, maxMetricsConns))
	}()
	return m, nil
}

// buildInfo returns the metric that says which version a process is.
func buildInfo() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "ostor_build_info",
		Help:        "the version of ostor and of Go, as labels; always 1",
		ConstLabels: prometheus.Labels{"version": cli.Version(), "goversion": runtime.Version()}},
		func() float64 { return 1 })
}

// all returns a gatherer for the metrics of reg, together with the metrics that SetOthers has
// added.
func (m *Metrics) all(reg prometheus.Gatherer) prometheus.Gatherer {
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		m.mu.Lock()
		all := reg
		if m.others != nil {
			all = prometheus.Gatherers{reg, m.others}
		}
		m.mu.Unlock()
		return all.Gather()
	})
}

// address returns the TCP address on which the metrics are served, or "".
func (m *Metrics) address() string {
	if m == nil || m.server == nil {
		return ""
	}
	// The address of a unix socket is a path, with or without the prefix "unix:". With the prefix,
	// SplitHostPort would take it for a host and a port.
	if _, _, err := net.SplitHostPort(m.server.Addr); err != nil || strings.HasPrefix(m.server.Addr, "unix:") {
		return ""
	}
	return m.server.Addr
}

// SetOthers adds the metrics of other processes.
func (m *Metrics) SetOthers(g prometheus.Gatherer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.others = g
}

// Watch adds services to those whose metrics are exported.
func (m *Metrics) Watch(s ...*Service) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.services = append(m.services, s...)
}

// Close closes the listener and waits for its goroutine. It does not wait if the file of a unix
// socket hangs. m may be nil.
func (m *Metrics) Close() error {
	if m == nil || m.server == nil {
		return nil
	}
	if _, err := stall.Begin(m.server.Addr, m.shutdown).Wait(); !errors.Is(err, stall.ErrNoAnswer) {
		return err
	}
	return nil
}

// shutdown gives running requests a moment to finish, closes the server, and waits for its
// goroutine. The empty result is there because stall.Begin wants one.
func (m *Metrics) shutdown() (struct{}, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 1500*time.Millisecond)
	defer cancel()
	err := m.server.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, m.server.Close())
	}
	<-m.done
	return struct{}{}, err
}

// Describe implements prometheus.Collector. It describes no metrics, because the services start
// only after the registration.
func (m *Metrics) Describe(chan<- *prometheus.Desc) {}

// Collect exports the metrics of all services.
func (m *Metrics) Collect(ch chan<- prometheus.Metric) {
	m.mu.Lock()
	services := m.services
	m.mu.Unlock()
	for _, s := range services {
		s.collect(ch)
		s.latencies.Collect(ch)
		jobs.Collector{Jobs: s.Jobs, Labels: s.exporter.Labels()}.Collect(ch)
	}
}

// GatewayRegisterer returns a registerer that adds the label service to the metrics of a gateway
// without an agent. An agent adds that label itself.
func (e *Env) GatewayRegisterer(reg prometheus.Registerer) prometheus.Registerer {
	labels := prometheus.Labels{metrics.ServiceLabel: gatewayID(e.Host.ID, 0).String()}
	return prometheus.WrapRegistererWith(labels, reg)
}

// volumeRegisterer adds the label volume to the metrics of a gateway.
func volumeRegisterer(reg prometheus.Registerer, volume cluster.ServiceID) prometheus.Registerer {
	return prometheus.WrapRegistererWith(prometheus.Labels{metrics.VolumeLabel: volume.String()}, reg)
}

// withMetrics returns a handler that answers METRICS with the metrics of this process, and passes
// all other calls to h.
func (e *Env) withMetrics(h rpc.Handler) rpc.Handler {
	return func(ctx context.Context, c *rpc.Call) error {
		if c.Op != wire.OpMetrics || e.metrics == nil {
			return h(ctx, c)
		}
		// The request says which metrics it wants. A request for the background jobs, and a survey
		// by ostor status, are answered from smaller sets of metrics, which are cheaper to gather.
		if string(c.Request) == jobs.Details {
			return live.Write(c, e.jobMetrics, jobs.Details)
		}
		if e.hostFacts != nil && report.IsSurvey(string(c.Request)) {
			return live.Write(c, e.hostFacts, string(c.Request))
		}
		return live.Write(c, e.metrics, string(c.Request))
	}
}

// liveCluster returns the live.Cluster through which this process asks the others for their
// metrics.
func (e *Env) liveCluster() live.Cluster {
	c := live.Cluster{FS: e.FS, TLS: e.Config.TLS}
	if e.Host != nil {
		c.Self = e.Host.ID
	}
	return c
}
