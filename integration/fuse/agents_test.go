//go:build linux

package fuse

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/fsbackend/fstest/fusesim"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// statusRow is a line of ostor-ctl agent-status --json.
type statusRow struct {
	Type   string   `json:"type"`
	ID     string   `json:"svc_id"`
	Status string   `json:"status"`
	Host   string   `json:"host_id"`
	Addrs  []string `json:"addrs"`
}

// agents is a site with an agent on each host. The agents run a name server, three object servers
// and three gateways.
type agents struct {
	*site
	procs    []*harness.Process // by host
	ids      []string           // by host
	gateways []string           // by host: endpoint
}

func newAgents(t testing.TB, mount ...string) *agents {
	t.Helper()
	a := &agents{site: newMounts(t, mount...), procs: make([]*harness.Process, 3), ids: make([]string, 3),
		gateways: make([]string, 3)}
	made := a.init(a.on(0, "--ns", "1", "--os", "3"))
	for h := range a.procs {
		a.up(h)
	}
	a.settle("begin", func(rows []statusRow) bool { return len(rows) == 7 })
	a.user(made.ID, 0)
	return a
}

// up starts the agent of a host.
func (a *agents) up(h int, more ...string) {
	a.t.Helper()
	p := a.start("ostor-agentd", a.on(h, append([]string{"--gateway", "127.0.0.1:0", "--garbage-delay", "1s"},
		more...)...)...)
	a.procs[h] = p
	a.t.Cleanup(func() { a.signal(h, syscall.SIGCONT) })
	a.await(p, time.Minute)
	id, err := os.ReadFile(filepath.Join(a.path(fmt.Sprint("local", h)), "host-id"))
	if err != nil {
		a.t.Fatal(err)
	}
	a.ids[h] = strings.TrimSpace(string(id))
}

// status returns the table of ostor-ctl agent-status on a healthy host.
func (a *agents) status(from int) (rows []statusRow) {
	a.t.Helper()
	if err := json.Unmarshal([]byte(a.run("ostor-ctl", "agent-status", a.on(from)[0], "--json")), &rows); err != nil {
		a.t.Fatal(err)
	}
	return rows
}

// settle waits until all services are active and ok returns true. It notes the addresses of the
// gateways.
func (a *agents) settle(when string, ok func(rows []statusRow) bool) {
	a.t.Helper()
	harness.Within(3*time.Minute).Every(500*time.Millisecond).For(a.t, "all services "+when, func() error {
		rows := a.status(0)
		if !ok(rows) || slices.ContainsFunc(rows, func(r statusRow) bool { return r.Status != "ACTIVE" }) {
			return fmt.Errorf("not everything is active: %+v", rows)
		}
		for _, r := range rows {
			if h := slices.Index(a.ids, r.Host); r.Type == "S3GW" {
				a.gateways[h] = r.Addrs[0]
			}
		}
		return nil
	})
}

// children returns the processes that the agent of a host has started.
func (a *agents) children(h int) []int { return harness.Children(a.procs[h].Pid()) }

// signal sends a signal to every process of a host. It stops the agent first, so that the agent
// starts nothing meanwhile.
func (a *agents) signal(h int, sig syscall.Signal) {
	p := a.procs[h]
	if sig != syscall.SIGCONT {
		p.Signal(syscall.SIGSTOP)
	}
	for _, pid := range a.children(h) {
		_ = syscall.Kill(pid, sig)
	}
	p.Signal(sig)
}

// again starts an agent on a host without one.
func again(a *agents, h int) { a.up(h) }

// faults are the ways to lose a host, and to repair it.
var faults = []struct {
	name string
	lose func(a *agents, h int)
	heal func(a *agents, h int)
}{
	{"kill", func(a *agents, h int) { a.signal(h, syscall.SIGKILL) }, again},
	{"freeze", func(a *agents, h int) {
		a.signal(h, syscall.SIGSTOP)
		a.do(fusesim.Request{Do: "freeze", Host: h, Locks: "drop"})
	}, func(a *agents, h int) {
		a.do(fusesim.Request{Do: "heal", Host: h})
		a.signal(h, syscall.SIGCONT)
	}},
	{"partition", func(a *agents, h int) { a.do(fusesim.Request{Do: "partition", Host: h}) },
		func(a *agents, h int) { a.do(fusesim.Request{Do: "heal", Host: h}) }},
	{"power cut", func(a *agents, h int) {
		a.do(fusesim.Request{Do: "power", Host: h, Keep: fusesim.KeepSome, Seed: seed})
		a.signal(h, syscall.SIGKILL)
	}, func(a *agents, h int) {
		a.do(fusesim.Request{Do: "boot", Host: h})
		a.up(h)
	}},
	{"clean stop", func(a *agents, h int) { a.stop(a.procs[h]) }, again},
}

// worstMount gives the mount all known weaknesses at the same time. A new owner must see overwrites
// of the old one before the wait of 9.4N ends. With one minute instead of 5 s, a takeover from a
// frozen host with open files lost users and objects.
var worstMount = []string{"--stale-overwrite", "5s", "--stale-rename", "5s", "--lost-append", "--local-locks",
	"--no-fallocate", "--no-punch-hole"}

// TestAgents loses one of three hosts under load. The other agents must notice it and take its
// services over, and the clients of their gateways get no error. By default one fault hits the host
// of the name server, and the seed chooses the fault and a good or weak mount. OSTOR_CRASH=long
// tries all faults, also on hosts without the name server.
func TestAgents(t *testing.T) {
	longtest.Only(t, "waits for leases")
	long := os.Getenv("OSTOR_CRASH") == "long"
	seed = testseed.New(t)
	for i, f := range faults {
		for _, names := range []bool{true, false} {
			if !long && (!names || i != int(seed%uint64(len(faults)))) {
				continue
			}
			var mount []string
			if worst := seed/uint64(len(faults))%2 == 1; worst != (long && !names) { // OSTOR_CRASH=long tries both
				mount = worstMount
			}
			t.Run(fmt.Sprintf("%s, name server on it %t, worst mount %t", f.name, names, mount != nil),
				func(t *testing.T) {
					if !long {
						t.Parallel()
					}
					a := newAgents(t, mount...)
					name := a.status(0)[6]
					victim := slices.Index(a.ids, name.Host)
					if !names {
						victim = (victim + 1) % 3
					}
					a.loseHost(f.name, victim, func() { f.lose(a, victim) }, func() { f.heal(a, victim) })
				})
		}
	}
}

// BenchmarkBoundHandover fails if the clean stop of an agent delays a request by more than 2 s.
func BenchmarkBoundHandover(b *testing.B) {
	seed = testseed.New(b)
	for b.Loop() {
		a := newAgents(b)
		victim := slices.Index(a.ids, a.status(0)[6].Host)
		longest := a.loseHost("clean stop", victim, func() { a.stop(a.procs[victim]) }, func() { a.up(victim) })
		b.ReportMetric(longest.Seconds(), "s/longest")
		if longest > 2*time.Second {
			b.Errorf("a client waited %v for a reply", longest)
		}
	}
}

// loseHost returns the longest time that a client of another host waited for a reply.
func (a *agents) loseHost(fault string, victim int, lose, heal func()) (longest time.Duration) {
	healthy := []int{(victim + 1) % 3, (victim + 2) % 3}
	w := a.workload(2, a.gateways...)
	longest = a.under(w, fault, func() {
		lose()
		a.settleElsewhere(victim, healthy[0])
	}, victim)
	harness.Must(a.t, w.Check(a.t.Context(), healthy...))
	a.under(w, fault+": the host is back", func() {
		heal()
		a.settle("after the host came back", func(rows []statusRow) bool { return len(rows) == 7 })
	}, victim)
	harness.Must(a.t, w.Check(a.t.Context(), healthy...))
	return longest
}

// settleElsewhere waits until every server is active on a host that was not lost.
func (a *agents) settleElsewhere(victim, from int) {
	a.t.Helper()
	left := func(r statusRow) bool { return r.Type != "S3GW" && (r.Host == a.ids[victim] || r.Status != "ACTIVE") }
	harness.Within(2*time.Minute).Every(500*time.Millisecond).For(a.t, "the takeover", func() error {
		if rows := a.status(from); slices.ContainsFunc(rows, left) {
			return fmt.Errorf("not everything was taken over: %+v", rows)
		}
		return nil
	})
}

// TestInitSurvivesPowerCut cuts the power directly after ostor init. The name of the directory was
// once not synced, and everything was lost (found by TestAgents -seed 7).
func TestInitSurvivesPowerCut(t *testing.T) {
	t.Parallel()
	s := newMounts(t)
	s.run("ostor", append([]string{"init"}, s.on(0, "--ns", "1", "--os", "2")...)...)
	s.do(fusesim.Request{Do: "power", Host: fusesim.AllHosts})
	s.do(fusesim.Request{Do: "boot", Host: fusesim.AllHosts})
	out := s.run("ostor-ctl", "agent-status", s.on(1)[0])
	if n := strings.Count(out, "STOPPED"); n != 3 {
		t.Errorf("after the power cut there are %d services, want 3:\n%s", n, out)
	}
}
