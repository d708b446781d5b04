package maintain

import (
	"context"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/nameserver/namerpc"
	"ostor/objserver/objrpc"
)

// Cluster is an ostor directory with its servers. Long operations take a function progress, and
// call it with one line of text for each step.
type Cluster struct {
	FS      fsbackend.FS // the ostor directory
	Path    string       // the path of the ostor directory, for messages
	Servers Servers
	// Configuration is needed to add and remove services, if the cluster has a configuration.
	Configuration Configuration
}

// Servers makes connections to the servers of a cluster. *daemon.Env implements it.
type Servers interface {
	// DialName and DialObject return fault.Unavailable when the server does not run.
	DialName(context.Context, cluster.ServiceID) (*namerpc.Client, error)
	DialObject(context.Context, cluster.ServiceID) (*objrpc.Client, error)
	Topology(discovery.Volume) (*discovery.Topology, error)
	// LeftObjects counts the objects of a stopped object server, up to a limit.
	LeftObjects(ctx context.Context, id cluster.ServiceID, limit int) (int, error)
}

// Configuration is the configuration service.
type Configuration interface {
	State(context.Context) (*configuration.State, error)
	Change(context.Context, *configuration.Change) (*configuration.State, error)
}

// callTimeout limits one call to a server.
const callTimeout = 10 * time.Second

// OnName connects to a running name server, calls fn with the connection, and closes it.
func OnName[R any](ctx context.Context, s Servers, id cluster.ServiceID,
	fn func(context.Context, cluster.SlotMover) (R, error)) (r R, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := s.DialName(ctx, id)
	if err != nil {
		return r, err
	}
	r, err = fn(ctx, c)
	if err != nil {
		// Do not join an error of Close, because callers decide by the kind of the first error.
		_ = c.Close()
		return r, err
	}
	return r, c.Close()
}

// SlotStatus asks a running name server how full it is.
func (c *Cluster) SlotStatus(ctx context.Context, id cluster.ServiceID) (cluster.SlotStatus, error) {
	return OnName(ctx, c.Servers, id, func(ctx context.Context, s cluster.SlotMover) (cluster.SlotStatus, error) {
		return s.SlotStatus(ctx)
	})
}

// Leftovers asks a running name server that is being removed how much is still left on it.
func (c *Cluster) Leftovers(ctx context.Context, id cluster.ServiceID) (cluster.Leftovers, error) {
	return OnName(ctx, c.Servers, id, func(ctx context.Context, s cluster.SlotMover) (cluster.Leftovers, error) {
		return s.Leftovers(ctx)
	})
}

// UsedBytes asks a running object server for the size of its objects.
func (c *Cluster) UsedBytes(ctx context.Context, id cluster.ServiceID) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	server, err := c.Servers.DialObject(ctx, id)
	if err != nil {
		return 0, err
	}
	defer func() { _ = server.Close() }()
	return server.UsedBytes(ctx)
}

// WithoutRepeats returns a function that passes each text on to report, unless the text is the same
// as the previous one.
func WithoutRepeats(report func(string)) func(string) {
	last := ""
	return func(text string) {
		if text != last {
			last = text
			report(text)
		}
	}
}
