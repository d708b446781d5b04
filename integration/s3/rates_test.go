package s3

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/testkit/longtest"
)

// TestRates sends as many requests as possible through two gateways. Together they must stay within
// the account's limit of 50 GETs a second.
func TestRates(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "waits for the caches of gateways")
	// Besides 50 requests for each second, the bound allows an initial burst of 50, and an error of
	// 20%.
	if n, took := loadAtLimit(t); float64(n) > 50*(took.Seconds()+1)*1.2 {
		t.Errorf("%d requests in %v, the limit is 50 a second", n, took)
	}
}

// BenchmarkBoundRates fails if clients get much less than their limit.
func BenchmarkBoundRates(b *testing.B) {
	for b.Loop() {
		n, took := loadAtLimit(b)
		rate := float64(n) / took.Seconds()
		b.ReportMetric(rate, "requests/s")
		// The clients must get at least 80% of the 50 requests a second that the limit allows.
		if rate < 50*0.8 {
			b.Errorf("%d requests in %v, the limit is 50 a second", n, took)
		}
	}
}

// loadAtLimit sends GETs under a limit of 50 requests a second, until 200 were served. It returns
// how many requests were served, and how long that took.
func loadAtLimit(t testing.TB) (int64, time.Duration) {
	s := newSite(t, 2, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: "12345"})
	manage[admin.User](s, 200, "PATCH", "/users/"+s.alice.ID.String(), `{"limits":{"get":50}}`)
	gateways := []*site{s, s.through(s.topology)}
	time.Sleep(5100 * time.Millisecond) // A gateway caches an account's limits for five seconds.

	// Eight clients, four at each gateway, repeat the GET. They pause briefly after a refusal.
	var served, refused atomic.Int64
	var clients sync.WaitGroup
	begin := time.Now()
	for i := range 8 {
		clients.Go(func() {
			for served.Load() < 4*50 && !t.Failed() {
				got := gateways[i%2].do(ask{method: "GET", target: "/box/a"})
				switch {
				case got.status == 200:
					served.Add(1)
				case got.status == 503 && got.code() == "SlowDown" && got.header.Get("Retry-After") != "":
					refused.Add(1)
					time.Sleep(5 * time.Millisecond)
				default:
					t.Errorf("%d %s", got.status, got.body)
				}
			}
		})
	}
	clients.Wait()
	took := time.Since(begin)
	t.Logf("%d served, %d refused", served.Load(), refused.Load())

	// The limit on GETs applies neither to alice's listings nor to the requests of others.
	s.want(200, "", ask{method: "GET", target: "/box"})
	s.want(403, "AccessDenied", ask{method: "GET", target: "/box/a", who: &s.bob})
	return served.Load(), took
}

// TestBandwidth checks that a download and an upload are no faster than the bucket's bandwidth
// limit.
func TestBandwidth(t *testing.T) {
	t.Parallel()
	transferAtLimit(t)
}

// BenchmarkBoundBandwidth fails if a transfer gets less than half of its limit.
func BenchmarkBoundBandwidth(b *testing.B) {
	for b.Loop() {
		if took := transferAtLimit(b); took > 6*time.Second {
			b.Errorf("600 KB at 200 KB/s took %v", took)
		}
	}
}

// transferAtLimit downloads and uploads 600 KB under a bandwidth limit of 200 KB/s. It fails the
// test if a transfer is too fast, and returns the time of the slower one.
func transferAtLimit(t testing.TB) (slowest time.Duration) {
	s := newSite(t, 1, 1)
	s.bucket("box")
	data := strings.Repeat("x", 600_000)
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: data})
	manage[admin.Bucket](s, 200, "PATCH", "/buckets/box", `{"limits":{"bytesOut":200000,"bytesIn":200000}}`)
	time.Sleep(1100 * time.Millisecond) // The gateway caches a bucket's record for a second.
	for _, a := range []ask{{method: "GET", target: "/box/a"}, {method: "PUT", target: "/box/b", body: data}} {
		begin := time.Now()
		got := s.want(200, "", a)
		took := time.Since(begin)
		slowest = max(slowest, took)
		// The limit alone would mean 3 s. The bound leaves room for an initial burst.
		if took < 1500*time.Millisecond {
			t.Errorf("%s of 600 KB at 200 KB/s took %v", a.method, took)
		}
		if a.method == "GET" && got.body != data {
			t.Error("the bytes differ")
		}
	}
	return slowest
}
