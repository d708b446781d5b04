//go:build linux

package packages

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/discovery/configuration"
	"ostor/integration/internal/transcript"
	"ostor/internal/testkit/must"
)

const (
	sharedStore   = "/mnt/cluster/ostor"
	createCommand = "ostor cluster create " + sharedStore
	joinCommand   = "ostor cluster join " + sharedStore

	// fileSystemType matches the type of the file system in the output of create and join.
	fileSystemType = `\(on \S+\)`
)

// TestThreeHosts follows docs/cluster.md through the life of a cluster: hosts are set up, fail, are
// removed and join again. The commands must print what the page shows.
func TestThreeHosts(t *testing.T) {
	begin(t)
	s := newFleet(t, 3)
	one, two, three := s.hosts[0], s.hosts[1], s.hosts[2]
	r := s.reader().Vary(fileSystemType).MayFail("ostor status")
	r.Follow("file-systems.md", "Mount and check it")
	r.Follow("sizing.md", "Count servers and hosts")
	k := s.storeFirstObject(r)
	for _, h := range s.hosts {
		h.s3(k).check("first", "one")
		h.s3(k).signIn("http://"+h.Link.Address+":9001", "/admin/settings")
		h.WantUnit("ostor-agentd", "UnitFileState=enabled", "NRestarts=0")
		h.WantUnit("ostor-cfgd", "UnitFileState=enabled", "NRestarts=0")
	}
	two.awaitHosts("host1 up replica, host2 up replica, host3 up replica")
	r.Await(transcript.Read(t, "cluster.md", "See that it works")[0]...)
	r.Follow("cluster.md", "Store an object")

	// Running create and join again must change nothing, and must restart no service.
	const state = "ls " + sharedStore + "/control/configuration; systemctl show -p InvocationID ostor-agentd ostor-cfgd"
	before := one.Run(state)
	if again := parseKeys(t, one.Run(joinCommand, createCommand)); again != k || one.Run(state) != before {
		t.Errorf("the repetition has changed the keys, or this:\n%s", before)
	}
	result := one.Run(createCommand + " --json 2>/dev/null")
	for _, field := range []string{`"host":"host1"`, `"address":"10.0.0.1"`, `"endpoint":"http://10.0.0.1:9000"`,
		`"console":"http://10.0.0.1:9001"`, `"operator":{"email":"admin@ostor.local"`,
		`"access_key":"` + k.access, `"secret_key":"` + k.secret} {
		contains(t, result, field)
	}
	two.Refuses("ostor cluster remove host1", "run ostor cluster leave there")
	two.Refuses("ostor cluster remove host9", "Its hosts are: host1, host2, host3")

	s.reader().Vary(`after \d+ s`).Follow("cluster.md", "Change a setting")

	// The first host fails. The page's three blocks read an object, show the status after the
	// takeover, and remove the host. The store's control files must then have no trace of it.
	failure := transcript.Read(t, "cluster.md", "When a host fails")
	one.CutPower()
	r.Type(failure[0]...)
	r.Await(failure[1]...)
	r.Type(failure[2]...)
	two.awaitHosts("host2 up replica, host3 up replica")
	two.s3(k).check("first", "one")
	two.Run("test $(ls "+sharedStore+"/control/hosts | wc -l) = 2", "! grep 10.0.0.1 "+sharedStore+"/control/name")

	// A fourth host joins, and leaves again. It must keep no private key.
	four := s.addHost()
	r.Follow("cluster.md", "Work on a host")
	r.Follow("cluster.md", "Add a host")
	four.s3(k).put("first", "two")
	r.Follow("cluster.md", "Remove a host")
	four.WantUnit("ostor-agentd", "UnitFileState=disabled", "ActiveState=inactive")
	four.WantUnit("ostor-cfgd", "UnitFileState=disabled", "ActiveState=inactive")
	four.Run("! grep -rl 'PRIVATE KEY' /var/lib/ostor", "test $(ls "+sharedStore+"/control/hosts | wc -l) = 2")
	two.s3(k).check("first", "two")

	// The removed hosts 1 and 4 can join again.
	one.Boot()
	two.awaitHosts("host1 removed, host2 up replica, host3 up replica")
	one.Run(joinCommand)
	one.s3(k).put("first", "three")
	four.Run(joinCommand)
	four.awaitHosts("host1 up replica, host2 up replica, host3 up replica, host4 up")
	four.Run("ostor cluster leave")
	four.CutPower()

	// Two of the three hosts with a replica of the configuration service die, and the last host
	// removes them.
	one.CutPower()
	two.CutPower()
	three.Run("ostor cluster remove 10.0.0.1", "ostor cluster remove host2")
	three.awaitHosts("host3 up replica")
	three.s3(k).check("first", "two")
	three.Refuses("ostor cluster leave", "no other host can take over")
	purge := three.Run("apt purge --yes ostor")
	if !strings.Contains(purge, "ostor cluster leave") || strings.Contains(purge, "all buckets") {
		t.Errorf("the purge on a cluster's host says:\n%s", purge)
	}

	// The last host dies too, and a new host takes over the store.
	three.CutPower()
	five := s.addHost()
	five.Refuses(createCommand, "add --takeover")
	if again := parseKeys(t, five.Run(createCommand+" --takeover")); again != k {
		t.Error("the new cluster has other keys")
	}
	two.Boot()
	two.Run(joinCommand)
	five.awaitHosts("host2 up replica, host5 up replica")
	two.s3(k).check("first", "two")
}

// storeFirstObject sets up a cluster as docs/cluster.md says, and stores an object in it. It
// returns the operator's keys.
func (s *fleet) storeFirstObject(r *transcript.Reader) keys {
	s.Helper()
	start := time.Now()
	k := parseKeys(s.T, r.Follow("cluster.md", "Set up a cluster"))
	s.hosts[2].s3(k).makeBucket("first")
	s.hosts[2].s3(k).put("first", "one")
	s.Logf("from the installed package to the first object: %v", time.Since(start).Round(time.Second))
	return k
}

// TestOnClusterFileSystem sets up three hosts on mounts of a real CephFS or MooseFS.
func TestOnClusterFileSystem(t *testing.T) {
	// integration/clusterfs sets these variables.
	script := os.Getenv("OSTOR_FS_SCRIPT")
	base := os.Getenv("BASE")
	if script == "" {
		t.Skip("needs a cluster file system: run `make deb-on-ceph`")
	}

	// Mount the file system once for each host.
	t.Setenv("CEPH_ARGS", "--fuse_disable_pagecache=true")
	mounts := []string{base + "/host1", base + "/host2", base + "/host3"}
	for _, dir := range mounts {
		// The script's command mount_host mounts the file system at the directory.
		onHost(t, "sh", "-ec", `mkdir "$1"; bash "$0" mount_host "$1" >"$1.log" 2>&1`, script, dir)
	}
	t.Setenv("OSTOR_MOUNTS", strings.Join(mounts, ":"))
	s := newFleet(t, 3)
	// ostor regards a MooseFS mount as unsafe, so each host must accept it.
	if filepath.Base(script) == "moosefs.sh" {
		s.hosts[0].Refuses(createCommand, "a power cut can lose acknowledged writes")
		for _, h := range s.hosts {
			h.Append(settings, "accept-unsafe-mount: true")
		}
	}
	k := s.storeFirstObject(s.reader().Vary(fileSystemType))
	// On such a file system, create must have raised the time for which gateways hold requests.
	for _, h := range s.hosts {
		h.s3(k).check("first", "one")
		h.Run("ostor config | grep 'hold-for.*3m.*cluster-defaults'")
	}
	// The variable DIR names a mount of CephFS with the default options. A host that uses it must
	// get advice about the page cache.
	if filepath.Base(script) == "ceph.sh" {
		s.rack.Mounts = []string{filepath.Join(os.Getenv("DIR"), filepath.Base(s.rack.Mounts[0]))}
		if out := s.addHost().Run(joinCommand + " --dry-run 2>&1"); !strings.Contains(out, "fuse_disable_pagecache") {
			t.Errorf("no advice about the page cache:\n%s", out)
		}
	}
	s.hosts[0].awaitHosts("host1 up replica, host2 up replica, host3 up replica")
	s.moveAwayAndBack(k)
	if filepath.Base(script) == "ceph.sh" {
		s.moveWithRedundancy(mounts[1])
	}
}

// TestSingleHostBecomesCluster turns a single host into a cluster, as docs/cluster.md says. Then
// the first host leaves, and the store moves to a deeper path.
func TestSingleHostBecomesCluster(t *testing.T) {
	begin(t)
	s := newFleet(t, 2)
	one, two := s.hosts[0], s.hosts[1]
	one.Append(settings, "listen: 0.0.0.0:9000")
	k := parseKeys(t, one.Run("systemctl enable --now ostor", "ostor account show admin@ostor.local --secrets"))
	one.s3(k).makeBucket("first")
	one.s3(k).put("first", "one")
	one.Refuses(createCommand, "run systemctl stop ostor")

	if parseKeys(t, s.reader().Follow("cluster.md", "Turn a single host into a cluster")) != k {
		t.Error("the cluster has other keys")
	}
	one.WantUnit("ostor", "UnitFileState=disabled")
	one.user(localS3, k).put("first", "two")
	two.s3(k).check("first", "one")
	one.Run("ostor cluster leave")
	two.awaitHosts("host2 up replica")

	// Dissolve the cluster, move the store to a path with spaces, give its files another owner, and
	// make a new cluster of it. The console's port must follow the port of S3.
	const moved = "'/mnt/cluster/all data/my store'"
	two.Run("ostor cluster leave --lost", "mkdir '/mnt/cluster/all data'", "mv "+sharedStore+" "+moved,
		"chown -R 1000 "+moved, "ostor cluster create --takeover "+moved)
	one.Run("ostor cluster join " + moved + " --listen 8000")
	one.user(one.Link.Address+":8000", k).signIn("http://10.0.0.1:8001")
	// Joining again with another port moves both S3 and the console back.
	one.Run("ostor cluster join " + moved + " --listen 9000")
	one.s3(k).signIn("http://10.0.0.1:9001")
	one.s3(k).check("first", "two")
	two.awaitHosts("host1 up replica, host2 up replica")
}

// TestBothWays makes one cluster by hand, with ostor ctl, and one with ostor cluster create and
// join. Each cluster then gets a fourth host by the method that has made the other cluster. Both
// clusters must end up with the same configuration.
func TestBothWays(t *testing.T) {
	begin(t)

	// Make the first cluster the long way, by hand, and let a fourth host join.
	long := newFleet(t, 4)
	r := long.reader()
	r.Type(stepsByHand(t)...)
	k := parseKeys(t, r.Type(referenceSteps(t, "reference/cluster-by-hand.md", "Add the console and an operator")...))
	long.hosts[3].Run(joinCommand)
	const all = "host1 up replica, host2 up replica, host3 up replica, host4 up"
	long.hosts[0].awaitHosts(all)
	long.hosts[2].s3(k).signIn("http://10.0.0.3:9001", "/admin/settings")
	want := long.hosts[0].layout()
	for _, h := range long.hosts {
		h.CutPower()
	}

	// Make the second cluster the short way, with ostor cluster.
	short := newFleet(t, 4)
	short.hosts[0].Run(createCommand)
	failed := make(chan error, 1)
	// Two hosts join at the same time, as they would with a configuration management tool.
	go func() {
		out, err := short.hosts[1].Try(joinCommand)
		t.Log(out)
		failed <- err
	}()
	out, err := short.hosts[2].Try(joinCommand)
	if other := <-failed; err != nil || other != nil {
		t.Fatalf("%v, %v\n%s", other, err, out)
	}

	// Add the fourth host by hand, with the password of the configuration service.
	four := short.hosts[3]
	four.Append("/password", strings.TrimSpace(short.hosts[2].Run("cat /var/lib/ostor/configuration/password")))
	four.Run("ostor ctl add-host --roles OBJ </password", "ostor ctl add-s3gw -a 10.0.0.4:9000 -V 0100000000000001",
		"systemctl enable --now ostor-agentd")
	four.awaitHosts(all)
	if got := four.layout(); got != want {
		t.Errorf("ostor cluster has made\n%s\nand the steps by hand\n%s", got, want)
	}

	// When a host with a replica of the configuration service leaves, the command must advise how
	// to start a new replica on the fourth host.
	contains(t, short.hosts[0].Run("ostor cluster leave"), "run this on host4")
	four.Run(joinCommand)
	four.awaitHosts("host2 up replica, host3 up replica, host4 up replica")
}

// TestHostsWithoutConfiguration checks the cluster commands on a store without a configuration
// service. Its three agents run on one machine, and are not started by our systemd units.
func TestHostsWithoutConfiguration(t *testing.T) {
	begin(t)
	h := newFleet(t, 1).hosts[0]
	h.Run("ostor init " + sharedStore + " --os 2")
	h.Env = []string{"OSTOR_MOUNT=" + sharedStore}
	// Give each agent its own host name, directories and port, so that it acts as a host.
	for _, n := range []string{"1", "2", "3"} {
		h.Run("systemd-run --unit agent" + n + " unshare --uts sh -c 'hostname node" + n + "; exec ostor agentd " +
			sharedStore + " --local-dir /local" + n + " --run-dir /run/" + n + " --gateway 127.0.0.1:900" + n + "'")
	}
	h.awaitHosts("node1 up, node2 up, node3 up")

	// A dead host can be removed, and a running one can leave.
	h.Run("systemctl kill --signal KILL agent1", "ostor cluster remove node1")
	h.Run("ostor cluster leave --local-dir /local2")
	h.awaitHosts("node3 up")
	h.AwaitUnit("agent2", "ActiveState=inactive")
	h.Run("! ls " + sharedStore + "/control/hosts/$(cat /local1/host-id)")
	h.Refuses(createCommand, "an agent uses the store on node3")
}

// s3 returns an S3 client of the gateway on this host.
func (m *machine) s3(k keys) user { return m.user(m.Link.Address+":9000", k) }

// awaitHosts waits until the cluster is healthy, and has exactly the hosts in want, such as "host1
// up replica, host2 up". The word "replica" marks a host with a replica of the configuration
// service. Hosts that run another version than this machine are left out.
func (m *machine) awaitHosts(want string) {
	m.t.Helper()
	await(m.t, want, func() (string, bool) {
		if out, err := m.Try("ostor status"); err != nil {
			return out, false
		}
		var list []struct {
			Name, State, Version string
			Replica              bool
		}
		out := m.Run("ostor cluster hosts --json")
		must.Succeed(m.t, json.Unmarshal([]byte(out), &list))
		var got []string
		for _, row := range list {
			if row.Replica {
				row.State += " replica"
			}
			if strings.Contains(m.Run("ostor --version"), row.Version) {
				got = append(got, row.Name+" "+row.State)
			}
		}
		return out, strings.Join(got, ", ") == want
	})
}

// layout returns the cluster's configuration in a form that can be compared between clusters. It
// leaves out what is random, or depends on the order of commands.
func (m *machine) layout() string {
	m.t.Helper()
	// The file with the highest number has the current configuration.
	s, err := configuration.Decode([]byte(m.Run("cd " + sharedStore + "/control/configuration; cat $(ls | tail -n 1)")))
	must.Succeed(m.t, err)
	b, err := json.Marshal(configuration.State{Storages: s.Storages, Volumes: s.Volumes, Bindings: s.Bindings})
	must.Succeed(m.t, err)
	lines := []string{string(b)}
	for _, host := range s.Hosts {
		replica, _ := s.Replica(host.ID)
		facts := append([]string{host.Name, host.Address, host.Storage, replica.Address}, host.Roles...)
		for _, g := range s.Gateways {
			if g.Host == host.ID {
				facts = append(facts, g.Address, g.Volume.String())
			}
		}
		lines = append(lines, strings.Join(facts, " "))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
