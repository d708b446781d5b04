//go:build linux

package packages

import (
	"fmt"
	"strings"
	"sync"
	"testing"
)

// TestClusterChecks makes each mistake that ostor cluster create and join must detect before they
// change anything.
func TestClusterChecks(t *testing.T) {
	begin(t)
	s := newFleet(t, 2)
	one, two := s.hosts[0], s.hosts[1]
	const listFiles = "find /etc/ostor /etc/systemd/system /var/lib -path '*ostor*' | sort"

	// Make mistakes on the first host, before there is a cluster.
	before := one.Run(listFiles)
	one.Refuses("ostor cluster create /mnt/ostor", "is on the root file system")
	one.Refuses("ostor cluster create /mnt/cluster/typo/ostor", "mount the cluster file system")
	one.Refuses("ostor cluster create /opt/ostor --new", "ReadWritePaths")
	one.Refuses("ostor cluster create /home/ostor --new", "hides /home/ostor")
	one.Refuses("runuser -u ostor -- "+createCommand, "as root")
	one.Refuses(createCommand+" --listen 80", "may not listen")
	one.Refuses(createCommand+" --listen 9001 --console 9001", "is in use")
	one.Refuses(createCommand+" --address 10.0.0.2", "10.0.0.1 on eth0")
	one.Refuses("trap 'chmod 755 /mnt/cluster' EXIT; chmod 700 /mnt/cluster; "+createCommand, "cannot reach")
	one.Refuses(joinCommand, "has no cluster yet")

	// On a host with two networks, create must refuse to guess. On a terminal it asks, and the test
	// gives one invalid answer and then chooses the second network.
	one.Link.IP("address add 192.168.7.1/24 dev eth0")
	one.Refuses(createCommand, "several networks: 10.0.0.1 on eth0, 192.168.7.1 on eth0")
	contains(t, one.Run(`printf 'x\n2\n' | script -qec '`+createCommand+` --dry-run' /dev/null`), "192.168.7.1:9000")
	if after := one.Run(listFiles + "; ls -A /mnt/cluster"); after != before {
		t.Fatalf("refusals and a dry run have left files:\n%s", after)
	}

	// create must cope with an incomplete first configuration file, as a killed command leaves it,
	// and with a cluster key that is outside of the mount.
	one.Append(sharedStore+"/control/configuration/0000000001", "ostor configu")
	const makeKey = "head -c 32 /dev/urandom | install -o ostor -m 600 /dev/stdin /etc/ostor/key; " +
		"echo 'cluster-key: /etc/ostor/key' >>" + settings
	one.Run(makeKey, createCommand+" --address 10.0.0.1 --ns 1 --os 1", "ostor health")
	one.Refuses(joinCommand+" --listen 2531", "10.0.0.1:2531 is in use")

	// The second host must not join while it runs a store of its own, or without the cluster key.
	two.Run("systemctl start ostor")
	two.Refuses(joinCommand, "That store does not become a part of the cluster")
	two.Run("systemctl stop ostor")
	two.Refuses(joinCommand, "give this host the setting cluster-key")
	two.Run(makeKey, "rm -r /var/lib/ostor")

	// None of the following attempts on the second host may leave a file.
	before = two.Run(listFiles)
	// A second network must not confuse join, which knows the network of the cluster.
	two.Link.IP("address add 172.16.0.2/24 dev eth0")
	two.Refuses(createCommand, "run: "+joinCommand)
	two.Refuses("ostor cluster join /mnt/cluster", "Did you mean "+sharedStore)
	two.Refuses(joinCommand+" --hostname host1", "has a host host1 at 10.0.0.1 already")
	two.Refuses("unshare --mount sh -c 'mount -o remount,bind,ro /mnt/cluster; "+joinCommand+"'", "cannot write")
	two.Refuses("install -d -o ostor /srv/copy; cp -a "+sharedStore+"/control /srv/copy || true; "+
		"ostor cluster join /srv/copy", "must mount the same file system")
	two.Refuses("trap 'usermod --uid 791 ostor' EXIT; usermod --uid 990 ostor; "+joinCommand, "usermod --uid 791 ostor")

	// Block each port that the hosts need, as a firewall would. join must name the blocked address.
	for _, firewall := range []struct {
		from, to *machine
		ports    []string
		advice   string
	}{
		{two, one, []string{"2531"}, "cannot reach the configuration service at 10.0.0.1:2531"},
		{two, one, []string{"2530"}, "this host cannot reach host1 at 10.0.0.1:2530"},
		{two, one, one.serverPorts(), "this host cannot reach host1 at 10.0.0.1:"},
		{one, two, []string{"2530"}, "10.0.0.1 cannot reach this host at 10.0.0.2:2530"},
	} {
		to := firewall.to.Link.Address
		rules := func(verb string) {
			for _, port := range firewall.ports {
				firewall.from.Link.IP(fmt.Sprintf("rule %s to %s dport %s prohibit", verb, to, port))
			}
		}
		rules("add")
		two.Refuses(joinCommand, firewall.advice)
		rules("delete")
	}
	contains(t, two.Run(joinCommand+" --dry-run"), "address   10.0.0.2 on eth0")
	// The second search finds the temporary files with which join checks the mount.
	if after := two.Run(listFiles + "; find /mnt/cluster -maxdepth 3 -name '._*' -o -name 'proof*'"); after != before {
		t.Fatalf("refusals and a dry run have left files:\n%s", after)
	}

	// join must notice a host id that was copied from the first host, and a cluster key that
	// differs from the first host's.
	two.Append("/var/lib/ostor/local/host-id", one.Run("cat /var/lib/ostor/local/host-id"))
	two.Refuses(joinCommand, "If it is a clone")
	one.awaitHosts("host1 up replica")
	one.Refuses("ostor cluster create /mnt/cluster/other", "run ostor cluster leave first")
	two.Run("rm -r /var/lib/ostor/local")
	two.Refuses(joinCommand, "cannot open the store's secrets")
	two.WantUnit("ostor-agentd", "ActiveState=inactive")
}

// TestTwoHostsCreate lets two hosts create a cluster in one directory at the same time. Only one
// may succeed, and both must print the command for joining that cluster.
func TestTwoHostsCreate(t *testing.T) {
	begin(t)
	s := newFleet(t, 2)
	var both sync.WaitGroup
	var outputs [2]string
	for i, h := range s.hosts {
		both.Go(func() { outputs[i], _ = h.Try(createCommand + " --ns 1 --os 1") })
	}
	both.Wait()
	if all := outputs[0] + outputs[1]; strings.Count(all, "secret key") != 1 || strings.Count(all, joinCommand) != 2 {
		t.Fatalf("want one cluster, and the advice to join it:\n%s", all)
	}
	for _, h := range s.hosts {
		h.Run(joinCommand)
	}
	s.hosts[0].awaitHosts("host1 up replica, host2 up replica")
	s.hosts[0].Run("test $(ls " + sharedStore + "/volumes | wc -l) = 1")
}

// serverPorts returns the ports of the name servers and object servers that ostor ctl agent-status
// lists.
func (m *machine) serverPorts() []string {
	m.t.Helper()
	return strings.Fields(m.Run(`ostor ctl agent-status | sed -n 's/^[NO]S .*://p'`))
}

// TestClusterCommandsAreKilled kills ostor cluster create, join and leave in each of their steps.
// When each command is run again, it must complete its work.
func TestClusterCommandsAreKilled(t *testing.T) {
	begin(t)
	s := newFleet(t, 2)
	one, two := s.hosts[0], s.hosts[1]
	k := parseKeys(t, one.killInEachStep(createCommand+" --ns 2 --os 1"))
	two.killInEachStep(joinCommand)
	two.awaitHosts("host1 up replica, host2 up replica")
	two.s3(k).makeBucket("first")
	two.s3(k).put("first", "one")
	// The repeated runs must have made only one object server, and one gateway for each host.
	contains(t, two.Run("ostor status --json | tr -d ' \n'"),
		`"object_servers":{"well":1,"all":1},"gateways":{"well":2,`)
	one.killInEachStep("ostor cluster leave " + sharedStore)
	two.awaitHosts("host2 up replica")
	two.s3(k).check("first", "one")
	// The host that has left must keep no private key.
	one.Run("! grep -rl 'PRIVATE KEY' /var/lib/ostor")
}

// killInEachStep runs a command many times, and kills it as each of its steps begins, and again a
// moment later. Then it lets the command finish, and returns its output.
func (m *machine) killInEachStep(command string) string {
	m.t.Helper()
	// This script runs the command, and kills it some time after it has printed the title of a
	// step. The exit code 137 means that the kill has ended it.
	const kill = `rm -f /out; mkfifo /out; %s >/out 2>&1 &
		while read -r line; do
			echo "$line"
			case "$line" in *"%s") sleep %s; kill -9 $! || true ;; esac
		done </out
		wait $! || [ $? = 137 ]`

	// A dry run prints a line for each step, with the title behind a number in brackets.
	for line := range strings.Lines(m.Run(command + " --dry-run")) {
		_, step, isStep := strings.Cut(strings.TrimSpace(line), "] ")
		if !isStep {
			continue
		}
		for _, delay := range []string{"0", "0.05", "0.3"} {
			// Skip a step that an earlier run has already completed.
			if strings.Contains(m.Run(command+" --dry-run"), step) {
				m.Run(fmt.Sprintf(kill, command, step, delay))
			}
		}
	}
	return m.Run(command)
}
