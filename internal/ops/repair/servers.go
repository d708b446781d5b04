package repair

import (
	"context"
	"io"
	"sync"

	"ostor/daemon"
	"ostor/internal/cluster"
	"ostor/internal/rpc/wire"
)

// servers implements fsck.Servers. Unlike a discovery.Topology it never waits or repeats a call,
// because a check must notice that a server has changed.
type servers struct {
	env *daemon.Env
	all sync.Map // maps each cluster.ServiceID to its *connection
}

func (s *servers) Name(id cluster.ServiceID) cluster.NameChecker { return wire.NewNameServer(s.to(id)) }

func (s *servers) Object(id cluster.ServiceID) cluster.ObjectChecker {
	return wire.ObjectChecker{To: s.to(id)}
}

// to returns the connection to a service, which all callers share.
func (s *servers) to(id cluster.ServiceID) *connection {
	c, _ := s.all.LoadOrStore(id, &connection{env: s.env, id: id})
	return c.(*connection)
}

// Disconnect closes all connections. Later calls dial again.
func (s *servers) Disconnect() {
	for _, v := range s.all.Range {
		if c := v.(*connection); c.client != nil {
			_ = c.client.Close()
		}
	}
	s.all.Clear()
}

// connection is the connection to one service. It dials at the first call.
type connection struct {
	env *daemon.Env
	id  cluster.ServiceID

	once   sync.Once
	client io.Closer
	caller wire.Caller
	err    error
}

// Call implements wire.Caller. If the first call could not connect, all calls return that error.
func (c *connection) Call(ctx context.Context, op uint16, request, reply []byte) ([]byte, error) {
	c.once.Do(func() { c.err = c.dial(ctx) })
	if c.err != nil {
		return nil, c.err
	}
	return c.caller.Call(ctx, op, request, reply)
}

// dial connects to the name server or object server, and keeps the client in c.
func (c *connection) dial(ctx context.Context) error {
	if c.id.Type() == cluster.TypeName {
		client, err := c.env.DialName(ctx, c.id)
		if err == nil {
			c.client = client
			c.caller = client
		}
		return err
	}
	client, err := c.env.DialObject(ctx, c.id)
	if err == nil {
		c.client = client
		c.caller = client.To
	}
	return err
}
