//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"time"

	"ostor/integration/internal/rig"
)

// hosts is the number of hosts for the table of faults. Three are the smallest cluster in which a
// majority survives the loss of one.
const hosts = 3

// fewHosts is the number of hosts for the test of power cuts and for the flag -command. Neither
// needs a majority of hosts to survive.
const fewHosts = 2

// newCluster returns a cluster with a host for each mount, and starts nothing. If there is only one
// host, it will run ostor serve instead of an agent.
func (c *config) newCluster(t rig.T, fs *filesystem) *rig.Cluster {
	cluster := rig.Programs(c.bin).PlainCluster(t, fs)
	for n, h := range cluster.Hosts {
		// In the test of power cuts, this directory is the mount point of a disk that loses power.
		h.Plain.LocalDir = fmt.Sprintf("%s/local%d", fs.base, h.Number)
		h.Plain.RunDir = h.Plain.LocalDir + "/run"
		h.Plain.Restart = true
		h.Plain.Alone = fs.hosts == 1
		if c.log != os.DevNull {
			h.Plain.LogFile = c.log
		}
		h.Plain.Prepare = func(cmd *exec.Cmd) { setHostname(cmd, h.Name) }
		if fs.virtual() {
			h.Gateway = machineIP(n) + ":9000"
			h.Plain.Prepare = func(cmd *exec.Cmd) { moveToMachine(cmd, n) }
		}
	}
	if fs.virtual() {
		// Commands are slow on virtual machines, so poll less often.
		cluster.Poll = rig.Wait.Every(4 * time.Second)
	}
	if fs.virtual() && fs.hosts > 1 {
		// Hosts on different machines need certificates to call each other.
		connect(t, cluster)
	}
	return cluster
}

// setHostname makes a command run under its own host name, in a new UTS namespace. If all hosts had
// the same name, ostor status would think that a silent host has been replaced by a living one.
func setHostname(cmd *exec.Cmd, name string) {
	cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUTS
	cmd.Args = append([]string{"sh", "-ec", `hostname "$0"; exec "$@"`, name}, cmd.Args...)
	cmd.Path = "/bin/sh"
}
