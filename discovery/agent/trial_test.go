package agent

import (
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
)

// handovers returns how many services all hosts have handed over. The result "useless" is the
// number of starts that have failed on h because h is broken.
func (s *simulation) handovers(h *simHost) (handovers, useless int64) {
	for _, other := range s.hosts {
		handovers += other.agent.Load().Stats().Handovers
	}
	return handovers, h.brokenStarts.Load()
}

// comeBackBroken kills a host, waits for the takeover, and starts the host again in a state in
// which no service can start on it.
func (s *simulation) comeBackBroken(h *simHost) {
	s.t.Helper()
	s.await("begin", anywhere)
	h.kill()
	s.await("takeover", notOn(h))
	h.broken.Store(true)
	h.up()
}

// TestBrokenHost has a host that comes back and cannot start services. It gets none, and the other
// hosts know why. After the repair it gets its share without a restart of its agent.
func TestBrokenHost(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 3
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		h := s.hosts[2]
		s.comeBackBroken(h)
		time.Sleep(300 * unit)
		if moved, useless := s.handovers(h); moved != 0 || useless != 0 {
			t.Errorf("%d handovers and %d useless starts, want none", moved, useless)
		}
		if n := s.hosts[1].agent.Load().Stats().Unable; n != 1 {
			t.Errorf("another agent knows of %d hosts that cannot start services, want 1", n)
		}
		h.broken.Store(false)
		time.Sleep(60 * unit)
		s.await("after the repair", anywhere)
		if n := s.spread()[h.id]; n != 2 {
			t.Errorf("after the repair it has %d of 6 services, want 2", n)
		}
	})
}

// TestHostBreaksLater breaks a host while its services run. They continue. When one of them ends,
// another host takes it.
func TestHostBreaksLater(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 3
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		h := s.owner(s.ids[0]).host
		h.broken.Store(true)
		s.owner(s.ids[0]).Kill()
		elsewhere := func(p *simProcess) bool { return p.start.Service != s.ids[0] || p.host != h }
		took := s.await("another host takes it", elsewhere)
		t.Logf("another host has it after %.1fN", float64(took)/float64(unit))
		time.Sleep(100 * unit)
		// The broken host had two of the six services, and must keep the one that was not killed.
		if moved, useless := s.handovers(h); moved != 0 || useless > 2 || s.spread()[h.id] != 1 {
			t.Errorf("%d handovers, %d useless starts, %d services left there; want 0, at most 2, and 1",
				moved, useless, s.spread()[h.id])
		}
	})
}

// TestHiddenFault has a host on which every service fails although the dry runs succeed. The host
// must get services less and less often.
func TestHiddenFault(t *testing.T) {
	longtest.OrRace(t, "simulates many hosts for a long time")
	const hostCount, nameServers, objectServers = 3, 3, 3
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		h := s.hosts[2]
		h.passesTrials.Store(true)
		s.comeBackBroken(h)
		time.Sleep(300 * unit)
		moved, _ := s.handovers(h)
		t.Logf("%d handovers in 300N", moved)
		if moved < 2 || moved > 6 {
			t.Errorf("%d handovers in 300N, want 2 to 6", moved)
		}
		h.broken.Store(false)
		time.Sleep(300 * unit)
		if n := s.spread()[h.id]; n != 2 {
			t.Errorf("after the repair it has %d of 6 services, want 2", n)
		}
	})
}

// TestBrokenEverywhere breaks all hosts, like a wrong configuration file that all of them use. A
// service that ends must not be restarted over and over, and must run again soon after the repair.
func TestBrokenEverywhere(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 2, 2
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		for _, h := range s.hosts {
			h.broken.Store(true)
		}
		s.owner(s.ids[0]).Kill()
		time.Sleep(100 * unit)
		for id, h := range s.hosts {
			if n := h.brokenStarts.Load(); n > 3 {
				t.Errorf("host %s started services %d times in vain", id, n)
			}
			h.broken.Store(false)
		}
		took := s.await("after the repair", anywhere)
		t.Logf("all serve %.1fN after the repair", float64(took)/float64(unit))
	})
}

// TestSlowTrial has dry runs that do not end, like on a mount that hangs for a while. The hosts do
// not count as unable to start services.
func TestSlowTrial(t *testing.T) {
	const hostCount, nameServers, objectServers = 2, 1, 1
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		for _, h := range s.hosts {
			h.trialsHang.Store(true)
		}
		s.await("begin", anywhere)
		time.Sleep(40 * unit)
		if n := s.hosts[1].agent.Load().Stats().Unable; n != 0 {
			t.Errorf("%d hosts count as unable to start services", n)
		}
	})
}

// TestDamagedService has one service that fails on every host. No host may count as unable to start
// services because of it.
func TestDamagedService(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 2, 2
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		damaged := s.ids[1]
		const always = 1 << 30
		for _, h := range s.hosts {
			h.mu.Lock()
			h.fails[damaged] = always
			h.mu.Unlock()
		}
		s.owner(damaged).Kill()

		// For 100N, no agent may blame a host. The other services must keep running.
		for range 50 {
			time.Sleep(2 * unit)
			for id, h := range s.hosts {
				if n := h.agent.Load().Stats().Unable; n != 0 {
					t.Fatalf("host %s blames %d hosts", id, n)
				}
			}
		}
		for _, id := range []cluster.ServiceID{s.ids[0], s.ids[2], s.ids[3]} {
			if s.owner(id) == nil {
				t.Errorf("service %s has ended too", id)
			}
		}

		// Repair the service.
		for _, h := range s.hosts {
			h.mu.Lock()
			h.fails[damaged] = 0
			h.mu.Unlock()
		}
		s.await("after the repair", anywhere)
	})
}

// TestTrialOfRemovedService removes the service that an agent uses for its dry runs. The agent must
// switch to another service.
func TestTrialOfRemovedService(t *testing.T) {
	t.Parallel()
	a, err := New(Options{FS: memfs.New(), Host: 1, Boot: 1, Unit: unit, Runner: &slowRunner{}})
	if err != nil {
		t.Fatal(err)
	}
	removed := cluster.NewServiceID(cluster.TypeObject, 1)
	stays := cluster.NewServiceID(cluster.TypeObject, 2)
	a.services = []serviceState{{id: removed}, {id: stays}}

	// A failed dry run is repeated with the same service.
	const noPause = 0
	a.noteTrial(removed, fault.New(fault.Invalid, "no certificate"), noPause)
	if id := a.trialDue(); id != removed {
		t.Errorf("trial of %s, want %s", id, removed)
	}

	// Once that service is removed, the other one is used.
	a.noteTrial(removed, fault.New(fault.Invalid, "no certificate"), noPause)
	a.services = a.services[1:]
	if id := a.trialDue(); id != stays {
		t.Errorf("trial of %s, want %s", id, stays)
	}

	// When no service is left, the failure is forgotten.
	a.noteTrial(stays, fault.New(fault.Invalid, "no certificate"), noPause)
	a.services = a.services[:0]
	if id := a.trialDue(); id != 0 || a.trials.cause != "" {
		t.Errorf("without services: trial of %s, and the host is unable: %q", id, a.trials.cause)
	}
}
