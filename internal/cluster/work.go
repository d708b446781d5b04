package cluster

import "context"

// NameWork is what a name server does in the background.
type NameWork struct {
	Garbage      int64 // objects that wait for their deletion; the count stops at MaxLeftovers
	Events       int64 // changes that wait to be sent to the targets of event notifications
	Replications int64 // changes that wait to be replicated to other buckets
	Expired      int64 // versions and uploads that lifecycle rules have expired since the server started
	// Transitioned counts the versions that lifecycle rules have moved to other storage classes
	// since the server started.
	Transitioned int64
	Unconfirmed  bool // after a restore, no bytes are freed until an administrator confirms the names
}

// NameWorker is a name server that reports its background work. The cost of a call does not depend
// on the number of names.
type NameWorker interface {
	NameWork(ctx context.Context) (NameWork, error)
}

// NameCounter is a name server that says how many names it has: objects, old versions and delete
// markers. CountNames reads the counters of the buckets, and no names. It returns fault.Busy while
// the counters are being rebuilt.
type NameCounter interface {
	CountNames(ctx context.Context) (int64, error)
}

// ObjectWork is what an object server does in the background.
type ObjectWork struct {
	Scrubs        int64 // how many scrubs have finished since the server started
	ScrubbedBytes int64 // how many bytes were verified since the server started
	Damaged       int64 // how many damaged objects the last scrub has found
	TrashedBytes  int64 // the size of the objects without a name, which will be deleted in some days
}

// ObjectWorker is an object server that reports its background work.
type ObjectWorker interface {
	ObjectWork(ctx context.Context) (ObjectWork, error)
}
