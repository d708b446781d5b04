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

// contactConns are the connections over which an agent exchanges reports with other agents. They
// stay open, because a handshake twice a second would cost far more than the calls. Also, one lost
// packet would delay a new connection for a whole second.
type contactLines struct {
	config *Config
	round  time.Duration // time between two rounds of calls (contact.Round)

	mu    sync.Mutex
	lines map[contactPeer]*contactLine
}

// contactPeer identifies another agent. It includes the address, because a host may get a new one.
type contactPeer struct {
	host    cluster.HostID
	address string
}

type contactLine struct {
	client *rpc.Client
	used   time.Time
}

// contactIdleFor is the time without a call after which a connection is closed.
const contactIdleFor = 5 * time.Minute

// call implements agent.Options.Contact.
func (l *contactLines) call(ctx context.Context, last discovery.Heartbeat, own contact.Report) (contact.Report, error) {
	request, err := own.Encode()
	if err != nil {
		return contact.Report{}, err
	}
	peer := contactPeer{last.Host, last.Addresses[0]}
	client, isNew, err := l.clientOf(peer)
	if err != nil {
		return contact.Report{}, err
	}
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
		// Drop the connection, so that the next call reads the certificates again. They may be new.
		l.closeWhere(func(p contactPeer, _ *contactLine) bool { return p == peer })
		return contact.Report{}, err
	}
	return contact.Decode(reply)
}

// clientOf returns the client for a peer. isNew is true if it had to create the client. It then
// also closes idle clients, and a client for a former address of the same host.
func (l *contactLines) clientOf(peer contactPeer) (_ *rpc.Client, isNew bool, _ error) {
	l.mu.Lock()
	line := l.lines[peer]
	if line != nil {
		line.used = time.Now()
	}
	l.mu.Unlock()
	if line != nil {
		return line.client, false, nil
	}

	l.closeWhere(func(p contactPeer, line *contactLine) bool {
		return p.host == peer.host || time.Since(line.used) > contactIdleFor
	})
	client, err := l.config.agentClient(peer.host, peer.address)
	if err != nil {
		return nil, false, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines[peer] = &contactLine{client, time.Now()}
	return client, true, nil
}

func (l *contactLines) closeWhere(isDue func(contactPeer, *contactLine) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for peer, line := range l.lines {
		if isDue(peer, line) {
			_ = line.client.Close() // An error does not matter, because no data is pending.
			delete(l.lines, peer)
		}
	}
}

func (l *contactLines) close() { l.closeWhere(func(contactPeer, *contactLine) bool { return true }) }

// answerContact answers the call opContact.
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
