package daemon

import (
	"context"
	"encoding/binary"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/trade"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
)

// This file has the calls with which agents exchange a full object server for an emptier one. Their
// messages consist of pairs of 64-bit numbers.

const pairBytes = 16

func appendPair(b []byte, first, second uint64) []byte {
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, first), second)
}

// pairOf decodes the two numbers that appendPair has written.
func pairOf(b []byte) (first, second uint64) {
	return binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])
}

// trader implements agent.Trader.
type trader struct{ env *Env }

// Sizes asks another host's agent for the sizes of its object servers.
func (t trader) Sizes(ctx context.Context, last discovery.Heartbeat) (trade.Sizes, error) {
	reply, err := t.env.Config.callAgent(ctx, last, opSizes, nil)
	if err != nil {
		return nil, err
	}
	sizes := trade.Sizes{}
	for ; len(reply) >= pairBytes; reply = reply[pairBytes:] {
		id, bytes := pairOf(reply)
		sizes[cluster.ServiceID(id)] = int64(bytes)
	}
	return sizes, nil
}

// Cede asks another host's agent to hand the object server id over to this host.
func (t trader) Cede(ctx context.Context, last discovery.Heartbeat, id cluster.ServiceID) error {
	_, err := t.env.Config.callAgent(ctx, last, opCede, appendPair(nil, uint64(id), uint64(t.env.Host.ID)))
	return err
}

// answerSizes replies with the id and the size of each object server of this host.
func answerSizes(ctx context.Context, a *agent.Agent, c *rpc.Call) {
	for id, bytes := range a.Sizes(ctx) {
		c.Reply = appendPair(c.Reply, uint64(id), uint64(bytes))
	}
}

var _ cluster.Sizer = (*child)(nil)

// UsedBytes asks an object server for its size. It uses the connection of the pings, so it fails
// until the first ping has learnt the generation.
func (c *child) UsedBytes(ctx context.Context) (int64, error) {
	c.mu.Lock()
	client := c.client
	c.mu.Unlock()
	if client == nil {
		return 0, fault.New(fault.Unavailable, "server %s was not pinged yet", c.id)
	}
	return wire.ObjectServer{To: client}.UsedBytes(ctx)
}
