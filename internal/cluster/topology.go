package cluster

import "context"

// Topology finds the servers of a volume. Package discovery implements it.
type Topology interface {
	// KeysFor returns the name server that has the directory of a key in a bucket. When the
	// directory moves to another name server, later calls go there.
	KeysFor(bucket BucketID, key string) (Keys, error)
	// Shares returns the name servers that have keys of a bucket, each with its slots, for
	// listings.
	Shares(bucket BucketID) ([]Share, error)
	// RetryMoved reports whether the caller should call Shares again and repeat its request. That
	// is so when err is fault.Elsewhere: keys have moved to another name server. RetryMoved waits a
	// moment for the new slot table. attempt counts the failed attempts before this one.
	RetryMoved(ctx context.Context, attempt int, err error) bool
	// NameServerOfBucket returns the name server that has the record of a bucket.
	NameServerOfBucket(name string) (NameServer, error)
	// NameServerOfRecord returns the name server that has a record of the service bucket.
	NameServerOfRecord(name string) (NameServer, error)
	// RecordServers returns the name servers that have records of buckets and users, for listings.
	RecordServers() ([]NameServer, error)
	// EachNameServer calls f with each name server of the volume, including the servers that are
	// added meanwhile. When it returns nil, the volume has no other name server. It stops at the
	// first error of f.
	EachNameServer(f func(NameServer) error) error
	// PlaceObject chooses an object server for new bytes and returns its id. Equal seeds give the
	// same server as long as the same servers are healthy. It returns fault.Unavailable for a
	// storage class that it does not know, because the class can be new.
	PlaceObject(class uint8, seed uint64) (ServiceID, error)
	ObjectServers
	StorageClasses
}

// NearPlacer is a Topology that knows the object servers of its own host.
type NearPlacer interface {
	// PlaceNear is like PlaceObject, but chooses only among the healthy servers of this host.
	// Consecutive seeds choose them in turn. found is false if the host has no such server of the
	// class.
	PlaceNear(class uint8, seed uint64) (_ ServiceID, found bool)
}

// Share is a name server together with the slots of a bucket that it has. A request for a listing
// must name these slots. So the server can leave out keys that it has received since, and notice
// when it has given some away. If a request names no slots, the server lists all keys that it has.
type Share struct {
	NameServer
	Slots *SlotSet // nil: the server has all keys of the bucket
}

// ObjectServers finds object servers by the id in a link.
type ObjectServers interface {
	// ObjectServer returns the server with this id, or fault.Unavailable when the server is not
	// known or does not answer.
	ObjectServer(id ServiceID) (ObjectServer, error)
}
