//go:build linux

package packages

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/workload"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

// TestChangesUnderLoad turns on backups and metrics, changes the profile, adds a host and reboots
// all hosts, while clients work. The operator must not need to edit a file, no client may get an
// error, and the status must never say DOWN.
func TestChangesUnderLoad(t *testing.T) {
	begin(t)
	s := newFleet(t, 3)
	one := s.hosts[0]
	k := parseKeys(t, one.Run(createCommand))
	s.hosts[1].Run(joinCommand)
	s.hosts[2].Run(joinCommand)
	one.awaitHosts("host1 up replica, host2 up replica, host3 up replica")
	one.s3(k).makeBucket("first")
	one.s3(k).put("first", "one")

	// The clients and Prometheus run on a machine of their own. It is added after the fourth host,
	// so that the hosts get the first four names and addresses.
	four := s.addHost()
	outside := &machine{s.rack.AddMachine(s.deb, "/usr/bin/prometheus", "/usr/bin/promtool"), t}
	o := workload.Options{Keys: harness.Keys{AccessKey: k.access, SecretKey: k.secret}, Dial: rig.DialerOf(outside.Pid),
		Seed: testseed.New(t), Sharers: 2, Transfers: 1, Rest: 400 * time.Millisecond}
	for _, h := range s.hosts[:3] {
		o.Endpoints = append(o.Endpoints, "http://"+h.Link.Address+":9000")
	}
	load, err := workload.New(t.Context(), o)
	must.Succeed(t, err)

	// under makes a change while the clients work, and while another host watches the status. Only
	// the gateway of the host that is rebooted may fail requests.
	under := func(what string, rebooted *machine, change func()) {
		// victim is the index of the gateway that may fail, or -1 if no gateway of the load is
		// rebooted.
		victim := slices.Index(s.hosts[:3], rebooted)
		ctx, cancel := context.WithCancel(t.Context())
		var watching sync.WaitGroup
		defer watching.Wait()
		defer cancel()
		run := load.Start(ctx, what, victim)
		// The host after the victim watches the status. Without a victim, that is the first host.
		watching.Go(func() { s.hosts[(victim+1)%3].watchStatus(ctx, what) })
		change()
		report := run.Stop()
		t.Logf("%s: %d requests, longest wait %v", what, report.Requests, report.Longest)
		must.Succeed(t, report.Err())
	}

	under("settings change", nil, func() {
		one.Run("install -d -o ostor /mnt/cluster/backup",
			"ostor config set backup-dir=/mnt/cluster/backup backup-every=1h metrics=9110 profile=safe")
		contains(t, one.Run("ostor cluster restart"), "Restarted 3 hosts.")
	})
	contains(t, one.Run("ostor audit"), "restart-host")

	// Start Prometheus with the packaged configuration, and with intervals of 2s. It is told only
	// the first host, and must find the others by itself.
	outside.Run(installDeb(t)[0], "cp /usr/share/ostor/monitoring/*.yml /", "echo any >/ostor-token",
		"sed -i 's/127.0.0.1:9110/"+one.Link.Address+":9110/; s/ 1[05]s$/ 2s/' /prometheus.yml",
		"systemd-run /prometheus --config.file /prometheus.yml --storage.tsdb.path /metrics")
	outside.awaitTargets(3, 3)

	// Leave out the large transfers in the following runs, because they cost most processor time.
	load.NoTransfers = true
	under("a host joins", nil, func() { four.Run(joinCommand) })
	outside.awaitTargets(4, 4)
	for i, h := range s.hosts {
		under(fmt.Sprint("host", i+1, " reboots"), h, func() {
			h.Reboot()
			h.Run("systemctl start ostor-agentd")
			h.s3(k).check("first", "one")
		})
	}

	// Check all that the clients have written, through each of their three gateways.
	must.Succeed(t, load.Check(t.Context(), 0, 1, 2))
	one.awaitHosts("host1 up replica, host2 up replica, host3 up replica, host4 up")
	one.Run("ostor status | grep '^last backup .* ago'")
	// The settings file of each host must still be as the package has installed it. The name of the
	// host's sign of life must show the lease unit of the profile "safe", which is 5 s.
	for _, h := range s.hosts {
		h.Run("cmp "+settings+" /usr/share/ostor/ostor.yaml",
			"ls "+sharedStore+"/control/alive/$(cat /var/lib/ostor/local/host-id).0005000000.unit")
	}
	four.PowerOff()
	outside.awaitTargets(3, 4)
}

// watchStatus fails the test if the status says DOWN before ctx ends.
func (m *machine) watchStatus(ctx context.Context, during string) {
	for ctx.Err() == nil {
		if out, _ := m.Try("ostor status; sleep 0.5"); strings.Contains(out, "DOWN") {
			m.t.Errorf("while %s:\n%s", during, out)
			return
		}
	}
}

// awaitTargets waits until the Prometheus on this machine has the given numbers of targets. The
// argument "all" counts all targets, and "up" counts those that answer.
func (m *machine) awaitTargets(up, all int) {
	m.t.Helper()
	await(m.t, "the targets of Prometheus", func() (string, bool) {
		// promtool prints a line for each target, with "=> 1" if it answers and "=> 0" if not.
		out, _ := m.Try("/promtool query instant http://127.0.0.1:9090 up")
		return out, strings.Count(out, "=> 1 ") == up && strings.Count(out, "=> ") == all
	})
}

// TestFailedRestarts checks what ostor cluster restart and systemctl report when a host cannot
// start, for several causes.
func TestFailedRestarts(t *testing.T) {
	begin(t)
	s := newFleet(t, 2)
	one, two := s.hosts[0], s.hosts[1]
	for _, h := range s.hosts {
		h.Append(settings, "profile: fast")
	}
	k := parseKeys(t, one.Run(createCommand))
	two.Run(joinCommand)
	one.s3(k).makeBucket("first")
	one.s3(k).put("first", "one")

	// The command checks the settings first, and finds a mistake before any host restarts.
	two.Append(settings, "cache: much")
	one.Refuses("ostor cluster restart", `host2: cache in `+settings)
	one.WantUnit("ostor-agentd", "NRestarts=0")

	// With --skip-check, the command reports the error of the restarted agent, and leaves the other
	// hosts alone.
	one.Refuses("ostor cluster restart --skip-check host2 host1", `cannot start: cache in `+settings)
	one.Refuses("ostor cluster restart", "host2 does not serve")
	one.WantUnit("ostor-agentd", "NRestarts=0")
	two.Run("sed -i /much/d "+settings, "systemctl restart ostor-agentd")
	two.WantUnit("ostor-agentd", "StatusText=serving")

	// Give the console the port 2531, which the configuration service already uses. systemctl
	// reports a failure, but the agent keeps running.
	const inUse = "address already in use"
	two.Append(settings, "console: 10.0.0.2:2531")
	one.Refuses("ostor cluster restart", inUse)
	one.Refuses("ostor cluster restart --skip-check host2", inUse)
	two.Refuses("systemctl restart ostor-agentd", "failed")
	two.AwaitUnit("ostor-agentd", "ActiveState=active")
	contains(t, two.Property("ostor-agentd", "StatusText"), inUse)
	two.Run("sed -i /2531/d " + settings)
	contains(t, one.Run("ostor cluster restart"), "[1/2] host2: serves again")

	// The second host dies while it runs all servers. When the first host starts, systemctl must
	// wait until it has taken them over.
	one.Run("systemctl stop ostor-agentd")
	two.Run("systemctl restart ostor-agentd")
	two.CutPower()
	one.Run("systemctl start ostor-agentd")
	if table := one.Run("ostor ctl agent-status"); strings.Contains(table, "STARTING") {
		t.Errorf("systemctl has returned before the takeover:\n%s", table)
	}
	one.s3(k).check("first", "one")
}
