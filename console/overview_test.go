package console

import (
	"strings"
	"testing"

	"ostor/gateway/admin"
)

// TestSpaceMeter tells a small store from the other files on its disk.
func TestSpaceMeter(t *testing.T) {
	t.Parallel()
	disk := &admin.Capacity{TotalBytes: 100e9, UsedBytes: 38e9, FreeBytes: 62e9}
	for _, test := range []struct {
		name   string
		store  *int64
		bar    float64
		others int64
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

// TestHealthyBesideNoComplaint counts the space during a handover, which is no problem.
func TestHealthyBesideNoComplaint(t *testing.T) {
	t.Parallel()
	space := &admin.Space{Notes: []string{"name server 0800000000000001 does not answer"}}
	for state, problems := range map[string][]admin.Problem{"well": nil, "down": {{What: "a host is silent"}}} {
		var page strings.Builder
		p := &clusterPage{Cluster: &admin.Cluster{State: state, Problems: problems, Space: space}}
		if err := templates()["cluster"].ExecuteTemplate(&page, "content", p); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(page.String(), "healthy") == strings.Contains(page.String(), "does not answer") {
			t.Errorf("in the state %s the page is\n%s", state, &page)
		}
	}
}
