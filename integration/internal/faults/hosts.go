package faults

import "ostor/integration/internal/harness"

func (x *Trial) cutPower() {
	x.victim.CutPower(x.options.Seed)
	x.checkNotWell()
}

// awaitReturn waits until the victim serves again, and its former servers have ended by themselves.
func (x *Trial) awaitReturn() {
	x.AwaitServing()
	if !x.options.Slow { // after the reboot of a virtual machine, new processes can have the same ids
		x.victim.AwaitEnd(x.formerOwners...)
	}
}

// addHost adds a host without a gateway, which must get its share of the servers.
func (x *Trial) addHost() {
	added := x.AddHost()
	added.Gateway = ""
	added.Set("profile", x.options.Profile)
	added.Set("garbage-delay", garbageDelay)
	added.Set("metrics", harness.FreeAddress(x.t))
	added.Run("ostor ctl add-host --roles OBJ --hostname " + added.Name)
	added.StartAgent()
	x.AwaitBalance()
}

// drain moves all servers away from the victim, whose gateway goes on.
func (x *Trial) drain() {
	x.observer.Run("ostor ctl drain-host " + x.victim.Name)
	x.AwaitTakeover(x.victim)
}
