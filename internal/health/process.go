package health

import (
	"slices"
	"time"

	"ostor/internal/base/worker"
	"ostor/internal/cluster"
)

// Process is what a process knows about itself, and what the mount does not show. Processes of
// different versions exchange it as JSON, so fields can only be added.
type Process struct {
	Version      string        `json:"version"`
	Agent        *Agent        `json:"agent,omitempty"`   // nil if the process is no agent
	Gateway      *Gateway      `json:"gateway,omitempty"` // nil if the process has no gateway
	Stores       []Store       `json:"stores,omitempty"`  // one for each server in the process
	Certificates []Certificate `json:"certificates,omitempty"`
	// Hazards has the ids of the mount's hazards that the operator has not accepted.
	Hazards     []string        `json:"hazards,omitempty"`
	FailingJobs []worker.Status `json:"failing_jobs,omitempty"` // jobs of the process and its services
}

// Agent is what an agent knows about itself.
type Agent struct {
	Uptime  time.Duration `json:"uptime"`            // 0 if the uptime is not known
	Leaving bool          `json:"leaving,omitempty"` // the agent is stopping, even if no heartbeat says so yet
	// Stopping has the services that the agent has asked to stop, and for how long it has waited
	// for each.
	Stopping map[cluster.ServiceID]time.Duration `json:"stopping,omitempty"`

	LateNames       bool `json:"late_names,omitempty"`       // the mount shows new files of other hosts late
	HidesOverwrites bool `json:"hides_overwrites,omitempty"` // this host never sees other hosts' overwrites
}

// Gateway is what a gateway knows about itself.
type Gateway struct {
	ID cluster.ServiceID `json:"id,omitzero"` // the id by which the agent knows the gateway
	// Awaited are the services for which the gateway holds requests.
	Awaited     []cluster.ServiceID `json:"awaited,omitempty"`
	AwaitsMount bool                `json:"awaits_mount,omitempty"`
	CutOff      bool                `json:"cut_off,omitempty"` // the gateway reaches no storage or no servers
	KeyMissing  bool                `json:"key_missing,omitempty"`
}

// Store is the state of the storage engine of a name server or an object server.
type Store struct {
	Service cluster.ServiceID `json:"service"`
	Damaged bool              `json:"damaged,omitempty"` // the engine has met a damaged page
	Failed  bool              `json:"failed,omitempty"`  // a write or a sync has failed
	Full    bool              `json:"full,omitempty"`    // the engine waits for free space
}

// Certificate is a certificate that a process uses.
type Certificate struct {
	Setting string    `json:"setting"` // the setting that names the certificate's file
	Start   time.Time `json:"start"`   // zero if the start is not known
	End     time.Time `json:"end"`
}

// Services returns the services that run in the process.
func (p *Process) Services() (ids []cluster.ServiceID) {
	for _, s := range p.Stores {
		ids = append(ids, s.Service)
	}
	if p.Gateway != nil && p.Gateway.ID != 0 {
		ids = append(ids, p.Gateway.ID)
	}
	return ids
}

// Await records that the gateway holds requests for a service. The id 0 means that it waits for the
// mount.
func (g *Gateway) Await(id cluster.ServiceID) {
	if id == 0 {
		g.AwaitsMount = true
		return
	}
	g.Awaited = append(g.Awaited, id)
}

// AgentFacts returns what the agent of the host has answered, or nil.
func (h *Host) AgentFacts() *Agent {
	for i := range h.Processes {
		if a := h.Processes[i].Agent; a != nil {
			return a
		}
	}
	return nil
}

// shared is the cause of a problem, with all hosts that have it. It is reported as one problem,
// however many hosts there are.
type shared[C any] struct {
	cause C
	hosts []cluster.HostID
}

// reported calls find for each process of each host. It returns the distinct causes, each with the
// hosts that have it.
func reported[C comparable](f *Facts, find func(*Host, *Process) []C) (all []shared[C]) {
	for _, h := range f.Hosts {
		for i := range h.Processes {
			for _, cause := range find(h, &h.Processes[i]) {
				all = share(all, cause, h.ID)
			}
		}
	}
	return all
}

// share adds a host to the entry of a cause in all, creates that entry if it is missing, and
// returns the updated list.
func share[C comparable](all []shared[C], cause C, host cluster.HostID) []shared[C] {
	at := slices.IndexFunc(all, func(s shared[C]) bool { return s.cause == cause })
	if at < 0 {
		return append(all, shared[C]{cause, []cluster.HostID{host}})
	}
	if !slices.Contains(all[at].hosts, host) {
		all[at].hosts = append(all[at].hosts, host)
	}
	return all
}

// hostsWhere returns the hosts with a process for which a condition holds.
func (f *Facts) hostsWhere(holds func(*Host, *Process) bool) (ids []cluster.HostID) {
	for _, h := range f.Hosts {
		for i := range h.Processes {
			if holds(h, &h.Processes[i]) && !slices.Contains(ids, h.ID) {
				ids = append(ids, h.ID)
			}
		}
	}
	return ids
}
