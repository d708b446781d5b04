package exporter

import (
	"cmp"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/base/stall"
	"ostor/internal/observe/logkey"
)

// targetGroup is an entry of Prometheus' HTTP service discovery.
type targetGroup struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels,omitempty"`
}

// Targets tells Prometheus where the hosts of a cluster serve their metrics. Hosts that are down
// stay in the list, so that an alert fires for them. If the mount fails, the request fails too, and
// Prometheus keeps its last list.
type Targets struct {
	FS      fsbackend.FS // the store of the cluster; if nil, this process is the only target
	Path    string       // the path of the store
	Metrics string       // the address on which this host serves metrics
	Log     *slog.Logger
}

// ServeHTTP implements http.Handler.
func (t Targets) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var members []discovery.Member
	if t.FS != nil {
		var err error
		members, err = stall.Call(t.Path+"/"+discovery.HostsDir, func() ([]discovery.Member, error) {
			return discovery.Members(t.FS)
		})
		if err != nil {
			t.Log.Warn("cannot list the hosts for Prometheus", logkey.Error, err)
			http.Error(w, "this host cannot read the hosts of the cluster", http.StatusServiceUnavailable)
			return
		}
	}
	w.Header().Set("Content-Type", "application/json")
	// If the reply cannot be written, Prometheus asks again.
	_ = json.NewEncoder(w).Encode(targetsOf(members, t.Metrics, r.Host))
}

// targetsOf returns a target for each host. The parameter "own" is the address on which this host
// serves metrics, and asked is the address at which Prometheus has reached this host. If there are
// no hosts, asked is the only target.
func targetsOf(members []discovery.Member, own, asked string) []targetGroup {
	if len(members) == 0 {
		return []targetGroup{{Targets: []string{asked}}}
	}
	askedHost, _, err := net.SplitHostPort(asked)
	if err != nil {
		askedHost = asked
	}
	var groups []targetGroup
	for _, m := range members {
		// If a host has published no metrics address, assume that it uses the same port as this
		// host.
		host, port, err := net.SplitHostPort(m.Metrics)
		if err != nil {
			_, port, _ = net.SplitHostPort(own)
		}

		// Prometheus cannot use a wildcard address, so use the host's own address instead.
		listensEverywhere := host == "" || net.ParseIP(host).IsUnspecified()
		// The loopback addresses of several machines would all be the same target.
		replaceLoopback := net.ParseIP(host).IsLoopback() && len(members) > 1 && m.Address != ""
		if listensEverywhere || replaceLoopback {
			host = cmp.Or(m.Address, askedHost)
		}
		groups = append(groups, targetGroup{
			Targets: []string{net.JoinHostPort(host, port)},
			Labels:  map[string]string{"__meta_ostor_host": m.Name, "__meta_ostor_host_id": m.ID.String()},
		})
	}
	return groups
}
