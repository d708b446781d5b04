package cluster

import (
	"context"
	"time"
)

// SpaceWait is how long a server waits for a count or a measurement of its space. The work goes on
// after that, for a later call.
const SpaceWait = time.Second

// MaxSpaceGarbage bounds the garbage that is looked at for one account of the space.
const MaxSpaceGarbage = 20_000

// Files says how much space some files take, as du shows it.
type Files struct {
	Bytes int64
	// Age is the time since the files were measured, or 0 if that was done for this call. Bytes
	// includes the changes since then that the server knows of.
	Age time.Duration
}

// NameSpaceRequest is the request of NameSpace.
type NameSpaceRequest struct {
	GarbageLimit int  // how many entries and links may be read
	CommonFiles  bool // also measure the files of the store that belong to no server
}

// NameSpace is a name server's part in the account of the space.
type NameSpace struct {
	Usage       ClassUsage // of all buckets and storage classes
	Files       Files
	Garbage     []Link // objects that will be deleted. Some may be gone, or be listed twice
	MoreGarbage bool
}

// NameSpacer is a name server that says where its space is. The cost of a call does not grow with
// the store. NameSpace returns fault.Busy while the server counts or measures.
type NameSpacer interface {
	NameSpace(ctx context.Context, r NameSpaceRequest) (NameSpace, error)
}

// AbandonedUploads counts the unfinished uploads that have got no part for a day, and that neither
// a lifecycle rule nor a setting of the cluster will abort.
type AbandonedUploads struct {
	Uploads, Bytes int64
	More           bool // the count has stopped at its limit, so there may be more
}

// MaxAbandonedRows bounds the uploads and parts that a name server reads for one count.
const MaxAbandonedRows = 100_000

// AbandonedCounter is a name server that counts its abandoned uploads.
type AbandonedCounter interface {
	CountAbandoned(ctx context.Context) (AbandonedUploads, error)
}

// ObjectSpace is an object server's part in the account of the space, in bytes.
type ObjectSpace struct {
	Files       Files
	Live        int64 // payload in blocks. What clones share counts once
	Shared      int64 // the sizes of all objects exceed Live by so much
	Arriving    int64 // written for objects that are not complete yet
	Trash       int64
	Garbage     int64 // size of the objects in the request
	MoreGarbage bool  // there was no time to look up all of them
	Spare       int64 // free blocks that still have space
	Holes       int64 // free blocks without space, if Files counts them nevertheless
}

// ObjectSpacer is NameSpacer for an object server.
type ObjectSpacer interface {
	ObjectSpace(ctx context.Context, garbage []ObjectID) (ObjectSpace, error)
}
