package health

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/internal/base/worker"
	"ostor/internal/cluster"
)

var (
	now      = time.Unix(1700000000, 0)
	errFails = errors.New("it fails")
)

// sample is a healthy cluster. Each of its hosts 1 to 3 has a name server, an object server, a
// gateway and a replica.
type sample struct{ *Facts }

func newSample() sample {
	f := &Facts{Now: now, Configured: now.Add(-time.Hour), Names: map[cluster.HostID]string{},
		Maintenance: map[cluster.HostID]time.Time{}}
	for id := cluster.HostID(1); id <= 3; id++ {
		f.Names[id] = fmt.Sprintf("host%d", id)
		f.Hosts = append(f.Hosts, &Host{ID: id, Agent: Running, LastHeartbeat: now, ConfiguredAddress: "10.0.0.1:2530",
			Processes: []Process{{Agent: &Agent{Uptime: time.Hour}, Gateway: &Gateway{}}}})
		f.Replicas = append(f.Replicas, Replica{Host: id})
		for _, t := range []cluster.ServiceType{cluster.TypeName, cluster.TypeObject, cluster.TypeGateway} {
			f.Services = append(f.Services, &Service{ID: cluster.NewServiceID(t, uint64(id)), Host: id})
		}
	}
	return sample{f}
}

// service returns the service of type t that the host runs in the initial sample, even if it has
// moved since.
func (s sample) service(t cluster.ServiceType, host cluster.HostID) *Service {
	return where(s.Services, func(x *Service) bool { return x.ID == cluster.NewServiceID(t, uint64(host)) })[0]
}

// process returns the only process of a host.
func (s sample) process(host cluster.HostID) *Process { return &s.Host(host).Processes[0] }

// lose takes a host down with all its services and its replica. agent is the new state of its
// agent, and ago is the age of its last heartbeat.
func (s sample) lose(host cluster.HostID, agent AgentState, ago time.Duration) {
	h := s.Host(host)
	h.Agent = agent
	h.LastHeartbeat = now.Add(-ago)
	h.Processes = nil
	// The replicas are in the order of the hosts, whose ids begin at 1.
	s.Replicas[host-1].NoAnswer = errFails
	s.set(host, Absent)
}

// set gives all services of a host the same condition.
func (s sample) set(host cluster.HostID, c Condition) {
	for _, service := range s.Services {
		if service.Host == host {
			service.Condition = c
		}
	}
}

// takeOver lets host 1 run the servers of a host.
func (s sample) takeOver(host cluster.HostID) {
	for _, server := range s.servers() {
		if server.Host == host {
			*server = Service{ID: server.ID, Host: 1}
		}
	}
}

// release marks the servers of a host as stopped on purpose. ago says how long ago that was.
func (s sample) release(host cluster.HostID, ago time.Duration) {
	for _, server := range s.servers() {
		if server.Host == host {
			server.Condition = Absent
			server.Released = now.Add(-ago)
		}
	}
}

// breakLink makes two hosts report that they can't reach each other.
func (s sample) breakLink(a, b cluster.HostID) {
	s.Host(a).Unreachable = []cluster.HostID{b}
	s.Host(b).Unreachable = []cluster.HostID{a}
}

func (s sample) failJob(host cluster.HostID, j worker.Status) {
	s.process(host).FailingJobs = append(s.process(host).FailingJobs, j)
}

// maintain announces an hour of maintenance for a host.
func (s sample) maintain(host cluster.HostID) { s.Maintenance[host] = now.Add(time.Hour) }

// TestJudge changes the facts of a healthy cluster, and checks the verdict. want has the state, the
// ids of the problems, and then the ids of the notes in parentheses.
func TestJudge(t *testing.T) {
	t.Parallel()
	const ns, gateway = cluster.TypeName, cluster.TypeGateway
	for _, tc := range []struct {
		name, want string
		change     func(s sample)
	}{
		{"healthy", "well", func(sample) {}},

		// Cases about planned work.
		{"a handover", "well (servers-move)", func(s sample) {
			s.release(3, time.Second)
			s.process(1).Gateway.Await(s.service(ns, 3).ID)
		}},
		{"a handover has just ended", "well", func(s sample) {
			s.service(ns, 3).Released = now.Add(-time.Second)
			s.process(1).Gateway.Await(s.service(ns, 3).ID)
		}},
		{"a handover takes too long", "down servers-unavailable", func(s sample) { s.release(3, HandoverLimit) }},
		{"the successor crashes", "down servers-unavailable (servers-move)", func(s sample) {
			s.release(3, time.Second)
			s.service(ns, 3).Crashed = true
		}},
		{"a host stops", "well (host-restarts) (servers-move)", func(s sample) {
			s.lose(3, Stopping, 0)
			s.release(3, time.Second)
			s.service(gateway, 3).Condition = Mute
		}},
		{"a host reboots", "well (host-restarts)", func(s sample) {
			s.lose(3, Stopped, time.Minute)
			s.takeOver(3)
		}},
		{"a host reboots with another address", "degraded host-address-gone", func(s sample) {
			s.lose(3, Stopped, time.Minute)
			s.takeOver(3)
			s.Host(3).AddressGone = true
		}},
		{"the clone of a host has another address", "well", func(s sample) { s.Host(3).AddressGone = true }},
		{"the last step of a move", "down move-unfinished", func(s sample) {
			// The ids of the three hosts begin at 1, and the indexes of their replicas at 0.
			for host := range cluster.HostID(3) {
				s.lose(host+1, Stopped, time.Hour)
				s.Replicas[host].NoAnswer = nil
			}
			s.Move = Move{To: "/mnt/new", Stopped: true}
		}},
		{"a drained host reboots", "well (host-restarts)", func(s sample) {
			s.lose(3, Stopped, time.Minute)
			s.takeOver(3)
			s.Host(3).Spare = true
		}},
		{"the host of the only replica reboots", "well (host-restarts)", func(s sample) {
			s.lose(3, Stopped, time.Minute)
			s.takeOver(3)
			s.Replicas = s.Replicas[2:]
		}},
		{"the host of the only gateway reboots", "down gateway-unavailable (host-restarts)", func(s sample) {
			s.lose(3, Stopped, time.Minute)
			s.takeOver(3)
			s.Services = append(s.servers(), s.service(gateway, 3))
		}},
		{"nobody takes the servers of a host that reboots", "down servers-unavailable (host-restarts)", func(s sample) {
			s.lose(3, Stopped, time.Minute)
			s.release(3, time.Minute)
		}},
		{"a reboot takes too long", "degraded host-stopped", func(s sample) {
			s.lose(3, Stopped, RestartLimit)
			s.takeOver(3)
		}},
		{"all hosts are stopped", "down host-stopped host-stopped host-stopped quorum-lost", func(s sample) {
			for _, h := range s.Hosts {
				s.lose(h.ID, Stopped, time.Second)
				s.release(h.ID, time.Second)
			}
		}},
		{"a host has just started", "well (gateway-starts)", func(s sample) {
			s.process(3).Agent.Uptime = time.Second
			s.service(gateway, 3).Condition = Absent
		}},
		{"its gateway does not start", "degraded gateway-unavailable", func(s sample) {
			s.service(gateway, 3).Condition = Absent
		}},

		// Cases in which one cause must give exactly one problem.
		{"a host is lost", "down host-silent", func(s sample) { s.lose(3, Silent, time.Minute) }},
		{"others run its servers", "degraded host-silent", func(s sample) {
			s.lose(3, Silent, time.Minute)
			s.takeOver(3)
		}},
		{"a host has just died", "unknown host-no-answer", func(s sample) {
			s.lose(3, Running, time.Second)
			s.set(3, Mute)
			s.Host(3).NoAnswer = errFails
			s.process(1).Gateway.Await(s.service(ns, 3).ID)
		}},
		{"a server hangs", "unknown service-no-answer", func(s sample) {
			s.service(ns, 3).Condition = Mute
			s.process(1).Gateway.Await(s.service(ns, 3).ID)
		}},
		{"a link breaks under load", "degraded link-broken", func(s sample) {
			s.breakLink(2, 3)
			s.process(2).Gateway.Await(s.service(ns, 3).ID)
			s.failJob(2, worker.Status{Name: DownloadReportsJob})
		}},
		{"the status is asked at one end of that link", "degraded link-broken", func(s sample) {
			s.breakLink(2, 3)
			s.set(3, Mute)
			s.Host(3).NoAnswer = errFails
			s.Replicas[2].NoAnswer = errFails
		}},
		{"requests wait without a known reason", "unknown requests-held", func(s sample) {
			s.process(2).Gateway.Await(s.service(ns, 3).ID)
		}},
		{"two replicas end", "degraded quorum-lost", func(s sample) {
			s.Replicas[0].NoAnswer = errFails
			s.Replicas[1].NoAnswer = errFails
		}},
		{"the storage is full for all", "down storage-full", func(s sample) {
			s.Space = Space{Free: 5, Size: 100}
			s.process(1).Stores = []Store{{Full: true}}
			s.process(2).Stores = []Store{{Full: true}}
		}},
		{"all mounts hide overwrites", "degraded mount-hides-overwrites", func(s sample) {
			s.process(1).Agent.HidesOverwrites = true
			s.process(2).Agent.HidesOverwrites = true
		}},

		// Cases about background jobs.
		{"a destination fails", "degraded replication-fails", func(s sample) {
			s.failJob(1, worker.Status{Name: ReplicationJob, Cause: worker.CauseDestination})
			s.failJob(2, worker.Status{Name: ReplicationJob, Cause: worker.CauseDestination})
		}},
		{"replication has missed a name server", "well", func(s sample) {
			s.failJob(1, worker.Status{Name: ReplicationJob, Cause: worker.CauseUnavailable, FailuresInARow: 2})
		}},
		{"replication can't read its queue", "degraded job-fails", func(s sample) {
			s.failJob(1, worker.Status{Name: ReplicationJob})
		}},
		{"a customer's bucket refuses copies", "well", func(s sample) {
			s.failJob(1, worker.Status{Name: ReplicationJob, Cause: worker.CauseCustomer})
		}},
		{"a round has met a handover", "well", func(s sample) {
			s.failJob(1, worker.Status{Name: "garbage", Cause: worker.CauseUnavailable, FailuresInARow: 1})
		}},
		{"the next round fails too", "degraded job-fails", func(s sample) {
			s.failJob(1, worker.Status{Name: "garbage", Cause: worker.CauseUnavailable, FailuresInARow: 2})
		}},

		// Cases about settings.
		{"a host differs twice", "degraded settings-differ", func(s sample) { s.differ("profile", "region") }},
		{"a change waits for a restart", "well (settings-wait)", func(s sample) {
			s.Settings = Settings{Waiting: []cluster.HostID{2, 3}, Changed: []string{"metrics"}}
		}},

		// Cases about maintenance.
		{"maintenance is announced", "well (host-maintenance)", func(s sample) { s.maintain(3) }},
		{"the host is switched off", "well (host-silent)", func(s sample) {
			s.maintain(3)
			s.lose(3, Silent, time.Hour)
			s.takeOver(3)
		}},
		{"its maintenance has ended", "degraded host-silent", func(s sample) {
			s.Maintenance[3] = now
			s.lose(3, Silent, time.Hour)
			s.takeOver(3)
		}},
		{"clients miss its servers", "down host-silent (host-maintenance)", func(s sample) {
			s.maintain(3)
			s.lose(3, Silent, time.Minute)
		}},
		{"its servers may be away", "unknown host-no-answer (host-maintenance)", func(s sample) {
			s.maintain(3)
			s.set(3, Mute)
			s.Host(3).NoAnswer = errFails
		}},
		{"it has no servers, and does not answer", "well (host-no-answer)", func(s sample) {
			s.maintain(3)
			s.takeOver(3)
			s.set(3, Mute)
			s.Host(3).NoAnswer = errFails
		}},
		{"another host is lost too", "degraded host-silent quorum-lost (host-stopped)", func(s sample) {
			s.maintain(3)
			s.lose(3, Stopped, time.Hour)
			s.takeOver(3)
			s.lose(2, Silent, time.Hour)
			s.takeOver(2)
		}},
	} {
		s := newSample()
		tc.change(s)
		v := Judge(*s.Facts)
		got := []string{StateOf(v.Problems)}
		for _, p := range v.Problems {
			got = append(got, string(p.ID))
		}
		for _, n := range v.Notes {
			got = append(got, "("+string(n.ID)+")")
		}
		if strings.Join(got, " ") != tc.want {
			t.Errorf("%s: got %v, want %s: %+v", tc.name, got, tc.want, v)
		}
	}
}

// TestAdviceQuotes checks that advice quotes names that a shell would execute. A name that contains
// the words of an ostor command must not be rewritten like a command.
func TestAdviceQuotes(t *testing.T) {
	t.Parallel()
	s := newSample()
	s.Env = Environment{Supervisor: Kubernetes, Dir: "/my store", Spell: func(c string) string { return "/opt/" + c }}
	s.Names[2] = "ostor ctl DIR"
	s.Names[3] = "rack1;node(2)"
	s.lose(2, Stopped, time.Second)
	s.lose(3, Silent, time.Minute)
	s.Alarms = []Alarm{{Host: 1, Target: "$(reboot)"}}
	said := fmt.Sprint(Judge(*s.Facts))
	for _, command := range []string{
		"/opt/ostor cluster remove 'rack1;node(2)'",
		"kubectl delete pod 'rack1;node(2)',",
		"/opt/ostor cluster maintenance 'ostor ctl DIR' --for 2h",
		"/opt/ostor admin test-target '/my store' --name '$(reboot)'",
	} {
		if !strings.Contains(said, command) {
			t.Errorf("no advice has %s: %s", command, said)
		}
	}
}

// TestExcusedHosts checks that the verdict lists a host in maintenance and a restarting host as
// excused. Only the latter does not count as working.
func TestExcusedHosts(t *testing.T) {
	t.Parallel()
	s := newSample()
	s.maintain(2)
	s.lose(3, Stopped, time.Second)
	v := Judge(*s.Facts)
	want := []Excuse{{2, "host2", "host-maintenance"}, {3, "host3", "host-restarts"}}
	if !slices.Equal(v.Excused, want) || v.Hosts != (Count{Well: 2, All: 3}) {
		t.Errorf("got %+v, want %v", v, want)
	}
}

// TestCertificateWarning checks how long before their expiry certificates of several lifetimes
// become a problem: 14 days before, but not before the last third of the lifetime.
func TestCertificateWarning(t *testing.T) {
	t.Parallel()
	const secondsPerDay = 86400
	after := func(t time.Time, days float64) time.Time { return time.Unix(t.Unix()+int64(days*secondsPerDay), 0) }
	for _, tc := range []struct {
		// These times are in days. The lifetime 0 stands for an earlier release, which reports
		// none.
		lifetime, left float64
		problems       int
	}{{6, 6, 0}, {6, 2.1, 0}, {6, 1.9, 1}, {6, -1, 1}, {90, 15, 0}, {90, 13, 1}, {3e6, 13, 1}, {0, 15, 0}, {0, 13, 1}} {
		c := Certificate{End: after(now, tc.left)}
		if tc.lifetime > 0 {
			c.Start = after(c.End, -tc.lifetime)
		}
		s := newSample()
		s.process(1).Certificates = []Certificate{c}
		if got := Judge(*s.Facts).Problems; len(got) != tc.problems {
			t.Errorf("%+v: %v", tc, got)
		}
	}
}
