package agent

import (
	"fmt"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/lease"
	"ostor/internal/testkit/longtest"
)

// forPairs runs a test for each ordered pair of different lease profiles. run gets their units N.
func forPairs(t *testing.T, run func(t *testing.T, first, second time.Duration)) {
	t.Parallel()
	profiles := []lease.Profile{lease.Fast, lease.Default, lease.Safe}
	for _, first := range profiles {
		for _, second := range profiles {
			if first != second {
				t.Run(fmt.Sprint(first.N, "-", second.N), func(t *testing.T) { run(t, first.N, second.N) })
			}
		}
	}
}

// upWith adds a host whose lease profile has the given unit N, and starts its agent.
func (s *simulation) upWith(unit time.Duration) *simHost {
	h := s.addHost()
	h.unit = unit
	h.up()
	return h
}

// checkNoHarm checks that no host has been suspected, that no owner has lost its service, and that
// all services run.
func (s *simulation) checkNoHarm(when string) {
	s.t.Helper()
	for id, h := range s.hosts {
		if stats := h.agent.Load().Stats(); stats.Suspicions != 0 || stats.Losses != 0 {
			s.t.Errorf("%s: host %s has suspected %d hosts and lost %d services", when, id, stats.Suspicions,
				stats.Losses)
		}
	}
	s.await(when, anywhere)
}

// TestProfileChanges restarts one host after the other with another profile, which must do no harm.
// Then it kills a host. The takeover must be as quick as the new profile promises.
func TestProfileChanges(t *testing.T) {
	longtest.Only(t, "simulates minutes of two agents for six pairs of profiles")
	forPairs(t, func(t *testing.T, before, after time.Duration) {
		const hostCount, nameServers, objectServers = 0, 2, 2 // The test adds its hosts itself.
		inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
			settle := 40 * max(before, after)
			hosts := []*simHost{s.upWith(before), s.upWith(before)}
			time.Sleep(settle)
			for _, h := range hosts {
				h.down()
				h.unit = after
				h.up()
				time.Sleep(settle)
				s.checkNoHarm("after a restart")
				if n := s.spread()[h.id]; n != 2 {
					t.Errorf("the restarted host has %d of 4 services", n)
				}
			}

			// With the new profile, 15N are enough to suspect the killed host and to wait until its
			// leases expire.
			hosts[0].kill()
			time.Sleep(15 * after)
			s.await("the former profile counts no more", notOn(hosts[0]))
		})
	})
}

// TestOtherProfile adds a host with another profile. The new host must not disturb the old host,
// but must take over when the old host freezes. The simulation checks that the leases do not
// overlap.
func TestOtherProfile(t *testing.T) {
	forPairs(t, func(t *testing.T, first, second time.Duration) {
		const hostCount, nameServers, objectServers = 0, 1, 1 // The test adds its hosts itself.
		inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
			slower := max(first, second)
			old := s.upWith(first)
			time.Sleep(5 * first)
			s.upWith(second)
			time.Sleep(12 * slower)
			s.checkNoHarm("with both hosts")

			// 16N of the slower profile are enough to suspect the frozen host and to wait until its
			// leases expire.
			old.freeze()
			time.Sleep(16 * slower)
			s.await("after the freeze", notOn(old))
		})
	})
}

// TestHostWithoutUnit imitates an agent of release 0.5.0, which does not publish its unit of time
// N, and measures every silence in its own unit. Neither agent may suspect the other.
func TestHostWithoutUnit(t *testing.T) {
	forPairs(t, func(t *testing.T, own, other time.Duration) {
		const hostCount, nameServers, objectServers = 0, 1, 1 // The test adds its hosts itself.
		inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
			h := s.upWith(own)
			time.Sleep(5 * own)
			old := discovery.Heartbeat{Host: 9, Boot: 1, Trouble: "it takes no services"}
			var seen uint64
			var heard time.Time

			// The older agent polls every N/2 of its own unit, and publishes a heartbeat every 2N.
			for poll := range 100 {
				if poll%4 == 0 {
					old.Seq++
					if err := discovery.PublishHeartbeat(s.fs, old); err != nil {
						t.Fatal(err)
					}
				}
				if seq, _ := discovery.LastHeartbeat(s.fs, h.id); seq > seen {
					seen = seq
					heard = time.Now()
				}
				if silence := time.Since(heard); silence >= suspectAfter*other {
					t.Fatalf("the older agent suspects this host after a silence of %v", silence)
				}
				time.Sleep(other / 2)
			}
			s.checkNoHarm("beside the older agent")
		})
	})
}

// TestUnitFromClaim checks that the silence of a host that does not publish its unit of time N is
// measured in the unit that its claims name.
func TestUnitFromClaim(t *testing.T) {
	t.Parallel()
	b := newBench()
	slow := serviceState{id: ns0, generation: 4, host: 2, unit: 5 * unit}
	b.advance(1, running{1: nil, 2: {ns0}}, slow)
	b.hosts[2].profile.withheld = true

	// The unit of the claim is five times as long, so its 4N are 20 units of this host.
	if d := b.advance(19, running{1: nil}, slow); len(d.take) != 0 {
		t.Errorf("the service is taken before 4N of its claim")
	}
	if d := b.advance(1, running{1: nil}, slow); len(d.take) != 1 {
		t.Errorf("the service is not taken after 4N of its claim")
	}
}
