package agent

import (
	"testing"
	"time"

	"ostor/discovery"
)

// TestReadyHostShowsItsServers checks that the heartbeat of a starting host shows all its servers
// as active at the first moment at which systemd would be told that the host serves.
func TestReadyHostShowsItsServers(t *testing.T) {
	const hostCount, nameServers, objectServers = 1, 2, 2
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		a := s.hosts[1].agent.Load()
		isReady := func() bool {
			r := a.Readiness()
			return r.Waiting == "" && len(r.Away) == 0 && !r.Unpublished
		}
		began := time.Now()
		for !isReady() {
			if time.Since(began) > 40*unit {
				s.t.Fatalf("the host is not ready: %+v", a.Readiness())
			}
			time.Sleep(unit / 100)
		}

		beat, err := a.Answer()
		if err != nil {
			s.t.Fatal(err)
		}
		for _, id := range s.ids {
			if condition := beat.Condition(id); condition != discovery.Active {
				s.t.Errorf("the heartbeat shows server %s as %v", id, condition)
			}
		}
	})
}
