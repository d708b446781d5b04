package agent

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
)

// TestOwnServicesOnFullStorage has an agent that starts and cannot write heartbeats. If the storage
// is full, it starts the services that its host ran last, and no others.
func TestOwnServicesOnFullStorage(t *testing.T) {
	t.Parallel()
	const self, otherHost = 7, 8
	services := []serviceState{
		{id: 1, generation: 3, host: self},
		{id: 2, generation: 3, host: self, released: true},
		{id: 3, generation: 3, host: otherHost, released: true},
		{id: 4},
	}
	for full, want := range map[bool][]serviceState{false: nil, true: services[:2]} {
		const began, now, polledAt = 1, 2, 2
		p := newPlacement(self, unit, began)
		p.full = full
		d := p.decide(now, polledAt, services, func(cluster.ServiceID) discovery.Condition { return "" })
		if !slices.Equal(d.take, want) {
			t.Errorf("full storage %v: takes %v, want %v", full, d.take, want)
		}
	}
}

// TestNoHandoverOnFullStorage has a storage that refuses every second heartbeat. No service may be
// handed over until the storage has had room for a while. A running service still serves reads and
// deletes on a full storage, but might not start again.
func TestNoHandoverOnFullStorage(t *testing.T) {
	t.Parallel()
	services := []serviceState{{id: os0, generation: 1, host: 1}, {id: os0 + 1, generation: 1, host: 1}}
	hosts := running{1: {os0, os0 + 1}, 2: nil}
	for reason, plan := range map[string]*configuration.State{"balance": nil, "drain": planOf(1, 2)} {
		b := newBench()
		b.plan = plan
		if plan != nil {
			plan.Hosts[0].Drained = true
		}
		b.setActive(os0, os0+1)

		// lastRefusal is the time of the last heartbeat that fails, in units of N. The first
		// handover must come exactly roomFor later.
		const lastRefusal = 2 * balanceAfter
		for n := range lastRefusal + roomFor {
			var err error
			if n <= lastRefusal && n%2 == 0 {
				err = fault.NoSpace
			}
			b.noteHeartbeat(b.now, err)
			gives := b.advance(1, hosts, services...).give != 0
			want := n+1 == lastRefusal+roomFor
			if gives != want {
				t.Errorf("%s after %dN: hands over %t, want %t", reason, n+1, gives, want)
			}
		}
	}
}

// TestRefusedHeartbeat lets the mount refuse a heartbeat of one host, as a full storage does until
// services give up their reserves. The other hosts must not take its services.
func TestRefusedHeartbeat(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 2, 1
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		time.Sleep(10 * unit)
		beats := discovery.HostsDir + "/" + cluster.HostID(1).String() + "/[0-9]*" // host 1's heartbeat files
		// In each round, the delay shifts the heartbeats against the polls of the other hosts.
		const rounds = 20
		for n := range rounds {
			cause := []error{fault.NoSpace, syscall.EIO}[n%2]
			s.hosts[1].fs.Add(faultfs.Rule{Ops: faultfs.OpWrite, Name: beats, Count: 1, Delay: unit / 7, Err: cause})
			time.Sleep(10 * unit)
		}
		if got := s.hosts[1].agent.Load().Stats().HeartbeatFailures; got != rounds {
			t.Errorf("%d heartbeats failed, want %d", got, rounds)
		}
		for id, h := range s.hosts {
			if st := h.agent.Load().Stats(); st.Suspicions != 0 || st.Takeovers != 0 {
				t.Errorf("host %s: %d suspicions and %d takeovers, want none", id, st.Suspicions, st.Takeovers)
			}
		}
	})
}

// TestBriefRoom has a full storage that accepts every second heartbeat of this host, and no
// heartbeat of host 2. The silence of host 2 must count only once the storage has room for good.
func TestBriefRoom(t *testing.T) {
	t.Parallel()
	b := newBench()
	s := serviceState{id: ns0, generation: 4, host: 2}
	b.advance(3, running{1: nil, 2: {ns0}}, s)

	// In turn, one heartbeat of this host fails and one succeeds.
	for range 10 {
		b.noteHeartbeat(b.now, fault.NoSpace)
		b.advance(1, nil, s)
		b.noteHeartbeat(b.now, nil)
		if d := b.advance(1, running{1: nil}, s); len(d.take) > 0 {
			t.Fatalf("takes %v between two refused heartbeats", d.taken())
		}
	}

	// From here on all heartbeats of this host succeed.
	if d := b.advance(suspectAfter, running{1: nil}, s); len(d.take) != 1 {
		t.Errorf("takes %v with lasting room, want the service of host 2", d.taken())
	}
}

// TestShortOutage lets the mount refuse the heartbeats of all hosts for 2N to 5N. The hosts return
// one after another, and the first host must not suspect the others.
func TestShortOutage(t *testing.T) {
	outages := int64(longtest.Size(t, 30, 120))
	const hostCount, nameServers, objectServers = 3, 2, 1
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		for n := range time.Duration(outages) {
			for id, h := range s.hosts {
				// Each host gets its own delay, so that the heartbeats of the hosts drift apart.
				h.fs.Add(faultfs.Rule{Ops: faultfs.OpWrite, Name: discovery.HostsDir + "/*/[0-9]*", Err: syscall.EIO,
					Delay: time.Duration(id) * unit / 50})
			}
			// The length of the outage steps from 2.1N to 5N.
			time.Sleep(2*unit + (n%30+1)*unit/10)
			for _, h := range s.hosts {
				h.fs.Clear()
			}
			time.Sleep(10 * unit)
		}
		for id, h := range s.hosts {
			if st := h.agent.Load().Stats(); st.HeartbeatFailures < outages || st.Suspicions != 0 {
				t.Errorf("host %s: %d suspicions after %d failed heartbeats, want none after at least %d",
					id, st.Suspicions, st.HeartbeatFailures, outages)
			}
		}
	})
}
