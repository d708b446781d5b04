package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/cluster"
)

const (
	heldMetric     = "ostor_s3gw_held_requests"
	inFlightMetric = "ostor_s3gw_in_flight"
)

// HeldMetrics are the metrics that HeldIn reads.
var HeldMetrics = []string{heldMetric, inFlightMetric, daemon.ConnectivityMetric}

// Wait is a number of requests that wait for the same thing.
type Wait struct {
	For      string `json:"for"` // the id of a service, or "file system"
	Requests int    `json:"requests"`
}

const fileSystem = "file system"

// Held counts the requests that gateways hold, by what they wait for, with the largest count first.
// One request can wait for several services.
type Held []Wait

// HeldIn returns the held requests of the gateways in some hosts' metrics. If a gateway's mount has
// stalled, all its requests count as waiting for the file system, even those that are inside a
// server of the gateway's own process.
func HeldIn(hosts []daemon.HostMetrics) Held {
	waits := map[string]int{}
	for _, h := range hosts {
		// Find the gateways whose mount has stalled. Count all their running requests, and for
		// other gateways only the held ones.
		stalled := map[string]bool{} // for each gateway, whether its mount has stalled
		for _, m := range h.Families[daemon.ConnectivityMetric].GetMetric() {
			if label(m, "state") == discovery.Stalled.String() {
				stalled[label(m, "service")] = m.GetGauge().GetValue() == 1
			}
		}
		for _, m := range h.Families[inFlightMetric].GetMetric() {
			if stalled[label(m, "service")] {
				waits[fileSystem] += int(m.GetGauge().GetValue())
			}
		}
		for _, m := range h.Families[heldMetric].GetMetric() {
			if !stalled[label(m, "service")] {
				waits[awaited(m)] += int(m.GetGauge().GetValue())
			}
		}
	}
	all := Held{}
	for what, n := range waits {
		if n > 0 {
			all = append(all, Wait{what, n})
		}
	}
	slices.SortFunc(all, func(a, b Wait) int { return cmp.Or(b.Requests-a.Requests, cmp.Compare(a.For, b.For)) })
	return all
}

// awaited returns what the held requests of one series of the metric wait for, in the form of
// Wait.For. If the label waits_for names no service, they wait for the gateway's own write to the
// mount.
func awaited(m *dto.Metric) string {
	what := label(m, "waits_for")
	if id, err := cluster.ParseID(what); err != nil || id == 0 {
		return fileSystem
	}
	return what
}

// label returns the value of a metric's label, or "" if it has no such label.
func label(m *dto.Metric, name string) string {
	for _, l := range m.Label {
		if l.GetName() == name {
			return l.GetValue()
		}
	}
	return ""
}

// shownWaits is how many waits fit into a line.
const shownWaits = 3

// String returns a line such as "12 for NS 0800000000000001, 1 for the file system".
func (h Held) String() string {
	var parts []string
	for i, w := range h {
		if i == shownWaits {
			parts = append(parts, "more in --json")
			break
		}
		what := "the " + fileSystem
		// The id of a volume stands for requests that wait for slots to move between name servers.
		if id, err := cluster.ParseID(w.For); err == nil && cluster.ServiceID(id).Type() == cluster.TypeVolume {
			what = "slots that move"
		} else if err == nil {
			what = TypeName(cluster.ServiceID(id)) + " " + w.For
		}
		parts = append(parts, fmt.Sprintf("%d for %s", w.Requests, what))
	}
	return strings.Join(parts, ", ")
}
