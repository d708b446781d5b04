package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/internal/fault"
)

// ClusterLoad is what the hosts of a cluster do at the moment, as ostor top shows it.
type ClusterLoad struct {
	Time    time.Time  `json:"time" doc:"When the measurement ended. Usually that is some seconds ago."`
	Seconds float64    `json:"seconds" doc:"How long it took. All rates are averages over this time."`
	Total   Load       `json:"total"`
	Hosts   []HostLoad `json:"hosts" doc:"The busiest first."`
	Silent  []string   `json:"silent" doc:"Hosts that did not answer, each with the reason. The total lacks them."`
}

// HostLoad is the load of one host.
type HostLoad struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Load
}

// Load has the requests that gateways answer, and what the processes of ostor use.
type Load struct {
	Requests   float64 `json:"requestsPerSecond" doc:"Without requests of the management API."`
	Errors     float64 `json:"errorsPerSecond" doc:"Replies with a 5xx status."`
	BytesIn    float64 `json:"bytesInPerSecond" doc:"From clients."`
	BytesOut   float64 `json:"bytesOutPerSecond" doc:"To clients."`
	Latency    float64 `json:"latency95Ms" doc:"95 % of the replies began within this time. 0 without requests."`
	Processors float64 `json:"processors" doc:"How many processors ostor keeps busy."`
	Memory     int64   `json:"memoryBytes" doc:"The resident memory of ostor's processes."`
}

func (m *Manager) registerLoad(api huma.API) {
	operation(api, "get-load", http.MethodGet, "/load", "Requests, traffic, processors and memory of each host",
		http.StatusOK, func(ctx context.Context, _ *empty) (*struct{ Body ClusterLoad }, error) {
			load, err := m.currentLoad(ctx)
			return &struct{ Body ClusterLoad }{load}, err
		})
}

// currentLoad returns a recent measurement of the load. All callers share one measurement, so the
// hosts are polled equally often however many people watch.
func (m *Manager) currentLoad(ctx context.Context) (ClusterLoad, error) {
	if m.Load == nil {
		return ClusterLoad{}, fault.New(fault.NotSupported, "this program can't measure the load of the cluster")
	}
	load, age, err := m.load.get(ctx, m.Load)
	switch {
	case ctx.Err() != nil:
		return ClusterLoad{}, ctx.Err()
	case err != nil:
		return ClusterLoad{}, err
	case load.Time.IsZero() || age >= clusterUnknown: // there is no measurement, or none that is recent
		return ClusterLoad{}, errHangs
	}
	return load, nil
}
