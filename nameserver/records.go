package nameserver

import (
	"context"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
	"ostor/nameserver/replica"
)

// records are the bucket and service records of one name server: this server's own, or the copy of
// its partner's. bucket.go and records_service.go have the requests.
type records struct {
	member *replica.Member
	// The field "staging" is a lock, made of a channel of capacity 1. It is held while the pieces
	// of a large attribute are written.
	staging chan struct{}
}

// Partners are the name servers with which a server shares its bucket and service records.
type Partners struct {
	Self     cluster.ServiceID
	Next     cluster.ServiceID // keeps a copy of this server's records
	Previous cluster.ServiceID // this server keeps a copy of Previous's records
	// Replicate sends a message to Next or Previous.
	Replicate func(ctx context.Context, to cluster.ServiceID, m cluster.ReplicaMessage) (cluster.ReplicaReply, error)
	Patience  time.Duration // the failover timeout: see replica.Options
	// FreshNames is described in replica.Options.
	FreshNames bool
}

var _ cluster.Replicator = (*Server)(nil)

// PartnersOf returns the partners of a name server. It returns nil when the volume has no other
// name server.
func PartnersOf(t *discovery.Topology, id cluster.ServiceID) *Partners {
	next, previous, ok := t.Volume().Partners(id)
	if !ok {
		return nil
	}
	return &Partners{Self: id, Next: next, Previous: previous, Replicate: t.Replicate}
}

// recordTables are the tags of the tables with records, ascending.
var recordTables = []byte{table.TagOwner, table.TagBucket, table.TagRecord}

// openRecords opens the server's own records, and the copy of its partner's.
func (s *Server) openRecords() (err error) {
	o := replica.Options{View: s.view, Update: s.store.Update, Tables: recordTables, FS: s.opts.FS, Logger: s.log}
	p := s.opts.Partners
	if p == nil {
		s.records, err = openMember(o)
		return err
	}
	o.Self = p.Self
	o.Patience = p.Patience
	o.FreshNames = p.FreshNames

	// This server's own records are shared with the next server.
	o.Home = p.Self
	o.State = table.OwnReplicaKey
	o.Partner = p.sendTo(p.Next)
	s.records, err = openMember(o)
	if err != nil {
		return err
	}

	// The copy of the previous server's records is shared with that server.
	o.Home = p.Previous
	o.State = table.CopyReplicaKey(p.Previous)
	o.Partner = p.sendTo(p.Previous)
	o.Prefix = table.CopyPrefix(p.Previous)
	s.copy, err = openMember(o)
	if err != nil {
		s.records.member.Close()
	}
	return err
}

// openMember opens one set of records, as a member of the pair of name servers that keep it.
func openMember(o replica.Options) (*records, error) {
	m, err := replica.Open(o)
	if err != nil {
		return nil, err
	}
	return &records{member: m, staging: make(chan struct{}, 1)}, nil
}

// sendTo returns a function that sends messages to one partner.
func (p *Partners) sendTo(id cluster.ServiceID) replica.Partner {
	return func(ctx context.Context, m cluster.ReplicaMessage) (cluster.ReplicaReply, error) {
		return p.Replicate(ctx, id, m)
	}
}

// AnnounceClose tells the partners that this server is about to stop answering: see
// [replica.Member.Leave].
func (s *Server) AnnounceClose(ctx context.Context) {
	if s.copy == nil {
		return
	}
	var both sync.WaitGroup
	both.Go(func() { s.records.member.Leave(ctx) })
	both.Go(func() { s.copy.member.Leave(ctx) })
	both.Wait()
}

func (s *Server) closeRecords() {
	s.records.member.Close()
	if s.copy != nil {
		s.copy.member.Close()
	}
}

// RecordsOf implements [cluster.Replicator].
func (s *Server) RecordsOf(home cluster.ServiceID) (cluster.Records, error) { return s.recordsOf(home) }

// recordsOf returns the records that belong to the name server home: this server's own, or the copy
// of its partner's.
func (s *Server) recordsOf(home cluster.ServiceID) (*records, error) {
	switch p := s.opts.Partners; {
	case p != nil && home == p.Self:
		return s.records, nil
	case p != nil && home == p.Previous:
		return s.copy, nil
	}
	return nil, fault.New(fault.Elsewhere, "nameserver: this server does not keep the records of %s", home)
}

// Replicate implements [cluster.Replicator].
func (s *Server) Replicate(ctx context.Context, m cluster.ReplicaMessage) (cluster.ReplicaReply, error) {
	r, err := s.recordsOf(m.Home)
	if err != nil {
		return cluster.ReplicaReply{}, err
	}
	return r.member.Handle(ctx, m)
}
