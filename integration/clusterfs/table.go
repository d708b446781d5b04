//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"ostor/integration/internal/faults"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/workload"
	"ostor/internal/testkit/must"
)

// runTable runs the chosen rows of the table of faults until one fails, and returns the exit code.
func (c *config) runTable() int {
	err := rig.Run(context.Background(), func(t rig.T) { c.tryRows(withClock{t}) })
	if err == nil {
		return exitPassed
	}
	fmt.Println("FAILED:", err)
	if errors.Is(err, faults.ErrStorage) || errors.Is(err, rig.ErrUnkillable) {
		return exitFilesystem
	}
	return exitFailed
}

// tryRows starts the file system and a cluster on it, and tries the chosen faults until one fails.
func (c *config) tryRows(t rig.T) {
	rows, err := faults.Choose(faults.Real, c.faults)
	must.Succeed(t, err)
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Fatal("promtool is not installed: run contrib/install-clusterfs-deps.sh")
	}
	must.Succeed(t, c.prepare())
	say("%s starts", c.fs)
	// Turn Ceph's authentication on, so that the rights of the key for fencing are tested.
	must.Succeed(t, os.Setenv("CEPH_AUTH", "cephx"))
	fs, err := startFilesystem(c.fs, c.base, hosts)
	must.Succeed(t, err)
	if c.fs == "ceph" {
		// Do this check before the deferred function below can blame the file system. A deadlock
		// breaks the mount, but it is ostor's fault.
		must.Succeed(t, checkNoDeadlock(fs.mount(0), fs.mount(1)))
		say("reads do not deadlock the mount")
	}
	defer func() {
		if t.Failed() { // find out whether the file system is to blame
			must.Succeed(t, fs.endFault())
			must.Succeed(t, fs.healthy())
		}
	}()

	// Check direct writes with a copy of this program, on the machine that has the first mount.
	const firstHost = 0
	hidden, err := fs.runAt(firstHost, timeout, filepath.Join(c.bin, "test-clusterfs"), "-direct-writes",
		fs.mount(firstHost))
	must.Succeed(t, err)
	say("the cache of a mount hides direct writes: %s", hidden)

	say("ostor starts on %d hosts", hosts)
	cluster := c.newCluster(t, fs)
	if !fs.durable() {
		cluster.Set("accept-unsafe-mount", "true")
	}
	if c.mountReads != "" {
		cluster.Set("mount-reads", c.mountReads)
	}
	site := faults.Start(t, cluster, faults.Options{Profile: c.profile, Seed: c.seed, Slow: fs.virtual()})
	defer func() { fmt.Print(workload.Table(site.Load.Reports)) }()
	// Each row describes one fault. Skip the faults that this file system cannot have.
	for _, row := range rows {
		if row.Name == "stall" && !fs.canStall() {
			say("stall: NOT TESTED: %s has no metadata server", c.fs)
			continue
		}
		if row.Name == "fence" && !fs.canFence() {
			continue
		}
		site.Try(row)
		if t.Failed() {
			return
		}
		must.Succeed(t, fs.healthy())
		say("%s: passed", row.Name)
	}
}

// withClock is a T that prints its log as the progress of the run, with the seconds since the
// start.
type withClock struct{ rig.T }

func (withClock) Logf(format string, args ...any) { say(format, args...) }
