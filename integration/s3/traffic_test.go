package s3

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/gateway/admin"
	"ostor/integration/internal/harness"
)

// avoidEndOfPeriod sleeps until the next full hour if that is less than 30 seconds away. All
// requests of a test then count in the same, unfinished traffic period.
func avoidEndOfPeriod() {
	if left := time.Until(time.Now().Truncate(time.Hour).Add(time.Hour)); left < 30*time.Second {
		time.Sleep(left)
	}
}

// awaitTraffic waits until the gateway has stored its traffic counts up to the test's last request.
// hasLast reports whether an item of the counts includes that request.
func (s *site) awaitTraffic(hasLast func(admin.Traffic) bool) {
	s.t.Helper()
	harness.Within(time.Minute).Until(s.t, "the counts of the last request", func() bool {
		page, _ := manage[admin.PeriodPage](s, 200, "GET", "/traffic", "")
		if len(page.Periods) == 0 {
			return false
		}
		period, _ := manage[admin.PeriodTraffic](s, 200, "GET", "/traffic/"+page.Periods[0].Name, "")
		return slices.ContainsFunc(period.Items, hasLast)
	})
}

// TestTraffic sends a few requests, and checks their counts of requests and bytes in both
// management APIs.
func TestTraffic(t *testing.T) {
	t.Parallel()
	avoidEndOfPeriod()
	s := newSite(t, 1, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: "12345"})
	for range 3 {
		s.want(200, "", ask{method: "GET", target: "/box/a"})
	}
	s.want(403, "AccessDenied", ask{method: "GET", target: "/box/a", who: &s.bob})
	s.want(204, "", ask{method: "DELETE", target: "/box/a"})
	s.awaitTraffic(func(i admin.Traffic) bool { return i.Delete == 1 })
	page, _ := manage[admin.PeriodPage](s, 200, "GET", "/traffic", "")
	if len(page.Periods) != 1 {
		t.Fatalf("%+v", page)
	}
	name := page.Periods[0].Name
	p, _ := manage[admin.PeriodTraffic](s, 200, "GET", "/traffic/"+name, "")
	found := false
	for _, i := range p.Items {
		if i.Bucket == "box" && i.User == s.alice.ID.String() {
			found = i.Get == 3 && i.Put == 1 && i.Delete == 1 && i.BytesIn == 5 && i.BytesOut == 15
		}
	}
	if !found {
		t.Errorf("%+v", p)
	}

	// The older API has the same counts, with the deletion under "other".
	got := s.want(200, "", ask{method: "GET", target: "/?ostor-usage&obj=" + name, who: &s.root})
	want := fmt.Sprintf(`"user_id":"%s","tag":""},"counters":{"ops":{"put":1,"get":3,"list":0,"other":1},`+
		`"net_io":{"uploaded":5,"downloaded":15}}`, s.alice.ID)
	if !strings.Contains(got.body, want) {
		t.Errorf("got %s\nwant %s", got.body, want)
	}

	// The older API lists a traffic period only when the period is over. Only then can the period
	// be deleted.
	listPeriods := ask{method: "GET", target: "/?ostor-usage", who: &s.root}
	if got := s.want(200, "", listPeriods); p.Over || !strings.Contains(got.body, `"nr_items":0`) {
		t.Errorf("%t %s", p.Over, got.body)
	}
	manage[problem](s, 409, "DELETE", "/traffic/"+name, "")
	s.traffic.Close() // Closing ends the current period of traffic counts.
	if got := s.want(200, "", listPeriods); !strings.Contains(got.body, name) {
		t.Errorf("after the end: %s", got.body)
	}
	manage[struct{}](s, 204, "DELETE", "/traffic/"+name, "")
	manage[problem](s, 404, "GET", "/traffic/"+name, "")
}
