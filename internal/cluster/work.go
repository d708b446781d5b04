package cluster

import "context"

// NameWork is what a name server does in the background.
type NameWork struct {
	Garbage      int64 // objects that must be deleted, up to MaxLeftovers
	Events       int64 // changes that targets of event notifications must still hear of
	Replications int64 // changes that other buckets must still get
	Expired      int64 // versions and uploads that lifecycle rules have ended since the server began
	Transitioned int64 // versions that they have moved to other storage classes since then
	Unconfirmed  bool  // no bytes are freed until an administrator has confirmed the names
}

// NameWorker is a name server that says what it does. The cost does not depend on the number of
// names.
type NameWorker interface {
	NameWork(ctx context.Context) (NameWork, error)
}

// NameCounter is a name server that says how many names it has: objects, old versions and delete
// markers. CountNames reads the counters of the buckets, and no names. It returns fault.Busy while
// the counters are made anew.
type NameCounter interface {
	CountNames(ctx context.Context) (int64, error)
}

// ObjectWork is what an object server does in the background.
type ObjectWork struct {
	Scrubs        int64 // that have ended since the server began
	ScrubbedBytes int64 // that were verified since then
	Damaged       int64 // damaged objects that the last scrub has found
	TrashedBytes  int64 // objects without a name, which will be deleted in some days
}

// ObjectWorker is an object server that says what it does.
type ObjectWorker interface {
	ObjectWork(ctx context.Context) (ObjectWork, error)
}
