//go:build linux

package fuse

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/fsbackend/lease"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestMountComesBack kills the FUSE process of a mount, and mounts the file system again. An agent,
// a gateway and `ostor serve` run on that mount. Each must exit with code 3 once the new mount is
// there, and must find all objects after a restart.
func TestMountComesBack(t *testing.T) {
	long(t)
	rig.NeedFUSE(t)
	mount := t.TempDir()
	options := rig.SimulatorOptions{Program: rig.TodayWithFUSE(t).Path("ostor-fuse"), Source: t.TempDir(),
		Mounts: []string{mount}}
	simulator := rig.MountSimulator(t, options)
	c := rig.PlainCluster(t, simulator)
	c.Set("profile", "fast")
	const nameServers, objectServers = 1, 1
	c.Start(nameServers, objectServers)
	h := c.Hosts[0]
	gateway := h.Plain.StartGateway()

	// `ostor serve` gets a store of its own on the same mount.
	alone := rig.NewStore(t, "OSTOR_PROFILE=fast")
	alone.Dir = filepath.Join(mount, "alone")
	alone.Serve()
	clients := map[string]rig.Client{"agent": h.Client(), "gateway": gateway.Client, "serve": alone.Client}
	for name, client := range clients {
		client.Put("/"+name, "")
		client.Put("/"+name+"/key", name)
		client.Transport.CloseIdleConnections()
	}

	// Kill the FUSE process, so that the mount returns ENOTCONN for a while.
	simulator.Process.Kill()
	time.Sleep(lease.Fast.N)

	// Unmount it, and wait. No process may mistake the empty mount point for a new mount.
	must.Succeed(t, syscall.Unmount(mount, syscall.MNT_DETACH))
	time.Sleep(6 * lease.Fast.N)
	if !h.Plain.Agent.Running() {
		t.Error("the agent ended before there was a new mount")
	}
	if !gateway.Running() {
		t.Error("the gateway ended before there was a new mount")
	}

	// Once the file system is mounted again, all three programs exit.
	rig.MountSimulator(t, options)
	t.Cleanup(h.Kill) // Cleanups run in reverse order, so the host is killed before the unmount.
	for _, p := range []*harness.Process{h.Plain.Agent, gateway.Process, alone.Server.Process} {
		rig.AwaitExit(t, p, daemon.ExitLost)
	}

	h.StartAgent()
	c.AwaitServing()
	gateway.Start()
	alone.Serve()
	stopAtEnd(t, gateway.Service, alone.Server)
	for name, client := range clients {
		if got := client.Get("/" + name + "/key"); got != name {
			t.Errorf("got %q, want %q", got, name)
		}
	}
	h.StopAgent()
}
