package s3

import (
	"strings"
	"testing"
	"time"

	"ostor/gateway/admin"
	"ostor/integration/conform"
	"ostor/internal/testkit/longtest"
)

// TestWebsiteLimits checks that the pages of a website count towards the traffic of its bucket, and
// that the bucket's limits apply to them.
func TestWebsiteLimits(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "waits for the caches of gateways")
	avoidEndOfPeriod()
	s := newSite(t, 1, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box?website", body: websiteXML})
	s.want(200, "", ask{method: "PUT", target: "/box/index.html", body: "12345",
		header: []string{"X-Amz-Acl: public-read"}})
	browse := func() answer {
		return s.do(ask{method: "GET", target: "/", host: "box." + conform.WebsiteDomain, anonymous: true})
	}
	for range 3 {
		if got := browse(); got.status != 200 || got.body != "12345" {
			t.Fatalf("got %d %s", got.status, got.body)
		}
	}
	s.awaitTraffic(func(i admin.Traffic) bool { return i.Get >= 3 })
	page, _ := manage[admin.PeriodPage](s, 200, "GET", "/traffic", "")
	p, _ := manage[admin.PeriodTraffic](s, 200, "GET", "/traffic/"+page.Periods[0].Name, "")
	var gets, bytes int64
	for _, i := range p.Items {
		// The visitors of a website are anonymous, so their item has no user.
		if i.Bucket == "box" && i.User == "" {
			gets += i.Get
			bytes += i.BytesOut
		}
	}
	if gets != 3 || bytes != 15 {
		t.Errorf("3 pages of 5 bytes count as %d requests and %d bytes", gets, bytes)
	}

	manage[admin.Bucket](s, 200, "PATCH", "/buckets/box", `{"limits":{"get":1}}`)
	time.Sleep(1100 * time.Millisecond) // The gateway caches a bucket's record for a second.
	refused := 0
	begun := time.Now()
	for range 10 {
		got := browse()
		isSlowDown := got.status == 503 && strings.Contains(got.body, "<li>Code: SlowDown</li>")
		if isSlowDown && got.header.Get("Retry-After") != "" {
			refused++
		} else if got.status != 200 {
			t.Errorf("got %d %s", got.status, got.body)
		}
	}
	// One request may pass each second. Five more allow for an initial burst.
	if allowed := 5 + int(time.Since(begun).Seconds()); 10-refused > allowed {
		t.Errorf("%d of 10 requests were refused, the limit is 1 a second", refused)
	}
}
