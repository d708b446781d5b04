package daemon

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/base/listeners"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/mounts"
	"ostor/internal/observe/exporter"
	"ostor/internal/observe/live"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/contact"
	"ostor/internal/rpc"
)

// The operations of the RPC service that agents offer to each other. The service id of an agent is
// the id of its host.
const (
	opHeartbeat     = 1 // The reply is the agent's last heartbeat.
	opOverwrite     = 2 // Calls agent.Agent.Overwrite. The request has the caller's host id and the number to write.
	opReach         = 3 // Tests the connection. The request and the reply are empty.
	opOffer         = 4 // Calls agent.Agent.Accept. The request is the id of a service.
	opRestart       = 5 // The request is a restart.Request and the reply a restart.Reply, both in JSON.
	opContact       = 6 // The request and the reply are each a contact.Report.
	opSizes         = 7 // Calls agent.Agent.Sizes. The reply has the id and the size of each object server.
	opCede          = 8 // Calls agent.Agent.Cede. The request has the ids of a server and of the caller's host.
	agentGeneration = live.AgentGeneration
)

// RunAgent runs the agent of this host. It returns when ctx has ended and all services are stopped.
// It also returns when ostor cluster restart asks for a restart, but does not start the agent's
// next process. Only [AgentProcess.End] does that.
func RunAgent(ctx context.Context, p *Process) error {
	return (&AgentProcess{gateways: gatewayLinks{inherited: &listeners.Set{}}}).Run(ctx, p)
}

// Run is like RunAgent, but uses the sockets that BeginAgent has inherited, and prepares a restart
// for [AgentProcess.End].
func (ap *AgentProcess) Run(ctx context.Context, p *Process) (err error) {
	// In a cluster, listen on the address with which this host has joined, unless --rpc names one.
	if m, err := ReadMembership(p.Config.Local); err == nil && p.Config.RPC == "unix" {
		p.Config.RPC = m.Address
	}

	// Check the settings, the host and the mount before anything starts.
	addr, security, err := p.rpcAddress(fmt.Sprintf("agent-%d.sock", os.Getpid()))
	if err != nil {
		return wrongSettings(err)
	}
	// Fail early on unusable TLS files, because each service of this agent would refuse them too.
	if _, err := p.Config.TLS(); err != nil {
		return err
	}
	if err := p.checkMembership(); err != nil {
		return err
	}
	lock, err := p.lockAgent()
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	if err := p.Probe(ctx); err != nil {
		return err
	}
	if SchemeOf(p.Path) == "cephfs" {
		mounts.LogCephSession(p.Log)
	}
	profile, err := p.Config.LeaseProfile()
	if err != nil {
		return err
	}
	if err := p.watchAddress(ctx, profile.N); err != nil {
		return err
	}

	// Open the agent's listener, and build the agent.
	p.Host.removeDeadSockets(ctx, "agent-")
	l, addr, err := listenRPC(ctx, addr, security)
	if err != nil {
		return err
	}
	runner, err := newRunner(p.Env)
	if err != nil {
		return errors.Join(err, l.Close())
	}
	runner.gateways = &ap.gateways
	gateways := make([]configuration.Gateway, len(p.Config.Gateways))
	for i, listen := range p.Config.Gateways {
		gateways[i] = configuration.Gateway{ID: gatewayID(p.Host.ID, i), Host: p.Host.ID, Address: listen}
	}
	contacts := &contactConns{config: &p.Config, round: contact.Round(profile.N), conns: map[contactPeer]*contactConn{}}
	defer contacts.close()
	fencer := &fencer{env: p.Env}
	a, err := agent.New(agent.Options{
		FS: p.FS, Host: p.Host.ID, Boot: p.Boot, Unit: profile.N, Runner: runner, Gateways: gateways,
		Hostname: printableName(p.Config.HostName()), Addresses: []string{addr},
		Ping: p.pingAgent, Reach: p.reachAgent, NoLink: func() bool { return noLink(addr) },
		Overwrite: p.askOverwrite, Offer: p.offerService, Logger: p.Log,
		Contact: contacts.call, Quick: p.Config.Profile == autoProfile, Fencer: fencer, Trader: trader{p.Env}})
	if err != nil {
		return errors.Join(err, l.Close())
	}

	// Export the agent's metrics, and answer the calls of other agents and of commands.
	var relayFailures atomic.Int64
	p.Registry.MustRegister(exporter.Agent(a, &relayFailures))
	p.facts.Add(p.agentFacts(a))
	p.hostFacts = prometheus.Gatherers{p.facts.Brief(p.Registry), prometheus.GathererFunc(runner.metrics.Brief)}
	p.Metrics.SetOthers(runner.metrics)
	server := rpc.NewServer(rpc.ServerOptions{TLS: security, Logger: p.Log})
	p.isAgent = true
	host := &agentHost{AgentProcess: ap, env: p.Env, agent: a, address: addr, requested: make(chan string, 1)}
	service := rpc.Service{ID: uint64(p.Host.ID), Generation: agentGeneration,
		Handler: p.withMetrics(p.withRequests(p.withMove(a, host.withRestarts(answerAgents(a)))))}
	if err := server.Register(service); err != nil {
		return errors.Join(err, l.Close())
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()

	// Start the background jobs. They end with ctx, unless the mount hangs.
	p.processJobs().Start(ctx, p.relayJob(&relayFailures))
	fencer.start(ctx)
	withdrawSettings := p.reportSettings(ctx, printableName(p.Config.HostName()))
	defer withdrawSettings()

	// Announce that the agent is ready, and run it until it stops.
	fmt.Println("ready", addr)
	ap.answers.Store(true)
	p.publishNotes()
	err = host.run(ctx)

	// Give the running calls a second to finish, and remove the socket.
	closing, cancelClose := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancelClose()
	err = errors.Join(err, server.Close(closing), <-served)
	removeSocket(addr)
	return err
}

// publishNotes records on the mount where this host serves metrics, and clears the error of the
// agent's last failed start.
func (p *Process) publishNotes() {
	err := errors.Join(discovery.PublishMetricsAddress(p.FS, p.Host.ID, p.Metrics.address()),
		discovery.PublishStartError(p.FS, p.Host.ID, ""))
	// The agent must run even if these writes fail, for example because the storage is full.
	if err != nil {
		p.Log.Warn("cannot publish the notes of this host", logkey.Error, err)
	}
}

// AgentLock is the file in the host-local directory that a running agent keeps open.
const AgentLock = "agent.lock"

// lockAgent takes the host-local lock that keeps a second agent from running on this host.
func (p *Process) lockAgent() (fsbackend.File, error) {
	// Create the lock file, or else open the one that an earlier agent has left.
	f, err := p.Host.Local.Create(AgentLock)
	if err != nil {
		f, err = p.Host.Local.Open(AgentLock)
	}
	if err != nil {
		return nil, err
	}
	if err := f.Lock(); err != nil {
		return nil, errors.Join(fault.Wrap(fault.Exists, err, "an agent of host %s runs already", p.Host.ID), f.Close())
	}
	return f, nil
}

// Probe tests the features of the mount, and logs each one that is missing. It returns an error if
// safety needs a missing feature. A full storage would fail the tests, so Probe first waits for
// free space. On a full local disk that already has services, it skips the tests, because those
// services can start without free space.
func (e *Env) Probe(ctx context.Context) error {
	dir := discovery.HostsDir + "/" + e.Host.ID.String()
	if e.onFullDisk(dir) {
		if services, _ := discovery.Services(e.FS); len(services) > 0 {
			return nil
		}
	}
	if err := e.awaitSpace(ctx, dir, e.Log); err != nil {
		return err
	}
	for _, feature := range agent.Probe(e.FS, dir, "probe") {
		switch {
		case feature.Err == nil:
			e.Log.Debug("the mount supports a feature", "feature", feature.What)
		case feature.Required && errors.Is(feature.Err, fault.NotSupported):
			return wrongSettings(fault.Wrap(fault.NotSupported, feature.Err, "the mount lacks %s: %s",
				feature.What, feature.Without))
		case feature.Required:
			// The test has failed, but the mount has not said that it does not support the feature.
			// The test may pass at the next start, so the error is not marked as a wrong setting.
			return fault.Wrap(fault.NotSupported, feature.Err, "the mount lacks %s: %s", feature.What, feature.Without)
		default:
			e.Log.Warn("the mount lacks a feature", "feature", feature.What, "consequence", feature.Without,
				logkey.Error, feature.Err)
		}
	}
	return nil
}

// answerAgents returns the handler for the calls of other hosts' agents.
func answerAgents(a *agent.Agent) rpc.Handler {
	const idBytes = 8
	return func(ctx context.Context, c *rpc.Call) error {
		switch {
		case c.Op == opHeartbeat:
			h, err := a.Answer()
			if err == nil {
				c.Reply = h.Append(c.Reply)
			}
			return err
		// The call only tests the connection, so its reply is empty.
		case c.Op == opReach:
			return nil
		case c.Op == opContact:
			return answerContact(a, c)
		case c.Op == opOverwrite && len(c.Request) == pairBytes:
			reader, n := pairOf(c.Request)
			return a.Overwrite(cluster.HostID(reader), n)
		case c.Op == opSizes:
			answerSizes(ctx, a, c)
			return nil
		case c.Op == opCede && len(c.Request) == pairBytes:
			id, to := pairOf(c.Request)
			return a.Cede(cluster.ServiceID(id), cluster.HostID(to))
		case c.Op == opOffer && len(c.Request) == idBytes:
			return a.Accept(ctx, cluster.ServiceID(binary.LittleEndian.Uint64(c.Request)))
		}
		return fault.New(fault.NotSupported, "agents have no call %d with %d bytes", c.Op, len(c.Request))
	}
}

// pingAgent asks another host's agent for its last heartbeat.
func (p *Process) pingAgent(ctx context.Context, last discovery.Heartbeat) (h discovery.Heartbeat, err error) {
	b, err := p.Config.callAgent(ctx, last, opHeartbeat, nil)
	if err != nil {
		return h, err
	}
	return discovery.DecodeHeartbeat(b)
}

// reachAgent tests whether another host's agent answers. It returns agent.ErrNotCalled if the call
// fails for a reason on this host. It implements agent.Options.Reach.
func (p *Process) reachAgent(ctx context.Context, last discovery.Heartbeat) error {
	// The TLS files can be unusable for a moment, for example while somebody replaces them. That
	// says nothing about the other host.
	if _, err := p.Config.TLS(); err != nil {
		return errors.Join(agent.ErrNotCalled, err)
	}
	_, err := p.Config.callAgent(ctx, last, opReach, nil)
	// These errors mean that this host has run out of file descriptors.
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
		return errors.Join(agent.ErrNotCalled, err)
	}
	return err
}

// noLink reports whether this host's address addr is cut off, because no network interface that is
// up and running has it. It returns false for a host name, for the address of all interfaces, and
// if the interfaces cannot be read.
func noLink(addr string) bool {
	host, _, _ := net.SplitHostPort(strings.TrimPrefix(addr, "tcp:"))
	ip := net.ParseIP(host)
	if ip == nil || ip.IsUnspecified() {
		return false
	}
	interfaces, err := net.Interfaces()
	if err != nil {
		return false
	}
	for _, i := range interfaces {
		if i.Flags&net.FlagRunning == 0 {
			continue
		}
		addresses, err := i.Addrs()
		if err != nil {
			return false
		}
		for _, a := range addresses {
			if n, ok := a.(*net.IPNet); ok && n.IP.Equal(ip) {
				return false
			}
		}
	}
	return true
}

// askOverwrite implements agent.Options.Overwrite. It asks the agent of another host to write n to
// a test file, which this host then reads through the mount.
func (p *Process) askOverwrite(ctx context.Context, last discovery.Heartbeat, n uint64) error {
	_, err := p.Config.callAgent(ctx, last, opOverwrite, appendPair(nil, uint64(p.Host.ID), n))
	return err
}

// offerService asks another host's agent to start a service that this host has released. It
// implements agent.Options.Offer.
func (p *Process) offerService(ctx context.Context, last discovery.Heartbeat, id cluster.ServiceID) error {
	_, err := p.Config.callAgent(ctx, last, opOffer, binary.LittleEndian.AppendUint64(nil, uint64(id)))
	return err
}

// callAgent makes one call to the agent whose last heartbeat is given, over a new connection.
func (c *Config) callAgent(ctx context.Context, last discovery.Heartbeat, op uint16, request []byte) ([]byte, error) {
	client, err := c.agentClient(last.Host, last.Addresses[0])
	if err != nil {
		return nil, err
	}
	defer func() { _ = client.Close() }()
	return client.Call(ctx, op, request, nil)
}

// agentClient returns a client of the agent of a host. It connects at the first call.
func (c *Config) agentClient(host cluster.HostID, address string) (*rpc.Client, error) {
	security, err := c.TLS()
	if err != nil {
		return nil, err
	}
	return rpc.NewClient(rpc.ClientOptions{
		Address: address, Service: uint64(host), Generation: agentGeneration, TLS: security}), nil
}

// gatewayID returns the id of the n-th gateway of a host, counted from 0. From the highest bit
// down, the id consists of the type of the service, the upper 48 bits of the host's id, and one
// byte with n.
func gatewayID(h cluster.HostID, n int) cluster.ServiceID {
	hostBits := (uint64(h) >> 8) &^ 0xff
	return cluster.NewServiceID(cluster.TypeGateway, hostBits|uint64(n))
}

// printableName returns s if it is a valid host name for a heartbeat, and "" otherwise.
func printableName(s string) string {
	if !discovery.IsHostName(s) {
		return ""
	}
	return s
}
