package rig

import (
	"fmt"
	"syscall"

	"ostor/internal/testkit/must"
)

// This file has the faults of a host, each with its repair. The faults of a host's network are
// methods of Link.

// Signal sends a signal to all processes of the host.
func (h *Host) Signal(sig syscall.Signal) { h.system.signal(sig) }

// Kill ends all processes of the host as kill -9 does. Its mount and its network stay.
func (h *Host) Kill() { h.system.kill() }

// Start starts ostor after [Host.Kill].
func (h *Host) Start() { h.system.start() }

// CutPower simulates a power cut: the host's processes, its network and its mount stop answering.
// On the simulator, the seed chooses which unsynced writes are lost.
func (h *Host) CutPower(seed uint64) {
	h.t.Helper()
	simulator, isSimulated := h.cluster.FS.(*Simulator)
	if !isSimulated {
		// Freeze the processes instead of killing them. A killed process would close its
		// connections, which a host without power does not do.
		h.Freeze()
		return
	}
	// With "--keep some", a random part of the unsynced writes survives.
	simulator.Ctl(fmt.Sprintf("power --host %d --keep some --seed %d", h.mount(), seed))
	if h.Isolated != nil {
		h.Isolated.Disconnect()
	}
	h.Kill()
}

// Boot undoes [Host.CutPower].
func (h *Host) Boot() {
	h.t.Helper()
	if simulator, isSimulated := h.cluster.FS.(*Simulator); isSimulated {
		simulator.Ctl(fmt.Sprint("boot --host ", h.mount()))
	} else {
		// On a real file system, CutPower has only frozen the host. Replace its mount, as a boot
		// would, and then kill its old processes.
		h.BreakMount()
		must.Succeed(h.t, h.cluster.faultyFS().Mend(h.mount()))
		h.Kill()
	}
	if h.Isolated != nil {
		h.Isolated.Connect()
	}
	h.Start()
}

// Freeze stops the processes of the host and the client of its mount.
func (h *Host) Freeze() {
	h.t.Helper()
	h.Signal(syscall.SIGSTOP)
	must.Succeed(h.t, h.cluster.faultyFS().Freeze(h.mount()))
}

// Thaw undoes [Host.Freeze]. If the file system has evicted the host meanwhile, the host mounts it
// again.
func (h *Host) Thaw() {
	h.t.Helper()
	must.Succeed(h.t, h.cluster.faultyFS().Thaw(h.mount()))
	h.Signal(syscall.SIGCONT)
	h.MendMount()
}

// HangMount makes all calls on the host's mount block, while the host keeps its locks. It needs the
// simulator.
func (h *Host) HangMount() {
	h.t.Helper()
	h.cluster.Simulator().Ctl(fmt.Sprint("freeze --host ", h.mount()))
}

// BreakMount makes all calls on the host's mount fail.
func (h *Host) BreakMount() {
	h.t.Helper()
	must.Succeed(h.t, h.cluster.faultyFS().Break(h.mount()))
}

// MendMount undoes [Host.HangMount] and [Host.BreakMount].
func (h *Host) MendMount() {
	h.t.Helper()
	must.Succeed(h.t, h.cluster.faultyFS().Mend(h.mount()))
	// Mending the mount of a virtual machine reboots that machine, which kills its agent. Start the
	// agent again, as systemd would.
	if h.Plain != nil && h.Plain.Restart && len(h.Plain.agentPids()) == 0 {
		h.Kill()
		h.Start()
	}
}

// mount returns the index of the host's mount.
func (h *Host) mount() int { return h.Number - 1 }

// Stall makes the file system hang on all hosts.
func (c *Cluster) Stall() {
	c.t.Helper()
	must.Succeed(c.t, c.faultyFS().Stall())
}

// EndStall undoes [Cluster.Stall].
func (c *Cluster) EndStall() {
	c.t.Helper()
	must.Succeed(c.t, c.faultyFS().EndStall())
}

// Simulator returns the file system of a cluster that runs on the simulator.
func (c *Cluster) Simulator() *Simulator {
	c.t.Helper()
	simulator, ok := c.FS.(*Simulator)
	if !ok {
		c.t.Fatalf("the file system is a %T, want the simulator", c.FS)
	}
	return simulator
}

func (c *Cluster) faultyFS() FaultyFileSystem {
	c.t.Helper()
	fs, ok := c.FS.(FaultyFileSystem)
	if !ok {
		c.t.Fatalf("the file system is a %T, whose mounts cannot fail", c.FS)
	}
	return fs
}
