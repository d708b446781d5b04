package survey

import (
	"cmp"
	"context"
	"slices"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/health"
	"ostor/internal/ops/move"
)

// addHosts adds the facts of the hosts that have an agent, and of those that should have one.
func (s *survey) addHosts() {
	for _, h := range s.Hosts {
		host := factsOf(&h.Heartbeat, health.Running)
		switch {
		case h.Silent:
			host.Agent = health.Silent
			host.Fenced = h.fenced
		case h.Trouble == StoppingTrouble:
			host.Agent = health.Stopping
		default:
			host.Trouble = h.Trouble
		}
		host.CutOff = h.CutOff
		host.Apart = h.Apart
		host.Unreachable = h.reach.Hosts
		host.NeverReached = h.reach.Never
		host.Skew = h.skew
		s.facts.Hosts = append(s.facts.Hosts, host)
	}

	// Add what the configuration says. A configured host without heartbeats counts as stopped.
	for _, planned := range s.Plan.Hosts {
		host := s.facts.Host(planned.ID)
		if host == nil {
			host = s.stoppedHost(planned.ID)
			s.facts.Hosts = append(s.facts.Hosts, host)
		}
		host.ConfiguredAddress = planned.Address
		host.AddressGone = discovery.IsAddressGone(s.fs, planned.ID)
		host.Spare = !planned.Runs()
	}
}

// addMove adds to the facts whether the hosts are stopped for a move of the store.
func (s *survey) addMove() {
	record, stage, err := move.Read(s.fs)
	if err != nil {
		s.facts.Unreadable = append(s.facts.Unreadable, err)
		return
	}
	s.facts.Move = health.Move{To: record.To, Stopped: stage == move.Stopped, Done: stage == move.Done}
}

// factsOf returns the facts of a host that its last heartbeat shows. agent is the state of its
// agent.
func factsOf(b *discovery.Heartbeat, agent health.AgentState) *health.Host {
	return &health.Host{ID: b.Host, Agent: agent, LastHeartbeat: b.Wall, Hostname: b.Hostname, Addresses: b.Addresses}
}

// stoppedHost returns the facts of a configured host whose agent has left cleanly, or has never
// run.
func (s *survey) stoppedHost(id cluster.HostID) *health.Host {
	for i := range s.left {
		if s.left[i].Host == id {
			return factsOf(&s.left[i], health.Stopped)
		}
	}
	return &health.Host{ID: id, Agent: health.Stopped}
}

// ask asks the hosts that seem to work, and adds their answers to the facts. In a store without
// agents, it asks the processes of the services.
func (s *survey) ask(ctx context.Context) {
	var beats []discovery.Heartbeat
	for _, h := range s.Hosts {
		if h.works() && len(h.Addresses) > 0 {
			beat := h.Heartbeat
			// Use the name from the facts, so that all problems call a host by the same name.
			beat.Hostname = s.facts.Names[h.Host]
			beats = append(beats, beat)
		}
	}
	// s.unmanaged counts the services that accept connections and have no agent.
	nothingRuns := len(beats) == 0 && s.unmanaged == 0
	if s.Ask == nil || nothingRuns {
		return
	}
	s.answers = s.Ask(ctx, beats)
	for _, a := range s.answers {
		s.facts.Names[a.Host] = cmp.Or(s.facts.Names[a.Host], a.Name)
		host := s.facts.Host(a.Host)
		if host == nil {
			host = &health.Host{ID: a.Host, Agent: health.NoAgent}
			s.facts.Hosts = append(s.facts.Hosts, host)
		}
		host.NoAnswer = a.Err
		host.Processes = append(host.Processes, a.Processes...)
		if host.Agent == health.Running && s.hasBegunToStop(host) {
			host.Agent = health.Stopping
		}
	}
	s.noteAnswers()
}

// hasBegunToStop reports whether an agent was asked to stop after the survey had read its
// heartbeat.
func (s *survey) hasBegunToStop(h *health.Host) bool {
	if h.NoAnswer == nil {
		agent := h.AgentFacts()
		return agent != nil && agent.Leaving
	}
	// The agent has not answered, so see whether a newer heartbeat says that it stops.
	b, _, err := discovery.LastCompleteHeartbeat(s.fs, h.ID)
	if err != nil {
		return false
	}
	return b.Leaving || b.Trouble == StoppingTrouble
}

// versions returns the version of each host. It is "unknown" for a host that has not answered.
func (s *survey) versions() (all []HostVersion) {
	if s.Ask == nil || s.Partial {
		return nil
	}
	for _, h := range s.facts.Hosts {
		version := health.Unknown
		for _, a := range s.answers {
			if a.Host == h.ID {
				version = cmp.Or(a.Version, version)
			}
		}
		all = append(all, HostVersion{ID: h.ID, Name: s.facts.Name(h.ID), Version: version})
	}
	slices.SortFunc(all, func(a, b HostVersion) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return all
}
