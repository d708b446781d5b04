package agent

import (
	"slices"
	"testing"

	"ostor/discovery"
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
