package hosts

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"time"

	"ostor/cmd/internal/config"
	"ostor/cmd/internal/provision"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/internal/base/pause"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// This file handles a member that has a new address, a new name, or a new path to the store. Such a
// host keeps its id, so its servers stay, and so do the bindings of ostor ctl bind. Each step is
// planned by comparing one stored value with the new value, so a repeated command finds what an
// interrupted one has left undone.

// checkIsSameStore refuses s.Dir if it is a copy of this host's store, and not the same store by
// another path. Hosts that serve both would split the cluster, and each half would lose the writes
// of the other.
func (s *site) checkIsSameStore() error {
	ids, err := discovery.Services(s.fs)
	if err != nil {
		return err
	}
	// The file identities of the services reveal whether this store is a copy. If the store's
	// former path is still mounted, also check that a new file appears under both paths.
	isCopy := slices.ContainsFunc(ids, (&daemon.Env{Path: s.Dir, FS: s.fs}).IsCopy)
	if daemon.IsStore(s.member.Mount) == nil {
		isCopy = isCopy || !s.showsNewFile(s.member.Mount)
	}
	if isCopy {
		return refuse("%s is a copy of the store in %s, and may be outdated. To move the cluster, delete the copy, "+
			"and run ostor cluster move %[1]s. If the original is lost, run ostor cluster leave --lost on each host, "+
			"and then ostor cluster create %[1]s --takeover", cli.Quote(s.Dir), s.member.Mount)
	}
	return nil
}

// showsNewFile reports whether a file that is made in the store appears in another directory too.
func (s *site) showsNewFile(other string) bool {
	name, remove, err := makeCheckFile(s.Dir)
	if err != nil {
		return false
	}
	defer remove()
	_, err = parse.ReadFile(filepath.Join(other, name), parse.StateLimit)
	return err == nil
}

// planNewPath plans to record the store's new path in this host's membership, if the path has
// changed.
func (s *Setup) planNewPath() {
	if !s.wasAdded() || s.member.Mount == s.Dir {
		return
	}
	s.add("stop the agent, and use "+s.Dir+" in place of "+s.member.Mount, func(ctx context.Context) error {
		if err := agentUnit.stop(ctx); err != nil {
			return err
		}
		return daemon.SetMemberMount(s.Settings.Local, s.Dir)
	})
}

// hasNewAddress reports whether this member's address has changed, so that the cluster's
// configuration or the host's membership still has the former one.
func (s *Setup) hasNewAddress() bool {
	if !s.isMember() {
		return false
	}
	h, _ := s.state.Host(s.id)
	return hostOf(h.Address) != s.Address || hostOf(s.member.Address) != s.Address
}

// hasNewName reports whether the cluster's configuration or this member's membership has another
// name than the chosen one.
func (s *Setup) hasNewName() bool {
	if !s.isMember() {
		return false
	}
	h, _ := s.state.Host(s.id)
	return h.Name != s.Name || s.member.Name != s.Name
}

// replicaHasFormerAddress reports whether this host's replica is still registered with a former
// address, and so cannot be used as it is.
func (s *Setup) replicaHasFormerAddress() bool {
	if !s.keepsReplica() {
		return false
	}
	published, _ := s.state.Replica(s.replica.Host)
	return s.renumbered(s.replica.Address) != s.replica.Address || s.renumbered(published.Address) != published.Address
}

// planNewIdentity plans the new address or name of a member. It reports whether the replica of this
// host is deleted for that.
func (s *Setup) planNewIdentity(ctx context.Context) (losesReplica bool, err error) {
	if !s.hasNewAddress() && !s.hasNewName() && !s.replicaHasFormerAddress() {
		return false, nil
	}

	// A replica with a former address is normally deleted and added again. But if the other
	// replicas have no majority, the configuration is rebuilt from this one.
	rebuilds := false
	if s.replicaHasFormerAddress() {
		rebuilds, err = s.isMajorityLost(ctx)
		if err != nil {
			return false, err
		}
	}
	// Check the network, unless no other replica could answer. An interrupted join may have left
	// this host's replica stopped, even if it is the only one.
	hasOnlyReplica := s.keepsReplica() && len(s.state.Replicas) == 1
	if !rebuilds && !hasOnlyReplica {
		if err := s.checkNetwork(ctx); err != nil {
			return false, err
		}
	}
	s.add("stop the agent", s.stopAsOnlyOwner)
	switch {
	case rebuilds:
		s.add("continue the configuration with this host's replica, at its new address", s.rebuildAtNewAddress)
		if len(s.state.Replicas) > 1 {
			s.note("The other hosts have lost their replicas. On each of them, run ostor cluster join %s",
				cli.Quote(s.Dir))
		}
	case s.replicaHasFormerAddress():
		s.add("delete the replica that has the former address", discardReplica)
		losesReplica = true
	}
	if rebuilds || hasOnlyReplica {
		s.add("start the configuration service", startReplica)
	}
	s.planAddHost(s.client(), "give this host a certificate as "+s.Name+" at "+s.Address)
	return losesReplica, nil
}

// stopAsOnlyOwner stops the agent. It refuses if heartbeats with this host's id go on, because this
// host is then a clone of another one.
func (s *Setup) stopAsOnlyOwner(ctx context.Context) error {
	if err := agentUnit.stop(ctx); err != nil {
		return err
	}
	alive, err := s.isAlive(ctx, agent.HostRow{Host: s.id, Status: agent.StatusActive})
	if err != nil || !alive {
		return err
	}
	// This host is a clone of another one. Its agent has published, under the id of the original
	// host, that the host has lost its address. Withdraw that report.
	const isGone = false
	if err := discovery.PublishAddressGone(s.fs, s.id, isGone); err != nil {
		return err
	}
	return refuse("another host runs with the identity of this one, as %s at %s. If this host is a clone of it, run "+
		"ostor cluster leave --lost here, and join again. The original stays in the cluster",
		s.member.Name, hostOf(s.member.Address))
}

// isMajorityLost reports whether the other replicas can no longer change the configuration, because
// their hosts are down or have new addresses too. It returns an error if these replicas may be
// running, and are only unreachable from this host.
func (s *Setup) isMajorityLost(ctx context.Context) (bool, error) {
	others := keep(s.state.Replicas, func(r configuration.Replica) bool { return r.Host != s.id })
	var addresses []string
	for _, r := range others {
		addresses = append(addresses, r.Address)
	}
	// Retry for a while. It takes some seconds until a lost address is reported, or a host counts
	// as silent.
	const longestWait = 30 * time.Second
	end := time.Now().Add(longestWait)
	for {
		// The majority is not lost if more than half of all replicas answer.
		down := cfgd.Unreachable(ctx, addresses)
		if 2*(len(others)-len(down)) > len(s.state.Replicas) {
			return false, nil
		}

		// The majority is lost if at most half of all replicas answer or may come back.
		living, err := agent.Living(s.fs, time.Now())
		if err != nil {
			return false, err
		}
		usable := keep(others, func(r configuration.Replica) bool {
			if !slices.Contains(down, r.Address) {
				return true
			}
			// The replica may come back if its host is alive, and still has its address.
			isAlive := slices.ContainsFunc(living, func(b discovery.Heartbeat) bool { return b.Host == r.Host })
			return isAlive && !discovery.IsAddressGone(s.fs, r.Host)
		})
		if 2*len(usable) <= len(s.state.Replicas) {
			return true, nil
		}
		if time.Now().After(end) || pause.For(ctx, time.Second) != nil {
			return false, refuse("this host cannot reach the configuration service at %s, although that host runs: "+
				"start %s there, and %s", down[0], replicaUnit, portsAdvice)
		}
	}
}

// rebuildAtNewAddress makes this host's replica the only one, with the host's new IP address and
// its former port.
func (s *Setup) rebuildAtNewAddress(ctx context.Context) error {
	self := configuration.Replica{Host: s.id, Address: net.JoinHostPort(s.Address, portOf(s.replica.Address))}
	return s.rebuildAs(ctx, self)
}

// renumbered replaces a former address of this host in host:port by the present one. It returns
// other addresses unchanged.
func (s *Setup) renumbered(address string) string {
	isFormer := s.hasNewAddress() && hostOf(address) == hostOf(s.member.Address)
	if isFormer || daemon.IsForeignAddress(address) {
		return net.JoinHostPort(s.Address, portOf(address))
	}
	return address
}

// renumberSettings puts the host's present address into the settings that were given as a port
// alone, and into the console's address if ostor has chosen it. It refuses a setting in which the
// operator has written an address that this host does not have.
func (s *Setup) renumberSettings() error {
	overrides, err := config.Overrides()
	if err != nil {
		return err
	}
	c := &s.Settings
	var problems []error
	check := func(name string, address *string) {
		switch {
		// Sources.Ports lists the settings that were given as a port alone.
		case slices.Contains(c.Sources.Ports, name):
			*address = s.renumbered(*address)
		// The map "overrides" says where the operator has made a setting on this host.
		case overrides[name] != "" && daemon.IsForeignAddress(*address):
			problems = append(problems, refuse("the setting %s is %s, but this host does not have that address: "+
				"change it in %s. The port alone, %s, stands for the address of each host",
				name, *address, overrides[name], portOf(*address)))
		}
	}
	check("metrics", &c.Metrics)
	check("console", &c.Console)
	for i := range c.Gateways {
		check("gateway", &c.Gateways[i])
	}
	// If ostor has chosen the console's address, and not the operator, move the console to the
	// host's new address.
	if moved := s.renumbered(c.Console); overrides["console"] == "" && s.Console == "" && moved != c.Console {
		s.Console = moved
	}
	return errors.Join(problems...)
}

// planRenumberedGateways plans to replace the gateways that listen on a former address.
func (s *Setup) planRenumberedGateways() {
	for _, renumbered := range s.gateways() {
		former, _ := s.state.Gateway(renumbered.ID)
		if former.Address == renumbered.Address {
			continue
		}
		s.add("move the S3 gateway from "+former.Address+" to "+renumbered.Address, func(ctx context.Context) error {
			if err := s.change(ctx, &configuration.Change{AddGateway: &renumbered}, fault.Exists); err != nil {
				return err
			}
			return s.change(ctx, &configuration.Change{RemoveGateway: &former.ID}, fault.NotFound)
		})
	}
}

// newHost describes this host for the configuration. A member keeps its port and its roles.
func (s *Setup) newHost() provision.NewHost {
	n := provision.NewHost{Name: s.Name, Address: s.Address, Storage: s.Dir, HasSystemName: s.hasSystemName,
		Roles: []string{configuration.RoleObject}}
	if s.isMember() {
		h, _ := s.state.Host(s.id)
		n.Address = net.JoinHostPort(s.Address, portOf(h.Address))
		n.Roles = h.Roles
	}
	return n
}
