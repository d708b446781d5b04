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
// a moment and get no error. Each gateway sends its sockets to the agent, the agent passes them to
// its next process, and that one passes them to the new gateways. At all other times only the
// gateway has its sockets, so clients notice at once when it is gone.

// The kinds of a gateway's sockets. The name of a socket is its kind and its configured address.
const (
	s3Socket      = "s3 "
	consoleSocket = "console "
)

// quietLimit is how long a gateway waits for long requests before a restart.
const quietLimit = time.Minute

// GatewaySockets is the side of a gateway's process. One goroutine uses it.
type GatewaySockets struct {
	inherited *listeners.Set
	agent     *listeners.Link // nil = no agent has started this gateway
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

// listen returns an inherited socket or a new one. s may be nil.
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

// Serve returns when ctx has ended. If the agent announces its restart before that, Serve drains
// the gateway and sends its sockets.
func (s *GatewaySockets) Serve(ctx context.Context, g *Gateway) {
	s.inherited.Close() // such as the socket of a console that is now off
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

// gatewayLinks is the side of the agent.
type gatewayLinks struct {
	// The names in both sets begin with the address of their gateway, and a space.
	inherited *listeners.Set // from the last process of the agent
	kept      listeners.Set  // for the next one

	mu    sync.Mutex
	links map[*listeners.Link]string // of the running gateways, with the prefix of their sockets' names
}

// prepare gives the command of a gateway its link, and the sockets that it inherits. Call
// started after the attempt to start the command, and ended when no process of it runs any more.
func (g *gatewayLinks) prepare(cmd *exec.Cmd, address string) (started, ended func(), err error) {
	link, linked, err := listeners.LinkTo(cmd)
	if err != nil {
		return nil, nil, err
	}
	prefix := address + " "
	if !g.inherited.Has(prefix) { // the address has changed, and an old socket may block its port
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

// takeSockets asks all gateways for their sockets. They drain before they reply.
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
