package hosts

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/discovery/cfgd"
	"ostor/discovery/configuration"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// planStart plans the gateway, and the start of the agent.
func (s *Setup) planStart() error {
	gateways := s.gateways()
	// Replace the host's gateway if it has another address than the chosen one.
	if !s.hasGatewayOn(s.Listen) {
		if len(gateways) > 1 {
			return refuse("this host has several gateways: change them with ostor ctl add-s3gw and remove-s3gw")
		}
		for _, g := range gateways {
			s.add("remove the S3 gateway on "+g.Address, func(ctx context.Context) error {
				return s.change(ctx, &configuration.Change{RemoveGateway: &g.ID}, fault.NotFound)
			})
		}
		// A gateway that comes from the host's setting "gateway" needs no entry in the cluster's
		// configuration.
		if s.chosen.Gateway == "" {
			s.add("add an S3 gateway", s.addGateway)
		}
	} else {
		// The host has a gateway on the chosen address. Replace any gateway that the configuration
		// still lists with a former address of the host.
		s.planRenumberedGateways()
	}
	// Write the chosen settings only just before the start, because the agent must stop for that.
	if s.chosen != s.old {
		s.add("write "+config.ClusterFile(), s.chosen.write)
	} else if s.hasFailingGateway() {
		s.add("stop the agent, whose gateway fails, so that it reads its settings again", agentUnit.stop)
	}
	s.add("start "+string(agentUnit)+", and wait for S3", s.startAgent)
	return nil
}

// gateways returns the gateways that the configuration has for this host. If the host has a new IP
// address, the result has that address in place of the former one.
func (s *Setup) gateways() []configuration.Gateway {
	if s.state == nil {
		return nil
	}
	own := keep(s.state.Gateways, func(g configuration.Gateway) bool { return g.Host == s.id })
	for i := range own {
		own[i].Address = s.renumbered(own[i].Address)
	}
	return own
}

// hasFailingGateway reports whether the agent of this host runs, and cannot start a gateway.
func (s *Setup) hasFailingGateway() bool {
	if !s.isMember() {
		return false
	}
	// Ignore an error here, because checkServes reports it later.
	living, _ := agent.Living(s.fs, time.Now())
	return slices.ContainsFunc(living, func(b discovery.Heartbeat) bool {
		return b.Host == s.id && slices.ContainsFunc(b.Running, func(r discovery.Running) bool {
			isRestarting := r.Condition == discovery.Starting && r.Restarts > 0
			hasFailed := r.Condition == discovery.Failed || isRestarting
			return r.Service.Type() == cluster.TypeGateway && hasFailed
		})
	})
}

func (s *Setup) hasGatewayOn(address string) bool {
	return slices.ContainsFunc(s.gateways(), func(g configuration.Gateway) bool { return g.Address == address })
}

// addGateway adds a gateway on s.Listen to the cluster's configuration. It is no error if that
// gateway exists.
func (s *Setup) addGateway(ctx context.Context) error {
	v, err := daemon.GatewayVolume(s.fs, s.Settings.Volume)
	if err != nil {
		return err
	}
	g := &configuration.Gateway{Host: s.id, Address: s.Listen, Volume: v.ID}
	return s.change(ctx, &configuration.Change{AddGateway: g}, fault.Exists)
}

// checkServes returns nil when the gateway of this host and all servers work.
func (s *Setup) checkServes(ctx context.Context) error {
	const seeLog = "see journalctl -u " + agentUnit
	// Ask systemd whether the agent has failed, or says that it cannot serve.
	if agentUnit.property(ctx, "ActiveState") == "failed" {
		return refuse("the agent has ended: %s", seeLog)
	}
	if why, fails := strings.CutPrefix(agentUnit.property(ctx, "StatusText"), daemon.NotServing); fails {
		return refuse("%s", why)
	}

	// Check the services. An error made by the function refuse ends the caller's waiting. After any
	// other error, the caller tries again.
	o, err := agent.ReadOverview(ctx, s.fs, time.Now(), daemon.HeartbeatWait)
	if err != nil {
		return err
	}
	hasGateway := false
	for _, r := range o.Services {
		isGateway := r.Service.Type() == cluster.TypeGateway
		switch {
		case isGateway && r.Host != s.id:
			// The gateways of other hosts do not matter here.
		case r.Status == agent.StatusActive:
			hasGateway = hasGateway || isGateway
		case r.Status == agent.StatusFailed && r.Host == s.id:
			return refuse("service %s does not start: %s", r.Service, seeLog)
		default:
			return fmt.Errorf("service %s is %s: run ostor status, and %s", r.Service, r.Status, seeLog)
		}
	}
	if !hasGateway || len(cfgd.Unreachable(ctx, []string{s.reachable(s.Listen)})) > 0 {
		return fmt.Errorf("the gateway does not answer: %s", seeLog)
	}
	return nil
}

// URL returns the URL at which clients reach an address, such as Listen or Console. It returns ""
// for daemon.NoConsole.
func (s *Setup) URL(address string) string {
	switch {
	case address == daemon.NoConsole:
		return ""
	case s.Settings.HTTPSCert != "":
		return "https://" + s.reachable(address)
	}
	return "http://" + s.reachable(address)
}

// reachable replaces a wildcard such as 0.0.0.0 in host:port by the address of this host.
func (s *Setup) reachable(address string) string {
	if isWildcard(address) {
		return net.JoinHostPort(s.Address, portOf(address))
	}
	return address
}
