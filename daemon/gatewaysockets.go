package daemon

import (
	"context"
	"errors"
	"maps"
	"net"
	"os/exec"
	"sync"
	"time"

	"ostor/internal/base/listeners"
	"ostor/internal/observe/logkey"
)

// When an agent restarts, the listening sockets of its gateways stay open, so that clients wait for
// a moment and get no error. Each gateway sends its sockets to the agent. The agent passes them to
// its next process, which passes them to the new gateways. At all other times only the gateway has
// its sockets, so that clients notice at once when the gateway is gone.

// The kinds of a gateway's sockets. The name of a socket is its kind and its configured address.
const (
	s3Socket      = "s3 "
	consoleSocket = "console "
)

// quietLimit is how long a gateway waits for long requests before a restart.
const quietLimit = time.Minute

// GatewaySockets holds the listening sockets in a gateway's process, and passes them to the agent
// for a restart. It is not safe for concurrent use.
type GatewaySockets struct {
	inherited *listeners.Set
	agent     *listeners.Link // the link to the agent; nil if no agent has started this gateway
	listeners map[string]net.Listener
}

// GatewaySockets returns the sockets that an agent has passed to this process. Call it once. From
// then on, the console uses them too.
func (p *Process) GatewaySockets() *GatewaySockets {
	p.sockets = &GatewaySockets{inherited: listeners.Inherited(), agent: listeners.ParentLink(),
		listeners: map[string]net.Listener{}}
	return p.sockets
}

// ListenS3 returns the listener for S3.
func (s *GatewaySockets) ListenS3(address string) (net.Listener, error) {
	return s.listen(net.ListenConfig{}, s3Socket, address)
}

// listen returns the inherited socket with this kind and address, or else a new one. It remembers
// the listener, so that Serve can send it to the agent. s may be nil.
func (s *GatewaySockets) listen(config net.ListenConfig, kind, address string) (net.Listener, error) {
	if s == nil {
		return config.Listen(context.Background(), "tcp", address)
	}
	l, err := s.inherited.Listen(config, kind, address)
	if err == nil {
		s.listeners[kind+address] = l
	}
	return l, err
}

// Serve blocks until ctx has ended. If the agent announces its restart before that, Serve drains
// the gateway, waits up to quietLimit for the running requests, and sends the listening sockets to
// the agent.
func (s *GatewaySockets) Serve(ctx context.Context, g *Gateway) {
	// Close the inherited sockets that nobody has taken, such as that of a console which is
	// switched off.
	s.inherited.Close()
	if s.agent.AwaitRequest(ctx) {
		g.Drain()
		limited, cancel := context.WithTimeout(ctx, quietLimit)
		g.AwaitQuiet(limited)
		cancel()
		if err := s.agent.Reply(s.listeners); err != nil {
			g.log.Warn("cannot pass the listening sockets to the agent", logkey.Error, err)
		}
	}
	<-ctx.Done()
}

// gatewayLinks is the agent's counterpart of GatewaySockets. It has a link to each running gateway,
// over which it collects their sockets for a restart.
type gatewayLinks struct {
	// The name of each socket in these two sets begins with the address of its gateway and a space.
	inherited *listeners.Set // the sockets from the agent's previous process
	kept      listeners.Set  // the sockets for the agent's next process

	mu    sync.Mutex
	links map[*listeners.Link]string // the link to each running gateway, and the prefix of its sockets' names
}

// prepare gives the command of a gateway its link to the agent, and the sockets that it inherits.
// Call started after the attempt to start the command. Call ended when the process has exited, or
// has failed to start.
func (g *gatewayLinks) prepare(cmd *exec.Cmd, address string) (started, ended func(), err error) {
	link, linked, err := listeners.LinkTo(cmd)
	if err != nil {
		return nil, nil, err
	}
	// The names of a gateway's sockets begin with the gateway's address and a space.
	prefix := address + " "
	// If no inherited socket fits, the gateway's address has changed. Close the old sockets,
	// because one of them may block the new port.
	if !g.inherited.Has(prefix) {
		g.inherited.Close()
	}
	given := g.inherited.Give(cmd, prefix)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.links == nil {
		g.links = map[*listeners.Link]string{}
	}
	g.links[link] = prefix
	started = func() {
		linked()
		given()
	}
	ended = func() {
		link.Close()
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.links, link)
	}
	return started, ended, nil
}

// takeSockets asks all gateways for their sockets, and keeps them for the agent's next process.
// Each gateway drains before it replies.
func (g *gatewayLinks) takeSockets(ctx context.Context) error {
	const slack = 10 * time.Second
	ctx, cancel := context.WithTimeout(ctx, quietLimit+slack)
	defer cancel()
	g.mu.Lock()
	links := maps.Clone(g.links)
	g.mu.Unlock()
	results := make(chan error, len(links))
	for link, prefix := range links {
		go func() { results <- link.Ask(ctx, &g.kept, prefix) }()
	}
	var err error
	for range links {
		err = errors.Join(err, <-results)
	}
	return err
}
