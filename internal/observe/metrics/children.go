package metrics

import (
	"context"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"ostor/internal/cluster"
)

// scrapeTimeout bounds how long a child that hangs can delay the metrics of its agent.
const scrapeTimeout = 2 * time.Second

// Children gathers the metrics of an agent's services, which they export on unix sockets. So a
// host has one address to scrape. Each metric gets the label service unless it has one.
type Children struct {
	dir string // the directory of the sockets

	mu       sync.Mutex
	children map[cluster.ServiceID]string // the path of each service's socket
}

// NewChildren returns the gatherer for sockets in dir.
func NewChildren(dir string) *Children {
	return &Children{dir: dir, children: map[cluster.ServiceID]string{}}
}

// Address registers a service as a child, and returns the value for its --metrics flag.
func (c *Children) Address(id cluster.ServiceID) string {
	path := filepath.Join(c.dir, "metrics-"+id.String()+".sock")
	c.mu.Lock()
	defer c.mu.Unlock()
	c.children[id] = path
	return "unix:" + path
}

// Gather implements prometheus.Gatherer. It leaves out services that do not answer. The metric
// ostor_agent_services does not count them either.
func (c *Children) Gather() ([]*dto.MetricFamily, error) { return c.gather(agentParameter) }

// Brief is like Gather, but asks only for the metrics that ostor status needs, which costs the
// services much less. Services older than 0.6.0 send all their metrics nevertheless.
func (c *Children) Brief() ([]*dto.MetricFamily, error) {
	return c.gather(agentParameter + "&" + briefParameter)
}

// gather asks all services for their metrics at the same time, with the given URL query. It merges
// the families of the same name, and returns them sorted by name.
func (c *Children) gather(query string) ([]*dto.MetricFamily, error) {
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	all := map[string]*dto.MetricFamily{}
	var wg sync.WaitGroup
	c.mu.Lock()
	for id, path := range c.children {
		wg.Go(func() {
			found := scrape(ctx, path, query)
			c.mu.Lock()
			defer c.mu.Unlock()
			for name, f := range found {
				label(f, id)
				if all[name] == nil {
					all[name] = f
				} else {
					all[name].Metric = append(all[name].Metric, f.Metric...)
				}
			}
		})
	}
	c.mu.Unlock()
	wg.Wait()
	var list []*dto.MetricFamily
	for _, f := range all {
		list = append(list, f)
	}
	slices.SortFunc(list, func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) })
	return list, nil
}

// agentParameter is the query parameter that marks an agent's requests. Their replies include the
// details of jobs.
const agentParameter = "agent"

// briefParameter is the query parameter that marks the requests of Children.Brief.
const briefParameter = "brief"

// ForAgent returns a handler that routes requests for metrics. It passes the requests of
// [Children.Gather] to all, the requests of [Children.Brief] to brief, and any other request to
// others.
func ForAgent(all, brief, others http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch query := r.URL.Query(); {
		case query.Has(briefParameter):
			brief.ServeHTTP(w, r)
		case query.Has(agentParameter):
			all.ServeHTTP(w, r)
		default:
			others.ServeHTTP(w, r)
		}
	})
}

// Scrape reads the metrics at a socket. It returns nil when nobody answers.
func Scrape(ctx context.Context, path string) map[string]*dto.MetricFamily {
	return scrape(ctx, path, agentParameter)
}

// scrape reads the metrics at a unix socket over HTTP, with the given URL query. It returns nil
// after any error.
func scrape(ctx context.Context, path, query string) map[string]*dto.MetricFamily {
	t := &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "unix", path)
		}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://service/metrics?"+query, http.NoBody)
	if err != nil {
		return nil
	}
	resp, err := (&http.Client{Transport: t}).Do(req)
	if err != nil {
		return nil
	}
	defer func() { _ = resp.Body.Close() }()
	p := expfmt.NewTextParser(model.UTF8Validation)
	found, err := p.TextToMetricFamilies(resp.Body)
	if err != nil {
		return nil
	}
	return found
}

// label adds the label service to the metrics of a family that lack it. The labels stay sorted, as
// a Gatherer requires.
func label(f *dto.MetricFamily, id cluster.ServiceID) {
	name := ServiceLabel
	value := id.String()
	for _, m := range f.Metric {
		if slices.ContainsFunc(m.Label, func(l *dto.LabelPair) bool { return l.GetName() == ServiceLabel }) {
			continue
		}
		m.Label = append(m.Label, &dto.LabelPair{Name: &name, Value: &value})
		slices.SortFunc(m.Label, func(a, b *dto.LabelPair) int { return strings.Compare(a.GetName(), b.GetName()) })
	}
}
