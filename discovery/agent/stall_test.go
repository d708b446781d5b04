package agent

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
)

// stall lets some operations of a host hang until heal.
func (h *simHost) stall(ops faultfs.Op) {
	h.stuck = &faultfs.Stuck{Hang: true}
	h.fs.Add(faultfs.Rule{Ops: ops, Stuck: h.stuck})
}

// pause lets a host neither use the mount, nor call or answer others.
func (h *simHost) pause() {
	h.freeze()
	h.gone.Store(true)
	h.mute.Store(true)
}

// wake ends a pause that began at the time paused. It makes the host's agent believe that its main
// loop has not run since then.
func (h *simHost) wake(paused time.Time) {
	a := h.agent.Load()
	a.mu.Lock()
	a.stepAt = paused.Sub(a.epoch)
	a.mu.Unlock()
	h.gone.Store(false)
	h.mute.Store(false)
	h.heal()
}

// owners returns the process of each service.
func (s *simulation) owners() map[cluster.ServiceID]*simProcess {
	all := map[cluster.ServiceID]*simProcess{}
	for _, id := range s.ids {
		all[id] = s.owner(id)
	}
	return all
}

// wantUnchanged checks that the services have the same processes as before, and that no agent has
// counted a suspicion, a takeover, a restart or a similar event.
func (s *simulation) wantUnchanged(when string, before map[cluster.ServiceID]*simProcess) {
	s.t.Helper()
	for id, h := range s.hosts {
		st := h.agent.Load().Stats()
		if st.Suspicions+st.Takeovers+st.Handovers+st.Kills+st.Restarts+st.Unreachable+st.Unable+st.LateNames != 0 {
			s.t.Fatalf("%s: host %s: %+v", when, id, st)
		}
	}
	if !maps.Equal(before, s.owners()) {
		s.t.Fatalf("%s: a service has ended", when)
	}
}

// TestStall lets the mount stall on all hosts. The hosts stop up to 1.8N apart and return up to 6N
// apart, at various moments between two heartbeats. No service may end or move.
func TestStall(t *testing.T) {
	t.Parallel()
	for name, ops := range map[string]faultfs.Op{
		"all": faultfs.All, "changes": faultfs.Changes, "syncs": faultfs.Syncs, "removals": faultfs.OpRemove,
	} {
		for _, length := range []time.Duration{4, 10, 24, 240} {
			t.Run(fmt.Sprintf("%s for %dN", name, length), func(t *testing.T) {
				stallsWrites := ops == faultfs.All || ops == faultfs.Changes
				isInQuickRun := length == 24 && stallsWrites
				if !isInQuickRun {
					longtest.OrRace(t, "simulates many hosts for a long time")
				}
				rounds := time.Duration(longtest.Size(t, 4, 12))
				const hostCount, nameServers, objectServers = 3, 2, 1
				inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
					s.await("begin", anywhere)
					time.Sleep(10 * unit)
					before := s.owners()
					// Each round has another order of the hosts, and other delays between them.
					// Long stalls get fewer rounds, so that they add up to at most 720N.
					for round := range min(rounds, 720/length) {
						// Stall the three hosts, with 0, 0.3N, 0.6N or 0.9N between them. The host
						// that stalls first changes in each round.
						for n := range time.Duration(3) {
							time.Sleep(round % 4 * unit * 3 / 10)
							s.hosts[cluster.HostID((n+round)%3+1)].stall(ops)
						}
						time.Sleep(length * unit)
						// Heal the three hosts, with 3N, 0 or N between them. The host that returns
						// first changes in every third round.
						for n := range time.Duration(3) {
							s.hosts[cluster.HostID((n+round/3)%3+1)].heal()
							time.Sleep([]time.Duration{3, 0, 1}[round%3] * unit)
						}
						// The extra sevenths of N move the next stall to another moment between two
						// heartbeats.
						time.Sleep(20*unit + round*unit/7)
						s.wantUnchanged(fmt.Sprint("round ", int(round)), before)
					}
				})
			})
		}
	}
}

// TestHostIsLostInStall has a host whose mount does not return from a stall of all hosts. The
// others wait the usual 4N before they suspect it, or 8N if its agent still answers calls.
func TestHostIsLostInStall(t *testing.T) {
	t.Parallel()
	for answers, wait := range map[bool]float64{false: suspectAfter, true: skewFor} {
		t.Run(fmt.Sprint("its agent answers: ", answers), func(t *testing.T) {
			const hostCount, nameServers, objectServers = 3, 3, 3
			inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
				s.await("begin", anywhere)
				time.Sleep(10 * unit)
				for _, h := range s.hosts {
					h.freeze()
				}
				lost := s.hosts[3]
				lost.gone.Store(!answers)
				time.Sleep(24 * unit)
				s.hosts[1].heal()
				s.hosts[2].heal()
				took := float64(s.await("takeover", notOn(lost))) / float64(unit)
				if want := wait + leaseWait; took < want || took > want+1 {
					t.Errorf("taken over after %.1fN, want %.1f to %.1f", took, want, want+1)
				}
			})
		})
	}
}

// TestHostStallsAlone lets the mount of one host hang until its services are taken over. Its
// processes must wait for the mount, end when the mount returns, and not be started again.
func TestHostStallsAlone(t *testing.T) {
	const hostCount, nameServers, objectServers = 3, 3, 3
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		time.Sleep(10 * unit)
		h := s.hosts[2]
		h.freeze()
		time.Sleep(100 * unit)
		s.await("takeover", notOn(h))
		if n := len(h.processes()); n != 2 {
			t.Errorf("%d processes wait for the mount, want 2", n)
		}

		// When the mount returns, both processes must find that they have lost their services.
		before := s.owners()
		h.heal()
		time.Sleep(4 * unit)
		st := h.agent.Load().Stats()
		if b, err := h.agent.Load().Answer(); err != nil || len(b.Running) != 0 {
			t.Errorf("it lists %v, %v", b.Running, err)
		}
		if st.Losses != 2 || st.Restarts+st.Kills+st.Suspicions != 0 {
			t.Errorf("%+v, want 2 losses and no restart, kill or suspicion", st)
		}
		if !maps.Equal(before, s.owners()) {
			t.Error("a service has changed its owner after the stall")
		}
	})
}

// TestTakeoverOnSlowMount checks that a host takes over even if each of its heartbeats takes longer
// than N. Such a heartbeat gives a silent host more time, but only once (stall.go, rule 4).
func TestTakeoverOnSlowMount(t *testing.T) {
	const hostCount, nameServers, objectServers = 2, 1, 1
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		s.hosts[1].fs.Add(faultfs.Rule{Ops: faultfs.OpCreate, Name: discovery.HostsDir + "/*/*", Delay: unit * 6 / 5})
		time.Sleep(10 * unit)
		s.hosts[2].freeze()
		if took := s.await("takeover", notOn(s.hosts[2])); took > 24*unit {
			t.Errorf("taken over after %v", took)
		}
	})
}

// TestClaimBeforeStall has a host that claims a service, and stalls before a heartbeat lists the
// service. Its first heartbeat after the stall is older than the claim. No other host may take the
// service because of that.
func TestClaimBeforeStall(t *testing.T) {
	t.Parallel()
	b := newBench()
	// Host 2 claims a service for which the rendezvous hash prefers host 1.
	s := serviceState{id: ranked(ns0, true, 2), generation: 4, host: 2}
	b.advance(3, running{1: nil, 2: nil}, s)
	// The agent of host 2 answers calls, so host 2 gets 8N to return from a stall, and not only 4N.
	b.hosts[2].answers = true

	// No heartbeat arrives for 24N. Then host 2 returns 6N after this host, and only its second
	// heartbeat lists the service.
	b.advance(24, nil, s)
	for n, hosts := range []running{{1: nil}, {1: nil}, {1: nil}, {1: nil}, {1: nil}, {1: nil}, {1: nil, 2: nil},
		{1: nil, 2: {s.id}}} {
		if d := b.advance(1, hosts, s); len(d.take) > 0 {
			t.Fatalf("takes the service %dN after the stall", n)
		}
	}
}

// TestNoHandoverToAwaitedHost drains a host while the other host has not returned from a stall. The
// handover must wait for its return.
func TestNoHandoverToAwaitedHost(t *testing.T) {
	t.Parallel()
	b := newBench()
	s := serviceState{id: ns0, generation: 4, host: 1}
	b.conditions[ns0] = discovery.Active
	b.advance(3, running{1: {ns0}, 2: nil}, s)
	b.advance(24, nil, s) // The stall: no heartbeats arrive for 24N.
	b.plan = planOf(1, 2)
	b.plan.Hosts[0].Drained = true
	// The field "give" is the service that host 1 hands over, or 0. Host 2 first stays silent, and
	// then sends a heartbeat.
	if d := b.advance(1, running{1: {ns0}}, s); d.give != 0 {
		t.Error("hands over before the other host has returned")
	}
	if d := b.advance(1, running{1: {ns0}, 2: nil}, s); d.give != ns0 {
		t.Error("does not hand over afterwards")
	}
}

// TestPause pauses all hosts, and wakes them 3N apart. A paused host answers no calls. No host may
// count as unreachable, and no service may move.
func TestPause(t *testing.T) {
	t.Parallel()
	try := longtest.Sample(t, 5)
	for _, length := range []time.Duration{2, 4, 10, 24, 240} {
		if !try() {
			continue
		}
		t.Run(fmt.Sprintf("%dN", length), func(t *testing.T) {
			const hostCount, nameServers, objectServers = 3, 3, 3
			inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
				s.await("begin", anywhere)
				time.Sleep(10 * unit)
				before := s.owners()
				paused := time.Now()
				for _, h := range s.hosts {
					h.pause()
				}
				time.Sleep(length * unit)

				// Wake one host after the other. Meanwhile host 1, which wakes first, must not
				// blame the network for the silence of the others.
				for id := range cluster.HostID(3) {
					s.hosts[id+1].wake(paused)
					for range 3 {
						time.Sleep(unit)
						if n := s.hosts[1].agent.Load().Stats().Unreachable; n != 0 {
							t.Errorf("%d paused hosts count as unreachable", n)
						}
					}
				}
				time.Sleep(30 * unit)
				s.wantUnchanged("after the pause", before)
			})
		})
	}
}

// TestPauseIsLogged checks that an agent does not blame the mount for its own pause.
func TestPauseIsLogged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, log := newLogged(t)
		a.services = []serviceState{} // This stands for a successful poll.
		time.Sleep(24 * unit)         // The agent makes no step for this long.
		a.step()
		if !strings.Contains(log.String(), "has paused") || strings.Contains(log.String(), "mount") {
			t.Errorf("the log has:\n%s", log)
		}
	})
}

// latePing is a process whose pings time out, because its host pauses during each of them.
type latePing struct{ stuckProcess }

func (*latePing) Ping(ctx context.Context) error {
	time.Sleep(10 * unit)
	return ctx.Err()
}

// TestPingsDuringPauses checks that a process is not killed for pings that time out because the
// whole host has paused.
func TestPingsDuringPauses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, _ := newLogged(t)
		j := &job{proc: &latePing{}}
		misses := suspectAfter - 1 // One more failed ping would kill the process.
		for range 2 * suspectAfter {
			misses = a.pingService(j, j.proc, misses)
		}
		if j.killed {
			t.Error("the process was killed")
		}
	})
}

// TestStallDuringHandover lets the mount stall while a service stops. The service cannot release
// its lease, so it starts again on the same host, and moves later.
func TestStallDuringHandover(t *testing.T) {
	const hostCount, nameServers, objectServers = 1, 1, 1
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		from := s.hosts[1]

		// A second host joins. Wait until the first host begins to hand a service over.
		to := s.addHost()
		to.up()
		for s.moves() == 0 {
			time.Sleep(unit / 10)
		}
		from.freeze()
		to.freeze()
		time.Sleep(24 * unit)
		from.heal()
		to.heal()
		if took := s.await("after the stall", anywhere); took > 2*unit {
			t.Errorf("all serve %v after the stall", took)
		}
		time.Sleep(40 * unit)
		if s.spread()[to.id] != 1 {
			t.Errorf("the services are at %v", s.spread())
		}
	})
}
