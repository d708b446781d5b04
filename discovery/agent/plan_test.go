package agent

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/internal/cluster"
	"ostor/internal/testkit/longtest"
)

// planOf returns a configuration of the cluster in which all the given hosts may run services.
func planOf(hosts ...cluster.HostID) *configuration.State {
	s := &configuration.State{}
	for _, h := range hosts {
		s.Hosts = append(s.Hosts, configuration.Host{ID: h, Roles: []string{configuration.RoleObject}})
	}
	return s
}

// TestDrainedHost checks that a drained host hands over one service after the other, and takes none
// of them back.
func TestDrainedHost(t *testing.T) {
	t.Parallel()
	b := newBench()
	b.plan = planOf(1, 2)
	services := []serviceState{{id: ns0, generation: 1, host: 1}, {id: os0, generation: 1, host: 1}}
	for _, s := range services {
		b.conditions[s.id] = discovery.Active
	}
	if d := b.advance(4, running{1: {ns0, os0}, 2: nil}, services...); d.give != 0 {
		t.Fatalf("host 1 hands over %s, although nobody wants that", d.give)
	}

	// Drain host 1, and move each service that it hands over to host 2.
	b.plan = planOf(1, 2)
	b.plan.Hosts[0].Drained = true
	var given []cluster.ServiceID // the services that have moved to host 2
	for range 20 {
		d := b.advance(1, running{1: nil, 2: given}, services...)
		if len(d.take) > 0 {
			t.Errorf("a drained host takes %v", d.taken())
		}
		if d.give == 0 {
			continue
		}
		given = append(given, d.give)
		delete(b.conditions, d.give)
		for i := range services {
			if services[i].id == d.give {
				services[i].generation = 2
				services[i].host = 2
			}
		}
		b.handedOver(b.now, true)
	}
	if !slices.Equal(given, []cluster.ServiceID{ns0, os0}) {
		t.Errorf("host 1 handed over %v, want both services", given)
	}
}

// TestLastHostIsDrained checks that services stay when no other host can run them.
func TestLastHostIsDrained(t *testing.T) {
	t.Parallel()
	b := newBench()
	b.plan = planOf(1)
	b.plan.Hosts[0].Drained = true
	b.conditions[ns0] = discovery.Active
	// Host 1 runs the only service. After 40 units of time, it must not have decided to give that
	// service away.
	if d := b.advance(40, running{1: {ns0}}, serviceState{id: ns0, generation: 1, host: 1}); d.give != 0 {
		t.Errorf("the only host hands over %s", d.give)
	}
}

// TestBinding checks that a free service goes to the host to which it is bound, even if another
// host has a higher rank. Any other host that runs the service hands it over.
func TestBinding(t *testing.T) {
	t.Parallel()
	for _, to := range []cluster.HostID{1, 2} {
		b := newBench()
		b.plan = planOf(1, 2)
		// The service will be bound to one of the two hosts. Choose an id for which the rendezvous
		// hash prefers the other host.
		id := ranked(ns0, to != 1, 2)
		b.plan.Bindings = []configuration.Binding{{Service: id, Host: to}}
		d := b.advance(4, running{1: nil, 2: nil}, serviceState{id: id})
		if taken := len(d.take) == 1; taken != (to == 1) {
			t.Errorf("bound to host %d: host 1 takes %v", to, d.taken())
		}

		// Now let host 1 run the service. It must hand it over only if it is bound to host 2.
		b.conditions[id] = discovery.Active
		d = b.advance(1, running{1: {id}, 2: nil}, serviceState{id: id, generation: 1, host: 1})
		if gives := d.give == id; gives != (to == 2) {
			t.Errorf("bound to host %d: host 1 hands over %v", to, d.give)
		}
	}
}

// TestBoundHostGaveUp lets a host give up a service that is bound to it. The host must not take the
// service again, even though its heartbeat does not yet say that it has given up.
func TestBoundHostGaveUp(t *testing.T) {
	t.Parallel()
	b := newBench()
	b.plan = planOf(1, 2)
	b.plan.Bindings = []configuration.Binding{{Service: ns0, Host: 1}}
	b.conditions[ns0] = discovery.Failed
	// For 4N, the heartbeats of host 1 still list the service, which nobody has claimed.
	if d := b.advance(4, running{1: {ns0}, 2: nil}, serviceState{id: ns0}); len(d.take) > 0 {
		t.Error("host 1 takes the service again")
	}
}

// TestUnwantedHost checks that a host takes free services unless the configuration says that it
// should have none.
func TestUnwantedHost(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name   string
		change func(s *configuration.State) // changes a configuration that has only host 2
		takes  bool
	}{
		{"never added", func(*configuration.State) {}, true},
		{"added", func(s *configuration.State) { s.Hosts = planOf(1, 2).Hosts }, true},
		{"drained", func(s *configuration.State) {
			s.Hosts = planOf(1, 2).Hosts
			s.Hosts[0].Drained = true
		}, false},
		{"without the role", func(s *configuration.State) {
			s.Hosts = planOf(1, 2).Hosts
			s.Hosts[0].Roles = nil
		}, false},
		{"removed", func(s *configuration.State) { s.Removed = []cluster.HostID{1} }, false},
	} {
		b := newBench()
		b.plan = planOf(2)
		c.change(b.plan)
		preferredHere := ranked(ns0, true, 2) // The rendezvous hash prefers host 1 to host 2.
		d := b.advance(4, running{1: nil, 2: nil}, serviceState{id: preferredHere})
		if takes := len(d.take) > 0; takes != c.takes {
			t.Errorf("%s: takes the service = %v, want %v", c.name, takes, c.takes)
		}
	}
}

// TestFirstAddedHost adds a host to the configuration of a cluster that was made without one. No
// service may move, because nobody has drained or removed the other hosts.
func TestFirstAddedHost(t *testing.T) {
	t.Parallel()
	b := newBench()

	// Each of three hosts runs a name server and an object server.
	r := running{}
	services := []serviceState{}
	for h := range cluster.HostID(3) {
		for _, id := range []cluster.ServiceID{ns0 + cluster.ServiceID(h), os0 + cluster.ServiceID(h)} {
			r[h+1] = append(r[h+1], id)
			services = append(services, serviceState{id: id, generation: 1, host: h + 1})
		}
	}
	b.setActive(ns0, os0)
	b.advance(4, r, services...)

	// The first configuration has only host 2.
	b.plan = planOf(2)
	for range 40 {
		if d := b.advance(1, r, services...); d.give != 0 {
			t.Fatalf("host 1 hands over %s to the only added host", d.give)
		}
	}
}

// TestHandOverOnlyToFitHosts runs services on host 1. Whatever its own condition is, host 1 may
// hand them over only to a host that can start services, and that the configuration wants to have
// some.
func TestHandOverOnlyToFitHosts(t *testing.T) {
	t.Parallel()
	const (
		unable   = 1 << iota // the host cannot start new services
		drained              // the administrator wants no services there
		cutOff               // the host has lost its network
		unusable = unable | drained | cutOff
	)
	for _, c := range []struct {
		name  string
		hosts [3]int         // the conditions of hosts 1 to 3, as sets of the flags above; 0 = well
		bound cluster.HostID // the host to which the service is bound; 0 = none
		gives bool           // whether host 1 must hand a service over
	}{
		{"all is well, and host 2 has its share", [3]int{0, 0, unusable}, 0, false},
		{"drained", [3]int{drained, 0, 0}, 0, true},
		{"drained, and the others too", [3]int{drained, drained, drained}, 0, false},
		{"drained, and the others cannot start services", [3]int{drained, unable, unable}, 0, false},
		{"drained, and the others are drained or cut off", [3]int{drained, cutOff, drained}, 0, false},
		{"drained, and one other host is fit", [3]int{drained, unable, 0}, 0, true},
		{"unable, and the others are drained", [3]int{unable, drained, drained}, 0, false},
		{"unable and drained, and the others are drained", [3]int{unable | drained, drained, drained}, 0, false},
		{"bound to another host", [3]int{0, 0, 0}, 2, true},
		{"bound to a drained host", [3]int{0, drained, 0}, 2, false},
		{"unable, and bound to a drained host", [3]int{unable, drained, drained}, 2, false},
		{"bound to a host that cannot start services", [3]int{0, unable, 0}, 2, false},
	} {
		b := newBench()
		b.plan = planOf(1, 2, 3)
		// Host 1 has one service, so that balancing moves nothing. In the cases in which host 1
		// cannot start services, it has two instead, so that balancing would move one.
		ids := []cluster.ServiceID{ns0}
		if c.hosts[0]&unable != 0 {
			ids = append(ids, ns0+1)
		}
		var services []serviceState
		for _, id := range ids {
			b.conditions[id] = discovery.Active
			services = append(services, serviceState{id: id, generation: 1, host: 1, running: true})
		}
		if c.bound != 0 {
			b.plan.Bindings = []configuration.Binding{{Service: ns0, Host: c.bound}}
		}

		// For 40N, all hosts publish their conditions, and host 1 decides.
		gives := false
		for range 40 {
			b.now += unit
			b.seq++
			for i, condition := range c.hosts {
				beat := discovery.Heartbeat{Host: cluster.HostID(i + 1), Boot: 1, Seq: b.seq}
				b.plan.Hosts[i].Drained = condition&drained != 0
				if condition&unable != 0 {
					beat.Trouble = "no memory"
				}
				b.hear(b.now, beat)
				if condition&cutOff != 0 { // The host reports that it is cut off.
					b.hosts[beat.Host].reach = discovery.Unreachable{Host: beat.Host, Seq: b.seq, CutOff: true,
						Hosts: []cluster.HostID{1}}
				}
			}
			gives = gives || b.ask(services...).give != 0
		}
		if gives != c.gives {
			t.Errorf("%s: hands over a service = %v, want %v", c.name, gives, c.gives)
		}
	}
}

// TestReturned lets a service return to host 1 again and again, because host 2 cannot run it. The
// time until host 1 hands it over again must double up to a limit.
func TestReturned(t *testing.T) {
	t.Parallel()
	b := newBench()
	b.plan = planOf(1, 2)
	b.plan.Bindings = []configuration.Binding{{Service: ns0, Host: 2}}
	// beat lets N pass, with a heartbeat of each host. c is the condition of the service on host 2,
	// or "" if host 2 does not list it.
	beat := func(c discovery.Condition) {
		b.now += unit
		b.beats(running{1: nil})
		two := discovery.Heartbeat{Host: 2, Boot: 1, Seq: b.seq}
		if c != "" {
			two.Running = []discovery.Running{{Service: ns0, Condition: c}}
		}
		b.hear(b.now, two)
	}
	// Host 2 has claimed the service, and reports for 4N that it is starting it.
	gaveUp := serviceState{id: ns0, generation: 1, host: 2}
	for range 4 {
		beat(discovery.Starting)
		b.ask(gaveUp)
	}
	// kept lets host 1 take the service, and returns for how many N it keeps the service.
	kept := func() int {
		var taken time.Duration
		for range 10 {
			beat(discovery.Failed)
			// Record only the first time, because the decision to take the service repeats until
			// its process runs.
			if len(b.ask(gaveUp).take) > 0 && taken == 0 {
				taken = b.now
			}
		}
		if taken == 0 {
			t.Fatal("host 1 does not take the service that host 2 gave up")
		}
		b.conditions[ns0] = discovery.Active
		defer delete(b.conditions, ns0)
		for {
			beat("")
			if b.ask(serviceState{id: ns0, generation: 2, host: 1}).give == ns0 {
				b.handedOver(b.now, true)
				return int((b.now - taken) / unit)
			}
		}
	}
	for i := range 12 {
		want := givenUpFor << min(i, maxKeepDoublings)
		if n := kept(); n != want {
			t.Fatalf("after failure %d host 1 keeps the service for %dN, want %dN", i+1, n, want)
		}
	}

	// If the binding is removed and made again, the service is handed over at once, although the
	// new binding names the same host.
	b.conditions[ns0] = discovery.Active
	b.noteTaken(b.now, ns0)
	bindings := b.plan.Bindings
	here := serviceState{id: ns0, generation: 2, host: 1}
	for range 4 {
		b.plan.Bindings = nil
		beat("")
		if b.ask(here).give != 0 {
			t.Fatal("handed over without a binding")
		}
	}
	b.plan.Bindings = bindings
	beat("")
	if b.ask(here).give != ns0 {
		t.Error("a new binding has no effect")
	}
}

// TestBalanceKeepsReturned lets host 1 have two services and host 2 none. Host 1 must not hand over
// the service that host 2 could not run.
func TestBalanceKeepsReturned(t *testing.T) {
	t.Parallel()
	services := []serviceState{{id: ns0, generation: 1, host: 1}, {id: ns0 + 1, generation: 1, host: 1}}
	for _, failed := range []cluster.ServiceID{ns0, ns0 + 1} {
		b := newBench()
		b.setActive(ns0, ns0+1)
		b.advance(1, running{1: nil, 2: nil}, services...)
		// Host 2 reports that it has given one of the services up, and host 1 takes that service.
		b.hosts[2].beat.Running = []discovery.Running{{Service: failed, Condition: discovery.Failed}}
		b.noteTaken(b.now, failed)
		// Let host 1 decide until shortly before it would try host 2 again with the failed service.
		// A decision without a handover has the id 0, so max keeps the id of the service that is
		// handed over.
		var given cluster.ServiceID
		for range givenUpFor - 2 {
			given = max(given, b.advance(1, running{1: nil, 2: nil}, services...).give)
		}
		want := ns0
		if failed == ns0 {
			want = ns0 + 1
		}
		if given != want {
			t.Errorf("%s failed on host 2: host 1 hands over %s, want %s", failed, given, want)
		}
	}
}

// follow gives all agents a new configuration of the cluster, without the mount.
func (s *simulation) follow(plan *configuration.State) {
	for _, h := range s.hosts {
		a := h.agent.Load()
		a.mu.Lock()
		a.setPlanLocked(plan)
		a.mu.Unlock()
	}
}

// TestBoundHostFails binds a service to a host that can never run it. Each handover to that host
// interrupts the service, and the number of these handovers may grow only with the logarithm of the
// time.
func TestBoundHostFails(t *testing.T) {
	longtest.OrRace(t, "simulates many hosts for a long time")
	const hostCount, nameServers, objectServers = 2, 2, 1
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		time.Sleep(10 * unit)
		id := s.ids[0]
		bad := s.hosts[2]
		if s.owner(id).host == bad {
			bad = s.hosts[1]
		}

		// Bind the service to the host that does not run it, and make all its starts fail there.
		const many = 1 << 30
		bad.mu.Lock()
		bad.fails[id] = many
		bad.mu.Unlock()
		plan := planOf(1, 2)
		plan.Bindings = []configuration.Binding{{Service: id, Host: bad.id}}
		s.follow(plan)
		time.Sleep(1500 * unit)
		// With nil, notOn accepts any host. Only the other host can run the service anyway.
		s.await("another host has it", notOn(nil))
		bad.mu.Lock()
		tries := many - bad.fails[id]
		bad.mu.Unlock()
		t.Logf("%d starts on the bound host within 1500N", tries)
		// The handovers happen a little after 0, 40, 120, 280, 600 and 1240N.
		if tries < 2*givenUpAfter || tries > 6*givenUpAfter {
			t.Errorf("%d starts on the bound host, want %d for each of 2 to 6 handovers", tries, givenUpAfter)
		}
	})
}

// TestDrainedHostHelps drains a host while the only other one cannot run a service. The drained
// host must take it back.
func TestDrainedHostHelps(t *testing.T) {
	const hostCount, nameServers, objectServers = 2, 1, 1
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		s.await("begin", anywhere)
		id := s.ids[0]
		drained := s.owner(id).host
		other := s.hosts[3-drained.id] // The ids of the two hosts are 1 and 2.
		const always = 1 << 30
		other.mu.Lock()
		other.fails[id] = always
		other.mu.Unlock()
		plan := planOf(1, 2)
		plan.Hosts[drained.id-1].Drained = true
		s.follow(plan)
		time.Sleep(10 * unit)
		s.await("the drained host has it again", anywhere)
		if s.owner(id).host != drained || s.owner(s.ids[1]).host != other {
			t.Errorf("the services run on %v", s.spread())
		}
	})
}

// slowRunner is a Runner for a single process, whose start blocks until the channel release is
// closed.
type slowRunner struct {
	began, release chan struct{}
	stopped        chan struct{}
}

func (r *slowRunner) Start(Start) (Process, error) {
	close(r.began) // a second start would panic
	<-r.release
	return &slowProcess{r: r, ready: make(chan string)}, nil
}

func (r *slowRunner) Try(context.Context, cluster.ServiceID) error { return nil }

// slowProcess runs until it is stopped.
type slowProcess struct {
	r     *slowRunner
	once  sync.Once
	ready chan string
}

func (p *slowProcess) Ready() <-chan string       { return p.ready }
func (p *slowProcess) Ended() <-chan struct{}     { return p.r.stopped }
func (p *slowProcess) Outcome() Outcome           { return Outcome{Clean: true} }
func (p *slowProcess) Ping(context.Context) error { return nil }
func (p *slowProcess) Stop()                      { p.once.Do(func() { close(p.r.stopped) }) }
func (p *slowProcess) Kill()                      { p.Stop() }

// TestGatewayRemovedDuringStart removes a gateway while its process is being started. The process
// must be stopped.
func TestGatewayRemovedDuringStart(t *testing.T) {
	const hostCount, nameServers, objectServers = 1, 1, 1
	inCluster(t, hostCount, nameServers, objectServers, func(s *simulation) {
		r := &slowRunner{make(chan struct{}), make(chan struct{}), make(chan struct{})}
		a, err := New(Options{FS: s.fs, Host: 9, Boot: 1, Unit: unit, Runner: r})
		if err != nil {
			t.Fatal(err)
		}
		change := func(plan *configuration.State) {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.setPlanLocked(plan)
		}

		// Configure a gateway, and remove it while Runner.Start is still blocked.
		id := cluster.NewServiceID(cluster.TypeGateway, 0)
		change(&configuration.State{Epoch: 1, Gateways: []configuration.Gateway{{ID: id, Host: 9}}})
		go a.step()
		<-r.began
		change(&configuration.State{Epoch: 2})
		close(r.release)
		time.Sleep(unit)
		select {
		case <-r.stopped:
		default:
			t.Error("the removed gateway still runs")
			close(r.stopped)
		}
		a.work.Wait()
		if a.conditionOfLocked(id) != "" {
			t.Error("the agent still has the removed gateway")
		}
	})
}

// TestConfigurationIsLoggedOnce checks that an agent logs each epoch of the configuration once,
// although it rereads the configuration often and gets a new pointer each time.
func TestConfigurationIsLoggedOnce(t *testing.T) {
	t.Parallel()
	a, log := newLogged(t)
	for _, epoch := range []cluster.Epoch{1, 1, 1, 2, 2} {
		a.setPlanLocked(&configuration.State{Epoch: epoch})
	}
	a.setPlanLocked(nil)
	if n := strings.Count(log.String(), "the configuration has changed"); n != 2 || a.placement.plan.Epoch != 2 {
		t.Errorf("epoch %d, and %d messages for 2 epochs:\n%s", a.placement.plan.Epoch, n, log)
	}
}
