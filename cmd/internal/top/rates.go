package top

import (
	"cmp"
	"context"
	"slices"

	"ostor/cmd/internal/status"
	"ostor/daemon"
	"ostor/gateway/admin"
	"ostor/internal/cluster"
	"ostor/internal/observe/rates"
)

// Metrics are the metrics that top asks for.
var Metrics = slices.Concat(rates.AllMetrics, status.HeldMetrics)

// Load is a row of a table.
type Load = rates.Load

// Report is the load of a whole cluster between two samples of its metrics.
type Report struct {
	rates.Report
	Held status.Held `json:"held"` // the held requests at the time of the second sample
}

// ratesBetween computes the load from two samples of a cluster's metrics.
func ratesBetween(before, after []daemon.HostMetrics) *Report {
	c := &Report{Report: rates.Between(before, after), Held: status.HeldIn(after)}
	for i := range c.Services {
		s := &c.Services[i]
		if id, err := cluster.ParseID(s.Name); err == nil {
			s.Type = status.TypeName(cluster.ServiceID(id))
		}
	}
	return c
}

// addNames adds the names of the accounts and users, which the metrics have only as ids.
func (c *Report) addNames(ctx context.Context, namesOf NamesOf) {
	if namesOf == nil {
		return
	}
	for _, loads := range [][]Load{c.Users, c.Senders} {
		var ids []string
		for i := range loads {
			ids = append(ids, loads[i].Name)
		}
		names := namesOf(ctx, ids...)
		for i := range loads {
			w := names[loads[i].Name]
			loads[i].Account = w.Account
			loads[i].User = w.User
		}
	}
}

// titleOf returns the name under which a row is shown: its account and user, or else its id.
func titleOf(l *Load) string {
	return cmp.Or(admin.Who{Account: l.Account, User: l.User}.String(), l.Name)
}
