package agent

import (
	"context"

	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
)

// This file has the steps that the command `ostor cluster move` asks the agents for.

// HandOver stops a server of this host cleanly, so that it starts again here or on another host. It
// does not wait for the stop. It does nothing unless the server is active on this host.
func (a *Agent) HandOver(id cluster.ServiceID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	j := a.jobs[id]
	if j == nil || j.gateway != nil || !j.serving || j.stopping != 0 {
		return
	}
	a.log.Info("handing over a service, so that its files can be copied", logkey.Service, id.String())
	a.stats.Handovers++
	a.stopLocked(j)
}

// StopGateways lets the gateways of this host finish their requests, and waits until they have
// ended. The servers keep running, because the gateways of other hosts may need them. The caller
// must end Run afterwards.
func (a *Agent) StopGateways(ctx context.Context) error {
	checkEvery := a.opts.Unit / 50
	for !a.stopGateways() {
		if err := pause.For(ctx, checkEvery); err != nil {
			return err
		}
	}
	return nil
}

// stopGateways asks all gateways to stop, and reports whether they have ended.
func (a *Agent) stopGateways() (ended bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	ended = true
	for id, j := range a.jobs {
		switch {
		// The job is no gateway.
		case j.gateway == nil:
		case j.isIdle():
			delete(a.jobs, id)
		default:
			ended = false
			if j.stopping == 0 {
				a.stopLocked(j)
			}
		}
	}
	return ended
}
