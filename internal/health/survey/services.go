package survey

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/health"
)

const (
	// maxChecked limits the work of a survey when many servers are down. A survey examines the
	// files of at most this many absent servers, and stops dialing after this many failures.
	maxChecked = 16
	// callLimit is the timeout for a connection to a service.
	callLimit = time.Second
)

// listed returns the services as the heartbeats list them. If several hosts list a service, the
// host where it serves wins. If it serves nowhere, a host that does not work wins, because the
// fault of that host explains the outage.
func (s *survey) listed() map[cluster.ServiceID]*health.Service {
	all := map[cluster.ServiceID]*health.Service{}
	for _, h := range s.Hosts {
		for _, r := range h.Running {
			service := all[r.Service]
			if service == nil {
				service = &health.Service{ID: r.Service, Condition: health.Absent, Host: h.Host}
				all[r.Service] = service
			}
			// Once a host has shown the service as serving, no other host changes the result.
			switch {
			case service.Condition == health.Serving:
			case !h.works():
				service.Host = h.Host
			case r.Condition == discovery.Active:
				*service = health.Service{ID: r.Service, Condition: health.Serving, Host: h.Host}
			case r.Condition == discovery.Failed:
				// A gateway has the condition Failed only if it has refused its settings.
				service.Crashed = true
				service.Refused = r.Service.Type() == cluster.TypeGateway
			case r.Restarts > 0:
				service.Crashed = true
			}
		}
	}
	return all
}

// addServers adds the facts of the servers of all volumes.
func (s *survey) addServers(ctx context.Context) {
	listed := s.listed()
	examined := 0
	failedDials := 0
	for i := range s.Volumes {
		v := &s.Volumes[i]
		s.readRestore(v.ID)
		for _, id := range slices.Concat(v.Names, v.Objects()) {
			server := listed[id]
			if server == nil {
				server = &health.Service{ID: id, Condition: health.Absent}
			}
			s.facts.Services = append(s.facts.Services, server)
			// Search the files of an absent server for a reason why it can't start. maxChecked
			// limits that work when many servers are down.
			if server.Condition == health.Absent && examined < maxChecked {
				examined++
				s.examine(v, server)
			}

			// In a store without agents no heartbeat lists the server, so try to connect to it.
			if server.Condition != health.Absent || len(s.Hosts) > 0 || failedDials >= maxChecked {
				continue
			}
			if s.isUnmanaged(ctx, id) {
				server.Condition = health.Serving
				s.unmanaged++
			} else {
				failedDials++
			}
		}
	}
}

// readRestore adds to the facts that a restore of a volume is unfinished, if that is so.
func (s *survey) readRestore(volume cluster.ServiceID) {
	err := discovery.CheckRestored(s.fs, volume)
	var unfinished *discovery.RestoreError
	switch {
	case errors.As(err, &unfinished):
		s.facts.Restores = append(s.facts.Restores, unfinished.Restore)
	case err != nil:
		s.facts.Unreadable = append(s.facts.Unreadable, err)
	}
}

// examine searches the files of an absent server for a reason why it can't start, and refines
// server.Condition.
func (s *survey) examine(v *discovery.Volume, server *health.Service) {
	_, err := discovery.CheckFiles(s.fs, server.ID)
	if errors.Is(err, fault.Precondition) {
		server.Condition = health.FilesLost
		server.Evidence = err.Error()
		if lost := (*discovery.LostFilesError)(nil); errors.As(err, &lost) {
			server.Evidence = lost.Evidence
		}
		return
	}
	if err := s.findNewer(server.ID); err != nil {
		server.Condition = health.TooNew
		s.facts.Newer = append(s.facts.Newer, fmt.Errorf("service %s: %w", server.ID, err))
		return
	}

	// A server that was never claimed and has no slots holds nothing that clients could miss.
	slots := v.KeySlotsOf(server.ID)
	status, err := lease.ReadStatus(s.fs, discovery.ServiceDir(server.ID), lease.Status{})
	if err == nil && status.Generation == 0 && slots.Len() == 0 {
		server.Condition = health.New
	}
}

// findNewer returns an error if a newer ostor owns a service, or was its last owner.
func (s *survey) findNewer(id cluster.ServiceID) error {
	if _, err := discovery.ReadOwner(s.fs, discovery.ServiceDir(id)); fault.IsNewer(err) {
		return err
	}
	return lease.FindNewer(s.fs, discovery.ServiceDir(id))
}

// isUnmanaged reports whether a service of a cluster without agents has an owner that accepts
// connections.
func (s *survey) isUnmanaged(ctx context.Context, id cluster.ServiceID) bool {
	status, err := lease.ReadStatus(s.fs, discovery.ServiceDir(id), lease.Status{})
	if err != nil || status.Generation == 0 || status.Released {
		return false
	}
	o, err := discovery.ReadOwner(s.fs, discovery.ServiceDir(id))
	if err != nil {
		return false
	}
	d := net.Dialer{Timeout: callLimit}
	// ReadOwner guarantees at least one address. An address has the form NETWORK:ADDRESS.
	network, address, _ := strings.Cut(o.Addresses[0], ":")
	c, err := d.DialContext(ctx, network, address)
	if err != nil {
		// A unix socket that denies access belongs to a server of another user, so that server
		// counts as running.
		return errors.Is(err, os.ErrPermission)
	}
	return c.Close() == nil
}

// addGateways adds the facts of the gateways that a heartbeat or the configuration has.
func (s *survey) addGateways() {
	all := s.listed()
	for _, g := range s.Plan.Gateways {
		if all[g.ID] == nil {
			all[g.ID] = &health.Service{ID: g.ID, Condition: health.Absent, Host: g.Host}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if id.Type() == cluster.TypeGateway {
			s.facts.Services = append(s.facts.Services, all[id])
		}
	}
}

// noteAnswers compares the heartbeats, which are some seconds old, with the answers of the
// processes. A service that serves according to the heartbeats, but has not answered, gets the
// condition Mute.
func (s *survey) noteAnswers() {
	answered := map[cluster.ServiceID]cluster.HostID{}
	for _, a := range s.answers {
		for _, id := range a.Services {
			answered[id] = a.Host
		}
	}
	for _, service := range s.facts.Services {
		host, hasAnswered := answered[service.ID]
		switch {
		case service.Condition != health.Serving:
		case hasAnswered:
			service.Host = host
		// Only a survey that has asked all processes can conclude anything from a missing answer.
		case !s.Partial:
			service.Condition = health.Mute
		}
	}
}

// findHandovers finds out which servers were stopped on purpose, and when. It checks only the
// servers that don't serve, and the servers for which a gateway holds requests.
func (s *survey) findHandovers(now time.Time) {
	// Only agents hand servers over.
	if len(s.Hosts)+len(s.Plan.Hosts) == 0 {
		return
	}

	// Collect the servers for which any gateway holds requests.
	awaited := map[cluster.ServiceID]bool{}
	for _, h := range s.facts.Hosts {
		for _, p := range h.Processes {
			if p.Gateway == nil {
				continue
			}
			for _, id := range p.Gateway.Awaited {
				awaited[id] = true
			}
		}
	}
	for _, server := range s.facts.Services {
		if server.ID.Type() == cluster.TypeGateway {
			continue
		}
		if server.Condition != health.Serving || awaited[server.ID] {
			s.findHandover(server, now)
		}
	}
}

// findHandover sets server.Released to the time at which the last owner began to stop the server on
// purpose, if the server is in a handover or has just been in one.
func (s *survey) findHandover(server *health.Service, now time.Time) {
	dir := discovery.ServiceDir(server.ID)
	status, err := lease.ReadStatus(s.fs, dir, lease.Status{})
	if err != nil {
		return
	}
	if server.Host == 0 {
		server.Host = cluster.HostID(status.Host)
	}
	if status.Released {
		server.Released = lease.ReleasedAt(s.fs, dir, status.Generation)
		return
	}

	// The lease is not released. Either its owner is still stopping the server, or a successor has
	// claimed it already.
	owner := s.facts.Host(cluster.HostID(status.Host))
	// Report no handover if the owner's host is unknown, or if most other hosts cannot use its
	// services (Apart).
	if owner == nil || owner.Apart {
		return
	}
	// agent.Stopping says for how long the agent has been waiting for each service to stop.
	if agent := owner.AgentFacts(); agent != nil && agent.Stopping[server.ID] > 0 {
		server.Released = now.Add(-agent.Stopping[server.ID])
		return
	}
	switch {
	case owner.Agent == health.Stopping:
		// The whole agent is stopping. Its last heartbeat gives the approximate time.
		server.Released = owner.LastHeartbeat
	case owner.Agent == health.Running && owner.NoAnswer == nil:
		// The present owner may already be the successor in a handover. In that case the previous
		// generation has a release.
		server.Released = lease.ReleasedAt(s.fs, dir, status.Generation-1)
	}
}
