package cluster

import (
	"context"
	"time"
)

// SpaceWait is how long a call waits for a server to count or measure its space. After that time
// the work goes on in the background, and a later call gets its result.
const SpaceWait = time.Second

// MaxSpaceGarbage limits how many entries and links of the garbage queues are read for one report
// on the used space.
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
	GarbageLimit int  // how many entries and links of the garbage queue the server may read
	CommonFiles  bool // also measure the files of the store that belong to no server
}

// NameSpace is what one name server contributes to the report on the used space.
type NameSpace struct {
	Usage       ClassUsage // the sum over all buckets and storage classes
	Files       Files
	Garbage     []Link // objects that will be deleted. Some may be gone, or be listed twice
	MoreGarbage bool
}

// NameSpacer is a name server that reports how much disk space it uses, and for what. The cost of a
// call does not grow with the store. NameSpace returns fault.Busy while the server counts or
// measures.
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

// ObjectSpace is what one object server contributes to the report on the used space. All sizes are
// in bytes.
type ObjectSpace struct {
	Files       Files
	Live        int64 // the payload in the blocks; bytes that clones share count once
	Shared      int64 // by how much the sum of the sizes of all objects exceeds Live
	Arriving    int64 // what has been written for objects that are not complete yet
	Trash       int64
	Garbage     int64 // the size of the garbage objects that the request has listed
	MoreGarbage bool  // the server had no time to look up all objects of the request
	Spare       int64 // free blocks that still take space on the disk
	// Holes is the size of the free blocks that take no disk space, but are included in the field
	// Files. Only some file systems count such blocks.
	Holes int64
}

// ObjectSpacer is an object server that reports how much disk space it uses, and for what.
type ObjectSpacer interface {
	ObjectSpace(ctx context.Context, garbage []ObjectID) (ObjectSpace, error)
}
