package console

import (
	"cmp"
	"slices"

	"ostor/gateway/admin"
)

// hostTable shows hosts with their servers and their load.
type hostTable struct {
	Rows    []hostRow // hosts that need attention come first
	Hidden  int64     // hosts that are not shown
	Details bool      // the rows have addresses and heartbeats
}

type hostRow struct {
	admin.Host
	Servers []serverCount
	Load    *admin.Load // nil = not known
	Share   float64     // the host's requests, in percent of those of the busiest host
}

// serverCount counts the services of a host that have the same type and the same state.
type serverCount struct {
	Type, State string
	Count       int64
}

// serverTypes has the types of services in the order in which a row shows them.
var serverTypes = []string{"gateway", "name-server", "object-server"}

// newHostTable joins the hosts of a cluster with their services and their load. load is nil if it
// is not known.
func newHostTable(c *admin.Cluster, load *admin.ClusterLoad) hostTable {
	servers := countServers(c.Services)
	loads := map[string]*admin.Load{}
	busiest := 0.0
	if load != nil {
		for i := range load.Hosts {
			h := &load.Hosts[i]
			loads[h.ID] = &h.Load
			busiest = max(busiest, h.Requests)
		}
	}
	var t hostTable
	for _, h := range c.Hosts {
		row := hostRow{Host: h, Servers: servers[h.ID], Load: loads[h.ID]}
		if row.Load != nil {
			row.Share = percent(row.Load.Requests, busiest)
		}
		t.Rows = append(t.Rows, row)
	}
	slices.SortStableFunc(t.Rows, func(a, b hostRow) int { return cmp.Compare(a.rank(), b.rank()) })
	return t
}

// countServers counts the services of each host by type and state. The keys are the ids of hosts.
func countServers(services []admin.Service) map[string][]serverCount {
	byHost := map[string][]serverCount{}
	for i := range services {
		s := &services[i]
		counts := byHost[s.Host]
		at := slices.IndexFunc(counts, func(c serverCount) bool { return c.Type == s.Type && c.State == s.State })
		if at >= 0 {
			counts[at].Count++
			continue
		}
		byHost[s.Host] = append(counts, serverCount{Type: s.Type, State: s.State, Count: 1})
	}
	for _, counts := range byHost {
		slices.SortStableFunc(counts, func(a, b serverCount) int {
			return cmp.Compare(slices.Index(serverTypes, a.Type), slices.Index(serverTypes, b.Type))
		})
	}
	return byHost
}

// keep cuts the table down to its first rows, and counts the others as hidden.
func (t *hostTable) keep(rows int) {
	if len(t.Rows) > rows {
		t.Hidden = int64(len(t.Rows) - rows)
		t.Rows = t.Rows[:rows]
	}
}

// rank returns the sort key of a host's row, which is that of the worst state among the host and
// its services. A host in maintenance is expected to be down, so it sorts after the hosts that are
// down without a reason.
func (r *hostRow) rank() int {
	if !r.MaintenanceUntil.IsZero() {
		return rankChanging
	}
	worst := rank(r.State)
	for _, s := range r.Servers {
		worst = min(worst, rank(s.State))
	}
	return worst
}

// Works reports whether the counted services are running. The page then does not mention their
// state.
func (c serverCount) Works() bool { return rank(c.State) == rankWorking }

// The ranks of states, in the order in which tables show them.
const (
	rankDown = iota
	rankChanging
	rankWorking
)

// rank returns the sort key of a state. Hosts and services that do not work come first.
func rank(state string) int {
	switch state {
	case "failed", "silent", "stopped":
		return rankDown
	case "active", "manual":
		return rankWorking
	}
	return rankChanging
}
