package cluster

import (
	"context"
	"time"
)

// A name server can keep a list of the changes of its names, for readers that must not miss any
// change. The change and its entry in the list are written in one atomic step, so a change is
// listed exactly if it was made. It stays in the list until a reader has finished it.
//
// The list has only writes with a [Note], and changes by lifecycle rules in buckets with
// AttrNotification or AttrLogging. So the list costs other buckets nothing.

// Changes are the calls with which readers work through a name server's list of changes.
type Changes interface {
	// TakeChanges returns the oldest changes of a key, in their order. Then the key belongs to the
	// caller until FinishChanges, or for [TakenFor]. Other readers get no changes of that key
	// meanwhile.
	//
	// Without a key, it returns the changes of some key that belongs to nobody. It offers each key
	// only once within TakenFor, so after the last key it returns nothing for a while. In this way
	// readers find the changes that another reader has left behind.
	//
	// The server forgets who has a key when it restarts, or when the key moves to another server.
	// So for the time [ReclaimFor] it gives nobody the changes from before that event, and returns
	// fault.Busy for their keys. The reader that had such a key must call FinishChanges within this
	// time. Otherwise two readers can have the same changes. A reader must therefore begin with the
	// oldest change, and finish a change only after it was reported.
	TakeChanges(ctx context.Context, r TakeChangesRequest) ([]Change, error)
	// FinishChanges removes the changes of a key that were reported, or replaces their field Note.
	// It ignores changes that do not exist any more. more says that the key may have further
	// changes: somebody has asked for the key meanwhile, or there were too many for one call.
	//
	// If r.Changes is empty, it finishes nothing: the key stays with the caller for another
	// [TakenFor].
	FinishChanges(ctx context.Context, r FinishChangesRequest) (more bool, err error)
}

// Limits of the list of changes.
const (
	TakenFor = time.Minute // how long a key stays reserved for the caller of TakeChanges
	// ReclaimFor is how long TakeChanges withholds the changes that were queued before a restart or
	// a move of slots.
	ReclaimFor      = 20 * time.Second
	MaxTakenChanges = 1000 // the most changes that one call of TakeChanges returns
	MaxNoteBytes    = 4096
)

// Queue says who reads a change. A change can be in several queues.
type Queue uint8

// The queues. The numbers are stored and sent: only append new ones.
const (
	QueueEvents      Queue = 1 // event notifications of buckets
	QueueReplication Queue = 2 // replication to other buckets
)

// Note is a part of a request that changes a name. It asks the name server to keep that change in a
// queue.
type Note struct {
	Queue  Queue
	Bucket string // name of the bucket
	Text   []byte // for the reader of the queue; name servers do not interpret it
}

// Change is a change of a name.
type Change struct {
	ID         VersionID // a later change of the same key has a greater id
	Kind       ChangeKind
	Bucket     BucketID
	BucketName string
	Key        string
	Time       time.Time // in UTC, with milliseconds; by the clock of the name server
	Note       []byte    // the Text of the request's Note, or what FinishChanges has put there

	// These fields describe the version that was added, changed or removed. They are zero for a
	// removed upload.
	Version      VersionID
	Null         bool
	Size         int64
	ETag         string
	StorageClass uint8
}

// ChangeKind is the kind of a Change.
type ChangeKind uint8

// The kinds. The numbers are stored and sent: only append new ones.
const (
	ChangeCreated ChangeKind = 1 // a new object, or a new version of it
	ChangeUpdated ChangeKind = 2 // a version got other attributes, such as tags or an ACL
	ChangeRemoved ChangeKind = 3 // a version or a delete marker was removed for good
	ChangeHidden  ChangeKind = 4 // a delete marker was added

	// Lifecycle rules make the following changes. No request comes with them, so their field Note
	// is empty at first.
	// a lifecycle rule removed a version or a delete marker for good
	ChangeExpired       ChangeKind = 5
	ChangeExpiredHidden ChangeKind = 6 // a lifecycle rule added a delete marker
	ChangeMoved         ChangeKind = 7 // a lifecycle rule moved a version to another storage class
	ChangeAborted       ChangeKind = 8 // a lifecycle rule aborted an upload
)

// TakeChangesRequest is the request of TakeChanges.
type TakeChangesRequest struct {
	Queue  Queue
	Bucket BucketID
	Key    string // if empty, the server chooses a key of any bucket
}

// FinishChangesRequest is the request of FinishChanges.
type FinishChangesRequest struct {
	Queue   Queue
	Bucket  BucketID
	Key     string
	Changes []FinishedChange
}

// FinishedChange is a change that was reported, or that must be reported again later.
type FinishedChange struct {
	ID VersionID
	// Note replaces the note of the change, which then stays queued. If Note is nil, the change is
	// removed.
	Note []byte
}
