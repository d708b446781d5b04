package daemon

import (
	"context"
	"errors"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/contact"
	"ostor/internal/rpc"
)

// contactConns are the connections over which agents tell each other which hosts they do not hear
// (contact.Report). The connections stay open, because a handshake twice a second would cost far
// more than the calls. Also, one lost packet would delay a new connection for a whole second.
type contactConns struct {
	config *Config
	round  time.Duration // time between two rounds of calls (contact.Round)

	mu    sync.Mutex
	conns map[contactPeer]*contactConn
}

// contactPeer identifies another agent. It includes the address, because a host may get a new one.
type contactPeer struct {
	host    cluster.HostID
	address string
}

type contactConn struct {
	client *rpc.Client
	used   time.Time // when the last call began
}

// contactIdleFor is the time without a call after which a connection is closed.
const contactIdleFor = 5 * time.Minute

// call sends this host's report to another host's agent, and returns the report of that agent. An
// agent that does not know the call yields an empty report. call implements agent.Options.Contact.
func (l *contactConns) call(ctx context.Context, last discovery.Heartbeat, own contact.Report) (contact.Report, error) {
	request, err := own.Encode()
	if err != nil {
		return contact.Report{}, err
	}
	peer := contactPeer{last.Host, last.Addresses[0]}
	client, isNew, err := l.clientOf(peer)
	if err != nil {
		return contact.Report{}, err
	}
	// A call on an existing connection gets a short timeout, because after a brief outage a new
	// connection is quicker than the retransmissions of TCP.
	if !isNew {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, contact.CallLimit*l.round)
		defer cancel()
	}
	reply, err := client.Call(ctx, opContact, request, nil)
	if errors.Is(err, fault.NotSupported) { // The other agent is of an older release.
		return contact.Report{}, nil
	}
	if err != nil {
		// Drop the connection, so that the next call to this peer reads the certificate files
		// again. They may have been replaced.
		l.closeWhere(func(p contactPeer, _ *contactConn) bool { return p == peer })
		return contact.Report{}, err
	}
	return contact.Decode(reply)
}

// clientOf returns the client for a peer. isNew is true if it had to create the client. It then
// also closes idle clients, and a client for a former address of the same host.
func (l *contactConns) clientOf(peer contactPeer) (_ *rpc.Client, isNew bool, _ error) {
	l.mu.Lock()
	conn := l.conns[peer]
	if conn != nil {
		conn.used = time.Now()
	}
	l.mu.Unlock()
	if conn != nil {
		return conn.client, false, nil
	}

	l.closeWhere(func(p contactPeer, other *contactConn) bool {
		return p.host == peer.host || time.Since(other.used) > contactIdleFor
	})
	client, err := l.config.agentClient(peer.host, peer.address)
	if err != nil {
		return nil, false, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[peer] = &contactConn{client, time.Now()}
	return client, true, nil
}

// closeWhere closes and forgets the connections for which isDue returns true.
func (l *contactConns) closeWhere(isDue func(contactPeer, *contactConn) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for peer, conn := range l.conns {
		if isDue(peer, conn) {
			_ = conn.client.Close() // An error does not matter, because no data is pending.
			delete(l.conns, peer)
		}
	}
}

func (l *contactConns) close() { l.closeWhere(func(contactPeer, *contactConn) bool { return true }) }

// answerContact gives the report of another host's agent to a, and replies with a's own report.
func answerContact(a *agent.Agent, c *rpc.Call) error {
	from, err := contact.Decode(c.Request)
	if err != nil {
		return err
	}
	own := a.Contact(from)
	reply, err := own.Encode()
	if err != nil {
		return err
	}
	c.Reply = append(c.Reply, reply...)
	return nil
}
