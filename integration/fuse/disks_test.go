//go:build linux

package fuse

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestInitSurvivesPowerCut cuts the power directly after ostor init, which must have synced even
// the name of the store's directory.
func TestInitSurvivesPowerCut(t *testing.T) {
	long(t)
	const hosts = 2
	simulator := rig.Simulate(t, hosts)
	c := rig.PlainCluster(t, simulator)
	c.Hosts[0].Plain.Init("--ns", "1", "--os", "2")
	simulator.Ctl("power --host all")
	simulator.Ctl("boot --host all")

	// The other host must see the name server and both object servers.
	out := c.Hosts[1].Run("ostor ctl agent-status")
	if n := strings.Count(out, "STOPPED"); n != 3 {
		t.Errorf("after the power cut there are %d services, want 3:\n%s", n, out)
	}
}

// TestThreeCopies runs the store on a file system that keeps three copies of each file
// (user.vstorage.replicas=3), and loses the disks of two hosts. All objects must be readable, and
// writes must go on.
func TestThreeCopies(t *testing.T) {
	long(t)
	const hosts, disks = 3, 3
	simulator := rig.Simulate(t, hosts, rig.Copies(t, disks)...)
	c := rig.PlainCluster(t, simulator)
	s := c.Hosts[0].Plain

	// The attribute asks for three copies, of which one is enough to go on writing.
	must.Succeed(t, os.Mkdir(s.Dir, 0o700))
	if err := syscall.Setxattr(s.Dir, "user.vstorage.replicas", []byte("3:1"), 0); err != nil {
		t.Skipf("no extended attributes here: %v", err)
	}
	s.Init()
	s.StartServers()
	gateway := c.Hosts[2].Plain.StartGateway()
	stopAtEnd(t, s.ObjectServers...)
	stopAtEnd(t, s.NameServers...)
	stopAtEnd(t, gateway.Service)
	gateway.Put("/copies", "")

	// Lose two of the three disks after half of the writes.
	path := func(i int) string { return fmt.Sprint("/copies/", i) }
	for i := range 40 {
		if i == 20 {
			simulator.Ctl("lose --store 0")
			simulator.Ctl("lose --store 2")
		}
		gateway.Put(path(i), strings.Repeat(path(i), 3000))
	}
	for i := range 40 {
		want := strings.Repeat(path(i), 3000)
		if got := gateway.Get(path(i)); got != want {
			t.Errorf("%s: got %d bytes, %.30q, want %d bytes, %.30q", path(i), len(got), got, len(want), want)
		}
	}
}
