//go:build linux

package packages

import "testing"

// The tests in this file run create and join on hosts that have been in a cluster before.

// smallCluster is the command that creates a cluster with one name server and one object server.
const smallCluster = createCommand + " --ns 1 --os 1"

// TestReplicaStaysWhileNeeded checks that ostor cluster create does not delete a host's replica of
// the configuration service while the former cluster may still need it.
func TestReplicaStaysWhileNeeded(t *testing.T) {
	begin(t)
	const files = "find /var/lib/ostor/configuration -printf '%p %u %s %T@\\n' | sort"
	const stop = "systemctl stop ostor-agentd ostor-cfgd"
	const loseCluster = "rm -r " + sharedStore + "/control/configuration"

	t.Run("store is not mounted", func(t *testing.T) {
		t.Parallel()
		h := newFleet(t, 1).hosts[0]
		// The store's path has vanished, as if it were not mounted. create must keep the replica
		// until the operator says that its cluster is lost.
		h.Run(smallCluster, stop, loseCluster, "mv "+sharedStore+" /mnt/cluster/other")
		h.Refuses("ostor cluster create /mnt/cluster/other", "run ostor cluster leave --lost")
		h.Run("ostor cluster leave --lost", "ostor cluster create /mnt/cluster/other")
		h.awaitHosts("host1 up replica")

		// A stopped replica of the configuration service does not prevent a new cluster if its only
		// store has lost its configuration. create deletes that replica. It also deletes the
		// directory .ostor-replica-1, which stands for the remains of a replica that a killed
		// command has left.
		h.Run("mkdir /var/lib/.ostor-replica-1")
		h.Run(stop, "rm -r /mnt/cluster/other/control/configuration", "ostor cluster create /mnt/cluster/other")
		h.awaitHosts("host1 up replica")
		h.Run("! ls -d /var/lib/.ostor-replica-*")
	})
	t.Run("second file system", func(t *testing.T) {
		t.Parallel()
		h := newFleet(t, 1).hosts[0]
		// The cluster has a second store on another file system. Its first store is lost and
		// restored from a backup. create must leave the replica alone, because the second store
		// needs it.
		h.Run(smallCluster, "mkdir /backup/ostor /srv/second", "ostor backup "+sharedStore+" /backup/ostor",
			"mount -t tmpfs second /srv/second", "ostor ctl init-storage -n 10.0.0.1 -s /srv/second",
			"ostor ctl add-vol --type OBJ -s /srv/second --os-count 1 --ns-count 1",
			stop, "rm -r "+sharedStore, "ostor restore /backup/ostor "+sharedStore)
		before := h.Run(files)
		h.Refuses(createCommand, "has further file systems")
		if after := h.Run(files); after != before {
			t.Fatalf("the replica had\n%s\nand has\n%s", before, after)
		}

		// While the replica of the configuration service runs, create must advise a command that
		// gives the restored store back to the old cluster.
		h.Run("systemctl start ostor-cfgd")
		const giveBack = "ostor ctl init-storage -n 10.0.0.1 -s /mnt/cluster --directory ostor"
		h.Refuses(createCommand, giveBack)
		h.Run(giveBack, joinCommand, "ostor health")
	})
}

// TestJoinAgain changes the settings and the address of a host that has joined.
func TestJoinAgain(t *testing.T) {
	begin(t)
	s := newFleet(t, 2)
	one, two := s.hosts[0], s.hosts[1]
	// Each host has only the key file key-2, as if a rotation had retired the first cluster key.
	for _, h := range s.hosts {
		h.Run("printf 0123456789abcdefghijklmnopqrstuv | install -o ostor -m 600 /dev/stdin /etc/ostor/key-2")
		h.Append("/etc/ostor/conf.d/own.yaml",
			"gateway: 0.0.0.0:7000\nconsole: 0.0.0.0:7001\ncluster-key: /etc/ostor/key\n")
	}
	one.Run(smallCluster)

	// join must refuse flags that contradict a settings file that the operator has written, and
	// invalid host names.
	one.Refuses(joinCommand+" --listen 8000", "change it in /etc/ostor/conf.d/own.yaml, line 1")
	one.Refuses(joinCommand+" --console 8001", "change it in /etc/ostor/conf.d/own.yaml, line 2")
	for _, name := range []string{"-", "'rack1;node(2)'"} {
		two.Refuses(joinCommand+" --hostname "+name, "is no name for a host")
	}

	// The second host joins, loses its record of that, and gets another address. It can join again
	// only after the cluster has removed its old entry.
	two.Run(joinCommand, "systemctl stop ostor-agentd ostor-cfgd",
		"rm -r /var/lib/ostor/local/member.json /var/lib/ostor/configuration")

	two.Link.IP("address delete 10.0.0.2/24 dev eth0", "address add 10.0.0.7/24 dev eth0")
	const remove = "ostor cluster remove " + sharedStore + " host2"
	two.Refuses(joinCommand, remove)
	one.Run(remove)
	contains(t, two.Run(joinCommand), "http://10.0.0.7:7000")
	one.awaitHosts("host1 up replica, host2 up replica")
}
