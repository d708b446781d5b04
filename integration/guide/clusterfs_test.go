//go:build linux

package guide

import (
	"fmt"
	"os"
	"strings"
)

// "make guide" runs TestGuide on a real MooseFS. integration/clusterfs starts the file system, and
// then this test. The commands of the manual are the same, with one exception: MooseFS has no
// tiers. So a storage class of MooseFS replaces the attributes of class 1, as the manual says.

// realFS returns the script of integration/clusterfs that has started MooseFS. "" = the test
// simulates a file system.
func realFS() string { return os.Getenv("OSTOR_MOOSEFS") }

// connectStorage connects the network of the hosts with this process's network, where the servers
// of MooseFS run.
func (s *site) connectStorage() {
	s.t.Helper()
	s.must(s.command(os.Getpid(), fmt.Sprintf("ip link add storage type veth peer name storage netns %d && "+
		"ip addr add 10.0.0.254/24 dev storage && ip link set storage up", s.bridge)))
	s.must(s.command(s.bridge, "ip link set storage master br0 up"))
}

// mountCommand returns the command that mounts the file system on a host.
func (s *site) mountCommand(host int) string {
	if s.bare {
		return "true"
	}
	if realFS() != "" {
		return "ip route add default via 10.0.0.254 && bash " + realFS() + " mount_host /mnt/cluster"
	}
	return "mount --bind " + s.path("m", host) + " /mnt/cluster"
}

// forMooseFS returns a command of the manual as MooseFS needs it. It makes the storage class that
// the command then names.
func (s *site) forMooseFS(command string) string {
	s.t.Helper()
	const attributes = "replicas=2:1 tier=1"
	if realFS() == "" || !strings.Contains(command, attributes) {
		return command
	}
	s.hosts[0].run("mfsscadmin /mnt/cluster create 2 cheap")
	return strings.Replace(command, attributes, "policy=cheap", 1)
}

// copiesOf returns what the file system says about the copies of the files of some services.
func (s *site) copiesOf(services string) string {
	s.t.Helper()
	files := "find /mnt/cluster/ostor/services/" + services + " -type f -exec "
	if realFS() != "" {
		return s.hosts[2].run(files + "mfsgetsclass {} + | sed 's/.*: //' | sort -u")
	}
	return s.hosts[2].run(files + "getfattr --absolute-names --only-values -n user.vstorage.replicas {} ';' " +
		"-exec echo ';' | sort -u")
}

// copiesOfClass1 returns what copiesOf should return for the object servers of class 1.
func copiesOfClass1() string {
	if realFS() != "" {
		return "'cheap'\n"
	}
	return "2:1\n"
}
