//go:build linux

package packages

import (
	"fmt"
	"strings"
	"testing"
)

// renumber changes the address of a host to 10.0.0.n.
func (m *machine) renumber(n int) {
	m.t.Helper()
	address := fmt.Sprintf("10.0.0.%d", n)
	m.Link.IP("address delete "+m.Link.Address+"/24 dev eth0", "address add "+address+"/24 dev eth0")
	m.Link.Address = address
}

// awaitStatus waits until the output of ostor status contains a text.
func (m *machine) awaitStatus(text string) {
	m.t.Helper()
	await(m.t, text, func() (string, bool) {
		out, _ := m.Try("ostor status")
		return out, strings.Contains(out, text)
	})
}

// TestNewAddresses gives one host a new address and a new name, and then renumbers all hosts.
func TestNewAddresses(t *testing.T) {
	begin(t)
	s := newFleet(t, 3)
	one, two, three := s.hosts[0], s.hosts[1], s.hosts[2]
	k := parseKeys(t, one.Run(smallCluster))
	one.Run("ostor config set metrics=9110", "systemctl restart ostor-agentd")
	two.Run(joinCommand + " --console 9100")
	three.Run(joinCommand)
	one.s3(k).makeBucket("first")
	one.s3(k).put("first", "one")

	// Give the second host a new address. ostor cluster join must refuse while a setting has the
	// old address. Once it succeeds, the console must have kept its port.
	two.Append(settings, "metrics: 10.0.0.2:9110")
	two.renumber(12)
	two.Reboot()
	one.awaitStatus("has lost its address 10.0.0.2")
	two.Refuses(joinCommand, "change it in "+settings)
	two.Run("sed -i /^metrics/d " + settings)
	contains(t, two.Run(joinCommand), "http://10.0.0.12:9100")
	one.awaitHosts("host1 up replica, host2 up replica, host3 up replica")
	two.s3(k).check("first", "one")

	// A new host name must count only after the host has joined again.
	three.Run("hostname node3", "systemctl restart ostor-agentd")
	one.awaitHosts("host1 up replica, host2 up replica, host3 up replica")
	one.Run("ostor top --once >/top", "grep host3 /top", "! grep node3 /top")
	three.Run(joinCommand)
	one.awaitHosts("host1 up replica, host2 up replica, node3 up replica")
	one.Run("ostor top --once >/top", "grep node3 /top", "! grep host3 /top")

	// Renumber all hosts while their agents keep running. host1 gets the former address of host3.
	three.renumber(23)
	two.renumber(22)
	one.renumber(3)
	one.awaitStatus("has lost its address 10.0.0.1")
	for _, h := range s.hosts {
		t.Log(h.Run(joinCommand))
	}
	one.awaitHosts("host1 up replica, host2 up replica, node3 up replica")
	for _, h := range s.hosts {
		h.s3(k).check("first", "one")
	}
	// The configuration must have none of the former addresses.
	one.Run(`! ostor ctl get-config | grep -E '10\.0\.0\.(1|2|12):'`)
	// The file control/name must have the new address of at least one replica.
	one.Run(`grep -E '^10\.0\.0\.(3|22|23)\b' ` + sharedStore + "/control/name")
}

// TestOneHostIsRenumbered gives the only host of a cluster a new address. It kills ostor cluster
// join in each of its steps, and the last run must still succeed.
func TestOneHostIsRenumbered(t *testing.T) {
	begin(t)
	h := newFleet(t, 1).hosts[0]
	k := parseKeys(t, h.Run(smallCluster))
	h.s3(k).makeBucket("first")
	h.s3(k).put("first", "one")
	h.renumber(9)
	h.Reboot()
	h.awaitStatus("has lost its address 10.0.0.1")
	h.killInEachStep(joinCommand + " --hostname alone")
	h.awaitHosts("alone up replica")
	h.s3(k).check("first", "one")
	h.s3(k).signIn("http://10.0.0.9:9001")
}

// TestJoinNamesTheCause gives a host settings with which its agent or its gateway cannot start.
// ostor cluster join must report the cause.
func TestJoinNamesTheCause(t *testing.T) {
	begin(t)
	s := newFleet(t, 2)
	one, two := s.hosts[0], s.hosts[1]
	one.Run(smallCluster)
	two.Run("install -d -m 755 /srv/logs", "mkdir -p /etc/ostor/conf.d")
	for _, c := range []struct{ settings, cause string }{
		{"metrics: 10.0.0.1:9110", "this host does not have that address"},
		{`access-log: /srv/none/access.log\naccess-log-size: 0`, "/srv/none/access.log: no such file"},
		// join checks the settings before it starts anything, but that check cannot find the
		// following mistakes. They show only when the processes start.
		{"metrics: 10.0.0.2:2531", "the agent cannot start: listen for metrics"},
		{`access-log: /srv/logs/access.log\naccess-log-size: 0`, "cannot start: open the access log"},
	} {
		two.Run("printf '" + c.settings + `\n' >/etc/ostor/conf.d/wrong.yaml`)
		two.Refuses(joinCommand, c.cause)
	}
	two.Run("rm /etc/ostor/conf.d/wrong.yaml", joinCommand)
	one.awaitHosts("host1 up replica, host2 up replica")
}

// TestCloneOfRunningHost makes a host from a copy of another host's disk. ostor cluster join must
// recognise the clone, and its advice must work.
func TestCloneOfRunningHost(t *testing.T) {
	begin(t)
	s := newFleet(t, 3)
	one, original, clone := s.hosts[0], s.hosts[1], s.hosts[2]
	k := parseKeys(t, one.Run(smallCluster))
	original.Run(joinCommand, "tar -C / -cf /backup/disk.tar var/lib/ostor/local etc/ostor")
	one.s3(k).makeBucket("first")
	one.s3(k).put("first", "one")

	clone.Run("tar -C / -xf /backup/disk.tar", "systemctl enable ostor-agentd")
	clone.Reboot()
	clone.Refuses(joinCommand, "If this host is a clone of it")
	original.s3(k).check("first", "one")

	clone.Run("ostor cluster leave --lost", joinCommand)
	one.awaitHosts("host1 up replica, host2 up replica, host3 up replica")
	one.awaitStatus("All is well.")
	for _, h := range s.hosts {
		h.s3(k).check("first", "one")
	}
}

// TestOldCopyStaysQuiet makes a new cluster on a copy of a store whose original is still mounted.
// Neither the command nor the logs may complain about the original.
func TestOldCopyStaysQuiet(t *testing.T) {
	begin(t)
	h := newFleet(t, 1).hosts[0]
	h.Run(smallCluster, mountNew, "ostor cluster leave --lost", "cp -a "+sharedStore+" /mnt/new/")
	if out := h.Run("ostor cluster create --takeover " + newStore); strings.Contains(out, sharedStore) {
		t.Errorf("create speaks of the old copy:\n%s", out)
	}
	h.awaitHosts("host1 up replica")
	h.Run("! journalctl --unit 'ostor*' | grep 'belongs to another cluster'")
}
