//go:build linux

package guide

import (
	"bytes"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/promise"
)

// clusterFault is a row of a table in docs/reference/status.md, with the way to cause it and to end
// it. Host 1 looks at the cluster.
type clusterFault struct {
	promise.Row
	cause  func(c *watched)
	follow func(c *watched, a promise.Advice)
}

// watched is the cluster of the manual, with a console and metrics.
type watched struct {
	*site
	*promise.Watch
	one, two, three *host
	operator        string // what create-user has printed
	endDownload     func() error
}

func degraded(fault, says string, seconds time.Duration, alert string) promise.Row {
	return promise.Row{Fault: fault, State: promise.Degraded, Says: says, Within: seconds * time.Second, Alert: alert}
}

var clusterFaults = []clusterFault{
	{
		Row: degraded("a replica of the configuration ends", "the replica of the configuration on host3", 30,
			"OstorDegraded"),
		cause:  func(c *watched) { c.three.run("systemctl stop ostor-cfgd.service") },
		follow: func(c *watched, a promise.Advice) { c.three.run(a.Command("systemctl")) },
	},
	{
		Row: degraded("the configuration loses its quorum", "the configuration can't be changed", 30, "OstorDegraded"),
		cause: func(c *watched) {
			c.two.run("systemctl stop ostor-cfgd.service")
			c.three.run("systemctl stop ostor-cfgd.service")
		},
		follow: func(c *watched, a promise.Advice) {
			a.Says("start ostor-cfgd again")
			c.must(c.write())
			c.two.run("systemctl start ostor-cfgd.service")
			c.three.run("systemctl start ostor-cfgd.service")
		},
	},
	{
		Row:    promise.Mended("a server crashes", ""),
		cause:  func(c *watched) { c.signalServer("KILL") },
		follow: (*watched).serves,
	},
	{
		Row:    promise.Mended("a server is frozen", "OstorServiceHangs"),
		cause:  func(c *watched) { c.signalServer("STOP") },
		follow: (*watched).serves,
	},
	{
		Row:    promise.Mended("a gateway is frozen", "OstorServiceHangs"),
		cause:  func(c *watched) { c.signal(c.two, "STOP", c.two.run("pgrep -x -r D,R,S ostor-s3gw")) },
		follow: (*watched).serves,
	},
	{
		Row:    promise.Mended("a sync fails once", ""),
		cause:  (*watched).failSync,
		follow: (*watched).serves,
	},
	{
		Row:   degraded("the link between two hosts breaks", "can't reach host", 90, "OstorDegraded"),
		cause: func(c *watched) { c.two.run("ip route add blackhole 10.0.0.3") },
		follow: func(c *watched, a promise.Advice) {
			a.Says("check the network and the firewall between them")
			c.two.run("ip route del blackhole 10.0.0.3")
		},
	},
	{
		Row:    degraded("an agent is stopped", "the agent of host host3 does not run", 60, "OstorHostDown"),
		cause:  func(c *watched) { c.three.run("systemctl stop ostor-agentd.service") },
		follow: func(c *watched, a promise.Advice) { c.three.run(a.Command("systemctl")) },
	},
	{
		Row: degraded("a gateway can't start", "can't serve on host host2", 60, "OstorGatewayDown"),
		cause: func(c *watched) {
			c.two.run("chmod 0 /var/lib/ostor/logs; pkill -9 -x ostor-s3gw") // the host has its own processes
		},
		follow: func(c *watched, a promise.Advice) {
			a.Says("journalctl -u ostor-agentd")
			c.two.run("chmod 777 /var/lib/ostor/logs")
		},
	},
	{
		Row:    degraded("a gateway can't report its downloads", "downloads are not protected", 30, "OstorDegraded"),
		cause:  (*watched).blockReports,
		follow: func(c *watched, a promise.Advice) { a.Says("all TCP ports must be open"); c.unblockReports() },
	},
	{
		Row: promise.Row{Fault: "the file system stalls on all hosts", State: promise.Unknown,
			Says: "does the mount hang?", Within: 30 * time.Second, Alert: "OstorMountHangs", NoConsole: true},
		cause:  func(c *watched) { c.ctl("freeze --host all") },
		follow: func(c *watched, a promise.Advice) { a.Says("mount"); c.ctl("heal --host all") },
	},
	{
		Row:   degraded("a host loses its network", "host host3 is cut off from the network", 90, "OstorHostCutOff"),
		cause: func(c *watched) { c.must(c.command(c.bridge, "ip link set h3 down")); c.notWell() },
		follow: func(c *watched, a promise.Advice) {
			a.Says("repair its network")
			c.must(c.command(c.bridge, "ip link set h3 up"))
		},
	},
	{
		Row:   degraded("a host's mount hangs", "host host3 sends no heartbeats", 90, "OstorMountHangs"),
		cause: func(c *watched) { c.ctl("freeze --host 2") },
		follow: func(c *watched, a promise.Advice) {
			a.Says("mounts the storage")
			c.ctl("heal --host 2")
			c.three.run(a.Command("systemctl"))
		},
	},
	{
		Row:   degraded("a host is frozen", "host host3 sends no heartbeats", 90, "OstorHostDown"),
		cause: func(c *watched) { c.three.freeze(); c.notWell() },
		follow: func(c *watched, a promise.Advice) {
			a.Says("check that the host runs")
			c.three.thaw()
			c.three.run(a.Command("systemctl"))
		},
	},
	{
		Row:    degraded("a host loses power, and boots again", "host host3 sends no heartbeats", 90, "OstorHostDown"),
		cause:  func(c *watched) { c.three.cut(); c.notWell() },
		follow: func(c *watched, a promise.Advice) { a.Says("check that the host runs"); c.three.boot() },
	},
	{
		Row:   degraded("a host is lost for good", "host host3 sends no heartbeats", 90, "OstorHostDown"),
		cause: func(c *watched) { c.three.cut(); c.notWell() },
		follow: func(c *watched, a promise.Advice) {
			c.one.run(a.Command("cluster remove"))
			delete(c.Targets, "host3")
		},
	},
}

// TestPromise causes the faults of a cluster one after the other. ostor status, the console and an
// alert must report each in time, and the printed advice must make all well again.
func TestPromise(t *testing.T) {
	slow(t)
	t.Parallel()
	if !has(t, "promtool", "prometheus") {
		t.Skip("needs promtool")
	}
	c := newWatched(t)
	c.Well()
	if out, _ := c.Status(); !strings.Contains(out, " on all 3 hosts") {
		t.Errorf("the status does not say that the hosts have one version:\n%s", out)
	}
	t.Log(c.one.run("ostor status; ostor ctl agent-status --wide"))
	for _, f := range clusterFaults {
		chosen := false // the faults share the cluster, so a subtest only lets -run choose among them
		if t.Run(f.Fault, func(*testing.T) { chosen = true }); !chosen {
			continue
		}
		begin := time.Now()
		f.cause(c)
		advice := c.Notice(f.Row)
		t.Logf("%s: reported after %.0f s: %s", f.Fault, time.Since(begin).Seconds(), advice.Text)
		f.follow(c, advice)
		c.Well(f.Alert)
	}
}

// TestManualFaults checks that the manual lists the faults of TestPromise.
func TestManualFaults(t *testing.T) {
	t.Parallel()
	var rows []promise.Row
	for _, f := range clusterFaults {
		rows = append(rows, f.Row)
	}
	promise.Table(t, "cluster-faults", rows)
}

func newWatched(t *testing.T) *watched {
	s := newSite(t, 3)
	c := &watched{site: s, one: s.hosts[0], two: s.hosts[1], three: s.hosts[2]}
	c.Watch = &promise.Watch{T: t, Transport: &http.Transport{DialContext: c.one.dial, DisableKeepAlives: true},
		Targets: map[string]func() (string, error){},
		Status: func() (string, int) {
			out, code, _ := strings.Cut(c.one.run("ostor status 2>&1 && echo exit=0 || echo exit=$?"), "exit=")
			n, err := strconv.Atoi(strings.TrimSpace(code))
			s.must(err)
			return out, n
		},
		Console: func() (string, harness.Keys) { return "http://127.0.0.1:9001", harness.UserIn(t, c.operator).Keys }}
	for _, h := range s.hosts {
		h.run(`mkdir -m 777 /etc/ostor/conf.d /var/lib/ostor/logs; printf '%s\n' 'profile: fast' \
			'metrics: 127.0.0.1:9100' 'console: 127.0.0.1:9001' 'access-log: /var/lib/ostor/logs/access' \
			>/etc/ostor/conf.d/watch.yaml; chmod 755 /etc/ostor/conf.d`)
		c.Targets[fmt.Sprint("host", h.number)] = func() (string, error) {
			r, err := harness.Request{Method: http.MethodGet, URL: "http://127.0.0.1:9100/metrics"}.Send(t.Context(),
				&http.Transport{DialContext: h.dial, DisableKeepAlives: true, ResponseHeaderTimeout: 10 * time.Second})
			return r.Body, err
		}
	}
	s.follow()
	c.operator = c.one.run("ostor admin create-user -S -e operator@example.com")
	return c
}

// notWell checks that not even the first status after a fault says that all is well.
func (c *watched) notWell() {
	c.t.Helper()
	if out, code := c.Status(); code == 0 || strings.Contains(out, "3 of 3 work\nname") {
		c.t.Errorf("right after the fault, the exit code is %d:\n%s", code, out)
	}
}

// write uploads an object through host 2.
func (c *watched) write() error {
	bucket, key, client := "written", "object", c.client(c.operator, 2)
	_, err := client.CreateBucket(c.t.Context(), &awss3.CreateBucketInput{Bucket: &bucket})
	if err != nil && !strings.Contains(err.Error(), "BucketAlreadyOwnedByYou") {
		return err
	}
	_, err = client.PutObject(c.t.Context(),
		&awss3.PutObjectInput{Bucket: &bucket, Key: &key, Body: bytes.NewReader(make([]byte, 8<<10))})
	return err
}

// serves follows a fault that has no advice.
func (c *watched) serves(promise.Advice) { c.must(c.write()) }

// servers returns the process ids of the name servers and object servers of a host.
func (h *host) servers() []string {
	return strings.Fields(h.run("pgrep -r D,R,S '^ostor-(ns|os)$' || true"))
}

// signalServer is signal for one server. After earlier faults, not every host has one.
func (c *watched) signalServer(name string) {
	for _, h := range c.hosts {
		if pids := h.servers(); len(pids) > 0 {
			c.signal(h, name, pids[0])
			return
		}
	}
	c.t.Fatal("no server runs")
}

// signal kills or stops a process, and waits until it is gone. All is not well while it is stopped.
func (c *watched) signal(h *host, name, pid string) {
	pid = strings.TrimSpace(pid)
	h.run("kill -" + name + " " + pid)
	if out, code := c.Status(); code == 0 && strings.HasPrefix(h.run("ps -o stat= -p "+pid+" || true"), "T") {
		c.t.Errorf("a process is frozen, but the status is:\n%s", out)
	}
	h.await("! kill -0 " + pid)
}

// failSync lets the next sync of a log fail. Its server must end, and the client notices nothing.
func (c *watched) failSync() {
	servers := func() string { return fmt.Sprint(c.one.servers(), c.two.servers(), c.three.servers()) }
	before := servers()
	c.ctl("fail --host all --ops datasync --name log-* --count 1")
	c.must(c.write())
	harness.Within(time.Minute).Every(time.Second).Until(c.t, "the end of the server",
		func() bool { return servers() != before })
	c.ctl("clear --host all")
}

var nameServerPort = regexp.MustCompile(`(?m)^NS .*:(\d+)$`)

// blockReports begins a download through host 2, and closes the ports of all name servers for the
// gateway there. The client does not read, so the download lasts.
func (c *watched) blockReports() {
	// An agent would restart a name server that it can't reach, which then has a new and open port.
	c.one.run("ostor ctl drain-host host2")
	c.one.await("test $(ostor ctl agent-status | grep -c '^[NO]S .* ACTIVE .*10.0.0.[13]:') = 9")
	c.Well()
	bucket, key, client := "long", "download", c.client(c.operator, 2)
	_, err := client.CreateBucket(c.t.Context(), &awss3.CreateBucketInput{Bucket: &bucket})
	c.must(err)
	_, err = client.PutObject(c.t.Context(),
		&awss3.PutObjectInput{Bucket: &bucket, Key: &key, Body: bytes.NewReader(make([]byte, 32<<20))})
	c.must(err)
	got, err := client.GetObject(c.t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
	c.must(err)
	c.endDownload = got.Body.Close
	for _, m := range nameServerPort.FindAllStringSubmatch(c.one.run("ostor ctl agent-status"), -1) {
		c.two.run("ip rule add pref 50 ipproto tcp dport " + m[1] + " blackhole")
	}
	c.two.run("ip route flush cache")
}

func (c *watched) unblockReports() {
	c.one.await("{ ostor status || true; } | grep 'from deletion on host host2:'") // not the system's name
	c.two.run("while ip rule del pref 50 2>/dev/null; do :; done")
	c.must(c.endDownload())
	c.one.run("ostor ctl undrain-host host2")
}
