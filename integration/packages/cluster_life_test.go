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
	"ostor/integration/internal/harness"
	"ostor/integration/internal/transcript"
)

const (
	sharedStore   = "/mnt/cluster/ostor"
	createCommand = "ostor cluster create " + sharedStore
	joinCommand   = "ostor cluster join " + sharedStore

	// fileSystemType matches where these commands name the file system.
	fileSystemType = `\(on \S+\)`
)

// TestThreeHosts follows docs/cluster.md through the life of a cluster, and compares the output.
func TestThreeHosts(t *testing.T) {
	begin(t)
	s := newSite(t, 3)
	one, two, three := s.hosts[0], s.hosts[1], s.hosts[2]
	r := s.reader().Vary(fileSystemType).MayFail("ostor status")
	r.Follow("file-systems.md", "Mount and check it")
	r.Follow("sizing.md", "Count servers and hosts")
	k := s.storeFirstObject(r)
	for _, h := range s.hosts {
		h.s3(k).check("first", "one")
		h.s3(k).signIn("http://"+h.ip+":9001", "/admin/settings")
		h.expect("ostor-agentd", "UnitFileState=enabled", "NRestarts=0")
		h.expect("ostor-cfgd", "UnitFileState=enabled", "NRestarts=0")
	}
	two.awaitHosts("host1 up replica, host2 up replica, host3 up replica")
	r.Await(transcript.Read(t, "cluster.md", "See that it works")[0]...)
	r.Follow("cluster.md", "Store an object")

	// A repetition changes and restarts nothing.
	const state = "ls " + sharedStore + "/control/configuration; systemctl show -p InvocationID ostor-agentd ostor-cfgd"
	before := one.run(state)
	if again := parseKeys(t, one.run(joinCommand, createCommand)); again != k || one.run(state) != before {
		t.Errorf("the repetition has changed the keys, or this:\n%s", before)
	}
	result := one.run(createCommand + " --json 2>/dev/null")
	for _, field := range []string{`"host":"host1"`, `"address":"10.0.0.1"`, `"endpoint":"http://10.0.0.1:9000"`,
		`"console":"http://10.0.0.1:9001"`, `"operator":{"email":"admin@ostor.local"`,
		`"access_key":"` + k.access, `"secret_key":"` + k.secret} {
		contains(t, result, field)
	}
	two.refuses("ostor cluster remove host1", "run ostor cluster leave there")
	two.refuses("ostor cluster remove host9", "Its hosts are: host1, host2, host3")

	failure := transcript.Read(t, "cluster.md", "When a host fails")
	one.cutPower()
	r.Type(failure[0]...)
	r.Await(failure[1]...)
	r.Type(failure[2]...)
	two.awaitHosts("host2 up replica, host3 up replica")
	two.s3(k).check("first", "one")
	two.run("test $(ls "+sharedStore+"/control/hosts | wc -l) = 2", "! grep 10.0.0.1 "+sharedStore+"/control/name")

	four := s.addHost()
	r.Follow("cluster.md", "Add a host")
	four.s3(k).put("first", "two")
	r.Follow("cluster.md", "Remove a host")
	four.expect("ostor-agentd", "UnitFileState=disabled", "ActiveState=inactive")
	four.expect("ostor-cfgd", "UnitFileState=disabled", "ActiveState=inactive")
	four.run("! grep -rl 'PRIVATE KEY' /var/lib/ostor", "test $(ls "+sharedStore+"/control/hosts | wc -l) = 2")
	two.s3(k).check("first", "two")

	// Both hosts can join again.
	one.boot()
	two.awaitHosts("host1 removed, host2 up replica, host3 up replica")
	one.run(joinCommand)
	one.s3(k).put("first", "three")
	four.run(joinCommand)
	four.awaitHosts("host1 up replica, host2 up replica, host3 up replica, host4 up")
	four.run("ostor cluster leave")
	four.cutPower()

	// The majority of the replicas dies.
	one.cutPower()
	two.cutPower()
	three.run("ostor cluster remove 10.0.0.1", "ostor cluster remove host2")
	three.awaitHosts("host3 up replica")
	three.s3(k).check("first", "two")
	three.refuses("ostor cluster leave", "no other host can take over")

	// So does the last one.
	three.cutPower()
	five := s.addHost()
	five.refuses(createCommand, "add --takeover")
	if again := parseKeys(t, five.run(createCommand+" --takeover")); again != k {
		t.Error("the new cluster has other keys")
	}
	two.boot()
	two.run(joinCommand)
	five.awaitHosts("host2 up replica, host5 up replica")
	two.s3(k).check("first", "two")
}

// storeFirstObject sets up the cluster of the manual.
func (s *site) storeFirstObject(r *transcript.Reader) keys {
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
	script, base := os.Getenv("OSTOR_FS_SCRIPT"), os.Getenv("BASE") // of integration/clusterfs
	if script == "" {
		t.Skip("needs a cluster file system: run `make deb-on-ceph`")
	}
	t.Setenv("CEPH_ARGS", "--fuse_disable_pagecache=true")
	mounts := []string{base + "/host1", base + "/host2", base + "/host3"}
	for _, dir := range mounts {
		onHost(t, "sh", "-ec", `mkdir "$1"; bash "$0" mount_host "$1" >"$1.log" 2>&1`, script, dir)
	}
	t.Setenv("OSTOR_MOUNTS", strings.Join(mounts, ":"))
	s := newSite(t, 3)
	if filepath.Base(script) == "moosefs.sh" {
		s.hosts[0].refuses(createCommand, "a power cut can lose acknowledged writes")
		for _, h := range s.hosts {
			h.add(settings, "accept-unsafe-mount: true")
		}
	}
	k := s.storeFirstObject(s.reader().Vary(fileSystemType))
	for _, h := range s.hosts {
		h.s3(k).check("first", "one")
		h.run("ostor config | grep 'hold-for.*3m.*cluster-defaults'")
	}
	if filepath.Base(script) == "ceph.sh" { // DIR is a mount with the default options
		s.mounts = []string{filepath.Join(os.Getenv("DIR"), filepath.Base(s.mounts[0]))}
		if out := s.addHost().run(joinCommand + " --dry-run 2>&1"); !strings.Contains(out, "fuse_disable_pagecache") {
			t.Errorf("no advice about the page cache:\n%s", out)
		}
	}
	s.hosts[0].awaitHosts("host1 up replica, host2 up replica, host3 up replica")
}

// TestSingleHostBecomesCluster also lets the first host leave, and the store move to a deeper path.
func TestSingleHostBecomesCluster(t *testing.T) {
	begin(t)
	s := newSite(t, 2)
	one, two := s.hosts[0], s.hosts[1]
	one.add(settings, "listen: 0.0.0.0:9000")
	k := parseKeys(t, one.run("systemctl enable --now ostor", "ostor account show admin@ostor.local --secrets"))
	one.s3(k).makeBucket("first")
	one.s3(k).put("first", "one")
	one.refuses(createCommand, "run systemctl stop ostor")

	if parseKeys(t, s.reader().Follow("cluster.md", "Turn a single host into a cluster")) != k {
		t.Error("the cluster has other keys")
	}
	one.expect("ostor", "UnitFileState=disabled")
	one.user(localS3, k).put("first", "two")
	two.s3(k).check("first", "one")
	one.run("ostor cluster leave")
	two.awaitHosts("host2 up replica")

	const moved = "'/mnt/cluster/all data/my store'"
	two.run("ostor cluster leave --lost", "mkdir '/mnt/cluster/all data'", "mv "+sharedStore+" "+moved,
		"chown -R 1000 "+moved, "ostor cluster create --takeover "+moved)
	one.run("ostor cluster join " + moved + " --listen 8000")
	one.user(one.ip+":8000", k).signIn("http://10.0.0.1:8001")
	one.run("ostor cluster join " + moved + " --listen 9000")
	one.s3(k).signIn("http://10.0.0.1:9001")
	one.s3(k).check("first", "two")
	two.awaitHosts("host1 up replica, host2 up replica")
}

// TestBothWays makes a cluster by hand and one by ostor cluster. Each gets a host in the other way.
func TestBothWays(t *testing.T) {
	begin(t)
	long := newSite(t, 4)
	r := long.reader()
	r.Type(stepsByHand(t)...)
	k := parseKeys(t, r.Type(referenceSteps(t, "reference/cluster-by-hand.md", "Add the console and an operator")...))
	long.hosts[3].run(joinCommand)
	const all = "host1 up replica, host2 up replica, host3 up replica, host4 up"
	long.hosts[0].awaitHosts(all)
	long.hosts[2].s3(k).signIn("http://10.0.0.3:9001", "/admin/settings")
	want := long.hosts[0].layout()
	for _, h := range long.hosts {
		h.cutPower()
	}

	short := newSite(t, 4)
	short.hosts[0].run(createCommand)
	failed := make(chan error, 1)
	go func() { // at the same time, as a tool for many hosts would
		out, err := short.hosts[1].try(joinCommand)
		t.Log(out)
		failed <- err
	}()
	out, err := short.hosts[2].try(joinCommand)
	if other := <-failed; err != nil || other != nil {
		t.Fatalf("%v, %v\n%s", other, err, out)
	}
	four := short.hosts[3]
	four.add("/password", strings.TrimSpace(short.hosts[2].run("cat /var/lib/ostor/configuration/password")))
	four.run("ostor ctl add-host --roles OBJ </password", "ostor ctl add-s3gw -a 10.0.0.4:9000 -V 0100000000000001",
		"systemctl enable --now ostor-agentd")
	four.awaitHosts(all)
	if got := four.layout(); got != want {
		t.Errorf("ostor cluster has made\n%s\nand the steps by hand\n%s", got, want)
	}
	contains(t, short.hosts[0].run("ostor cluster leave"), "run this on host4")
	four.run(joinCommand)
	four.awaitHosts("host2 up replica, host3 up replica, host4 up replica")
}

// TestHostsWithoutConfiguration has three agents on one machine that no unit of ours has started.
func TestHostsWithoutConfiguration(t *testing.T) {
	begin(t)
	h := newSite(t, 1).hosts[0]
	h.run("ostor init " + sharedStore + " --os 2")
	h.env = []string{"OSTOR_MOUNT=" + sharedStore}
	for _, n := range []string{"1", "2", "3"} {
		h.run("systemd-run --unit agent" + n + " unshare --uts sh -c 'hostname node" + n + "; exec ostor agentd " +
			sharedStore + " --local-dir /local" + n + " --run-dir /run/" + n + " --gateway 127.0.0.1:900" + n + "'")
	}
	h.awaitHosts("node1 up, node2 up, node3 up")
	h.run("systemctl kill --signal KILL agent1", "ostor cluster remove node1")
	h.run("ostor cluster leave --local-dir /local2")
	h.awaitHosts("node3 up")
	h.awaitUnit("agent2", "ActiveState=inactive")
	h.run("! ls " + sharedStore + "/control/hosts/$(cat /local1/host-id)")
	h.refuses(createCommand, "an agent uses the store on node3")
}

// s3 returns a user of the host's own gateway.
func (h *host) s3(k keys) user { return h.user(h.ip+":9000", k) }

// refuses runs a line that must fail with some advice.
func (h *host) refuses(line, advice string) {
	h.Helper()
	out, err := h.try(line)
	if h.Logf("%s# %s\n%s", h.hostname, line, out); err == nil || !strings.Contains(out, advice) {
		h.Fatalf("got %v, want a failure with %q", err, advice)
	}
}

// awaitHosts waits until the cluster is healthy, and has these hosts.
func (h *host) awaitHosts(want string) {
	h.Helper()
	await(h.T, want, func() (string, bool) {
		if out, err := h.try("ostor status"); err != nil {
			return out, false
		}
		var list []struct {
			Name, State, Version string
			Replica              bool
		}
		out := h.run("ostor cluster hosts --json")
		harness.Must(h, json.Unmarshal([]byte(out), &list))
		var got []string
		for _, row := range list {
			if row.Replica {
				row.State += " replica"
			}
			if strings.Contains(h.run("ostor --version"), row.Version) {
				got = append(got, row.Name+" "+row.State)
			}
		}
		return out, strings.Join(got, ", ") == want
	})
}

// layout returns the configuration without what is random, or depends on the order of commands.
func (h *host) layout() string {
	h.Helper()
	s, err := configuration.Decode([]byte(h.run("cd " + sharedStore + "/control/configuration; cat $(ls | tail -n 1)")))
	harness.Must(h, err)
	b, err := json.Marshal(configuration.State{Storages: s.Storages, Volumes: s.Volumes, Bindings: s.Bindings})
	harness.Must(h, err)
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
