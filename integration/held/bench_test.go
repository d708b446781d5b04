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

// BenchmarkBoundHeld makes a gateway hold 5,000 requests of one user, half of them writes. It fails
// if any request fails, if requests for a healthy server lose more than a tenth of their rate, or
// if the gateway exceeds its memory. A second gateway, which holds nothing, shows the usual rate.
func BenchmarkBoundHeld(b *testing.B) {
	for _, outage := range outages {
		b.Run(outage.name, func(b *testing.B) {
			for b.Loop() {
				holdThousands(b, outage)
			}
		})
	}
}

func holdThousands(b *testing.B, outage outage) {
	// The requests are sent in batches, because more at once would overload even a healthy server.
	const crowd, atOnce = 5000, 1000
	s := rig.NewStore(b, "OSTOR_PROFILE=safe")
	gateway := start(s, 2)
	other := s.StartGateway(gatewayFlags...)
	away := bucketOn(b, s, 0)
	healthy := bucketOn(b, s, 1) + "key"
	s.Put(away+"key", "x")
	s.Put(healthy, "x")
	outage.begin(s.NameServers[0])
	for range 3 { // Meanwhile the partner takes the records over.
		rate(b, gateway, healthy, time.Second)
		rate(b, other, healthy, time.Second)
	}

	var clients sync.WaitGroup
	for sent := 1; sent <= crowd; sent++ {
		q := harness.Request{Method: "GET", URL: away + "key"}
		if sent%2 == 0 {
			q = harness.Request{Method: "PUT", URL: fmt.Sprint(away, sent), Body: strings.Repeat("x", 1000)}
		}
		clients.Go(func() { expect(b, gateway.Client, http.StatusOK, q) })
		if sent%atOnce == 0 {
			awaitHeld(b, gateway, sent)
		}
	}
	var beside, alone float64
	const rounds = 30
	for range rounds {
		beside += rate(b, gateway, healthy, 250*time.Millisecond) / rounds
		alone += rate(b, other, healthy, 250*time.Millisecond) / rounds
	}
	perRequest := func(metric string) float64 {
		return (gateway.Metrics().Sum(metric) - other.Metrics().Sum(metric)) / crowd / 1024
	}
	b.ReportMetric(perRequest("ostor_s3gw_held_bytes"), "KiB-counted/request")
	b.ReportMetric(perRequest("go_memstats_stack_inuse_bytes"), "KiB-stack/request")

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

// rate reads an object with 16 clients for a time, and returns the requests a second.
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

// bucketOn creates a bucket whose top-level keys are on the given name server, and returns its
// path.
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
	for i := range 100 {
		name := fmt.Sprint("box-", server, "-", i)
		s.Put("/"+name, "")
		ns, err := running.NameServerOfBucket(name)
		must.Succeed(t, err)
		b, err := ns.GetBucket(t.Context(), name)
		must.Succeed(t, err)
		if slots.Has(v.BucketSlots.SlotOf(b.ID, "")) {
			return "/" + name + "/"
		}
	}
	t.Fatal("no bucket has its keys on this name server")
	return ""
}
