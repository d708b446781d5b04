package hosts

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/cmd/internal/provision"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/discovery/cfgd"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
)

// maxSkew is how far the clocks of two hosts may differ. With about 15 s of skew, ostor status
// would take a host for silent.
const maxSkew = 10 * time.Second

const (
	clockAdvice = "set the wrong clock, and run NTP on all hosts: timedatectl set-ntp true"
	portsAdvice = "open all TCP ports between the hosts, because servers listen on any free port"
)

// replicaAddresses returns where the configuration service of the store listens.
func (s *site) replicaAddresses() (list []string) {
	if s.state != nil {
		for _, r := range s.state.Replicas {
			list = append(list, r.Address)
		}
	}
	return list
}

// checkPortsFree checks that the ports for the agent, the replica, S3 and the console are free, or
// are in use by ostor's own systemd units.
func (s *Setup) checkPortsFree(ctx context.Context) error {
	agentRuns := s.member.Address != "" || agentUnit.runs(ctx)
	var s3, console []string // where our own units listen
	if agentRuns {
		s3 = append([]string{s.old.Listen}, s.Settings.Gateways...)
		console = []string{s.Settings.Console}
		for _, g := range s.gateways() {
			s3 = append(s3, g.Address)
		}
	} else if serveUnit.runs(ctx) {
		s3 = []string{s.Settings.Listen}
		console = []string{s.Settings.Console, consoleBeside(s.Settings.Listen)}
	}
	// isAmong reports whether the port of an address is the port of one of our own addresses.
	isAmong := func(address string, ours []string) bool {
		// If this host's former cluster is lost, the ports of its gateways are unknown. Assume then
		// that any port in use is one of them.
		isUnknown := s.member.Address != "" && !s.wasAdded()
		return isUnknown || slices.ContainsFunc(ours, func(a string) bool { return portOf(a) == portOf(address) })
	}
	// A port below 1024 can be used only if the agent's unit has the capability for it.
	mayBind := strings.Contains(agentUnit.property(ctx, "AmbientCapabilities"), "cap_net_bind_service")

	// Try to listen on each address. The field "otherwise" names the flag with which the operator
	// can choose another address.
	var problems []error
	for _, p := range []struct {
		address, otherwise string
		isOurs             bool
	}{
		{net.JoinHostPort(s.Address, provision.AgentPort), "--address", agentRuns},
		{cfgd.WithPort(s.Address), "--address", s.replica.Host != 0},
		{s.Listen, "--listen", isAmong(s.Listen, s3)},
		{s.Console, "--console", isAmong(s.Console, console)},
	} {
		if p.address == daemon.NoConsole {
			continue
		}
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", p.address)
		switch inUse := errors.Is(err, syscall.EADDRINUSE); {
		// One of ostor's own units has the port, which is no problem.
		case inUse && p.isOurs:
		case inUse:
			problems = append(problems, refuse("%s is in use: stop the program that ss -ltnp shows there, or choose "+
				"another %s", p.address, p.otherwise))
		case err != nil:
			problems = append(problems, refuse("%v: choose another %s", err, p.otherwise))
		default:
			// Keep the port until the function returns, so that two equal addresses collide.
			defer func() { _ = l.Close() }()
			if l.Addr().(*net.TCPAddr).Port < 1024 && !mayBind {
				problems = append(problems, refuse("the user ostor may not listen on %s: allow that as "+
					"\"In a cluster\" in docs/https.md shows, or give %s a port from 1024 on", p.address, p.otherwise))
			}
		}
	}
	return errors.Join(problems...)
}

// checkService refuses if the configuration cannot change, because most replicas do not answer. It
// retries for a while, because the replica of a host that joins at the same time may not run yet.
func (s *Setup) checkService(ctx context.Context) error {
	const longestWait = 20 * time.Second
	end := time.Now().Add(longestWait)
	for {
		err := checkMajority(ctx, s.replicaAddresses())
		if err == nil || time.Now().After(end) || pause.For(ctx, time.Second) != nil {
			return err
		}
	}
}

// checkNetwork tries connections between this host and the cluster, in both directions, and
// compares the clocks. A host that is down does not keep another one from joining.
func (s *Setup) checkNetwork(ctx context.Context) error {
	down := cfgd.Unreachable(ctx, s.replicaAddresses())
	up := keep(s.replicaAddresses(), func(a string) bool { return !slices.Contains(down, a) })
	if len(up) == 0 {
		return refuse("this host cannot reach the configuration service at %s: %s. If they are open, see ostor status "+
			"on a host of the cluster. If those hosts have new addresses, first run ostor cluster join on them. If "+
			"all hosts are lost, run ostor cluster create --takeover",
			strings.Join(down, ", "), portsAdvice)
	}
	if err := s.checkInbound(ctx, up); err != nil {
		return err
	}
	if err := s.checkOutbound(ctx); err != nil {
		return err
	}
	return s.checkService(ctx)
}

// checkInbound asks the replicas to connect to this host: to the agent's port, to the replica's
// port, and to a random free port.
func (s *Setup) checkInbound(ctx context.Context, replicas []string) error {
	var own []string
	for _, port := range []string{provision.AgentPort, cfgd.DefaultPort, "0"} {
		address := net.JoinHostPort(s.Address, port)
		// Listen on the address for the duration of the check. If that fails, one of ostor's
		// systemd units already listens on the port, and can take the connection.
		if l, err := new(net.ListenConfig).Listen(ctx, "tcp", address); err == nil {
			defer func() { _ = l.Close() }()
			address = l.Addr().String()
		}
		own = append(own, address)
	}
	client, err := provision.ConnectByStore(s.Dir)
	if err != nil {
		return err
	}
	// Present no certificate, because this host may still have one from before it was removed.
	client.Security.Certificates = nil

	// One replica that answers is enough, but none may report a problem.
	var silent []error
	for _, replica := range replicas {
		p, err := client.Probe(ctx, replica, own)
		if refusal := judgeProbe(hostOf(replica), p, err); refusal != nil {
			return refusal
		}
		if err != nil {
			silent = append(silent, err)
		}
	}
	if len(silent) < len(replicas) {
		return nil
	}
	return errors.Join(silent...)
}

// judgeProbe returns an error if the result of a probe shows a problem with the network or the
// clocks between this host and the host named in the parameter "other".
func judgeProbe(other string, p cfgd.Probe, err error) error {
	// Of the probe's errors, only an expired certificate is judged here. The caller handles all
	// others.
	switch invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err); {
	case isInvalid && invalid.Reason == x509.Expired:
		return refuse("the clocks of this host and of %s differ by more than a day: %s", other, clockAdvice)
	case len(p.Unreachable) > 0:
		return refuse("%s cannot reach this host at %s: %s. If that is the wrong network, name another --address",
			other, strings.Join(p.Unreachable, ", "), portsAdvice)
	case p.Skew > maxSkew:
		return refuse("the clocks of this host and of %s differ by %s: %s",
			other, p.Skew.Round(time.Second), clockAdvice)
	}
	return nil
}

// checkOutbound connects to the agent, the replica and the servers of each living host.
func (s *Setup) checkOutbound(ctx context.Context) error {
	beats, err := agent.Living(s.fs, time.Now())
	if err != nil {
		return err
	}
	for _, b := range beats {
		// Skip this host, the hosts that the configuration does not list, and those that have lost
		// their address.
		if b.Host == s.id || !s.isPlanned(b.Host) || discovery.IsAddressGone(s.fs, b.Host) {
			continue
		}
		// Collect the addresses of the host's servers, and the fixed ones of its agent and its
		// replica.
		var servers []string
		for _, r := range b.Running {
			if r.Condition == discovery.Active && r.Service.Type() != cluster.TypeGateway {
				servers = append(servers, strings.TrimPrefix(r.Address, "tcp:"))
			}
		}
		fixed := []string{strings.TrimPrefix(b.Addresses[0], "tcp:")}
		if r, has := s.state.Replica(b.Host); has {
			fixed = append(fixed, r.Address)
		}
		closed := cfgd.Unreachable(ctx, fixed)
		// One unreachable server proves nothing, because it may just be moving to another host.
		if len(servers) > 1 && len(cfgd.Unreachable(ctx, servers)) == len(servers) {
			closed = append(closed, servers[0])
		}
		if len(closed) == 0 {
			continue
		}
		// Closed ports are only an error if the host is really alive, so wait for its next
		// heartbeat.
		if alive, err := s.isAlive(ctx, agent.HostRow{Host: b.Host, Status: agent.StatusActive}); err != nil || alive {
			return errors.Join(err, refuse("this host cannot reach %s at %s: %s. If they are open, see ostor status "+
				"there", b.Hostname, strings.Join(closed, ", "), portsAdvice))
		}
	}
	return nil
}
