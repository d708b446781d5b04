package wire

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// This file has the calls of cluster.Replicator.

var _ cluster.Replicator = NameServer{}

var replicate = newCall(43, "REPLICATE", atMostOnce,
	func(c *codec, v *cluster.ReplicaMessage) {
		u64(c, &v.Home)
		u8(c, &v.Kind)
		u64(c, &v.Term)
		u64(c, &v.Copy)
		u64(c, &v.Seq)
		u64(c, &v.Nonce)
		c.bytes(&v.From)
		c.bytes(&v.To)
		c.bytes(&v.Digest)
		entries(c, &v.Entries)
	},
	func(c *codec, v *cluster.ReplicaReply) {
		c.bool(&v.OK)
		u8(c, &v.Role)
		u64(c, &v.Term)
		u64(c, &v.Seq)
	},
	func(srv cluster.NameServer, ctx context.Context, m cluster.ReplicaMessage) (cluster.ReplicaReply, error) {
		r, err := replicator(srv)
		if err != nil {
			return cluster.ReplicaReply{}, err
		}
		return r.Replicate(ctx, m)
	})

// Replicate implements cluster.Replicator.
func (s NameServer) Replicate(ctx context.Context, m cluster.ReplicaMessage) (cluster.ReplicaReply, error) {
	return replicate.send(ctx, s.To, m)
}

// replicator returns srv as a cluster.Replicator, or fault.NotSupported if it is none.
func replicator(srv cluster.NameServer) (cluster.Replicator, error) {
	if r, ok := srv.(cluster.Replicator); ok {
		return r, nil
	}
	return nil, fault.New(fault.NotSupported, "this name server stores no copies of the records of others")
}

// RecordsOf implements cluster.Replicator.
func (s NameServer) RecordsOf(home cluster.ServiceID) (cluster.Records, error) {
	return Records{CopyOf(home, s.To)}, nil
}

// CopyOf returns a Caller for the records that belong to the name server with the id home. It sends
// the calls to that server's partner, which stores a copy of them. The given Caller must lead to
// the partner.
func CopyOf(home cluster.ServiceID, to Caller) Caller { return copyOf{home, to} }

type copyOf struct {
	home cluster.ServiceID // the name server to which the records belong
	to   Caller            // leads to the name server that keeps the copy of the records
}

// Call wraps the request in a RECORDS_OF request, and sends that to the partner.
func (c copyOf) Call(ctx context.Context, op uint16, request, reply []byte) ([]byte, error) {
	return c.to.Call(ctx, opRecordsOf, encode(nil, &recordsOf{c.home, op, request}, recordsOfFields), reply)
}

// recordsOf is a request to a name server about its copy of its partner's records. Home is the id
// of that partner. recordsOf wraps a request of the operation Op, and its reply is the reply of Op.
type recordsOf struct {
	Home    cluster.ServiceID
	Op      uint16
	Request []byte
}

// recordsOfFields encodes or decodes a recordsOf.
func recordsOfFields(c *codec, v *recordsOf) {
	u64(c, &v.Home)
	u16(c, &v.Op)
	c.bytes(&v.Request)
}

const opRecordsOf = 42

func init() { register(opRecordsOf, operation{name: "RECORDS_OF", server: serveRecordsOf{}}) }

type serveRecordsOf struct{}

// serve unwraps a RECORDS_OF request, and runs the request inside on the copy that srv keeps of its
// partner's records.
func (serveRecordsOf) serve(ctx context.Context, srv cluster.NameServer, request, reply []byte) ([]byte, error) {
	q, err := decode(request, recordsOfFields)
	if err != nil {
		return reply, err
	}
	inner, ok := operations[q.Op&^ticketBit].server.(server[cluster.Records])
	if !ok {
		return reply, fault.New(fault.Invalid, "%s is not about records", OpName(q.Op))
	}
	r, err := replicator(srv)
	if err != nil {
		return reply, err
	}
	records, err := r.RecordsOf(q.Home)
	if err != nil {
		return reply, err
	}

	// The wrapped request may end with a ticket.
	if q.Op&ticketBit != 0 {
		_, keepsReceipts := records.(cluster.RecordSettler)
		ctx, _, q.Request, err = takeTicket(ctx, keepsReceipts, q.Op, q.Request)
		if err != nil {
			return reply, err
		}
	}
	return inner.serve(ctx, records, q.Request, reply)
}
