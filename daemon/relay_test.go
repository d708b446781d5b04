package daemon

import (
	"testing"

	"ostor/discovery/configuration"
	"ostor/internal/cluster"
)

// TestNeedsRelay checks that a host relays the configuration only if no replica is on a host with
// the same storage.
func TestNeedsRelay(t *testing.T) {
	t.Parallel()
	s := &configuration.State{
		Replicas: []configuration.Replica{{Host: 1}, {Host: 9}},
		Hosts:    []configuration.Host{{ID: 1, Storage: "a"}, {ID: 2, Storage: "a"}, {ID: 3, Storage: "b"}},
	}
	// Host 1 has a replica, and host 2 shares its storage. Host 3 has another storage, and host 4
	// is unknown.
	for host, want := range map[cluster.HostID]bool{1: false, 2: false, 3: true, 4: false} {
		if got := needsRelay(s, host); got != want {
			t.Errorf("host %d: got %t", host, got)
		}
	}
}
