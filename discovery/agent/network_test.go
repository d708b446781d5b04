package agent

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
)

// hostsUpTo returns the hosts 1 to n.
func hostsUpTo(n int) (hosts []cluster.HostID) {
	for i := range n {
		hosts = append(hosts, cluster.HostID(i+1))
	}
	return hosts
}

// reports has what each living host reports about its network.
type reports map[cluster.HostID]liveHost

// parts returns the reports of a split network, in which each host reaches only the hosts of its
// own group.
func parts(groups ...[]cluster.HostID) reports {
	members := reports{}
	for i, g := range groups {
		// The hosts of all other groups are unreachable.
		others := slices.Concat(slices.Delete(slices.Clone(groups), i, i+1)...)
		slices.Sort(others)
		for _, h := range g {
			members[h] = liveHost{unreachable: others, services: 2}
		}
	}
	return members
}

// with changes the report of one host, and returns all reports.
func (r reports) with(h cluster.HostID, change func(m *liveHost)) reports {
	m := r[h]
	change(&m)
	r[h] = m
	return r
}

// steps has the reports at successive times. If one step cuts a host off, the test records that in
// the host's report for the next step.
type steps []reports

// TestCutOffHosts checks which hosts are cut off after various splits of the network, and after
// sequences of splits.
func TestCutOffHosts(t *testing.T) {
	t.Parallel()
	type ids = []cluster.HostID
	gateway := func(m *liveHost) { m.gateways = 1 }
	noLink := func(m *liveHost) { m.noLink = true }
	busy := func(m *liveHost) { m.services = 4 }
	// one makes a sequence of a single step.
	one := func(r reports) steps { return steps{r} }
	// Of 100 hosts, the first 80 form pairs that cannot reach each other.
	pairs := parts(hostsUpTo(100))
	for h := cluster.HostID(1); h <= 80; h += 2 {
		pairs[h] = liveHost{unreachable: ids{h + 1}}
	}
	nobody := func() reports { return parts(ids{1}, ids{2}, ids{3}) }
	for _, tc := range []struct {
		name  string
		steps steps
		want  []ids // the hosts that are cut off after each step
	}{
		{"all is well", one(parts(hostsUpTo(3))), []ids{nil}},
		{"one of three", one(parts(ids{1}, ids{2, 3})), []ids{{1}}},
		{"one of three, and only it has reported", one(reports{1: {unreachable: ids{2, 3}}, 2: {}, 3: {}}), []ids{{1}}},
		{"one of three, and only the others have reported",
			one(reports{1: {}, 2: {unreachable: ids{1}}, 3: {unreachable: ids{1}}}), []ids{{1}}},
		{"one of three, with the only gateway", one(parts(ids{1}, ids{2, 3}).with(1, gateway)), []ids{{1}}},
		{"one bad pair of three hosts", one(reports{1: {unreachable: ids{2}}, 2: {}, 3: {}}), []ids{nil}},
		{"a host that is gone", one(reports{1: {unreachable: ids{3}}, 2: {unreachable: ids{3}}}), []ids{nil}},
		{"hosts that never answered", one(reports{1: {never: ids{2}}, 2: {never: ids{1}}}), []ids{nil}},
		{"no host reaches another one", one(nobody()), []ids{nil}},
		{"40 bad pairs of 100 hosts", one(pairs), []ids{nil}},

		{"two equal hosts", one(parts(ids{1}, ids{2})), []ids{nil}},
		{"two hosts: one without a link", one(parts(ids{1}, ids{2}).with(1, noLink).with(1, gateway)), []ids{{1}}},
		{"two hosts: both without a link", one(parts(ids{1}, ids{2}).with(1, noLink).with(2, noLink).with(1, gateway)),
			[]ids{nil}},
		{"two hosts: the only gateway", one(parts(ids{1}, ids{2}).with(2, gateway).with(1, busy)), []ids{{1}}},
		{"two hosts: more services", one(parts(ids{1}, ids{2}).with(2, busy)), []ids{{1}}},

		{"2 of 4 hosts", one(parts(ids{1, 2}, ids{3, 4})), []ids{{3, 4}}},
		{"2 of 4 hosts, and the only gateway", one(parts(ids{1, 2}, ids{3, 4}).with(4, gateway)), []ids{{1, 2}}},
		{"2 of 5 hosts", one(parts(ids{1, 2}, ids{3, 4, 5})), []ids{{1, 2}}},
		{"50 of 100 hosts", one(parts(hostsUpTo(100)[:50], hostsUpTo(100)[50:])), []ids{hostsUpTo(100)[50:]}},
		{"30 of 100 hosts", one(parts(hostsUpTo(30), hostsUpTo(100)[30:])), []ids{hostsUpTo(30)}},
		{"three parts of 100 hosts", one(parts(hostsUpTo(30), hostsUpTo(100)[30:65], hostsUpTo(100)[65:])), []ids{nil}},

		{"one of three, then another one is stopped, and returns",
			steps{parts(ids{1}, ids{2, 3}), parts(ids{1}, ids{3}), parts(ids{1}, ids{2, 3})}, []ids{{1}, {1}, {1}}},
		{"one of three, then the others are stopped, and one returns",
			steps{parts(ids{1}, ids{2, 3}), parts(ids{1}), parts(ids{1}, ids{3})}, []ids{{1}, {1}, {1}}},
		{"one of three, then no host reaches another one", steps{parts(ids{1}, ids{2, 3}), nobody()}, []ids{{1}, {1}}},
		{"two of five, then a third one",
			steps{parts(ids{1}, ids{2}, ids{3, 4, 5}), parts(ids{1}, ids{2}, ids{3}, ids{4, 5})},
			[]ids{{1, 2}, {1, 2}}},
		{"one of five, then another one",
			steps{parts(ids{1}, ids{2, 3, 4, 5}), parts(ids{1}, ids{2}, ids{3, 4, 5})}, []ids{{1}, {1, 2}}},
		{"one of five, and it is back", steps{parts(ids{1}, ids{2, 3, 4, 5}), parts(hostsUpTo(5))}, []ids{{1}, nil}},
		{"one of two, and its link is back before it answers",
			steps{parts(ids{1}, ids{2}).with(1, noLink), parts(ids{1}, ids{2}).with(1, gateway), parts(hostsUpTo(2))},
			[]ids{{1}, {1}, nil}},
		{"no host reaches another one, then two of them do",
			steps{nobody(), parts(ids{1, 2}, ids{3}), parts(hostsUpTo(3))},
			[]ids{nil, {3}, nil}},
	} {
		var out hostSet
		for i, members := range tc.steps {
			// The hosts that were cut off in the previous step say so in their next reports.
			for h := range out {
				if m, lives := members[h]; lives {
					m.cutOff = true
					members[h] = m
				}
			}
			out = cutOffHosts(members)
			if got := slices.Sorted(maps.Keys(out)); !slices.Equal(got, tc.want[i]) {
				t.Errorf("%s: hosts %v are cut off at step %d, want %v", tc.name, got, i+1, tc.want[i])
			}
		}
	}
}

// TestCutOffAtRandom lets connections fail at random. cutOffHosts must never cut off all serving
// hosts, or more than half of all hosts, or a host that reaches half of the others.
func TestCutOffAtRandom(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(1, 2))
	cut := 0
	// The variable "cut" counts the hosts that become cut off. At the end it shows whether enough
	// of the random cases have cut a host off.
	for range 20000 {
		all := hostsUpTo(2 + r.IntN(7))
		members := reports{}
		failureRate := r.Float64()
		for _, h := range all {
			m := liveHost{gateways: r.IntN(2), services: r.IntN(4), cutOff: r.IntN(5) == 0, noLink: r.IntN(9) == 0}
			for _, o := range all {
				if o != h && r.Float64() < failureRate {
					m.unreachable = append(m.unreachable, o)
				}
			}
			members[h] = m
		}

		out := cutOffHosts(members)
		fresh := 0 // the number of serving hosts that become cut off
		serving := 0
		others := -1 // the number of serving hosts, less one
		for _, m := range members {
			if !m.cutOff {
				others++
			}
		}
		separated := separations(members)

		// Each host that becomes cut off must reach fewer than half of the other serving hosts.
		for h, m := range members {
			if m.cutOff {
				continue
			}
			serving++
			if !out[h] {
				continue
			}
			fresh++
			reached := 0
			for o, m := range members {
				if o != h && !m.cutOff && !separated[h][o] {
					reached++
				}
			}
			if 2*reached >= others {
				t.Fatalf("host %s reaches %d of %d others and is cut off: %+v", h, reached, others, members)
			}
		}

		// Some host must still serve, and at most half of all hosts may be cut off.
		cut += fresh
		allCutOff := len(members) - serving + fresh
		isTooMany := fresh == serving || 2*allCutOff > len(members)
		if fresh > 0 && isTooMany {
			t.Fatalf("%d of %d serving hosts are cut off: %+v", fresh, serving, members)
		}
	}
	if cut < 1000 {
		t.Errorf("only %d hosts were cut off", cut)
	}
}

// TestCallsOfLargeCluster checks that one host makes only a few calls in each N to its 99 peers,
// and still notices soon when one peer loses its network after 100N.
func TestCallsOfLargeCluster(t *testing.T) {
	t.Parallel()
	n := network{unit: unit, peers: map[cluster.HostID]*peer{}}
	others := hostsUpTo(100)[1:]
	calls := map[string]int{} // the number of calls in each phase
	noticed := 0              // how many N after the cut the host was found unreachable
	seen := map[cluster.HostID]bool{}
	for i := range 300 {
		now := time.Duration(i+1) * unit
		phase := "well"
		if i >= 100 {
			phase = "cut"
		}
		if noticed > 0 {
			phase = "known"
		}
		for _, h := range n.toCall(others) {
			calls[phase]++
			seen[h] = true
			answered := i < 100 || h != 50 // Host 50 loses its network after 100N.
			n.note(now, now, h, answered)
		}
		if lost, _ := n.unreachable(); noticed == 0 && len(lost) > 0 {
			noticed = i - 100
		}
	}
	t.Logf("calls %v, noticed after %dN", calls, noticed)
	if calls["well"] != 300 || len(seen) != 99 {
		t.Errorf("%d calls to %d hosts in 100N, want 3 every N, to all 99", calls["well"], len(seen))
	}
	// A host calls three others in each N, in rotation, so it needs 33N to reach all of them. Then
	// three calls to the lost host must fail. Meanwhile that host gets a call in each N, beside the
	// usual three.
	if noticed == 0 || noticed > 36 || calls["cut"] > 36*4 {
		t.Errorf("noticed after %dN and %d calls", noticed, calls["cut"])
	}
	if most := (200 - noticed) * 4; calls["known"] > most {
		t.Errorf("%d calls afterwards, want at most %d", calls["known"], most)
	}
}

// TestServicesReturn checks that a host with a bad network must answer for longer each time before
// it gets services again.
func TestServicesReturn(t *testing.T) {
	t.Parallel()
	var o ownNetwork
	now := time.Duration(1)
	// until calls o.update with the given value of cutOff once in each N, until o.cutOff has that
	// value. It returns how many N have passed since the first call.
	until := func(cutOff bool) (n int) {
		for ; o.cutOff != cutOff; n++ {
			now += unit
			o.update(now, unit, cutOff)
		}
		return n - 1
	}
	var waits []int
	for range 8 {
		if n := until(true); n != cutOffAfter {
			t.Errorf("cut off after %dN", n)
		}
		waits = append(waits, until(false))
	}
	if want := []int{8, 16, 32, 64, 128, 256, 256, 256}; !slices.Equal(waits, want) {
		t.Errorf("gets services again after %v N, want %v", waits, want)
	}
}

// TestReturningHostKeepsServices lets the network return before a cut-off host has stopped its
// services. The host keeps them, even while its report on the mount still says that it is cut off.
func TestReturningHostKeepsServices(t *testing.T) {
	t.Parallel()
	b := newBench()
	all := running{1: {ns0}, 2: nil, 3: nil}
	service := serviceState{id: ns0, generation: 1, host: 1}
	b.conditions[ns0] = discovery.Active
	b.advance(1, all, service)

	// Host 1 is cut off, but no host reports another one as unreachable any more.
	b.own = ownNetwork{cutOff: true, times: 1}
	for i := range 2 * returnAfter {
		b.hosts[1].reach = discovery.Unreachable{Host: 1, Seq: b.seq, CutOff: true}
		if d := b.advance(1, all, service); len(d.leave) > 0 {
			t.Fatalf("after %dN with a network, the host stops %v", i+1, d.leave)
		}
	}
	if b.own.cutOff {
		t.Error("the host is still cut off")
	}
}

// TestDeadHostIsNotUnreachable checks that a host without new heartbeats is not reported as
// unreachable.
func TestDeadHostIsNotUnreachable(t *testing.T) {
	t.Parallel()
	n := network{unit: unit, peers: map[cluster.HostID]*peer{}}
	// The calls to the host begin to fail at the time of its last heartbeat.
	const host, lastHeartbeat, answered = 2, 10 * unit, false
	for i := range 10 {
		n.note(time.Duration(i+10)*unit, lastHeartbeat, host, answered)
	}
	if lost, never := n.unreachable(); len(lost)+len(never) > 0 {
		t.Errorf("unreachable: %v, %v", lost, never)
	}
}

// TestNetworkIsLost cuts one host of several off from the network, but not from the mount. The
// other hosts run its services soon. It gets its share again when the network is back.
func TestNetworkIsLost(t *testing.T) {
	t.Parallel()
	try := longtest.Sample(t, 3)
	for _, hosts := range []int{2, 3, 5} {
		if !try() {
			continue
		}
		t.Run(fmt.Sprint(hosts, " hosts"), func(t *testing.T) {
			// The volume has as many name servers, and as many object servers, as there are hosts.
			inCluster(t, hosts, hosts, hosts, func(s *simulation) {
				s.await("begin", anywhere)
				time.Sleep(10 * unit)
				h := s.hosts[2]
				// In a cluster of two, a host gives up its services only if its network interface
				// has no link. Otherwise nobody knows which of the two hosts the clients can reach.
				h.noLink.Store(hosts == 2)
				s.setNetwork(h)
				took := float64(s.await("others run all services", notOn(h))) / float64(unit)
				t.Logf("others run all services after %.1fN", took)
				// The other hosts must run all services within 11N.
				if took > 11 {
					t.Errorf("it took %.1fN", took)
				}
				time.Sleep(100 * unit)
				if n := s.spread()[2]; n != 0 {
					t.Errorf("a host without network has %d services", n)
				}

				// Repair the network. No host may have been suspected, and each must have its two
				// services again.
				h.noLink.Store(false)
				s.setNetwork()
				time.Sleep(100 * unit)
				s.await("the network is back", anywhere)
				for id, h := range s.hosts {
					st := h.agent.Load().Stats()
					if st.Suspicions != 0 || st.Takeovers > int64(2*hosts) || st.Unreachable != 0 || st.Services != 2 {
						t.Errorf("host %s: %+v", id, st)
					}
				}
			})
		})
	}
}

// TestWholeNetworkIsLost cuts all hosts off from each other. Their services stay, also when the
// network returns.
func TestWholeNetworkIsLost(t *testing.T) {
	rounds := longtest.Size(t, 1, 3)
	const hostCount, nameServers, objectServers = 3, 2, 2
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		// Let the hosts balance first. They start at the same time, and can take services from each
		// other. A host that is left without a service gets one after the hosts have been unchanged
		// for a while.
		time.Sleep(3 * balanceAfter * unit)
		before := map[cluster.HostID]Stats{}
		for id, h := range s.hosts {
			before[id] = h.agent.Load().Stats()
		}
		for range rounds {
			// Cut every host off from the others. The second call of setNetwork, without arguments,
			// connects all hosts again.
			s.setNetwork(s.hosts[1], s.hosts[2], s.hosts[3])
			time.Sleep(100 * unit)
			for id, h := range s.hosts {
				if st := h.agent.Load().Stats(); st.Unreachable != 2 {
					t.Errorf("host %s: %+v", id, st)
				}
			}
			s.setNetwork()
			time.Sleep(50 * unit)
		}
		for id, h := range s.hosts {
			st := h.agent.Load().Stats()
			if st.Handovers != before[id].Handovers || st.Takeovers != before[id].Takeovers || st.Unreachable != 0 {
				t.Errorf("host %s: %+v, before the network was lost: %+v", id, st, before[id])
			}
		}
	})
}

// TestFaultsInARow lets several faults follow each other. No host with a network may stop a service
// because of the network, and no host without a network may get one while another host serves.
func TestFaultsInARow(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "simulates many hosts for a long time")
	// off returns a fault that cuts these hosts off from all others, and repairs all other links.
	off := func(ids ...cluster.HostID) func(*simulation) {
		return func(s *simulation) {
			var hosts []*simHost
			for _, id := range ids {
				hosts = append(hosts, s.hosts[id])
			}
			s.setNetwork(hosts...)
		}
	}
	noLink := func(s *simulation) {
		s.hosts[1].noLink.Store(true)
		off(1)(s)
	}
	linkBack := func(s *simulation) { s.hosts[1].noLink.Store(false) }
	stop := func(id cluster.HostID) func(*simulation) { return func(s *simulation) { s.hosts[id].down() } }
	start := func(id cluster.HostID) func(*simulation) { return func(s *simulation) { s.hosts[id].up() } }
	for _, tc := range []struct {
		name   string
		hosts  int
		faults []func(*simulation)
		idle   []cluster.HostID // hosts that must have no services from the first fault to the last
	}{
		{"another host is stopped, and returns", 3, []func(*simulation){off(1), stop(2), start(2)},
			[]cluster.HostID{1}},
		{"a third host of five", 5, []func(*simulation){off(1, 2), off(1, 2, 3)}, []cluster.HostID{1, 2}},
		{"another host of four is stopped", 4, []func(*simulation){off(1), off(1, 2), stop(3)}, []cluster.HostID{1}},
		{"the link returns before the network", 2, []func(*simulation){noLink, linkBack}, []cluster.HostID{1}},
		{"the agent of the host starts again", 3, []func(*simulation){off(1), stop(1), start(1)}, []cluster.HostID{1}},
		{"the other agents start again", 3, []func(*simulation){off(1), stop(2), start(2), stop(3), start(3)},
			[]cluster.HostID{1}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			// The volume has as many name servers, and as many object servers, as there are hosts.
			inCluster(t, tc.hosts, tc.hosts, tc.hosts, func(s *simulation) {
				s.await("begin", anywhere)
				time.Sleep(40 * unit)
				for i, fault := range tc.faults {
					fault(s)
					time.Sleep(20 * unit)
					// For 80N, the hosts without a network must stay without services.
					for range 400 {
						time.Sleep(unit / 5)
						spread := s.spread()
						for _, id := range tc.idle {
							if spread[id] != 0 {
								t.Errorf("fault %d: a host without network has services: %v", i+1, spread)
								return
							}
						}
					}
					s.await("after the fault", anywhere)
				}

				// When the network is repaired, every running agent must get services again.
				s.setNetwork()
				time.Sleep(300 * unit)
				s.await("the network is back", anywhere)
				spread := s.spread()
				for id, h := range s.hosts {
					if !h.gone.Load() && spread[id] == 0 {
						t.Errorf("host %s has no services although its network is back", id)
					}
				}
			})
		})
	}
}

// TestHealthyHostsKeepServices checks that no service moves if the network breaks only for a short
// time, or only between a few pairs of hosts, or if a host cannot begin calls.
func TestHealthyHostsKeepServices(t *testing.T) {
	t.Parallel()
	try := longtest.Sample(t, 4)
	for _, tc := range []struct {
		name string
		run  func(s *simulation)
	}{
		{"a short cut", func(s *simulation) {
			// Cut host 2 off from the network, and later connect all hosts again.
			s.setNetwork(s.hosts[2])
			time.Sleep(4 * unit)
			s.setNetwork()
		}},
		{"one pair", func(s *simulation) { s.cutPairs([2]cluster.HostID{1, 2}) }},
		{"two pairs", func(s *simulation) { s.cutPairs([2]cluster.HostID{1, 2}, [2]cluster.HostID{3, 4}) }},
		{"this host can't make calls", func(s *simulation) { s.hosts[1].mute.Store(true) }},
	} {
		if !try() {
			continue
		}
		t.Run(tc.name, func(t *testing.T) {
			const hostCount, nameServers, objectServers = 4, 4, 4
			inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
				s.await("begin", anywhere)
				time.Sleep(40 * unit)
				before := s.moves()
				tc.run(s)
				// Watch for 100N.
				for range 500 {
					time.Sleep(unit / 5)
					if n := s.moves() - before; n != 0 {
						t.Errorf("%d services moved: %v", n, s.spread())
						return
					}
				}
			})
		})
	}
}

// TestHostThatNeverAnswered adds a host that the working host has never reached. No service may
// move to the new host.
func TestHostThatNeverAnswered(t *testing.T) {
	const hostCount, nameServers, objectServers = 2, 4, 4
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.hosts[2].down()
		s.await("begin", notOn(s.hosts[2]))
		s.hosts[1].down() // The next agent will not know that host 2 has ever answered.
		// Cut host 2 off from the network.
		s.setNetwork(s.hosts[2])
		s.hosts[1].up()
		s.await("host 1 alone", notOn(s.hosts[2]))
		s.hosts[2].up()
		time.Sleep(200 * unit)
		if n := s.spread(); n[1] != 8 {
			t.Errorf("services moved to a host that nobody reaches: %v", n)
		}
	})
}

// TestNetworkFlaps cuts a host off and connects it for 30N, again and again. Its two services must
// not follow each change: they leave three times and return twice. After that, the wait for a
// return has grown beyond 30N, so they stay away.
func TestNetworkFlaps(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "simulates many hosts for a long time")
	const most = 2 * (3 + 2) // two services, each with three departures and two returns
	for _, tc := range []struct {
		name  string
		cut   time.Duration
		least int64 // the fewest handovers that must happen
	}{
		{"cuts that end when the host notices them", 6 * unit, 0},
		{"longer cuts", 12 * unit, most},
	} {
		t.Run(tc.name, func(t *testing.T) {
			const hostCount, nameServers, objectServers = 3, 3, 3
			inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
				handovers := func() (n int64) {
					for _, h := range s.hosts {
						n += h.agent.Load().Stats().Handovers
					}
					return n
				}
				s.await("begin", anywhere)
				// Let the hosts balance first. The extra N/4 makes the cuts begin and end between
				// two calls of the agents. If they happened at the same instant, the scheduler
				// would decide how many calls fail.
				time.Sleep(3*balanceAfter*unit + unit/4)
				before := handovers()
				for range 20 {
					// Cut host 2 off, and later connect all hosts again.
					s.setNetwork(s.hosts[2])
					time.Sleep(tc.cut)
					s.setNetwork()
					time.Sleep(30 * unit)
				}
				if moves := handovers() - before; moves < tc.least || moves > most {
					t.Errorf("services moved %d times in 20 cuts, want %d to %d", moves, tc.least, most)
				}
				s.await("after the cuts", anywhere)
			})
		})
	}
}
