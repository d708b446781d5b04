package console

import (
	"strings"
	"testing"
	"time"

	"ostor/gateway/admin"
)

// TestSpaceMeter checks that the meter tells the store's bytes from those of other files on the
// disk.
func TestSpaceMeter(t *testing.T) {
	t.Parallel()
	disk := &admin.Capacity{TotalBytes: 100e9, UsedBytes: 38e9, FreeBytes: 62e9}
	for _, test := range []struct {
		name   string
		store  *int64  // the size of the store; nil = not counted
		bar    float64 // the store's part of the disk, in percent
		others int64   // the bytes of other files
	}{
		{"small", new(int64(1e9)), 1, 37e9},
		{"compressed by the file system", new(int64(50e9)), 38, 0},
		{"not counted", nil, 0, 0},
	} {
		m := newSpaceMeter(&admin.Cluster{Capacity: disk, Space: &admin.Space{Total: test.store}})
		if m.Used != 38 || m.Store != test.bar || m.Others != test.others {
			t.Errorf("%s: got %+v", test.name, m)
		}
	}
}

// TestHealthyBesideNoComplaint checks that the cluster's page never says both "healthy" and that a
// server does not answer. A server may miss the count of the used space during a handover, and that
// is no problem.
func TestHealthyBesideNoComplaint(t *testing.T) {
	t.Parallel()
	space := &admin.Space{Notes: []string{"name server 0800000000000001 does not answer"}}
	for state, problems := range map[string][]admin.Problem{"well": nil, "down": {{What: "a host is silent"}}} {
		var page strings.Builder
		p := &clusterPage{Cluster: &admin.Cluster{State: state, Problems: problems, Space: space}}
		if err := templates()["cluster"].ExecuteTemplate(&page, "content", p); err != nil {
			t.Fatal(err)
		}
		saysHealthy := strings.Contains(page.String(), "healthy")
		complains := strings.Contains(page.String(), "does not answer")
		if saysHealthy == complains {
			t.Errorf("in the state %s the page is\n%s", state, &page)
		}
	}
}

// TestFindings checks that the overview shows problems before notes, each with the id of its check.
func TestFindings(t *testing.T) {
	t.Parallel()
	p := &overviewPage{}
	p.addCluster(&admin.Cluster{State: "degraded",
		Problems: []admin.Problem{{ID: "first-check", What: "<b> is full", Advice: "ostor fsck says more"}},
		Notes:    []admin.Note{{ID: "second-check", What: "planned"}, {ID: "third-check", What: "planned"}},
		Hosts:    []admin.Host{{ID: "a", State: "stopped", MaintenanceUntil: time.Unix(3600, 0)}}}, nil)
	var page strings.Builder
	if err := templates()["overview"].ExecuteTemplate(&page, "content", p); err != nil {
		t.Fatal(err)
	}

	// The texts must appear in this order. The overview has room for only two findings, so the
	// third is behind "Show 1 more".
	rest := page.String()
	for _, want := range []string{"Degraded", "1 problem · 2 notes", "Show 1 more", "&lt;b&gt; is full", "first-check",
		"ostor fsck says more", "second-check", "maintenance", "1 Jan 1970, 01:00 UTC"} {
		var found bool
		_, rest, found = strings.Cut(rest, want)
		if !found {
			t.Fatalf("%q is not in its place:\n%s", want, &page)
		}
	}
}
