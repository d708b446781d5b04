package faults

import (
	"errors"
	"io/fs"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/integration/internal/harness"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// observersVolume opens the files of the cluster through the observer's mount of the simulator.
func (x *Trial) observersVolume() fsbackend.FS {
	fsys, err := fsbackend.NewOS(x.Simulator().Mounts()[x.observer.Number-1] + "/ostor")
	must.Succeed(x.t, err)
	return fsys
}

func (x *Trial) victimID() cluster.HostID {
	id, err := cluster.ParseID(x.victim.ID())
	must.Succeed(x.t, err)
	return cluster.HostID(id)
}

// cutPower cuts the victim's power, and checks that the very next ostor status notices the loss.
func (x *Trial) cutPower() {
	x.victim.CutPower(x.options.Seed)
	x.checkNotWell()
}

// cutPowerInHeartbeat simulates a power cut while the victim writes a heartbeat. It cuts the power,
// and then creates an empty heartbeat file with the next sequence number.
func (x *Trial) cutPowerInHeartbeat() {
	host := x.victimID()
	x.victim.CutPower(x.options.Seed)

	fsys := x.observersVolume()
	seq, err := discovery.LastHeartbeat(fsys, host)
	must.Succeed(x.t, err)
	for {
		seq++
		f, err := fsys.Create(discovery.HostsDir + "/" + host.String() + "/" + fsbackend.GenerationName(seq))
		if errors.Is(err, fs.ErrExist) {
			// The file exists already, so LastHeartbeat has seen a stale directory listing from the
			// mount's cache. Try the next number.
			continue
		}
		must.Succeed(x.t, err)
		must.Succeed(x.t, f.Close())
		break
	}
	x.checkNotWell()
}

// awaitReturn waits until the victim serves again, and the processes of its former servers have
// exited by themselves.
func (x *Trial) awaitReturn() {
	x.AwaitServing()
	// Do not wait for the old processes on slow hosts, which are virtual machines. After a reboot,
	// new processes can have the ids of the old ones, so the wait might never end.
	if !x.options.Slow {
		x.victim.AwaitEnd(x.formerOwners...)
	}
}

// addHost adds a host without a gateway to the cluster, and waits until that host has its share of
// the servers.
func (x *Trial) addHost() {
	added := x.AddHost()
	added.Gateway = ""
	added.Set("profile", x.options.Profile)
	added.Set("garbage-delay", garbageDelay)
	added.Set("metrics", harness.FreeAddress(x.t))
	// The role OBJ lets the host run name servers and object servers.
	added.Run("ostor ctl add-host --roles OBJ --hostname " + added.Name)
	added.StartAgent()
	x.AwaitBalance()
}

// drain moves all servers away from the victim. The victim's gateway keeps running.
func (x *Trial) drain() {
	x.observer.Run("ostor ctl drain-host " + x.victim.Name)
	x.AwaitTakeover(x.victim)
}
