package agent

import (
	"slices"
	"testing"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/internal/cluster"
)

// TestOwnServicesOnFullStorage has an agent that starts and cannot write heartbeats. If the storage
// is full, it starts the services that its host ran last, and no others.
func TestOwnServicesOnFullStorage(t *testing.T) {
	t.Parallel()
	services := []serviceState{
		{id: 1, generation: 3, host: 7},
		{id: 2, generation: 3, host: 7, released: true},
		{id: 3, generation: 3, host: 8, released: true},
		{id: 4},
	}
	for full, want := range map[bool][]serviceState{false: nil, true: services[:2]} {
		p := newPlacement(7, unit, 1)
		p.full = full
		d := p.decide(2, 2, services, func(cluster.ServiceID) discovery.Condition { return "" })
		if !slices.Equal(d.take, want) {
			t.Errorf("full storage %v: takes %v, want %v", full, d.take, want)
		}
	}
}

// TestNoHandoverOnFullStorage has a storage that refuses every other heartbeat. A running service
// still serves reads and deletes there, but might not start again.
func TestNoHandoverOnFullStorage(t *testing.T) {
	t.Parallel()
	services := []serviceState{{id: os0, generation: 1, host: 1}, {id: os0 + 1, generation: 1, host: 1}}
	hosts := running{1: {os0, os0 + 1}, 2: nil}
	for reason, plan := range map[string]*configuration.State{"balance": nil, "drain": planOf(1, 2)} {
		b := newBench()
		if b.plan = plan; plan != nil {
			plan.Hosts[0].Drained = true
		}
		b.held[os0], b.held[os0+1] = discovery.Active, discovery.Active
		const lastRefusal = 2 * balanceAfter
		for n := range lastRefusal + roomFor {
			b.setFull(b.now, n <= lastRefusal && n%2 == 0)
			gives, want := b.alive(1, hosts, services...).give != 0, n+1 == lastRefusal+roomFor
			if gives != want {
				t.Errorf("%s after %dN: hands over %t, want %t", reason, n+1, gives, want)
			}
		}
	}
}
