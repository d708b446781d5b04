//go:build linux

package guide

import (
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
)

// "make guide" runs TestGuide on a real MooseFS: integration/clusterfs starts the file system, and
// then the test. The test runs the same commands of the manual as on the simulator, with one
// exception. MooseFS has no tiers, so ostor's storage class 1 gets a storage class of MooseFS
// instead of attributes, as the manual says.

// realFS returns the path of the script in integration/clusterfs that has started MooseFS. It
// returns "" if the test runs on the simulator.
func realFS() string { return os.Getenv("OSTOR_MOOSEFS") }

// newSiteOnMooseFS connects the network of the hosts with this process's network, where the servers
// of MooseFS run. Then each host mounts MooseFS.
func newSiteOnMooseFS(t *testing.T, hosts int) *site {
	t.Helper()
	s := siteOn(t, nil, hosts)
	s.copies = true

	// A veth pair joins this process's network to the bridge of the hosts.
	harness.Run(t, exec.Command("sh", "-ec", `ip link add storage type veth peer name storage netns $0
		ip addr add 10.0.0.254/24 dev storage
		ip link set storage up`, strconv.Itoa(s.Network.Pid)))
	s.Network.IP("link set storage master br0 up")
	for _, h := range s.Hosts {
		h.Isolated.IP("route add default via 10.0.0.254")
		h.Run("bash " + realFS() + " mount_host /mnt/cluster")
		// By default ostor refuses MooseFS, because MooseFS is not safe in a power cut.
		h.Isolated.Env = []string{"OSTOR_ACCEPT_UNSAFE_MOUNT=true"}
	}
	return s
}

// forMooseFS adapts a command of the manual to MooseFS. If the command sets the attributes of a
// tier, forMooseFS creates a storage class of MooseFS, and names that class instead.
func (s *site) forMooseFS(command string) string {
	s.t.Helper()
	const attributes = "replicas=2:1 tier=1"
	if realFS() == "" || !strings.Contains(command, attributes) {
		return command
	}
	s.Hosts[0].Run("mfsscadmin /mnt/cluster create 2 cheap")
	return strings.Replace(command, attributes, "policy=cheap", 1)
}

// copiesOf returns the different replication settings that the files of some services have, one on
// each line. services is a shell pattern for the ids of these services.
func (s *site) copiesOf(services string) string {
	s.t.Helper()
	files := "find /mnt/cluster/ostor/services/" + services + " -type f -exec "
	if realFS() != "" {
		return s.Hosts[2].Run(files + "mfsgetsclass {} + | sed 's/.*: //' | sort -u")
	}
	// getfattr prints a value without a line break, so echo adds one.
	return s.Hosts[2].Run(files + "getfattr --absolute-names --only-values -n user.vstorage.replicas {} ';' " +
		"-exec echo ';' | sort -u")
}

// copiesOfClass1 returns what copiesOf should return for the object servers of class 1. On MooseFS,
// that is the name of a storage class of MooseFS. On the simulator, it is the value of the
// attribute user.vstorage.replicas.
func copiesOfClass1() string {
	if realFS() != "" {
		return "'cheap'\n"
	}
	return "2:1\n"
}
