package agent

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
)

// wantGaps checks that n services have started after a release since the last call, and that none
// of them was down for longer than atMost. It also checks that no owner has lost its service, and
// that no start has failed. The exception is a start that lost the race for a claim: a host that
// polls at the right moment may start a service that another host has just accepted.
func (s *simulation) wantGaps(n int, atMost time.Duration) {
	s.t.Helper()
	for id, h := range s.hosts {
		st := h.agent.Load().Stats()
		outrun := h.outrun.Load()
		if st.FailedStarts > outrun || st.Losses != 0 {
			s.t.Errorf("host %s: %d failed starts, of which %d came too late, and %d lost services", id,
				st.FailedStarts, outrun, st.Losses)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.gaps) != n {
		s.t.Errorf("%d services have moved, want %d", len(s.gaps), n)
	}
	for _, gap := range s.gaps {
		if gap > atMost {
			s.t.Errorf("a service was away for %v after its release, want at most %v", gap, atMost)
		}
	}
	s.gaps = nil
}

// TestHandoverAtOnce checks for each kind of planned stop that the successor starts at the moment
// of the release.
func TestHandoverAtOnce(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 6, 6
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		time.Sleep(10 * unit)
		const share, noDowntime = 4, 0 // Each host has four services.

		// Stop a host, and start it again.
		h := s.hosts[2]
		h.down()
		s.await("stop", notOn(h))
		s.wantGaps(share, noDowntime)
		if n := s.spread(); n[1] != 6 || n[3] != 6 {
			t.Errorf("the services are at %v, want 6 on each host", n)
		}
		h.up()
		time.Sleep(60 * unit)
		s.wantGaps(share, noDowntime) // The restarted host has got its share back.

		// Drain host 1.
		plan := planOf(1, 2, 3)
		plan.Hosts[0].Drained = true
		s.follow(plan)
		s.await("drain", notOn(s.hosts[1]))
		s.wantGaps(share, noDowntime)
	})
}

// TestDrainWithSlowStarts checks that only one service of a drained host is down at a time, even if
// the successors start slowly.
func TestDrainWithSlowStarts(t *testing.T) {
	const hostCount, nameServers, objectServers = 2, 3, 3
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		time.Sleep(10 * unit)

		// Each start on host 2 takes 4N. Drain host 1, which has three services.
		s.hosts[2].fs.Add(faultfs.Rule{Ops: faultfs.OpCreate, Name: fsbackend.ManifestName, Delay: 4 * unit})
		plan := planOf(1, 2)
		plan.Hosts[0].Drained = true
		s.follow(plan)

		// For 24N, at least five of the six services must serve at any moment.
		for range 4 * 24 {
			time.Sleep(unit / 4)
			if n := s.spread(); n[1]+n[2] < 5 {
				t.Errorf("only these services serve: %v", n)
				return
			}
		}
		const moved, longestDowntime = 3, 4 * unit
		s.wantGaps(moved, longestDowntime)
	})
}

// TestRollingRestart restarts each agent a moment after the previous agent has started. Every
// service must start on the other host at the moment of its release.
func TestRollingRestart(t *testing.T) {
	const hostCount, nameServers, objectServers = 2, 2, 2
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		time.Sleep(10 * unit)
		for n := range cluster.HostID(10) {
			h := s.hosts[n%2+1]
			moving := s.spread()[h.id]
			h.down()
			s.await("stop", notOn(h))
			const noDowntime = 0
			s.wantGaps(moving, noDowntime)
			h.up()
			// The pause before the next restart grows from round to round.
			time.Sleep(unit * time.Duration(n+1) / 20)
		}
	})
}

// TestQuickRestart restarts an agent between two polls of the other agents. Its host must get no
// services back at once, because an offer could go to the former agent, and requests would wait for
// two moves.
func TestQuickRestart(t *testing.T) {
	t.Parallel()
	try := longtest.Sample(t, 10)
	for _, hosts := range []int{2, 3} {
		for n := range 10 {
			if !try() {
				continue
			}
			t.Run(fmt.Sprintf("%d hosts, %d", hosts, n), func(t *testing.T) {
				const nameServers, objectServers = 6, 6
				inCluster(t, hosts, nameServers, objectServers, func(s *simulation) {
					s.await("begin", anywhere)
					// Each n puts the restart at another point between the polls and heartbeats.
					time.Sleep(30*unit + unit*time.Duration(n)/5)
					s.hosts[1].down()
					s.hosts[1].up()

					// At first, only the services that the host has stopped may move.
					time.Sleep((balanceAfter - 1) * unit)
					const services, noDowntime = 12, 0
					s.wantGaps(services/hosts, noDowntime)
					time.Sleep(60 * unit)
					s.wantGaps(services/hosts, noDowntime) // The restarted host has got its share back.
				})
			})
		}
	}
}

// TestOfferIsRefused stops a host while other hosts do not accept its offers. Its services must
// still start elsewhere soon.
func TestOfferIsRefused(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		refuse func(s *simulation)
		gap    time.Duration // the longest time for which a service may be down
	}{
		"one does not know offers": {func(s *simulation) { s.hosts[1].old.Store(true) }, 0},
		"the mount of one hangs":   {func(s *simulation) { s.hosts[1].freeze() }, unit / offerShare},
		"none knows offers": {func(s *simulation) {
			s.hosts[1].old.Store(true)
			s.hosts[3].old.Store(true)
		}, unit / 2},
	} {
		t.Run(name, func(t *testing.T) {
			const hostCount, nameServers, objectServers = 3, 6, 6
			inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
				s.await("begin", anywhere)
				time.Sleep(10 * unit)
				tc.refuse(s)
				s.hosts[2].down()
				time.Sleep(unit)
				const moved = 4 // the services of host 2
				s.wantGaps(moved, tc.gap)
			})
		})
	}
}

// TestBalanceWithoutOffers adds a host whose old agent does not accept offers of services. It gets
// its share all the same, by polling the mount.
func TestBalanceWithoutOffers(t *testing.T) {
	const hostCount, nameServers, objectServers = 2, 3, 3
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		added := s.addHost()
		added.old.Store(true)
		added.up()
		time.Sleep(100 * unit)
		const moved, longestDowntime = 2, unit
		s.wantGaps(moved, longestDowntime)
	})
}

// TestStoppingHost has a host that stops slowly. It gets no services meanwhile.
func TestStoppingHost(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 3
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		time.Sleep(10 * unit)
		slow := s.hosts[1]
		slow.stopDelay.Store(int64(10 * unit))
		slow.cancel() // This begins to stop the agent, without waiting.
		time.Sleep(unit)
		// The health report must have a note about the stopping host. The timeout of 0 means that
		// ReadHealth does not wait for a further heartbeat.
		health, err := ReadHealth(t.Context(), s.fs, time.Now(), 0)
		if err != nil || len(health.Notes) == 0 || !strings.Contains(health.Notes[0].What, "is stopping") {
			t.Errorf("got %+v, %v", health, err)
		}

		// When host 2 stops too, its services must go to host 3 and not to the stopping host.
		s.hosts[3].old.Store(true) // Host 3 refuses offers, so it finds free services only by polling.
		s.hosts[2].down()
		time.Sleep(unit)
		const moved, longestDowntime = 2, unit / 2
		s.wantGaps(moved, longestDowntime)
	})
}

// TestRestartOfOnlyHost checks that a new agent does not wait before it starts the services that
// its host has released.
func TestRestartOfOnlyHost(t *testing.T) {
	const hostCount, nameServers, objectServers = 1, 1, 1
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		s.hosts[1].down()
		s.hosts[1].up()
		s.await("restart", anywhere)
		const restarted, noDowntime = 2, 0
		s.wantGaps(restarted, noDowntime)
	})
}

// TestAcceptRefuses checks that Accept refuses services that have an owner or do not exist.
func TestAcceptRefuses(t *testing.T) {
	const hostCount, nameServers, objectServers = 2, 1, 1
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		before := s.owners()
		for _, h := range s.hosts {
			owned, unknown := s.ids[0], os0+7
			for id, want := range map[cluster.ServiceID]error{owned: fault.Precondition, unknown: fault.NotFound} {
				if err := h.agent.Load().Accept(t.Context(), id); !errors.Is(err, want) {
					t.Errorf("service %s: got %v, want %v", id, err, want)
				}
			}
		}
		time.Sleep(20 * unit)
		s.wantUnchanged("after the offers", before)
	})
}
