package hosts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"ostor/cmd/internal/provision"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Remove plans to take a dead host out of the cluster of a store. host is its name, address or id.
func Remove(ctx context.Context, o Options, host string) (*Plan, error) {
	s, err := readSiteOfStore(o)
	if err != nil {
		return nil, err
	}
	view, err := agent.ReadOverview(ctx, s.fs, time.Now(), daemon.HeartbeatWait)
	if err != nil {
		return nil, err
	}
	row, err := s.findHost(&view, host)
	if err != nil {
		return nil, err
	}
	if row.Host == s.id && s.member.Address != "" {
		return nil, refuse("%s is this host: run ostor cluster leave", host)
	}
	if alive, err := s.isAlive(ctx, row); err != nil {
		return nil, err
	} else if alive {
		return nil, refuse("%s sends heartbeats: run ostor cluster leave there, or turn it off first", host)
	}

	// If the configuration lists the host or its replica, remove the replica. planQuorum first
	// makes sure that enough replicas run to change the configuration.
	if s.isPlanned(row.Host) {
		if err := s.planQuorum(ctx, &view); err != nil {
			return nil, err
		}
		s.planRemoveReplica(row.Host)
	}
	// Wait for the takeover of the host's servers, and remove its heartbeats. Do both before the
	// host leaves the configuration, so that a repeated command still finds the host.
	if s.hasSuccessor(&view, row.Host) {
		s.add("wait until other hosts run its servers", func(ctx context.Context) error {
			return s.awaitTakeover(ctx, row.Host)
		})
		s.add("remove its heartbeats", func(ctx context.Context) error { return agent.ForgetGone(ctx, s.fs, row.Host) })
	} else if !s.isPlanned(row.Host) {
		s.add("remove its heartbeats", func(ctx context.Context) error {
			// Forget refuses a host that still owns a service.
			_, err := agent.Forget(ctx, s.fs, row.Host.String(), daemon.HeartbeatWait)
			return err
		})
	}
	s.planRemoveHost(row.Host)
	return &s.Plan, nil
}

// findHost returns the host whose name, address or id is text. It also finds a host that has only a
// replica.
func (s *site) findHost(view *agent.Overview, text string) (agent.HostRow, error) {
	id, _ := cluster.ParseID(text) // id is 0 if text is not an id.
	var names []string
	var found []agent.HostRow
	for _, row := range view.HostRows {
		h := s.describe(row, view)
		names = append(names, h.Name)
		if strings.EqualFold(h.Name, text) || h.Address == text || uint64(h.ID) == id {
			found = append(found, row)
		}
	}
	// Look for a replica whose host is not in the configuration.
	if len(found) == 0 && s.state != nil {
		for _, r := range s.state.Replicas {
			if _, elsewhere := s.state.Host(r.Host); !elsewhere && r.Address == cfgd.WithPort(text) {
				return agent.HostRow{Host: r.Host, Status: agent.StatusStopped}, nil
			}
		}
	}
	switch len(found) {
	case 0:
		return agent.HostRow{}, fault.New(fault.NotFound, "the cluster has no host %q. Its hosts are: %s", text,
			strings.Join(names, ", "))
	case 1:
		return found[0], nil
	}
	return agent.HostRow{}, refuse("%d hosts are %s: name one by the id that ostor cluster hosts --json shows",
		len(found), text)
}

// isAlive reports whether a host sends heartbeats. It waits until the next heartbeat comes, or
// until the host has been silent for long enough.
func (s *site) isAlive(ctx context.Context, h agent.HostRow) (alive bool, err error) {
	if h.Status == agent.StatusSilent || h.Status == agent.StatusStopped {
		return false, nil
	}
	first, err := discovery.LastHeartbeat(s.fs, h.Host)
	if err != nil {
		return false, err
	}
	// Poll until the host has a newer heartbeat, or no longer counts as living.
	err = await(ctx, func() error {
		beats, err := agent.Living(s.fs, time.Now())
		at := slices.IndexFunc(beats, func(b discovery.Heartbeat) bool { return b.Host == h.Host })
		alive = at >= 0 && beats[at].Seq > first
		if at >= 0 && !alive {
			return fmt.Errorf("host %s may still be alive", beats[at].Hostname)
		}
		return err
	})
	return alive, err
}

// isPlanned reports whether the configuration lists the host with this id, or a replica on that
// host.
func (s *site) isPlanned(id cluster.HostID) bool {
	if s.state == nil {
		return false
	}
	_, isHost := s.state.Host(id)
	_, isReplica := s.state.Replica(id)
	return isHost || isReplica
}

// hasSuccessor reports whether another host can run the servers of a host.
func (s *site) hasSuccessor(view *agent.Overview, id cluster.HostID) bool {
	return slices.ContainsFunc(view.HostRows, func(h agent.HostRow) bool {
		if h.Host == id || h.Status != agent.StatusActive {
			return false
		}
		// Without a configuration, any active host will do. Otherwise the configuration must let
		// the host run servers.
		return s.state == nil || s.state.Wants(h.Host)
	})
}

// checkMajority refuses unless more than half of the replicas answer.
func checkMajority(ctx context.Context, replicas []string) error {
	if down := cfgd.Unreachable(ctx, replicas); 2*len(down) >= len(replicas) {
		return refuse("the configuration cannot change, because its replicas at %s do not answer: start %s there. If "+
			"a host has a new address, first run ostor cluster join on it. If a host is gone for good, run "+
			"ostor cluster remove for it on a host whose replica is left",
			strings.Join(down, ", "), replicaUnit)
	}
	return nil
}

// planQuorum makes sure that the configuration can change. If most replicas have gone down with
// their hosts, it plans to continue with the replica of this host alone.
func (s *site) planQuorum(ctx context.Context, view *agent.Overview) error {
	// noMajority is an error if too few replicas answer. Only a host with a replica can mend that.
	noMajority := checkMajority(ctx, s.replicaAddresses())
	if noMajority == nil || !s.keepsReplica() {
		return noMajority
	}

	// Count the unreachable replicas whose hosts are dead.
	down := cfgd.Unreachable(ctx, s.replicaAddresses())
	lost := 0
	for _, h := range view.HostRows {
		if r, _ := s.state.Replica(h.Host); h.Host != s.id && slices.Contains(down, r.Address) {
			if alive, err := s.isAlive(ctx, h); err != nil {
				return err
			} else if !alive {
				lost++
			}
		}
	}
	// Rebuild if at least half of the replicas are lost. Otherwise go on only if starting this
	// host's stopped replica restores the majority.
	isOwnDown := slices.Contains(down, s.replica.Address)
	startIsEnough := isOwnDown && 2*(len(down)-1) < len(s.state.Replicas)
	if 2*lost >= len(s.state.Replicas) {
		s.add("continue the configuration with this host's replica, because the majority is lost", s.rebuild)
		s.note("The other hosts have lost their replicas. On each one that comes back, run ostor cluster join.")
	} else if !startIsEnough {
		return noMajority
	}
	s.add("start "+string(replicaUnit), startReplica)
	return nil
}

// rebuild makes this host's replica the only replica of the configuration.
func (s *site) rebuild(ctx context.Context) error { return s.rebuildAs(ctx, s.replica) }

// rebuildAs makes the replica of this host the only one, with the address of self.
func (s *site) rebuildAs(ctx context.Context, self configuration.Replica) error {
	if err := replicaUnit.stop(ctx); err != nil {
		return err
	}
	// Rebuild asks for a password only if it cannot read the replica. Fail in that case, instead of
	// prompting.
	err := provision.Rebuild(ctx, provision.RebuildOptions{Dir: daemon.ConfigurationDir, Self: self, Storage: s.Dir,
		Warn: s.Warn, Password: func() (string, error) { return "", errors.New("the replica is damaged") }})
	if err != nil {
		// Start the replica again, so that the failure does not leave it stopped.
		return errors.Join(fmt.Errorf("%w. Use ostor ctl rebuild-config instead", err), startReplica(ctx))
	}
	return nil
}

// planRemoveReplica plans to remove the replica of a host, if it has one.
func (s *site) planRemoveReplica(id cluster.HostID) {
	if _, has := s.state.Replica(id); !has {
		return
	}
	s.add("remove its replica from the configuration", func(ctx context.Context) error {
		if err := s.change(ctx, &configuration.Change{RemoveReplica: &id}, fault.NotFound); err != nil {
			return err
		}
		// Wait until the removed replica has lost its vote.
		return s.awaitVoters(ctx, func(voters, all int) bool { return voters > 0 && voters <= all })
	})
}

// planRemoveHost plans to remove a host with its gateways, if the configuration has it.
func (s *site) planRemoveHost(id cluster.HostID) {
	if s.state == nil {
		return
	}
	h, found := s.state.Host(id)
	if !found {
		return
	}
	s.add("remove "+h.Name+" and its gateways from the configuration", func(ctx context.Context) error {
		if err := s.renameService(hostOf(h.Address)); err != nil {
			return err
		}
		return s.change(ctx, &configuration.Change{RemoveHost: &id}, fault.NotFound)
	})
}

// renameService updates the file control/name, which tells new hosts where the configuration
// service is. gone is an IP address that no longer has a replica. If the file has that address,
// renameService replaces it with the address of another replica.
func (s *site) renameService(gone string) error {
	storage, err := daemon.OpenStorage(s.Dir)
	if err != nil || hostOf(cfgd.WithPort(storage.Service)) != gone {
		return err
	}
	now, err := discovery.LoadConfiguration(s.fs)
	if err != nil {
		return err
	}
	for _, r := range now.Replicas {
		if hostOf(r.Address) != gone {
			return daemon.NameService(s.Dir, r.Address)
		}
	}
	return nil
}

// awaitTakeover waits until the host with this id has no name server or object server left, and no
// such server is still moving or starting.
func (s *site) awaitTakeover(ctx context.Context, id cluster.HostID) error {
	return await(ctx, func() error {
		rows, err := agent.Status(s.fs, time.Now())
		for _, r := range rows {
			// A row with the service id 0 describes a host, and not a service.
			isServer := r.Service != 0 && r.Service.Type() != cluster.TypeGateway
			isOnItsWay := r.Status == agent.StatusMoving || r.Status == agent.StatusStarting
			isPending := r.Host == id || isOnItsWay
			if isServer && isPending {
				return fmt.Errorf("no other host runs server %s yet: see ostor status", r.Service)
			}
		}
		return err
	})
}
