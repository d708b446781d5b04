//go:build linux

package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"ostor/integration/internal/harness"
)

// site is a network of hosts that share /mnt/cluster, and /backup for their backups.
//
// A local directory stands for the cluster file system. For a real one, set OSTOR_MOUNTS to its
// mount points, one for each host, with colons between them. Further hosts use them again in turn.
type site struct {
	*testing.T
	hosts   []*host
	bridge  network
	mounts  []string // what the hosts see as /mnt/cluster
	backups string   // what they see as /backup
	deb     string   // the package that new hosts install
}

// host is a machine of a site.
type host struct {
	*machine
	hostname string // host1 and so on
	ip       string // 10.0.0.1 and so on, on eth0
	network  network
	bridge   network
}

// newSite boots n hosts, and installs the deb on them.
func newSite(t *testing.T, n int) *site {
	t.Helper()
	s := &site{T: t, bridge: newNetwork(t), mounts: clusterMounts(t), backups: publicDir(t, t.TempDir())}
	s.deb = built(t, debFile)
	s.bridge.ip("link add br0 up type bridge")
	for range n {
		s.addHost()
	}
	return s
}

// clusterMounts returns the paths of a new directory in each mount of the cluster file system.
func clusterMounts(t *testing.T) []string {
	t.Helper()
	mounts := filepath.SplitList(os.Getenv("OSTOR_MOUNTS"))
	if len(mounts) == 0 {
		mounts = []string{t.TempDir()}
	}
	name := filepath.Base(publicDir(t, mounts[0]))
	for i := range mounts {
		mounts[i] = filepath.Join(mounts[i], name)
	}
	return mounts
}

// publicDir makes a directory that all users can read, for the time of the test.
func publicDir(t *testing.T, parent string) string {
	t.Helper()
	dir, err := os.MkdirTemp(parent, "site-")
	harness.Must(t, err)
	t.Cleanup(func() { harness.Must(t, os.RemoveAll(dir)) })
	harness.Must(t, os.Chmod(dir, 0o755))
	return dir
}

// addHost boots the next host, and installs the deb on it.
func (s *site) addHost() *host {
	s.Helper()
	number := strconv.Itoa(len(s.hosts) + 1)
	h := &host{hostname: "host" + number, ip: "10.0.0." + number, network: newNetwork(s.T), bridge: s.bridge}
	s.bridge.ip("link add "+h.hostname+" type veth peer name eth0 netns "+h.network.pid,
		"link set "+h.hostname+" master br0 up")
	h.network.ip("address add "+h.ip+"/24 dev eth0", "link set eth0 up", "link set lo up")

	h.machine = unpackMachine(s.T, s.deb)
	h.options = []string{"--network-namespace-path", "/proc/" + h.network.pid + "/ns/net",
		"--bind", s.mounts[len(s.hosts)%len(s.mounts)] + ":/mnt/cluster", "--bind", s.backups + ":/backup"}
	harness.Must(s, os.WriteFile(h.dir+"/etc/hostname", []byte(h.hostname+"\n"), 0o644))
	h.boot()
	h.run(installDeb(s.T)[0])
	s.hosts = append(s.hosts, h)
	return h
}

// cutPower ends all processes of the host at once. The others get no answer from it, not even a
// refused connection.
func (h *host) cutPower() {
	h.Helper()
	h.bridge.ip("link set " + h.hostname + " nomaster")
	harness.Must(h, syscall.Kill(h.pid, syscall.SIGKILL))
	h.powerOff()
}

// boot turns the host on. It has its address and mounts before any unit starts.
func (h *host) boot() {
	h.Helper()
	h.bridge.ip("link set " + h.hostname + " master br0")
	h.machine.boot()
}

// network is a network namespace that lasts as long as the test.
type network struct {
	t   *testing.T
	pid string // of the process that keeps it
}

func newNetwork(t *testing.T) network {
	t.Helper()
	keeper := harness.EndWithParent(exec.Command("sleep", "infinity"), syscall.SIGKILL)
	keeper.SysProcAttr.Cloneflags = syscall.CLONE_NEWNET
	p, err := harness.Launch(keeper)
	harness.Must(t, err)
	t.Cleanup(p.Kill)
	return network{t, strconv.Itoa(p.Pid())}
}

// ip runs commands of ip(8) in the namespace.
func (n network) ip(lines ...string) {
	n.t.Helper()
	for _, line := range lines {
		onHost(n.t, append([]string{"nsenter", "--target", n.pid, "--net", "ip"}, strings.Fields(line)...)...)
	}
}
