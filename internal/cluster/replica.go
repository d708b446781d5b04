package cluster

import "context"

// Replicator is a name server that also stores a copy of the [Records] of another name server, its
// partner. Package nameserver/replica describes how the two keep their copies equal.
type Replicator interface {
	// RecordsOf returns this server's copy of the records that belong to the name server with the
	// id home. It returns fault.Elsewhere when this server has no copy. The methods of the result
	// do nothing and return fault.Elsewhere while the other name server is the primary.
	RecordsOf(home ServiceID) (Records, error)
	// Replicate receives a message from the partner.
	Replicate(ctx context.Context, m ReplicaMessage) (ReplicaReply, error)
}

// ReplicaKind is the kind of a ReplicaMessage.
type ReplicaKind uint8

// The kinds of messages. Each comment says what the sender asks of its partner. The numbers are
// sent to other versions of ostor: only append new ones.
const (
	ReplicaFollow  ReplicaKind = 1  // are you still my backup in Term?
	ReplicaResume  ReplicaKind = 2  // a primary that has just started asks: are you still my backup?
	ReplicaChange  ReplicaKind = 3  // make these Entries durable
	ReplicaCopy    ReplicaKind = 4  // delete your copy, because I am about to send a new one
	ReplicaCompare ReplicaKind = 5  // do your entries in [From, To) have this Digest?
	ReplicaFill    ReplicaKind = 6  // replace your entries in [From, To) by these Entries
	ReplicaBegin   ReplicaKind = 7  // the copy is complete: become my backup in Term
	ReplicaAsk     ReplicaKind = 8  // what is your role?
	ReplicaLead    ReplicaKind = 9  // you are the primary in Term, and I am your backup
	ReplicaLeave   ReplicaKind = 10 // I am about to stop, so do not wait for me in Term
)

// ReplicaMessage is a message between partners.
type ReplicaMessage struct {
	Home    ServiceID // the name server to which the records belong
	Kind    ReplicaKind
	Term    uint64
	Copy    uint64 // a random number for the copy that is being sent; 0 if none is
	Seq     uint64 // the number of the latest change in Term, which may be in this message
	Nonce   uint64 // random number of this change, to recognise it when it arrives twice
	From    []byte
	To      []byte
	Digest  []byte
	Entries []ReplicaEntry
}

// ReplicaEntry is a key and its value in the tables that hold the records.
type ReplicaEntry struct {
	Key   []byte
	Value []byte // nil: the key was removed
}

// ReplicaReply is the reply to a ReplicaMessage.
type ReplicaReply struct {
	OK   bool // the answer to a question is yes, or an order was carried out
	Role uint8
	Term uint64
	Seq  uint64
}
