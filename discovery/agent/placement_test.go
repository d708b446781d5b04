package agent

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

const (
	unit = 100 * time.Millisecond                // N in the tests
	ns0  = cluster.ServiceID(0x0800000000000000) // the first name server
	os0  = cluster.ServiceID(0x1000000000000000) // the first object server
)

// bench is a test bench for the placement of host 1, with a simulated clock.
type bench struct {
	*placement
	now        time.Duration
	seq        uint64
	conditions map[cluster.ServiceID]discovery.Condition
}

func newBench() *bench {
	const self, start = 1, 1
	return &bench{placement: newPlacement(self, unit, start), now: start,
		conditions: map[cluster.ServiceID]discovery.Condition{}}
}

// setActive lets some services serve on this host.
func (b *bench) setActive(ids ...cluster.ServiceID) {
	for _, id := range ids {
		b.conditions[id] = discovery.Active
	}
}

// beats publishes a heartbeat for each host, with the services that it runs.
func (b *bench) beats(hosts map[cluster.HostID][]cluster.ServiceID) {
	b.seq++
	for h, ids := range hosts {
		beat := discovery.Heartbeat{Host: h, Boot: 1, Seq: b.seq}
		for _, id := range ids {
			beat.Running = append(beat.Running, discovery.Running{Service: id, Condition: discovery.Active})
		}
		b.hear(b.now, beat)
	}
}

// advance lets n units pass. In each unit the given hosts publish heartbeats, and the placement
// decides. advance returns the last decision, together with the first handover of any unit: the
// placement decides on no further handover while one is under way.
func (b *bench) advance(n int, hosts map[cluster.HostID][]cluster.ServiceID, services ...serviceState) (d decision) {
	for range n {
		b.now += unit
		b.beats(hosts)
		given := d.give
		d = b.ask(services...)
		d.give = cmp.Or(given, d.give)
	}
	return d
}

// ask returns the decision after a poll that has just found the given services.
func (b *bench) ask(services ...serviceState) decision {
	return b.decide(b.now, b.now, services, func(id cluster.ServiceID) discovery.Condition { return b.conditions[id] })
}

// taken returns the ids of the services that the decision starts.
func (d decision) taken() (ids []cluster.ServiceID) {
	for _, s := range d.take {
		ids = append(ids, s.id)
	}
	return ids
}

// ranked returns the lowest service id that has the wanted rendezvous hash and is not below the
// given id. If the parameter "mine" is true, the hash must prefer host 1 to all the given hosts.
// Otherwise it must prefer one of those hosts.
func ranked(from cluster.ServiceID, mine bool, hosts ...cluster.HostID) cluster.ServiceID {
	for id := from; ; id++ {
		first := true
		for _, h := range hosts {
			first = first && hostRank(id, 1) > hostRank(id, h)
		}
		if first == mine {
			return id
		}
	}
}

// noCondition stands for an agent that runs no service.
func noCondition(cluster.ServiceID) discovery.Condition { return "" }

// running lists the hosts that publish heartbeats, each with the services that it runs.
type running = map[cluster.HostID][]cluster.ServiceID

// TestDecide checks in which situations host 1 takes a service.
func TestDecide(t *testing.T) {
	t.Parallel()
	// The rendezvous hash gives the service "mine" to host 1, and the service "other" to host 2 or
	// 3.
	mine := ranked(ns0, true, 2, 3)
	other := ranked(ns0, false, 2, 3)
	all := running{1: nil, 2: nil, 3: nil}
	for _, tc := range []struct {
		name string
		run  func(b *bench) decision
		want []cluster.ServiceID
	}{
		{"never claimed, mine by rank", func(b *bench) decision {
			return b.advance(3, all, serviceState{id: mine})
		}, []cluster.ServiceID{mine}},
		{"never claimed, another's by rank", func(b *bench) decision {
			return b.advance(3, all, serviceState{id: other})
		}, nil},
		{"never claimed, but the others may not have begun yet", func(b *bench) decision {
			return b.advance(1, all, serviceState{id: mine})
		}, nil},
		{"left by a former agent of this host", func(b *bench) decision {
			return b.advance(1, all, serviceState{id: other, generation: 4, host: 1})
		}, []cluster.ServiceID{other}},
		{"of a host that lives and lists it", func(b *bench) decision {
			return b.advance(50, running{1: nil, 2: {mine}, 3: nil}, serviceState{id: mine, generation: 4, host: 2})
		}, nil},
		{"of a host silent for less than 4N", func(b *bench) decision {
			b.advance(1, running{1: nil, 2: {mine}, 3: nil}, serviceState{id: mine, generation: 4, host: 2})
			return b.advance(3, running{1: nil, 3: nil}, serviceState{id: mine, generation: 4, host: 2})
		}, nil},
		{"of a host silent for 4N", func(b *bench) decision {
			b.advance(1, running{1: nil, 2: {mine}, 3: nil}, serviceState{id: mine, generation: 4, host: 2})
			return b.advance(4, running{1: nil, 3: nil}, serviceState{id: mine, generation: 4, host: 2})
		}, []cluster.ServiceID{mine}},
		{"of a host that leaves", func(b *bench) decision {
			b.advance(3, running{1: nil, 2: {mine}, 3: nil}, serviceState{id: mine, generation: 4, host: 2})
			b.hear(b.now, discovery.Heartbeat{Host: 2, Boot: 1, Seq: b.seq + 1, Leaving: true})
			return b.ask(serviceState{id: mine, generation: 4, host: 2, released: true})
		}, []cluster.ServiceID{mine}},
		{"released by a living host that lists it no more", func(b *bench) decision {
			return b.advance(3, all, serviceState{id: mine, generation: 4, host: 2, released: true})
		}, []cluster.ServiceID{mine}},
		{"a living host does not list it, for 3N", func(b *bench) decision {
			return b.advance(4, all, serviceState{id: mine, generation: 4, host: 2})
		}, nil},
		{"a living host does not list it, for 4N", func(b *bench) decision {
			return b.advance(5, all, serviceState{id: mine, generation: 4, host: 2})
		}, []cluster.ServiceID{mine}},
		{"of a host that nobody knows, for 4N", func(b *bench) decision {
			return b.advance(5, all, serviceState{id: mine, generation: 4, host: 9})
		}, []cluster.ServiceID{mine}},
		{"an unreadable claim counts as somebody's", func(b *bench) decision {
			return b.advance(4, all, serviceState{id: mine, generation: 4})
		}, nil},
		{"a claim that came meanwhile begins anew", func(b *bench) decision {
			b.advance(4, all, serviceState{id: mine, generation: 4, host: 2})
			return b.advance(4, all, serviceState{id: mine, generation: 5, host: 3})
		}, nil},
		{"the own heartbeats do not reach the mount", func(b *bench) decision {
			b.advance(1, all, serviceState{id: mine})
			return b.advance(5, running{2: nil, 3: nil}, serviceState{id: mine})
		}, nil},
		{"the last poll is old", func(b *bench) decision {
			b.advance(3, all)
			polledAt := b.now
			b.now += 4 * unit
			b.beats(all)
			return b.decide(b.now, polledAt, []serviceState{{id: mine}}, noCondition)
		}, nil},
		{"silence counts up to the last poll", func(b *bench) decision {
			b.advance(3, running{1: nil, 2: {mine}, 3: nil}, serviceState{id: mine, generation: 4, host: 2})
			polledAt := b.now
			b.now += 3 * unit
			b.beats(running{1: nil})
			return b.decide(b.now, polledAt, []serviceState{{id: mine, generation: 4, host: 2}}, noCondition)
		}, nil},
		{"a living host had no time to list it before the mount was full", func(b *bench) decision {
			b.advance(1, all, serviceState{id: mine, generation: 4, host: 2})
			b.advance(60, nil, serviceState{id: mine, generation: 4, host: 2})
			return b.advance(1, all, serviceState{id: mine, generation: 4, host: 2})
		}, nil},
		{"given up here: another host's turn", func(b *bench) decision {
			b.conditions[mine] = discovery.Failed
			return b.advance(6, all, serviceState{id: mine, generation: 4, host: 1})
		}, nil},
		{"another host gave it up: the next by rank, and so on", func(b *bench) decision {
			b.conditions[other] = ""
			var d decision
			for range 40 { // Each host with a higher rank first has 8N to take the service.
				d = b.advance(1, all, serviceState{id: other, generation: 4, host: 9})
				if len(d.take) > 0 {
					break
				}
			}
			return d
		}, []cluster.ServiceID{other}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if got := tc.run(newBench()).taken(); !reflect.DeepEqual(got, tc.want) {
				t.Errorf("takes %v, want %v", got, tc.want)
			}
		})
	}
}

// TestFullMount lets no heartbeat reach the mount for 60N. Afterwards, this host is the first to
// publish one. This host may take the service of host 2 only if host 2 was silent before this gap,
// or stays silent after it.
func TestFullMount(t *testing.T) {
	t.Parallel()
	const never = 20 // stands for "never": the test ends after 20N
	for _, tc := range []struct {
		name       string
		earlier    int // host 2 stops its heartbeats this many N before this host
		back       int // host 2 resumes its heartbeats this many N after this host
		taken      int // this host takes the service this many N after it resumes
		suspicions uint64
	}{{"both go on", 0, 2, never, 0}, {"both go on, and the last heartbeat was the own one", 2, 3, never, 0},
		{"host 2 is lost meanwhile", 0, never, 4, 1},
		{"host 2 is lost meanwhile, and the last heartbeat was the own one", 2, never, 4, 1},
		{"host 2 was silent before", 4, never, 0, 1}} {
		t.Run(tc.name, func(t *testing.T) {
			b := newBench()
			s := serviceState{id: ns0, generation: 4, host: 2}
			// A value of the type running maps each host that publishes heartbeats to its services.
			// This host is host 1. Both hosts publish for 3N, and then only this host does.
			b.advance(3, running{1: nil, 2: {ns0}}, s)
			b.advance(tc.earlier, running{1: nil}, s)
			before := b.suspicions

			// While no heartbeats reach the mount, this host must not begin to suspect host 2.
			for n := range 60 {
				d := b.advance(1, nil, s)
				takesUnsuspected := before == 0 && len(d.take) > 0
				if b.suspicions != before || takesUnsuspected {
					t.Fatalf("after %dN without heartbeats: %+v", n+1, d)
				}
			}

			// After the gap, count the units until this host takes the service.
			taken := 0
			hosts := running{1: nil}
			for ; taken < never; taken++ {
				if taken == tc.back {
					hosts[2] = []cluster.ServiceID{ns0}
				}
				if len(b.advance(1, hosts, s).take) > 0 {
					break
				}
			}
			if taken != tc.taken || b.suspicions != tc.suspicions {
				t.Errorf("taken after %dN, %d suspicions; want %dN and %d",
					taken, b.suspicions, tc.taken, tc.suspicions)
			}
		})
	}
}

// TestShares checks that hosts share the services of a new volume evenly and without conflicts,
// although each decides for itself. After that no host hands one over.
func TestShares(t *testing.T) {
	t.Parallel()
	for hosts := 1; hosts <= 7; hosts++ {
		for total := 1; total <= 12; total++ {
			var services []serviceState
			for i := range total {
				services = append(services, serviceState{id: ns0 + cluster.ServiceID(i)})
			}
			for i := range total {
				services = append(services, serviceState{id: os0 + cluster.ServiceID(i)})
			}

			// Each host decides for itself which services it takes.
			owner := map[cluster.ServiceID]cluster.HostID{}
			all := running{}
			for h := range hosts {
				all[cluster.HostID(h+1)] = nil
			}
			for h := range all {
				b := newBench()
				b.self = h
				// Let three units of time pass, and see which services the host takes.
				for _, s := range b.advance(3, all, services...).take {
					if had := owner[s.id]; had != 0 {
						t.Fatalf("%d services on %d hosts: %s taken by %s and %s", total, hosts, s.id, had, h)
					}
					owner[s.id] = h
				}
			}
			if len(owner) != 2*total {
				t.Errorf("%d services on %d hosts: %d taken", 2*total, hosts, len(owner))
			}

			// Each host must have its share of both types, and must hand nothing over.
			for i, s := range services {
				h := owner[s.id]
				all[h] = append(all[h], s.id)
				services[i].generation = 1
				services[i].host = h
			}
			for h, ids := range all {
				names := len(slices.DeleteFunc(slices.Clone(ids),
					func(id cluster.ServiceID) bool { return id.Type() != cluster.TypeName }))
				objects := len(ids) - names
				least := total / hosts
				if min(names, objects) < least || max(names, objects) > least+1 {
					t.Errorf("%d services on %d hosts: host %s has %v", 2*total, hosts, h, ids)
				}
				b := newBench()
				b.self = h
				for _, id := range ids {
					b.conditions[id] = discovery.Active
				}
				if d := b.advance(balanceAfter+2, all, services...); d.give != 0 {
					t.Errorf("%d services on %d hosts: host %s hands %s over: %v", 2*total, hosts, h, d.give, all)
				}
			}
		}
	}
}

// TestBalance checks when a service is handed over.
func TestBalance(t *testing.T) {
	t.Parallel()
	three := []serviceState{{id: os0, generation: 1, host: 1}, {id: os0 + 1, generation: 1, host: 1},
		{id: os0 + 2, generation: 1, host: 2}}
	hosts := running{1: {os0, os0 + 1}, 2: {os0 + 2}, 3: nil}
	b := newBench()
	b.setActive(os0, os0+1)

	// Host 1 has two services and host 3 has none. After balanceAfter, host 1 hands one over.
	given := cluster.ServiceID(0)
	for n := range 40 {
		if d := b.advance(1, hosts, three...); d.give != 0 {
			if n < balanceAfter-1 {
				t.Errorf("handed %s over after %dN", d.give, n+1)
			}
			given = d.give
			if b.advance(1, hosts, three...).give != 0 {
				t.Error("handed a second one over at once")
			}
			break
		}
	}
	if given != os0 && given != os0+1 {
		t.Errorf("gave %v", given)
	}

	// A host that comes and goes gets no services. Host 3 lives for 6N, and is silent for 6N.
	b = newBench()
	b.setActive(os0, os0+1)
	for range 20 {
		// The inner loop runs once with host 3, and once without it.
		for _, n := range []int{6, 6} {
			if d := b.advance(n, hosts, three...); d.give != 0 {
				t.Fatalf("gave %s to a host that flaps", d.give)
			}
			delete(hosts, 3)
		}
		hosts[3] = nil
	}

	// Two of three hosts have one service each. No handover can improve that.
	b = newBench()
	b.conditions[os0] = discovery.Active
	two := []serviceState{three[0], {id: os0 + 1, generation: 1, host: 2}}
	d := b.advance(60, running{1: {os0}, 2: {os0 + 1}, 3: nil}, two...)
	if d.give != 0 || len(d.take) != 0 {
		t.Errorf("decided %+v", d)
	}
}

// TestBalanceEnds begins with services that are spread at random over some hosts, one of which may
// be drained. The agents hand services over until all hosts have equally many. Each service may
// move only once. A service of the drained host may move twice, because it first goes to any host
// that has few services of its type.
func TestBalanceEnds(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "simulates many hosts for a long time")
	random := testseed.Rand(t)
	for range longtest.Size(t, 10, 50) {
		hosts := map[cluster.HostID]*bench{}
		plan := &configuration.State{}
		for h := range cluster.HostID(2 + random.IntN(5)) {
			hosts[h+1] = newBench()
			hosts[h+1].self = h + 1
			hosts[h+1].plan = plan
			plan.Hosts = append(plan.Hosts, planOf(h+1).Hosts...)
		}
		plan.Hosts[0].Drained = random.IntN(3) == 0
		var services []serviceState
		for _, first := range []cluster.ServiceID{ns0, os0} {
			for i := range cluster.ServiceID(1 + random.IntN(12)) {
				h := cluster.HostID(1 + random.IntN(len(hosts)))
				services = append(services, serviceState{id: first + i, generation: 1, host: h})
				hosts[h].conditions[first+i] = discovery.Active
			}
		}

		// Let all hosts decide for 300N, and carry out their decisions.
		begin := services
		for range 300 {
			all := running{}
			for h, b := range hosts {
				all[h] = slices.Sorted(maps.Keys(b.conditions))
			}
			next := slices.Clone(services)
			for h, b := range hosts {
				d := b.advance(1, all, services...)
				for i, s := range services {
					switch {
					case s.id == d.give:
						next[i].released = true
						delete(b.conditions, s.id)
						b.handedOver(b.now, true)
					case slices.Contains(d.taken(), s.id):
						next[i] = serviceState{id: s.id, generation: s.generation + 1, host: h}
						b.conditions[s.id] = discovery.Active
					}
				}
			}
			services = next
		}

		// Check how often each service has moved, and how evenly the services are spread.
		count := loads{}
		for i, s := range services {
			count.add(s.host, s.id.Type(), 1)
			moves := s.generation - 1
			allowed := cluster.Generation(1)
			if plan.Hosts[begin[i].host-1].Drained {
				allowed = 2
			}
			if s.released || moves > allowed {
				t.Errorf("service %s moved %d times, released %v", s.id, moves, s.released)
			}
		}
		// The type 0 stands for the services of all types.
		for _, of := range []cluster.ServiceType{0, cluster.TypeName, cluster.TypeObject} {
			var numbers []int
			for h := range hosts {
				if n := count[hostType{h, of}]; !plan.Hosts[h-1].Drained {
					numbers = append(numbers, n)
				} else if n > 0 {
					t.Errorf("the drained host has %d services", n)
				}
			}
			if slices.Max(numbers)-slices.Min(numbers) > 1 {
				t.Errorf("type %d: the hosts have %v services", of, numbers)
			}
		}
		if t.Failed() {
			break
		}
	}
}

// TestSuspicions checks that a silent host is suspected once, and lives again after a new
// heartbeat.
func TestSuspicions(t *testing.T) {
	t.Parallel()
	b := newBench()
	b.advance(3, running{1: nil, 2: nil})
	silent := 0
	for range 10 {
		silent += len(b.advance(1, running{1: nil}).suspected)
	}
	if silent != 1 || b.suspicions != 1 {
		t.Errorf("suspected %d times, counted %d", silent, b.suspicions)
	}
	b.advance(1, running{1: nil, 2: nil})
	if got := b.living(); !reflect.DeepEqual(got, []cluster.HostID{1, 2}) {
		t.Errorf("living: %v", got)
	}
	// An old heartbeat, as from a stale view of the mount, is no sign of life.
	b.hear(b.now, discovery.Heartbeat{Host: 2, Boot: 1, Seq: 1})
	b.advance(6, running{1: nil})
	if b.suspicions != 2 {
		t.Errorf("%d suspicions, want 2", b.suspicions)
	}
}
