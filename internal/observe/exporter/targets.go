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
// stay in the list, so that an alert fires for them. If the mount fails, so does the request, and
// Prometheus keeps its last list.
type Targets struct {
	FS      fsbackend.FS // the store of the cluster; nil = this process is the only target
	Path    string       // of FS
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
	_ = json.NewEncoder(w).Encode(targetsOf(members, t.Metrics, r.Host)) // Prometheus asks again
}

// targetsOf returns the targets of some hosts. own is the setting metrics of this host, and asked
// is the address at which Prometheus has reached it. Without hosts, that is the only target.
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
		// A host that has published no address is expected on the same port as this one.
		host, port, err := net.SplitHostPort(m.Metrics)
		if err != nil {
			_, port, _ = net.SplitHostPort(own)
		}
		// The loopback addresses of several machines would all be the same target.
		isLocal := net.ParseIP(host).IsLoopback() && len(members) > 1
		if host == "" || net.ParseIP(host).IsUnspecified() || isLocal && m.Address != "" {
			host = cmp.Or(m.Address, askedHost)
		}
		groups = append(groups, targetGroup{
			Targets: []string{net.JoinHostPort(host, port)},
			Labels:  map[string]string{"__meta_ostor_host": m.Name, "__meta_ostor_host_id": m.ID.String()},
		})
	}
	return groups
}
