//go:build linux

package fuse

import (
	"testing"
	"time"

	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// TestRestartOfAnAgent stops and starts an agent under load, in a cluster without the configuration
// service. No request to another host fails, and nothing is lost.
func TestRestartOfAnAgent(t *testing.T) {
	longtest.Only(t, "starts three hosts")
	t.Parallel()
	c := rig.PlainCluster(t, rig.SharedDirectory(t, 3))
	c.Start(1, 3) // one name server, three object servers
	load := c.Load(testseed.New(t))

	victim := c.Busiest()
	load.Under("an agent restarts", victim, func() {
		victim.StopAgent()
		c.AwaitTakeover(victim)
		victim.StartAgent()
		c.AwaitServing()
	})
	load.Verify()
}

// BenchmarkBoundHandover fails if the clean stop of an agent delays a request by more than 2 s.
func BenchmarkBoundHandover(b *testing.B) {
	longtest.Only(b, "starts three hosts")
	for b.Loop() {
		c := rig.PlainCluster(b, rig.Simulate(b, 3))
		c.Set("profile", "fast")
		c.Start(1, 3)
		victim := c.Busiest()
		report := c.Load(testseed.New(b)).Under("an agent stops", victim, func() {
			victim.StopAgent()
			c.AwaitTakeover(victim)
		})
		b.ReportMetric(report.Longest.Seconds(), "s/longest")
		if report.Longest > 2*time.Second {
			b.Errorf("a client waited %v for a reply, want at most 2 s", report.Longest)
		}
	}
}
