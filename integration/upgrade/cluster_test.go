//go:build linux

package upgrade

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestCluster upgrades a host whose agent runs each service in a process of its own. The release
// makes it with the configuration service, if it has one.
func TestCluster(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, because init-storage wants a mount point")
	}
	eachStop(t, func(s *store, stop syscall.Signal) {
		s.host = newCluster()
		s.fill(clusterFeatures, stop)
		if s.has("0.4.0") { // only calls between processes have tickets
			s.onCopy("receipts", s.settleTickets)
		}
		s.upgrade(stop)
	})
}

var clusters atomic.Int32

const (
	password = "password of the cluster\n"
	volume   = "0100000000000001"

	cfgPort, agentPort, gatewayPort, secondGatewayPort = ":23531", ":23530", ":23900", ":23901"
)

// cluster is one host with ostor-agentd.
type cluster struct {
	ip          string
	cfgd, agent *rig.Service
	// first runs the first round. An agent is slow to start, and with it lifecycle rules wait for
	// the clocks of other hosts.
	first serve
}

// newCluster gives each cluster its own loopback address, because the configuration has addresses.
func newCluster() *cluster {
	return &cluster{ip: fmt.Sprintf("127.%d.%d.%d", 100+clusters.Add(1)%100, os.Getpid()>>8&255, os.Getpid()&255)}
}

func (h *cluster) create(s *store) {
	if !s.has("0.2.0") {
		s.rig.Run("ostor", "init", s.mount(), "--ns", fmt.Sprint(nameServers))
		return
	}
	// Each program gets a mount point that only it sees, so no other cluster finds the storage.
	disk := s.path(s.folder, "disk")
	s.rig.Prepare = func(cmd *exec.Cmd) {
		const script = `mount --bind "$0" "$0" && exec "$@"`
		cmd.Args = with([]string{"unshare", "--mount", "sh", "-c", script, disk}, cmd.Args...)
		cmd.Path, cmd.Err = exec.LookPath("unshare")
	}
	must.Succeed(s.T, h.configure(s, "create"))
	h.cfgd = s.rig.Start("ostor-cfgd", s.path("configuration"))
	must.Succeed(s.T, h.configure(s, "init-storage", "-s", disk))
	must.Succeed(s.T, h.configure(s, "add-host", "-s", s.mount(), "--hostname", "one", "--roles", "OBJ",
		"-H", h.ip+agentPort))
	must.Succeed(s.T, h.configure(s, "add-vol", "-s", s.mount(), "--ns-count", fmt.Sprint(nameServers)))
	must.Succeed(s.T, h.configure(s, "set-storage-class", "-s", s.mount(), "-V", volume, "-C", "1",
		"--vstorage-attr", ""))
	must.Succeed(s.T, h.configure(s, "add-s3gw", "-a", h.ip+gatewayPort, "-V", volume))
	s.end(h.cfgd, syscall.SIGTERM)
}

// configure runs a command of the configuration service.
//
// The service ends a login that takes too long, and on a busy machine the key of the password can
// take that long. Then nothing has changed, so the command is repeated.
func (h *cluster) configure(s *store, args ...string) error {
	return wait.Retry(s.Context(), func() error {
		cmd := s.rig.Command("ostor-ctl", with(args, "-n", h.ip+cfgPort, "-r", s.path("configuration"))...)
		cmd.Stdin = strings.NewReader(password + password)
		_, err := harness.Output(cmd)
		if err != nil && loginEnded.MatchString(err.Error()) {
			return err
		}
		return harness.Final(err)
	})
}

var loginEnded = regexp.MustCompile(`log in to \S+: the configuration service at \S+ did not answer`)

func (h *cluster) start(s *store) {
	c := s.client("cluster")
	switch {
	case s.admin.id == "":
		h.first.start(s)
		s.admin = c.newUser("admin", "--system")
		return
	case s.has("0.2.0"):
		h.cfgd = s.rig.Start("ostor-cfgd", s.path("configuration"))
		h.agent = s.rig.Start("ostor-agentd")
	default:
		h.agent = s.rig.Start("ostor-agentd", s.mount(), "--gateway", h.ip+gatewayPort)
	}
	s.setURL("http://" + h.ip + gatewayPort)
	// The gateway answers before all servers do. Only these requests may fail for that.
	for _, q := range s.questions {
		wait.For(s.T, "an answer", q.answered)
	}
	c.manager().await(200, "GET /", "")
}

func (h *cluster) stop(s *store, signal syscall.Signal) {
	if h.agent == nil {
		h.first.stop(s, signal)
		return
	}
	if signal == syscall.SIGKILL {
		killChildren(s, h.agent)
	}
	s.end(h.agent, signal)
	if s.has("0.2.0") {
		s.end(h.cfgd, signal)
	}
}

// killChildren kills the services of an agent. They would stop cleanly after its end.
func killChildren(s *store, agent *rig.Service) {
	agent.Freeze() // so that it starts no others
	for _, pid := range harness.Children(agent.Pid()) {
		syscall.Kill(pid, syscall.SIGKILL)
	}
}

// configuration changes the configuration of the release, with its password and its certificates.
func configuration(c client) func() {
	h := c.store.host.(*cluster)
	// Until its election, a replica shows the configuration of its last snapshot.
	c.store.askCommand("ostor-ctl", "get-config", "--json", "-r", c.store.path("configuration")).settles = true
	return func() {
		must.Succeed(c.T, h.configure(c.store, "add-s3gw", "-a", h.ip+secondGatewayPort, "-V", volume))
		first := c.store.url()
		defer c.store.setURL(first)
		c.store.setURL("http://" + h.ip + secondGatewayPort)
		c.await(200, "GET /", "")
	}
}

// classes has objects in a second storage class, one of which a lifecycle rule has moved there.
func classes(c client) func() {
	const class = "X-Amz-Storage-Class: STANDARD_IA"
	body := content("class", 9000)
	c.create().put("put", body, class)
	running := c.begin("upload", class)
	running.add(1, body)
	if c.round == inTree {
		c.put("?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><ObjectSizeGreaterThan>3000"+
			"</ObjectSizeGreaterThan></Filter><Transition><Days>1</Days><StorageClass>STANDARD_IA</StorageClass>"+
			"</Transition></Rule></LifecycleConfiguration>")
		c.put("moved", body)
		c.await(200, "HEAD moved", "STANDARD_IA")
		c.delete("?lifecycle")
		c.askAll("moved")
	}
	c.askAll("", "?uploads", "put")
	return func() {
		running.complete()
		c.await(200, "HEAD upload", "STANDARD_IA")
		c.wantContent("upload", body)
	}
}
