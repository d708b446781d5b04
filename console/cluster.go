package console

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"ostor/gateway/admin"
	"ostor/internal/text/parse"
)

// clusterPage has the details of the cluster, of which the overview shows a part.
type clusterPage struct {
	*admin.Cluster
	HostTable hostTable
	Shown     []admin.Service   // services that need attention come first
	Hidden    int               // services that are not shown
	Meter     *spaceMeter       // nil = not known
	Parts     []admin.SpaceLine // what the store uses its space for
	Stored    *chart            // the bytes that clients have stored
	Used      *chart            // the bytes in use on the whole file system
	Work      []field           // the counters of background work
}

// shownServices is how many services the page shows, unless the user wants all.
const shownServices = 100

// showCluster shows the page Cluster, with hosts, services, space and background work.
func (req *request) showCluster() error {
	c, load, err := req.readCluster()
	if err != nil {
		return err
	}
	p := &clusterPage{Cluster: c, HostTable: newHostTable(c, load), Meter: newSpaceMeter(c)}
	p.HostTable.Details = true

	// Show the services that need attention first, and all others only on request.
	p.Shown = slices.Clone(p.Services)
	slices.SortStableFunc(p.Shown, func(a, b admin.Service) int {
		return cmp.Compare(rank(a.State), rank(b.State))
	})
	if len(p.Shown) > shownServices && req.r.URL.Query().Get("all") == "" {
		p.Hidden = len(p.Shown) - shownServices
		p.Shown = p.Shown[:shownServices]
	}
	if p.Space != nil {
		p.Parts = p.Space.Lines(parse.DecimalSize.Format)
	}

	for _, w := range []struct {
		name  string
		value int64
		write func(int64) string
	}{
		{"Deleted objects awaiting garbage collection", p.Cluster.Work.Garbage, grouped},
		{"Events awaiting delivery", p.Cluster.Work.Events, grouped},
		{"Changes awaiting replication", p.Cluster.Work.Replications, grouped},
		{"Objects expired by lifecycle rules", p.Cluster.Work.Expired, grouped},
		{"Objects moved by lifecycle rules", p.Cluster.Work.Transitioned, grouped},
		{"Verified by the scrub", p.Cluster.Work.Scrubbed, parse.DecimalSize.Format},
		{"Damaged objects", p.Cluster.Work.Damaged, grouped},
		{"In the trash", p.Cluster.Work.Trashed, parse.DecimalSize.Format},
	} {
		p.Work = append(p.Work, field{w.name, w.write(w.value)})
	}

	// The page is useful without its charts, so it waits only briefly for them.
	ctx, cancel := context.WithTimeout(req.r.Context(), extrasTime)
	defer cancel()
	// An empty usagePage asks for the whole volume, over the default period.
	if h, err := req.readHistory(ctx, &usagePage{}); err == nil {
		used := func(u *admin.UsagePoint) int64 { return u.StorageUsed }
		p.Stored = storedChart("Stored by clients", &h)
		p.Used = newChart("Used on the whole file system", &h, parse.DecimalSize.Format, curve{"", used})
	}
	return req.show("cluster", "cluster", "Cluster", p)
}

// auditPage shows the audit log.
type auditPage struct {
	Entries    []admin.AuditEntry
	Text, Next string
	Names      fullNames
}

// listAudit shows a page of the audit log. If the browser already shows the page and asks for more
// rows, it sends only these rows.
func (req *request) listAudit() error {
	q := req.r.URL.Query()
	p := &auditPage{Text: q.Get("text"), Names: fullNames{}}
	var list admin.AuditPage
	if err := req.manage("GET", withParams("/audit", "text", p.Text, "after", q.Get("after")), nil, &list); err != nil {
		return err
	}
	p.Entries = list.Entries
	// Look up the names for the ids in the entries. ofID stores them in p.Names.
	for _, e := range p.Entries {
		if e.User != "" {
			p.Names.ofID(req, e.User)
		}
		// A subject of 16 hexadecimal digits is the id of a user.
		if _, err := strconv.ParseUint(e.Subject, 16, 64); err == nil && len(e.Subject) == idDigits {
			p.Names.ofID(req, e.Subject)
		}
	}
	if list.Next != "" {
		p.Next = withParams("./admin/audit", "text", p.Text, "after", list.Next)
	}
	if req.isPart() {
		return req.fragment("audit", "rows", p)
	}
	return req.show("audit", "audit log", "Audit log", p)
}
