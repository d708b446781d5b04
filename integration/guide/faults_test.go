//go:build linux

package guide

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/workload"
	"ostor/internal/testkit/testseed"
)

// trial is a site whose two gateways have the clients of package workload.
type trial struct {
	*site
	user     string
	gateways int // of the cluster, also those without clients
	load     *workload.Workload
	table    []string
}

// trialHold is the setting hold-for. On a busy machine a takeover can outlast the default, so only
// the table says whether that was enough.
const trialHold = 3 * time.Minute

// newTrial makes a cluster as the manual says. Its clients run on the last host.
func newTrial(t *testing.T, hostCount int) *trial {
	t.Helper()
	s := newSite(t, hostCount)
	for _, h := range s.hosts {
		h.run(fmt.Sprintf("mkdir /etc/ostor/conf.d && echo 'hold-for: %v' >/etc/ostor/conf.d/hold.yaml", trialHold))
	}
	return s.trial(s.follow(), 2, s.hosts[hostCount-1])
}

// trial puts the clients of a user on one host of a running cluster. The test ends with a table
// of its faults.
func (s *site) trial(user string, gateways int, clients *host) *trial {
	t := s.t
	t.Helper()
	tr := &trial{site: s, user: user, gateways: gateways, table: []string{workload.Header}}
	t.Cleanup(func() { t.Log("\n" + strings.Join(tr.table, "\n")) })
	var err error
	tr.load, err = workload.New(t.Context(), workload.Options{
		Endpoints: []string{"http://10.0.0.1:9000", "http://10.0.0.2:9000"},
		Keys:      harness.UserIn(t, tr.user).Keys, Dial: clients.dial, Seed: testseed.New(t),
		Sharers: 5, Transfers: 3, Rest: 400 * time.Millisecond})
	tr.must(err)
	return tr
}

// under causes a fault under load. Only the gateway of the victim, which may be nil, may fail
// requests.
func (tr *trial) under(fault string, victim *host, cause func()) {
	tr.t.Helper()
	var doomed []int
	if victim != nil {
		fault, doomed = fmt.Sprintf("host %d %s", victim.number, fault), []int{victim.number - 1}
	}
	run := tr.load.Start(tr.t.Context(), fault, doomed...)
	cause()
	report := run.Stop()
	tr.t.Log(report)
	tr.table = append(tr.table, report.String())
	if err := report.Err(); err != nil {
		tr.t.Error(err)
		tr.logOutlooks()
	}
}

// logOutlooks shows when the gateways have stopped holding requests, and why.
func (tr *trial) logOutlooks() {
	tr.t.Helper()
	for _, h := range tr.hosts {
		lines, _ := h.try("grep -E 'this gateway|stands still' /var/lib/ostor/ostor-agentd.service.log")
		tr.t.Logf("the log of %s:\n%s", h.name(), lines)
	}
}

// lose causes a fault under load that costs a host its services.
func (tr *trial) lose(fault string, h *host, cause func()) {
	tr.t.Helper()
	other := tr.hosts[h.number%3]
	tr.under(fault, h, func() {
		if h.services(other) == 0 {
			tr.t.Errorf("host %d has no services to lose", h.number)
		}
		cause()
		harness.Within(hang).Every(time.Second).Until(tr.t, "the takeover",
			func() bool { return h.services(other) == 0 })
		tr.awaitServices(other, 9, "OS", "NS")
	})
}

// regain repairs a host under load.
func (tr *trial) regain(h *host, repair func()) {
	tr.t.Helper()
	tr.under("is back", h, func() {
		repair()
		tr.awaitHost(h)
	})
}

// awaitHost waits until all services are active, and the gateway of a host is ready.
func (tr *trial) awaitHost(h *host) {
	tr.t.Helper()
	tr.awaitAllServices(h)
	if h.number <= 2 {
		h.awaitReady(http.StatusOK)
	}
}

// awaitBalance waits until each of three hosts has its share, so that no service moves.
func (tr *trial) awaitBalance() {
	tr.t.Helper()
	harness.Within(hang).Every(time.Second).Until(tr.t, "three services on each host", func() bool {
		return !slices.ContainsFunc(tr.hosts[:3], func(h *host) bool { return h.services(h) != 3 })
	})
	tr.awaitAllServices(tr.hosts[0])
}

// awaitAllServices waits until a host sees the nine servers and each gateway active.
func (tr *trial) awaitAllServices(h *host) {
	tr.t.Helper()
	tr.awaitServices(h, 9+tr.gateways, "OS", "NS", "S3GW")
}

// checkCutOff checks that the gateway of a host sends load balancers and clients elsewhere. The
// listings of all buckets need all name servers. They may succeed for some time, but must not be
// held.
func (tr *trial) checkCutOff(h *host) {
	tr.t.Helper()
	h.awaitReady(http.StatusServiceUnavailable)
	tries := 0
	harness.Within(hang).Every(time.Second/4).Until(tr.t, "a 503 from the gateway that is cut off", func() bool {
		tries++
		ctx, cancel := context.WithTimeout(tr.t.Context(), trialHold/2)
		defer cancel()
		begin := time.Now()
		_, err := tr.client(tr.user, h.number).ListObjectsV2(ctx,
			&awss3.ListObjectsV2Input{Bucket: &workload.Buckets[tries%len(workload.Buckets)]},
			harness.NoRetries, harness.Over(&http.Transport{DialContext: h.dial, DisableKeepAlives: true}, 0))
		if err == nil {
			return false
		}
		if harness.Status(err) != http.StatusServiceUnavailable {
			tr.t.Errorf("the gateway of host %d is cut off: got %v, want 503", h.number, err)
		}
		tr.t.Logf("the gateway of host %d is cut off, and answers after %.1f s", h.number, time.Since(begin).Seconds())
		return true
	})
}

// ctl causes a fault in the simulated file system.
func (s *site) ctl(command string) {
	s.t.Helper()
	args := append([]string{"ctl", "--control", s.path("control")}, strings.Fields(command)...)
	harness.Run(s.t, exec.Command(filepath.Join(s.bin, "ostor-fuse"), args...))
}

// cut takes the power of a host away: its processes, its network, and what it has not synced.
func (h *host) cut() {
	h.site.ctl(fmt.Sprintf("power --host %d --keep some --seed 7", h.number-1))
	h.site.must(h.site.command(h.site.bridge, fmt.Sprintf("ip link set h%d down", h.number)))
	h.run("kill -9 -1")
}

func (h *host) boot() {
	h.site.ctl(fmt.Sprintf("boot --host %d", h.number-1))
	h.site.must(h.site.command(h.site.bridge, fmt.Sprintf("ip link set h%d up", h.number)))
	h.run("systemctl start ostor-cfgd.service; systemctl start ostor-agentd.service")
}

// freeze stops the processes of a host and its mount.
func (h *host) freeze() {
	h.run("kill -STOP -1")
	h.site.ctl(fmt.Sprintf("freeze --host %d --drop-locks", h.number-1))
}

func (h *host) thaw() {
	h.site.ctl(fmt.Sprintf("heal --host %d", h.number-1))
	h.run("kill -CONT -1")
}

// awaitReady waits until the gateway of the host gives a load balancer this answer.
func (h *host) awaitReady(want int) {
	h.site.t.Helper()
	c := http.Client{Transport: &http.Transport{DialContext: h.dial}, Timeout: 5 * time.Second}
	defer c.CloseIdleConnections()
	harness.Within(2*time.Minute).For(h.site.t, fmt.Sprint("the readiness of host ", h.number), func() error {
		resp, err := c.Get(fmt.Sprintf("http://10.0.0.%d:9000/-/ready", h.number))
		if err != nil {
			return err
		}
		if _ = resp.Body.Close(); resp.StatusCode != want {
			return fmt.Errorf("got %s, want %d", resp.Status, want)
		}
		return nil
	})
}

// slow skips a test that takes minutes, unless make e2e runs it.
func slow(t *testing.T) {
	t.Helper()
	if os.Getenv("OSTOR_E2E") == "" {
		t.Skip("takes minutes: set OSTOR_E2E=1")
	}
}

// TestFaults kills services, stalls the file system, loses a mount and hosts, upgrades all hosts,
// stops replicas of the configuration, and adds and drains a host. Clients that repeat no request
// get no error from a gateway that survives.
func TestFaults(t *testing.T) {
	slow(t)
	t.Parallel()
	tr := newTrial(t, 4)
	one, two, three := tr.hosts[0], tr.hosts[1], tr.hosts[2]
	tr.awaitBalance()
	tr.under("three services are killed", nil, func() {
		one.run("kill -9 $(pgrep '^ostor-(ns|os)$')")
		one.await("[ $(pgrep -c -r D,R,S '^ostor-(ns|os)$') = 3 ]")
		tr.awaitServices(one, 11, "OS", "NS", "S3GW")
	})
	tr.stall()

	tr.lose("has a hung mount", one, func() {
		tr.ctl("freeze --host 0")
		tr.checkCutOff(one)
	})
	tr.regain(one, func() { tr.ctl("heal --host 0") })
	tr.lose("loses its power", two, two.cut)
	tr.regain(two, two.boot)
	tr.lose("is frozen", three, three.freeze)
	tr.regain(three, three.thaw)
	tr.lose("loses its power", one, one.cut)
	tr.regain(one, one.boot)

	for _, h := range []*host{two, three, one} { // the first host has no services yet
		tr.under("restarts for an upgrade", h, func() {
			h.run("for u in ostor-cfgd ostor-agentd; do systemctl stop $u.service; systemctl start $u.service; done")
			tr.awaitHost(h)
		})
	}
	tr.under("each configuration replica stops", nil, func() {
		for _, h := range tr.hosts[:3] {
			h.run("systemctl stop ostor-cfgd.service")
			tr.hosts[h.number%3].run("ostor-ctl drain-host host1 && ostor-ctl undrain-host host1")
			h.run("systemctl start ostor-cfgd.service")
		}
	})
	tr.addHost()
	tr.must(tr.load.Check(t.Context(), 0, 1))
	one.checkUsage(tr.load.Gateway(0), workload.Bucket)
}

// stall stops the mounts of all hosts for 60 s. No process may end, and no service may be claimed.
func (tr *trial) stall() {
	tr.t.Helper()
	state := func() (all []string) {
		for _, h := range tr.hosts[:3] {
			all = append(all, h.run("pgrep -l -r D,R,S '^ostor-(ns|os|s3gw|agentd)$'"))
		}
		return append(all, tr.hosts[0].run(
			"for d in /mnt/cluster/ostor/services/*/gen; do ls $d/*.claim | tail -n 1; done"))
	}
	before := state()
	tr.under("all mounts stall for 60 s", nil, func() {
		tr.ctl("freeze --host all")
		time.Sleep(time.Minute)
		tr.ctl("heal --host all")
		time.Sleep(12 * time.Second) // agents suspect a host after 10 s
	})
	if after := state(); !slices.Equal(before, after) {
		tr.t.Errorf("the processes and claims were\n%s\nand are after the stall\n%s", before, after)
	}
}

// services returns how many name servers and object servers run on the host, as another one sees
// it.
func (h *host) services(seenBy *host) (n int) {
	h.site.t.Helper()
	id := strings.Fields(h.run("cat /var/lib/ostor/local/host-id"))[0]
	var status string
	harness.Within(hang).For(h.site.t, "the status of the agents", func() (err error) {
		status, err = seenBy.try("ostor-ctl agent-status") // it fails while the file system stalls
		return err
	})
	for line := range strings.Lines(status) {
		if strings.Contains(line, id) && (strings.HasPrefix(line, "NS") || strings.HasPrefix(line, "OS")) {
			n++
		}
	}
	return n
}

// addHost adds the fourth host, which gets its share of the services. Then it drains the second
// host, whose gateway goes on.
func (tr *trial) addHost() {
	tr.t.Helper()
	added, drained := tr.hosts[3], tr.hosts[1]
	await := func(what string, done func() bool) {
		tr.t.Helper()
		if !harness.Within(3 * time.Minute).Every(time.Second).Reached(done) {
			tr.t.Fatalf("not within 3 minutes: %s\n%s", what, added.run("ostor-ctl agent-status"))
		}
	}
	tr.under("a host is added", nil, func() {
		added.run("ostor-ctl add-host --hostname host4 --roles OBJ")
		added.run("systemctl start ostor-agentd.service")
		await("the new host has 2 of 9 services", func() bool { return added.services(drained) >= 2 })
	})
	tr.under("a host is drained", nil, func() {
		await("the host has services to give away", func() bool { return drained.services(added) > 0 })
		added.run("ostor-ctl drain-host host2")
		await("the drained host has none", func() bool { return drained.services(added) == 0 })
	})
}
