//go:build linux

package held

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// BenchmarkBoundHeld lets a gateway hold 5,000 requests of one user, half of them writes, while
// their name server is unreachable. It fails if any request fails, if requests to a healthy server
// lose more than a tenth of their rate, or if the gateway exceeds its memory limit. A second
// gateway, which holds no requests, provides the normal rate for comparison.
func BenchmarkBoundHeld(b *testing.B) {
	for _, outage := range outages {
		b.Run(outage.name, func(b *testing.B) {
			for b.Loop() {
				holdThousands(b, outage)
			}
		})
	}
}

// holdThousands is one run of BenchmarkBoundHeld, in which outage makes the first of two name
// servers unreachable.
func holdThousands(b *testing.B, outage outage) {
	const crowd = 5000
	const atOnce = 1000 // A larger burst would overload even a healthy server.
	s := rig.NewStore(b, "OSTOR_PROFILE=safe")
	const nameServers = 2
	gateway := start(s, nameServers)
	other := s.StartGateway(gatewayFlags...)
	unreachable := bucketOn(b, s, 0)
	healthy := bucketOn(b, s, 1) + "key"
	s.Put(unreachable+"key", "x")
	s.Put(healthy, "x")
	outage.begin(s.NameServers[0])
	for range 3 { // Warm up, while the partner takes over the lost name server's records.
		rate(b, gateway, healthy, time.Second)
		rate(b, other, healthy, time.Second)
	}

	// Send the requests that the gateway must hold.
	var clients sync.WaitGroup
	for sent := 1; sent <= crowd; sent++ {
		q := harness.Request{Method: "GET", URL: unreachable + "key"}
		if sent%2 == 0 {
			q = harness.Request{Method: "PUT", URL: fmt.Sprint(unreachable, sent), Body: strings.Repeat("x", 1000)}
		}
		clients.Go(func() { expect(b, gateway.Client, http.StatusOK, q) })
		if sent%atOnce == 0 {
			awaitHeld(b, gateway, sent)
		}
	}

	// Compare the rates of the two gateways in short, alternating rounds. beside is the rate of the
	// gateway with the held requests, and alone is that of the other one.
	var beside, alone float64
	const rounds = 30
	for range rounds {
		beside += rate(b, gateway, healthy, 250*time.Millisecond) / rounds
		alone += rate(b, other, healthy, 250*time.Millisecond) / rounds
	}
	// perRequest returns the KiB that a metric counts for each held request, with the other gateway
	// as the baseline.
	perRequest := func(metric string) float64 {
		return (gateway.Metrics().Sum(metric) - other.Metrics().Sum(metric)) / crowd / 1024
	}
	b.ReportMetric(perRequest("ostor_s3gw_held_bytes"), "KiB-counted/request")
	b.ReportMetric(perRequest("go_memstats_stack_inuse_bytes"), "KiB-stack/request")

	// Bring the name server back, and measure how long the held requests take to finish.
	var others sync.WaitGroup
	others.Go(func() { rate(b, gateway, healthy, 5*time.Second) })
	outage.end(s.NameServers[0])
	begun := time.Now()
	clients.Wait()
	b.ReportMetric(time.Since(begun).Seconds(), "s/wake")
	others.Wait()
	peak, err := gateway.PeakMemory()
	must.Succeed(b, err)
	b.ReportMetric(alone, "requests/s")
	b.ReportMetric(beside/alone, "of-the-rate")
	b.ReportMetric(float64(peak>>20), "MiB")
	if beside < 0.9*alone || peak > memory<<20 {
		b.Errorf("%.0f requests a second instead of %.0f, with %d MiB", beside, alone, peak>>20)
	}
}

// rate lets 16 clients read one object for the time d, and returns the requests per second.
func rate(b *testing.B, gateway *rig.Gateway, path string, d time.Duration) float64 {
	var clients sync.WaitGroup
	var n atomic.Int64
	begun := time.Now()
	for range 16 {
		clients.Go(func() {
			for ; time.Since(begun) < d && !b.Failed(); n.Add(1) {
				expect(b, gateway.Client, http.StatusOK, harness.Request{Method: "GET", URL: path})
			}
		})
	}
	clients.Wait()
	return float64(n.Load()) / time.Since(begun).Seconds()
}

// bucketOn creates a bucket whose top-level keys are on the name server with the given index, and
// returns the bucket's path.
func bucketOn(t testing.TB, s *rig.Store, server int) string {
	t.Helper()
	c := daemon.Defaults()
	c.Run = s.RunDir
	c.Log = "error"
	running, err := daemon.FindRunning(c, s.Dir)
	must.Succeed(t, err)
	defer func() { must.Succeed(t, running.Close()) }()
	v := running.Volume()
	slots := v.KeySlotsOf(v.Names[server])

	// The slot depends on the bucket's id, so create buckets until one has a slot of that server.
	for i := range 100 {
		name := fmt.Sprint("box-", server, "-", i)
		s.Put("/"+name, "")
		ns, err := running.NameServerOfBucket(name)
		must.Succeed(t, err)
		b, err := ns.GetBucket(t.Context(), name)
		must.Succeed(t, err)
		const topLevel = ""
		if slots.Has(v.BucketSlots.SlotOf(b.ID, topLevel)) {
			return "/" + name + "/"
		}
	}
	t.Fatal("no bucket has its keys on this name server")
	return ""
}
