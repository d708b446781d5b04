//go:build linux

package fuse

import (
	"slices"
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

// TestClusterRestart checks that `ostor cluster restart` restarts agents that have no supervisor,
// and that no request to any host fails meanwhile.
func TestClusterRestart(t *testing.T) {
	longtest.Only(t, "starts two hosts")
	t.Parallel()
	const hosts, nameServers, objectServers = 2, 1, 2
	c := rig.PlainCluster(t, rig.SharedDirectory(t, hosts))
	c.Start(nameServers, objectServers)
	load := c.Load(testseed.New(t))
	one := c.Hosts[0]
	two := c.Hosts[1]
	agents := two.Pids("ostor-agentd")
	services := two.ServicePids()

	// The victim is nil, so no request to any gateway may fail.
	load.Under("all agents restart", nil, func() { one.Run("ostor cluster restart " + rig.Quote(one.Dir())) })
	load.Verify()

	// The agent has restarted itself in the same process, and its old services have exited.
	if now := two.Pids("ostor-agentd"); !slices.Equal(now, agents) {
		t.Errorf("the agent has the pids %v, and had %v", now, agents)
	}
	two.AwaitEnd(services...)
}

// TestLossOfAHostWithoutNameServer kills a host that has only object servers, in a cluster without
// the configuration service. The table of faults does not cover this, because there a lost host
// always has a name server.
func TestLossOfAHostWithoutNameServer(t *testing.T) {
	long(t)
	const hosts, nameServers, objectServers = 3, 1, 3
	c := rig.PlainCluster(t, rig.SharedDirectory(t, hosts))
	c.Set("profile", "fast")
	c.Set("hold-for", "3m")
	c.Set("garbage-delay", "1s")
	c.Start(nameServers, objectServers)
	load := c.Load(testseed.New(t))

	var victim *rig.Host
	c.Hosts[0].AwaitServices("a host with only object servers", func(all rig.ServiceTable) bool {
		for _, h := range c.Hosts {
			if len(all.OfType("NS").On(h)) == 0 && len(all.OfType("OS").On(h)) > 0 {
				victim = h
				return all.AreActive()
			}
		}
		return false
	})
	load.Under("a host is killed", victim, func() {
		victim.Kill()
		c.AwaitTakeover(victim)
	})
	load.Verify(victim)

	// Bring the host back, under a lighter load.
	load.NoTransfers = true
	load.Under("the host is back", victim, func() {
		victim.Start()
		c.AwaitServing()
	})
	load.Verify()
	for _, h := range c.Hosts { // Check that SIGTERM still stops each agent.
		h.StopAgent()
	}
}

// BenchmarkBoundHandover fails if the clean stop of an agent delays a request by more than 2 s.
func BenchmarkBoundHandover(b *testing.B) {
	longtest.Only(b, "starts three hosts")
	for b.Loop() {
		const hosts, nameServers, objectServers = 3, 1, 3
		c := rig.PlainCluster(b, rig.Simulate(b, hosts))
		c.Set("profile", "fast")
		c.Start(nameServers, objectServers)
		victim := c.Busiest()
		load := c.Load(testseed.New(b))
		report := load.Under("an agent stops", victim, func() {
			victim.StopAgent()
			c.AwaitTakeover(victim)
		})
		load.Verify(victim)
		b.ReportMetric(report.Longest.Seconds(), "s/longest")
		if report.Longest > 2*time.Second {
			b.Errorf("a client waited %v for a reply, want at most 2 s", report.Longest)
		}
	}
}
