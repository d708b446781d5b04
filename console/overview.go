package console

import (
	"context"
	"slices"
	"sync"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/text/parse"
)

// overviewPage is the first page of an operator. It has the parts that the user may see.
type overviewPage struct {
	Cluster  *admin.Cluster // nil = the user may not see the cluster
	Problems []admin.Problem
	Notes    []admin.Note
	Hidden   int64 // problems and notes that only the page Cluster shows
	Hosts    hostTable
	Load     *admin.ClusterLoad // nil = not known
	Space    *spaceMeter        // nil = not known

	Backup     *admin.Backup // nil = not known
	SeesBackup bool

	Charts    []*chart
	SeesUsage bool
	NoHistory bool // the history could not be read
}

// These constants limit how much the overview shows. The page Cluster has the rest.
const (
	shownFindings = 2 // the most problems and notes, counted together, that the overview shows
	shownHosts    = 8
)

// overviewActions are the actions that each let a user see a part of the overview.
var overviewActions = []adminpolicy.Action{adminpolicy.GetCluster, adminpolicy.GetUsage, adminpolicy.ListBackups}

func (req *request) hasOverview() bool { return slices.ContainsFunc(overviewActions, req.may) }

// showFirstPage shows the overview to operators, and the list of buckets to everybody else. A
// request with a query gets the list too, because earlier releases have linked to it in that way.
func (req *request) showFirstPage() error {
	if req.r.URL.RawQuery != "" || !req.hasOverview() {
		return req.listBuckets()
	}
	return req.showOverview()
}

// showOverview shows the overview. While the page is open, the browser asks again every few
// seconds, and then gets only the content.
func (req *request) showOverview() error {
	// If the user may see no part of the overview, ask the gateway for the cluster anyway. The user
	// then gets the gateway's refusal, which names the missing action.
	seesCluster := req.may(adminpolicy.GetCluster) || !req.hasOverview()
	p := &overviewPage{SeesUsage: req.may(adminpolicy.GetUsage),
		SeesBackup: seesCluster || req.may(adminpolicy.ListBackups)}

	// Read the charts in the background, while the rest of the page is read.
	var history sync.WaitGroup
	defer history.Wait()
	if p.SeesUsage {
		history.Go(func() { req.addCharts(p) })
	}
	switch {
	case seesCluster:
		c, load, err := req.readCluster()
		if err != nil {
			return err
		}
		p.addCluster(c, load)
	case p.SeesBackup:
		var list admin.BackupList
		if err := req.manage("GET", "/backups", nil, &list); err != nil {
			return err
		}
		p.Backup = &list.Backup
	}
	history.Wait()
	if req.isPart() {
		return req.fragment("overview", "content", p)
	}
	return req.show("overview", "overview", "Overview", p)
}

// addCluster fills in the parts of the overview that describe the cluster. The overview has room
// for only shownFindings problems and notes. Problems come first, and notes get the room that is
// left.
func (p *overviewPage) addCluster(c *admin.Cluster, load *admin.ClusterLoad) {
	p.Cluster = c
	p.Load = load
	p.Backup = c.Backup
	p.Space = newSpaceMeter(c)
	p.Problems = c.Problems[:min(len(c.Problems), shownFindings)]
	p.Notes = c.Notes[:min(len(c.Notes), shownFindings-len(p.Problems))]
	p.Hidden = int64(len(c.Problems) + len(c.Notes) - len(p.Problems) - len(p.Notes))
	p.Hosts = newHostTable(c, load)
	p.Hosts.keep(shownHosts)
}

// addCharts fills in the charts of requests and stored bytes. It gives up after extrasTime.
func (req *request) addCharts(p *overviewPage) {
	ctx, cancel := context.WithTimeout(req.r.Context(), extrasTime)
	defer cancel()
	// An empty usagePage asks for the whole volume, over the default period.
	h, err := req.readHistory(ctx, &usagePage{})
	if err != nil {
		p.NoHistory = true
		return
	}
	requests := newChart("Requests", &h, grouped, curve{"", func(u *admin.UsagePoint) int64 { return u.Requests }})
	// There are no charts while the history has fewer than two points.
	if requests != nil {
		p.Charts = []*chart{requests, storedChart("Stored by clients", &h)}
	}
}

// storedChart returns the chart of the bytes that clients have stored.
func storedChart(title string, h *admin.UsageHistory) *chart {
	return newChart(title, h, parse.DecimalSize.Format, curve{"", func(u *admin.UsagePoint) int64 { return u.Bytes }})
}

// extrasTime is how long a page waits for its charts and for the load. They can be slow while a
// server is unreachable, and that is when people need the rest of the page most.
const extrasTime = 3 * time.Second

// readCluster returns the description of the cluster, and its load. The load is nil if the hosts do
// not report it in time.
func (req *request) readCluster() (*admin.Cluster, *admin.ClusterLoad, error) {
	var load *admin.ClusterLoad
	var measuring sync.WaitGroup
	measuring.Go(func() {
		ctx, cancel := context.WithTimeout(req.r.Context(), extrasTime)
		defer cancel()
		if l, _, err := admin.Call[admin.ClusterLoad](ctx, req.send, "GET", "/load", "", nil); err == nil {
			load = &l
		}
	})
	c := &admin.Cluster{}
	err := req.manage("GET", "/cluster", nil, c)
	measuring.Wait()
	return c, load, err
}

// spaceMeter shows the store as a part of its file system, which other programs may use too.
type spaceMeter struct {
	admin.Capacity
	Others int64 // bytes in files outside of the store; 0 if the store's size is not known

	// The widths of the bars, in percent of the file system. Used includes Store.
	Store, Used float64
}

// newSpaceMeter returns the meter of the store's space, or nil if the file system does not say its
// size.
func newSpaceMeter(c *admin.Cluster) *spaceMeter {
	if c.Capacity == nil || c.Capacity.TotalBytes <= 0 {
		return nil
	}
	m := &spaceMeter{Capacity: *c.Capacity}
	m.Used = percent(float64(m.UsedBytes), float64(m.TotalBytes))
	if c.Space != nil && c.Space.Total != nil {
		// The store's files can add up to more than is in use, if the file system compresses them.
		own := min(*c.Space.Total, m.UsedBytes)
		m.Store = percent(float64(own), float64(m.TotalBytes))
		m.Others = m.UsedBytes - own
	}
	return m
}

func percent(part, whole float64) float64 {
	if whole == 0 {
		return 0
	}
	return part / whole * 100
}
