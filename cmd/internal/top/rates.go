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

// Report is the load of a whole cluster between two looks.
type Report struct {
	rates.Report
	Held status.Held `json:"held"` // at the second look
}

// ratesBetween compares two looks at a cluster.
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

// addNames names the accounts and users.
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

// titleOf returns what people call a row.
func titleOf(l *Load) string {
	return cmp.Or(admin.Who{Account: l.Account, User: l.User}.String(), l.Name)
}
