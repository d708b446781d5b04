package agent

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
)

// gatewayFailsAfter is the number of failed starts in a row after which Readiness reports a gateway
// as failing. The agent keeps trying to start the gateway.
const gatewayFailsAfter = 3

// Readiness says whether this host serves. The host serves if both Failure and Waiting are empty.
type Readiness struct {
	Failure  string   // why the host cannot serve until somebody acts
	Waiting  string   // what the host waits for
	Gateways []string // the URLs of the gateways that listen
	// Away has the name servers and object servers of the cluster that serve on no host.
	Away []cluster.ServiceID
	// Unpublished says that the last heartbeat still shows a server or gateway of this host as
	// starting, although it serves. ostor status shows the same, because it reads the heartbeats.
	Unpublished bool
	// Unit is the largest N of the living hosts.
	Unit time.Duration
}

// Readiness returns whether this host serves now.
func (a *Agent) Readiness() Readiness {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := Readiness{Unit: a.placement.commonUnits(1), Unpublished: a.hasUnpublishedStartLocked()}
	// a.last.Seq is 0 until this agent has published a heartbeat. No heartbeat can be written to a
	// full mount, but the agent has then reached the mount all the same.
	awaitsFirstHeartbeat := a.last.Seq == 0 && !a.placement.full
	switch {
	case a.services == nil, awaitsFirstHeartbeat:
		r.Waiting = "the agent has not reached the mount yet"
	// a.trials.cause says why the last dry run of a server has failed.
	case a.trials.cause != "":
		r.Failure = "this host cannot start servers: " + a.trials.cause
	case !a.trials.finished && len(a.services) > 0:
		r.Waiting = "the agent checks that this host can start servers"
	}

	// Add the state of each gateway. Only the first failure and the first reason to wait are
	// reported.
	for _, id := range slices.Sorted(maps.Keys(a.jobs)) {
		switch j := a.jobs[id]; {
		// Skip servers, and gateways that were asked to stop.
		case j.gateway == nil || j.stopping != 0:
		case j.serving:
			r.Gateways = append(r.Gateways, j.address)
		// The gateway has refused its settings (j.wrong), or has failed several times in a row.
		case j.wrong || j.failures >= gatewayFailsAfter:
			r.Failure = cmp.Or(r.Failure, fmt.Sprintf("the gateway on %s cannot start: %s", j.gateway.Address, j.why))
		default:
			r.Waiting = cmp.Or(r.Waiting, fmt.Sprintf("the gateway on %s is starting", j.gateway.Address))
		}
	}
	for _, s := range a.services {
		if !a.servesLocked(s.id) {
			r.Away = append(r.Away, s.id)
		}
	}
	return r
}

// hasUnpublishedStartLocked reports whether a service is active on this host, although the last
// heartbeat does not say so. It reports false on a full mount, because no heartbeat can be written
// there, so nobody should wait for one.
func (a *Agent) hasUnpublishedStartLocked() bool {
	if a.placement.full {
		return false
	}
	for id, j := range a.jobs {
		if a.conditionLocked(j) == discovery.Active && a.last.Condition(id) != discovery.Active {
			return true
		}
	}
	return false
}

// servesLocked reports whether a server serves on this host, or on another one that lives.
func (a *Agent) servesLocked(id cluster.ServiceID) bool {
	if j := a.jobs[id]; j != nil && j.serving {
		// The field stopping is 0 unless the job was asked to stop.
		return j.stopping == 0
	}
	for host, s := range a.placement.hosts {
		if host != a.opts.Host && s.live && s.beat.Condition(id) == discovery.Active {
			return true
		}
	}
	return false
}

// StopGatewaysLast makes Run stop the servers before the gateways, if another host can take the
// servers. The gateways then serve while the servers move. It is meant for a host that restarts at
// once, and whose clients wait for it.
func (a *Agent) StopGatewaysLast() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.gatewaysLast = slices.ContainsFunc(a.placement.living(), func(h cluster.HostID) bool {
		return h != a.opts.Host && a.placement.isFit(h)
	})
}
