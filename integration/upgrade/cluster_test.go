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

// TestCluster upgrades a host whose agent runs each service in its own process. A release that has
// the configuration service uses it to set up the cluster.
func TestCluster(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root, because init-storage wants a mount point")
	}
	eachStop(t, func(s *store, stop syscall.Signal) {
		s.host = newCluster()
		s.fill(clusterFeatures, stop)

		// Only changes that are sent between processes carry tickets. So their receipts are checked
		// here, and not with ostor serve.
		if s.has("0.4.0") {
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

// cluster runs the services of a store under ostor-agentd, on one host.
type cluster struct {
	ip          string
	cfgd, agent *rig.Service

	// first runs the store with ostor serve instead of the agent, until the release is stopped for
	// the first time. An agent is slow to start, and under an agent the lifecycle rules wait for
	// the clocks of other hosts.
	first serve
}

// newCluster returns a cluster with its own loopback address. The configuration stores fixed
// addresses and ports, which must not collide between tests.
func newCluster() *cluster {
	// The second byte counts the clusters of this process, and the last two come from its pid.
	return &cluster{ip: fmt.Sprintf("127.%d.%d.%d", 100+clusters.Add(1)%100, os.Getpid()>>8&255, os.Getpid()&255)}
}

// create creates the store. Since 0.2.0 it does so with the configuration service, and stops that
// service afterwards.
func (h *cluster) create(s *store) {
	if !s.has("0.2.0") {
		s.rig.Run("ostor", "init", s.mount(), "--ns", fmt.Sprint(nameServers))
		return
	}
	// Run each program in a mount namespace with its own mount point, so that no other test's
	// cluster finds this store.
	disk := s.path(s.folder, "disk")
	s.rig.Prepare = func(cmd *exec.Cmd) {
		const script = `mount --bind "$0" "$0" && exec "$@"`
		cmd.Args = with([]string{"unshare", "--mount", "sh", "-c", script, disk}, cmd.Args...)
		cmd.Path, cmd.Err = exec.LookPath("unshare")
	}

	// Set up one host with one volume, a second storage class and a gateway.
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

// configure runs an ostor-ctl command that needs the configuration service, with the cluster's
// password.
//
// The service closes a login that takes too long, and on a busy machine the derivation of a key
// from the password can take that long. Nothing has changed in that case, so configure retries the
// command.
func (h *cluster) configure(s *store, args ...string) error {
	return wait.Retry(s.Context(), func() error {
		cmd := s.rig.Command("ostor-ctl", with(args, "-n", h.ip+cfgPort, "-r", s.path("configuration"))...)
		// A command that sets the password reads it twice.
		cmd.Stdin = strings.NewReader(password + password)
		_, err := harness.Output(cmd)
		if err != nil && loginEnded.MatchString(err.Error()) {
			return err
		}
		// Any other error ends the retries.
		return harness.Final(err)
	})
}

// loginEnded matches the error of a command whose login the configuration service has closed.
var loginEnded = regexp.MustCompile(`log in to \S+: the configuration service at \S+ did not answer`)

// start starts the services, and waits until they answer. The first start uses ostor serve, and
// creates the administrator. Later starts use the agent.
func (h *cluster) start(s *store) {
	c := s.client("cluster")
	switch {
	// There is no administrator yet, so this is the first start.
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

	// The gateway answers before all servers have started. Wait until none of the registered
	// requests gets a server error, so that later requests do not fail for that reason.
	for _, q := range s.questions {
		wait.For(s.T, "an answer", q.answered)
	}
	c.manager().await(200, "GET /", "")
}

// stop stops all processes of the cluster with SIGTERM, or kills them with SIGKILL.
func (h *cluster) stop(s *store, signal syscall.Signal) {
	// Until the agent has been started, the store runs under ostor serve.
	if h.agent == nil {
		h.first.stop(s, signal)
		return
	}
	if signal == syscall.SIGKILL {
		killChildren(s, h.agent)
	}
	s.end(h.agent, signal)
	// Only releases since 0.2.0 run the configuration service.
	if s.has("0.2.0") {
		s.end(h.cfgd, signal)
	}
}

// killChildren kills the services of an agent. If only the agent were killed, they would notice it
// and stop cleanly.
func killChildren(s *store, agent *rig.Service) {
	agent.Freeze() // keeps the agent from restarting the services
	for _, pid := range harness.Children(agent.Pid()) {
		syscall.Kill(pid, syscall.SIGKILL)
	}
}

// configuration checks that today's programs can change the cluster configuration of the release,
// with the password and the certificates that the release stored.
func configuration(c client) checkAfterUpgrade {
	h := c.store.host.(*cluster)
	// Until a replica of the configuration service is elected leader, it shows the configuration of
	// its last snapshot. So repeat the command until its output matches.
	c.store.askCommand("ostor-ctl", "get-config", "--json", "-r", c.store.path("configuration")).settles = true
	return func() {
		// Add a second gateway, and wait until it answers.
		must.Succeed(c.T, h.configure(c.store, "add-s3gw", "-a", h.ip+secondGatewayPort, "-V", volume))
		first := c.store.url()
		defer c.store.setURL(first)
		c.store.setURL("http://" + h.ip + secondGatewayPort)
		c.await(200, "GET /", "")
	}
}

// classes stores objects in a second storage class. A lifecycle rule moves one of them there.
func classes(c client) checkAfterUpgrade {
	const class = "X-Amz-Storage-Class: STANDARD_IA"
	body := content("class", 9000)
	c.createBucket().put("put", body, class)
	running := c.begin("upload", class)
	running.add(1, body)

	// Only the first round runs under ostor serve, where lifecycle rules need not wait for other
	// hosts.
	if c.round == inTree {
		c.put("?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><ObjectSizeGreaterThan>3000"+
			"</ObjectSizeGreaterThan></Filter><Transition><Days>1</Days><StorageClass>STANDARD_IA</StorageClass>"+
			"</Transition></Rule></LifecycleConfiguration>")
		c.put("moved", body)
		c.await(200, "HEAD moved", "STANDARD_IA")
		c.delete("?lifecycle")
		c.askAll("moved")
	}
	c.askAll(bucketListing, "?uploads", "put")
	return func() {
		running.complete()
		c.await(200, "HEAD upload", "STANDARD_IA")
		c.wantContent("upload", body)
	}
}
