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

	"ostor/fsbackend"
	"ostor/internal/base/stall"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/rpc"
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

// maxMetricsConns bounds the open files that a stranger can take away from the services.
const maxMetricsConns = 64

// ServeMetrics registers metrics of the process, the mount and the services. It answers GET
// /metrics at Config.Metrics. Without an address only LiveMetrics gets them.
func ServeMetrics(e *Env, reg *prometheus.Registry) (*Metrics, error) {
	m := &Metrics{reg: reg}
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		mountCollector{e.Mount}, newSpaceCollector(e.Path), certificateCollector{&e.Config}, buildInfo(), m,
		jobCollector{jobs: e.processJobs().Status}, hazardCollector{e})
	e.jobRegistry = prometheus.NewRegistry()
	e.jobRegistry.MustRegister(m, jobCollector{jobs: e.processJobs().Status})
	e.metrics, e.jobMetrics = m.all(reg), m.all(e.jobRegistry)
	addr := e.Config.Metrics
	if addr == "" {
		return m, nil
	}
	limits := promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 10 * time.Second}
	status := prometheus.NewRegistry() // apart from e.metrics, which it reads
	if e.FS != nil {
		status.MustRegister(newStatusCollector(e))
	}
	handler := promhttp.HandlerFor(prometheus.Gatherers{withoutJobDetails(e.metrics), status}, limits)
	if strings.HasPrefix(addr, "unix:") { // only the user of this process can open the socket
		handler = forAgent(promhttp.HandlerFor(e.metrics, limits), handler)
	} else {
		var err error
		if handler, err = protect(handler, e.Config.MetricsToken, addr, e.Log); err != nil {
			return nil, err
		}
		addr = "tcp:" + addr
	}
	wanted := addr
	listening := stall.Begin(addr, func() (net.Listener, error) { return rpc.Listen(context.Background(), wanted) })
	l, err := listening.Wait() // a unix socket is a file
	if err == nil {
		addr = l.Addr().String()
	} else if unlessHung(e.Log, "metrics", err) != nil {
		return nil, fault.Wrap(fault.Invalid, err, "listen for metrics; choose another address with --metrics")
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", handler)
	m.server = &http.Server{Addr: addr, Handler: mux,
		ReadHeaderTimeout: 5 * time.Second, WriteTimeout: 30 * time.Second, IdleTimeout: time.Minute}
	m.done = make(chan struct{})
	go func() {
		defer close(m.done)
		l, err := listening.Result()
		if err != nil {
			e.Log.Error("cannot listen for metrics", logkey.Error, err)
			return
		}
		_ = m.server.Serve(netutil.LimitListener(l, maxMetricsConns)) // ErrServerClosed: Close was called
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

// all returns a gatherer of reg and of SetOthers.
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

// SetOthers adds the metrics of other processes.
func (m *Metrics) SetOthers(g prometheus.Gatherer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.others = g
}

// Watch adds services whose metrics are exported.
func (m *Metrics) Watch(s ...*Service) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.services = append(m.services, s...)
}

// Close ends the listener and waits for its goroutine, unless the file of its socket hangs. It
// accepts nil.
func (m *Metrics) Close() error {
	if m == nil || m.server == nil {
		return nil
	}
	if _, err := stall.Begin(m.server.Addr, m.shutdown).Wait(); !errors.Is(err, stall.ErrNoAnswer) {
		return err
	}
	return nil
}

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

// mountCollector exports counts of the operations on the mount.
type mountCollector struct{ c *fsbackend.Counters }

// mountTable has the metrics of the mount: ostor_mount_<name>.
var mountTable = []metric[fsbackend.Counters]{
	{"reads_total", counter, "reads (pread) on the mount",
		func(c *fsbackend.Counters) float64 { return number(c.Reads.Load()) }},
	{"read_seconds_total", counter, "total time of all reads (pread) on the mount",
		func(c *fsbackend.Counters) float64 { return time.Duration(c.ReadNanos.Load()).Seconds() }},
	{"read_bytes_total", counter, "bytes read from the mount",
		func(c *fsbackend.Counters) float64 { return number(c.ReadBytes.Load()) }},
	{"writes_total", counter, "writes (pwrite) on the mount",
		func(c *fsbackend.Counters) float64 { return number(c.Writes.Load()) }},
	{"written_bytes_total", counter, "bytes written to the mount",
		func(c *fsbackend.Counters) float64 { return number(c.WrittenBytes.Load()) }},
	{"datasyncs_total", counter, "fdatasync and fsync calls on files of the mount",
		func(c *fsbackend.Counters) float64 { return number(c.Datasyncs.Load() + c.Syncs.Load()) }},
	{"dirsyncs_total", counter, "fsync calls on directories of the mount",
		func(c *fsbackend.Counters) float64 { return number(c.DirSyncs.Load()) }},
	{"opens_total", counter, "files of the mount that were created or opened",
		func(c *fsbackend.Counters) float64 { return number(c.Opens.Load()) }},
	{"lists_total", counter, "directories of the mount that were listed",
		func(c *fsbackend.Counters) float64 { return number(c.Lists.Load()) }},
	{"stats_total", counter, "look-ups of names on the mount",
		func(c *fsbackend.Counters) float64 { return number(c.Stats.Load()) }},
}

// Describe implements prometheus.Collector. It describes nothing, like Metrics.Describe.
func (mountCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c mountCollector) Collect(ch chan<- prometheus.Metric) {
	collect(ch, samples("ostor_mount_", mountTable, c.c))
}

// collect sends metrics without labels.
func collect(ch chan<- prometheus.Metric, all []sample) {
	for i := range all {
		ch <- all[i].metric(nil)
	}
}

// Describe implements prometheus.Collector. It describes nothing: services start later.
func (m *Metrics) Describe(chan<- *prometheus.Desc) {}

// Collect exports the metrics of all services (servicemetrics.go).
func (m *Metrics) Collect(ch chan<- prometheus.Metric) {
	m.mu.Lock()
	services := m.services
	m.mu.Unlock()
	for _, s := range services {
		labels, oldLabels := s.labels(), prometheus.Labels{serviceLabel: s.ID.String()}
		for _, x := range s.metrics() {
			if x.old {
				ch <- x.metric(oldLabels)
			} else {
				ch <- x.metric(labels)
			}
		}
		s.latencies.Collect(ch)
		jobCollector{s.Jobs, labels}.Collect(ch)
	}
}

// labels returns the labels of a service's metrics.
func (s *Service) labels() prometheus.Labels {
	return prometheus.Labels{serviceLabel: s.ID.String(), volumeLabel: s.past.Volume.String()}
}
